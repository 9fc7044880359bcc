package explain

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	earlyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/http/early_header_mutation/header_mutation/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// commaJoinedHeaders lists the most common of Envoy's "inline" headers. Envoy joins their lines with commas on arrival.
var commaJoinedHeaders = []string{"accept", "accept-encoding", "access-control-request-headers",
	"access-control-request-method", "authorization", "cache-control", "connection", "content-encoding", "content-type",
	"if-match", "if-none-match", "origin", "pragma", "referer", "te", "upgrade", "user-agent", "via", "x-forwarded-for",
	"x-forwarded-host", "x-forwarded-port", "x-forwarded-proto", "x-request-id"}

// traceRequest follows the probe through a connection manager, which checks and changes the request before it selects a
// route.
func (t *trace) traceRequest(m *hcmv3.HttpConnectionManager) {
	q := Request{Method: cmp.Or(t.Method, "GET"), Query: t.URL.RawQuery, Header: t.headers()}
	if early := cmp.Or(applyUnderscoreAction(m, q.Header), t.normalizePath(m, &q)); early != nil {
		t.addOutcome(100, *early)
		return
	}
	if before, after, found := strings.CutLast(q.Header["host"], "."); m.StripTrailingHostDot && found &&
		(after == "" || after[0] == ':') {
		q.Header["host"] = before + after
	}
	q.Host = strings.ToLower((&url.URL{Host: q.Header["host"]}).Hostname())
	t.upgradeOffer = upgradeOfferOf(m, q.Header)
	t.removeHeaders(m, q.Header)
	t.client = t.clientAddress(m, q.Header["x-forwarded-for"])
	t.addHeaders(m, q.Header)
	config := m.GetRouteConfig()
	if config == nil {
		config, _, _ = loadResource[routev3.RouteConfiguration](t, resource.Route, t.routeConfigName(m, q.Host))
	}
	if early := t.readModel(config, q); early != nil {
		t.addOutcome(100, *early)
		return
	}
	if t.deniedByGlobalPolicy(m, config, q) {
		return
	}
	t.traceRouting(config, q)
}

// headers returns the headers as Envoy receives them.
func (p Probe) headers() map[string]string {
	out := map[string]string{"host": p.URL.Host}
	for _, line := range p.Header {
		name, value, _ := strings.Cut(line, ":")
		name, value = strings.ToLower(strings.TrimSpace(name)), strings.TrimSpace(value)
		switch before, repeated := out[name]; {
		case !repeated || name == "host":
			out[name] = value
		case slices.Contains(commaJoinedHeaders, name):
			out[name] = before + "," + value
		default:
			out[name] = before + "\n" + value
		}
	}
	return out
}

// applyUnderscoreAction handles the headers with underscores in their names as Envoy does. It returns an outcome if
// Envoy rejects the request.
func applyUnderscoreAction(m *hcmv3.HttpConnectionManager, header map[string]string) *Outcome {
	for _, name := range slices.Sorted(maps.Keys(header)) {
		if !strings.Contains(name, "_") {
			continue
		}
		switch m.GetCommonHttpProtocolOptions().GetHeadersWithUnderscoresAction() {
		case corev3.HttpProtocolOptions_REJECT_REQUEST:
			return &Outcome{Action: Respond, Status: 400,
				Reason: "the header " + name + " has an underscore (see withUnderscoresAction of the EnvoyFleet)"}
		case corev3.HttpProtocolOptions_DROP_HEADER:
			delete(header, name)
		}
	}
	return nil
}

// normalizePath sets the normalized path of a request. It returns an outcome if Envoy rejects or redirects the request.
func (t *trace) normalizePath(m *hcmv3.HttpConnectionManager, q *Request) *Outcome {
	const why = "the path has an escaped slash"
	action, escaped := m.PathWithEscapedSlashesAction, false
	q.Path, escaped = Normalize(t.URL.EscapedPath(), !m.MergeSlashes, action != hcmv3.HttpConnectionManager_KEEP_UNCHANGED)
	redirects := action == hcmv3.HttpConnectionManager_UNESCAPE_AND_REDIRECT
	switch {
	case strings.Contains(t.URL.EscapedPath(), "%00"):
		return &Outcome{Action: Respond, Status: 400, Reason: "the path has a null byte"}
	case escaped && action == hcmv3.HttpConnectionManager_REJECT_REQUEST,
		escaped && redirects && isGRPC(q.Header["content-type"]):
		return &Outcome{Action: Respond, Status: 400, Reason: why}
	case escaped && redirects:
		return &Outcome{Action: Redirect, Status: 307, Location: q.target(), Reason: why}
	}
	return nil
}

// removeHeaders removes the hop-by-hop headers, and the headers that clients must not set.
func (t *trace) removeHeaders(m *hcmv3.HttpConnectionManager, header map[string]string) {
	if t.upgradeOffer == "" {
		for name := range strings.SplitSeq(header["connection"], ",") {
			name = strings.ToLower(strings.TrimSpace(name))
			if name != "te" && name != "host" {
				delete(header, name)
			}
		}
		delete(header, "connection")
		delete(header, "upgrade")
	}
	for _, name := range []string{"keep-alive", "proxy-connection", "transfer-encoding", "x-forwarded-client-cert"} {
		delete(header, name)
	}
	named, address := t.addressHeaderOf(m), ""
	if named != "" {
		address = envoy.AddressIn(header[named])
	}
	for _, e := range m.EarlyHeaderMutationExtensions {
		for _, mutation := range t.earlyHeaderMutationOf(e).GetMutations() {
			if names := mutation.GetRemoveOnMatch().GetKeyMatcher(); names != nil {
				maps.DeleteFunc(header, func(name, _ string) bool { return matchesString(names, name) })
			}
			name := mutation.GetAppend().GetHeader().GetKey()
			replaces := mutation.GetAppend().GetAppendAction() == corev3.HeaderValueOption_OVERWRITE_IF_EXISTS
			if name == "x-forwarded-for" && replaces && header[name] != "" {
				header[name] = envoy.RespellForwarded(header[name], m.XffNumTrustedHops)
			}
			if of, copies := strings.CutPrefix(name, "x-original-"); copies && header["x-"+of] != "" {
				header[name] = header["x-"+of]
			}
		}
	}
	if named != "" {
		header["x-forwarded-for"] = address
	}
	if _, kept := header[named]; kept && named != "" {
		header[named] = address
	}
}

