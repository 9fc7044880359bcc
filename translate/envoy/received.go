package envoy

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	statefulv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/stateful_session/v3"
	headerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/stateful_session/header/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
)

// A connection manager removes some client headers before any route or filter sees them. This file finds the headers
// that a marshalled route reads but never receives.

var originHeaderRE, envoyHeaderRE = fullMatch(originHeaders), fullMatch(envoyHeaders)

var oddOriginHeaderRE = fullMatch(oddOriginHeaders)

var gatewayOnlyHeaderRE, originalHeaderRE = fullMatch(gatewayOnlyHeaderPattern),
	fullMatch("x-original-forwarded-(for|host)")

// rewrittenHeaderRE matches the headers that Envoy sets again after it has removed the client's values.
var rewrittenHeaderRE = fullMatch(`x-forwarded-(for|proto)|x-envoy-(external-address|internal)`)

// Unreceived returns a message for each header that a marshalled Route reads, but that the connection manager removes
// from client requests. The second argument says that the listener has filters of its own. Such filters run first and
// may set forwarding headers such as X-Forwarded-Host, so Unreceived then does not report these headers.
func (e Edge) Unreceived(route []byte, listenerHasFilters bool) (out []string) {
	var r routev3.Route
	if proto.Unmarshal(route, &r) != nil {
		return nil // Envoy rejects an invalid route, and the route's status reports that.
	}
	for _, h := range r.GetMatch().GetHeaders() {
		if why := e.WhyDropped(h.Name, listenerHasFilters); why != "" {
			out = append(out, fmt.Sprintf("header %q never matches, because %s", h.Name, why))
		}
	}
	configs := []map[string]*anypb.Any{r.TypedPerFilterConfig}
	for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
		configs = append(configs, c.TypedPerFilterConfig)
	}
	for _, byName := range configs {
		for _, name := range slices.Sorted(maps.Keys(byName)) {
			out = append(out, e.droppedHeaderMessages(byName[name])...)
		}
	}
	return out
}

// UnreceivedByFilter is like Unreceived, but for a marshalled result of Authorize.
func (e Edge) UnreceivedByFilter(config []byte) []string {
	var packed anypb.Any
	if proto.Unmarshal(config, &packed) != nil {
		return nil // Envoy rejects an invalid filter, and the status reports that.
	}
	return e.droppedHeaderMessages(&packed)
}

func (e Edge) droppedHeaderMessages(config *anypb.Any) (out []string) {
	report := func(name, reader string) {
		if why := e.whyUnderscoreDropped(name); why != "" {
			out = append(out, fmt.Sprintf("header %q never reaches %s, because %s", name, reader, why))
		}
	}
	session := unpack[statefulv3.StatefulSessionPerRoute](config).GetStatefulSession().GetSessionState()
	report(unpack[headerv3.HeaderBasedSessionState](session.GetTypedConfig()).GetName(), "session persistence")

	action := unpack[compositev3.CompositePerRoute](config).GetMatcher().GetOnNoMatch().GetAction()
	chain := unpack[compositev3.ExecuteFilterAction](action.GetTypedConfig()).GetFilterChain()
	for _, f := range chain.GetTypedConfig() {
		for _, p := range unpack[authzv3.ExtAuthz](f.TypedConfig).GetAllowedHeaders().GetPatterns() {
			report(p.GetExact(), "the authorization server")
		}
	}
	return out
}

// WhyDropped returns why a client's header does not reach the routes, or "" if it does. The second argument says that
// the listener has filters of its own, which may set forwarding headers: see Unreceived.
func (e Edge) WhyDropped(name string, listenerHasFilters bool) string {
	return cmp.Or(e.whyUnderscoreDropped(name), e.whyRemoved(name, listenerHasFilters))
}

// unpack returns the message in an Any, or nil if the Any holds no message of type T.
func unpack[T any, M interface {
	*T
	proto.Message
}](packed *anypb.Any) M {
	if m := M(new(T)); packed.MessageIs(m) && packed.UnmarshalTo(m) == nil {
		return m
	}
	return nil
}

// whyUnderscoreDropped returns why a header with an underscore in its name does not arrive. It returns "" if the name
// has none, or if underscores are allowed.
func (e Edge) whyUnderscoreDropped(name string) string {
	if !strings.Contains(name, "_") || e.Underscores == "Allow" {
		return ""
	}
	does := "drops headers"
	if e.Underscores == "RejectRequest" {
		does = "rejects requests with headers"
	}
	return "the Gateway " + does + " whose names have an underscore: rename the header, or set " +
		"headers.withUnderscoresAction to Allow in the Gateway's EnvoyFleet"
}

// whyRemoved returns why the connection manager removes a client's header (see configureClientIdentity), or "" if the
// header is kept.
func (e Edge) whyRemoved(name string, listenerHasFilters bool) string {
	switch {
	case rewrittenHeaderRE.MatchString(name),
		e.ForwardCertificate != nil && strings.EqualFold(name, "x-forwarded-client-cert"):
	case envoyHeaderRE.MatchString(name):
		return "the Gateway removes the x-envoy headers of clients: use a header with another name"
	case oddOriginHeaderRE.MatchString(name):
		return "a backend may take it for a header that describes the client: use a header with another name"
	case listenerHasFilters:
	case e.SetForwarded && gatewayOnlyHeaderRE.MatchString(name) && !originalHeaderRE.MatchString(name):
		return "the Gateway sets it only after it has chosen a rule: match on X-Forwarded-For or X-Forwarded-Proto"
	case (originHeaderRE.MatchString(name) || e.SetForwarded && originalHeaderRE.MatchString(name)) && !e.trustsPeer():
		return "the Gateway accepts it only from trusted proxies: name them in clientIPDetection of its EnvoyFleet"
	case e.OnlyAddress && (originHeaderRE.MatchString(name) ||
		e.SetForwarded && strings.EqualFold(name, "x-original-forwarded-host")):
		return "the Gateway takes only the address from proxies: change clientIPDetection.trust in its EnvoyFleet"
	}
	return ""
}
