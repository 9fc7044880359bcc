package assemble

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A global policy checks the path that the client sends. A route that rewrites paths may turn an allowed path into a
// path that the policy denies, so the policy's status counts the routes that rewrite paths.

// These are the protobuf field numbers of envoy.config.route.v3.Route.route and of RouteAction.regex_rewrite. Every
// path rewrite is compiled to regex_rewrite.
const routeActionField, regexRewriteField = 2, 32

// placeRewriting adds a route to the Gateway's set of routes that rewrite paths, or removes it from the set. For a
// route that the Gateway does not serve, the caller passes nil as the served version or as the attachment.
func (g *gateway) placeRewriting(k record.Key, s *served, a *attachment) {
	delete(g.rewriting, k)
	if s == nil || a == nil || len(a.bindings) == 0 || !a.bindings[0].listener.http() {
		return
	}
	for _, rule := range s.route.Rules {
		for i := range rule.Matches {
			if rewritesPath(rule.Matches[i].Bytes) {
				g.rewriting[k] = struct{}{}
				return
			}
		}
	}
}

func rewritesPath(route []byte) bool {
	for number, field := range fieldsOf(route) {
		if number != routeActionField {
			continue
		}
		action, _ := protowire.ConsumeBytes(field[protowire.SizeTag(routeActionField):])
		for number := range fieldsOf(action) {
			if number == regexRewriteField {
				return true
			}
		}
	}
	return false
}