// addressHeaderOf returns the header from which a connection manager takes the client's address in place of
// X-Forwarded-For, or "" if there is none. See envoy.Edge.AddressHeader.
func (t *trace) addressHeaderOf(m *hcmv3.HttpConnectionManager) string {
	for _, e := range m.EarlyHeaderMutationExtensions {
		for _, mutation := range t.earlyHeaderMutationOf(e).GetMutations() {
			if name, _, ok := strings.Cut(mutation.GetAppend().GetHeader().GetValue(), "' in request.headers"); ok {
				return strings.TrimPrefix(name, "%CEL('")
			}
		}
	}
	return ""
}

func (t *trace) earlyHeaderMutationOf(e *corev3.TypedExtensionConfig) *earlyv3.HeaderMutation {
	return memoize(t, e, func() *earlyv3.HeaderMutation { return compiled.As[earlyv3.HeaderMutation](e.TypedConfig) })
}

// addHeaders adds the headers that Envoy sets itself, such as X-Forwarded-For and X-Request-Id. If the request still
// has one of these headers after removeHeaders, the header came from a trusted proxy.
func (t *trace) addHeaders(m *hcmv3.HttpConnectionManager, header map[string]string) {
	scheme, client := "http", "192.0.2.1" // This address is reserved for documentation, so no route is meant for it.
	if t.usesTLS() {
		scheme = "https"
	}
	if t.From.IsValid() {
		client = t.From.String()
	}
	header["x-forwarded-proto"] = cmp.Or(header["x-forwarded-proto"], scheme)
	header["x-forwarded-for"] = strings.TrimPrefix(header["x-forwarded-for"]+","+client, ",")
	direct := m.UseRemoteAddress.GetValue()
	if direct {
		hops := strings.Split(header["x-forwarded-for"], ",")
		if i := len(hops) - 1 - int(m.XffNumTrustedHops); i >= 0 {
			client = strings.TrimSpace(hops[i])
		}
		header["x-envoy-external-address"] = client
	}
	if direct && !m.PreserveExternalRequestId || header["x-request-id"] == "" {
		header["x-request-id"] = "00000000-0000-4000-8000-000000000000"
	}
}

// noteHeaders adds a note for each header of the client that Envoy has changed or removed, and for each header that the
// evaluated routes match on if its value is unknown.
func (t *trace) noteHeaders(s Selection, q Request) {
	sent, subjects := t.headers(), map[string]string{}
	for name, value := range sent {
		if now, kept := q.Header[name]; !kept || now != value {
			subjects[name] = "the request has"
		}
	}
	for _, r := range slices.Concat(s.passed, s.Routes[:min(len(s.Routes), 1)]) {
		for _, h := range r.Match.Headers {
			subjects[strings.ToLower(h.Name)] = "a rule matches on"
		}
	}
	for _, name := range slices.Sorted(maps.Keys(subjects)) {
		_, given := sent[name]
		value, kept := q.Header[name]
		note := ""
		switch {
		case (name == "x-forwarded-for" || name == "x-envoy-external-address") && !t.From.IsValid():
			note = "which has the client's address; --from sets it"
		case name == "x-request-id" && value != sent[name]:
			note = "to which Envoy gives a random value"
		case given && !kept && strings.Contains(name, "_"):
			note = "which Envoy removes (see withUnderscoresAction of the EnvoyFleet)"
		case given && !kept:
			note = "which Envoy removes"
		case given && value != sent[name]:
			note = "which Envoy sets to " + value
		default:
			continue
		}
		t.answer.Notes = append(t.answer.Notes, fmt.Sprintf("%s the header %s, %s", subjects[name], name, note))
	}
}

// routeConfigName returns the name of the RouteConfiguration for a host.
func (t *trace) routeConfigName(m *hcmv3.HttpConnectionManager, host string) string {
	if name, scoped := t.scopedConfigName(m); scoped {
		return resource.ScopeName(name, envoy.ScopeOf(host))
	}
	return m.GetRds().GetRouteConfigName()
}

// scopedConfigName reports whether a connection manager uses scoped routes, and if so returns the base name of their
// RouteConfigurations. It takes that name from the start of the header value that selects the scope: see
// envoy.ScopeRoutes.
func (t *trace) scopedConfigName(m *hcmv3.HttpConnectionManager) (string, bool) {
	for _, e := range m.EarlyHeaderMutationExtensions {
		for _, mutation := range t.earlyHeaderMutationOf(e).GetMutations() {
			if name, _, ok := strings.Cut(mutation.GetAppend().GetHeader().GetValue(), "#%CEL("); ok {
				return strings.ReplaceAll(name, "%%", "%"), true
			}
		}
	}
	return "", false
}
