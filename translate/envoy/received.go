package envoy

import (
	"cmp"
	"fmt"
	"strings"

	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	statefulv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/stateful_session/v3"
	headerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/stateful_session/header/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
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
	m := compiled.Read(route)
	for _, h := range m.Route().GetMatch().GetHeaders() {
		if why := e.WhyDropped(h.Name, listenerHasFilters); why != "" {
			out = append(out, fmt.Sprintf("header %q never matches, because %s", h.Name, why))
		}
	}
	for _, config := range m.Configs(0) {
		out = append(out, e.droppedHeaderMessages(config)...)
	}
	return out
}

// UnreceivedByFilter is like Unreceived, but for a marshalled result of Authorize.
func (e Edge) UnreceivedByFilter(config []byte) []string {
	return e.droppedHeaderMessages(compiled.Filter(config))
}

func (e Edge) droppedHeaderMessages(config *anypb.Any) (out []string) {
	report := func(name, reader string) {
		if why := e.whyUnderscoreDropped(name); why != "" {
			out = append(out, fmt.Sprintf("header %q never reaches %s, because %s", name, reader, why))
		}
	}
	session := compiled.As[statefulv3.StatefulSessionPerRoute](config).GetStatefulSession().GetSessionState()
	report(compiled.As[headerv3.HeaderBasedSessionState](session.GetTypedConfig()).GetName(), "session persistence")
	for _, ask := range compiled.All[authzv3.ExtAuthz](compiled.ReadSlot(config).Default) {
		for _, p := range ask.GetAllowedHeaders().GetPatterns() {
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
