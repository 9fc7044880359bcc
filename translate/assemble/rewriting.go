package assemble

import (
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A global policy judges the path that a client sends. A route that rewrites paths may turn another one into a path
// that the policy denies, so its status counts such routes.

// Field numbers of envoy.config.route.v3.Route.route, and of its regex_rewrite, which all rewrites of paths use.
const routeAction, actionRegexRewrite = 2, 32

// placeRewriting notes whether the Gateway serves a route that rewrites paths. s or a is nil if it does not serve it.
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
		if number != routeAction {
			continue
		}
		action, _ := protowire.ConsumeBytes(field[protowire.SizeTag(routeAction):])
		for number := range fieldsOf(action) {
			if number == actionRegexRewrite {
				return true
			}
		}
	}
	return false
}
