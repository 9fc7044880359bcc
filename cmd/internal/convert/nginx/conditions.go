// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// schemeRedirect is an `if` of a snippet that redirects plain HTTP to HTTPS. The zero value redirects nothing.
type schemeRedirect struct {
	status int
	// ignoresProxy is set if the condition reads the scheme of nginx's own connection, whatever a proxy in front says.
	ignoresProxy bool
}

// plainHTTPCondition matches the conditions that hold for requests without TLS, and captures their variable.
var plainHTTPCondition = regexp.MustCompile(
	`^\( ?\$(scheme|pass_access_scheme|http_x_forwarded_proto) (?:= http|!= https|!~\*? \^?https\$?) ?\)$`)

// readSchemeRedirect converts an `if` block. It returns false unless the block only redirects plain HTTP to the same
// URL with HTTPS.
func (s *snippet) readSchemeRedirect(d directive, at nginxContext) bool {
	m := plainHTTPCondition.FindStringSubmatch(strings.Join(d.args, " "))
	if m == nil || len(d.block) != 1 || d.block[0].block != nil ||
		!slices.Contains([]string{"return", "rewrite"}, d.block[0].name) {
		return false
	}
	// The template sets $pass_access_scheme to $scheme in each location, and Lua changes it only after any `if`.
	if at != inLocation && (at != inServer || m[1] == "pass_access_scheme") {
		return false
	}
	// Envoy removes X-Forwarded-Proto unless it trusts the proxy, so the redirect would be endless.
	if m[1] == "http_x_forwarded_proto" && !s.source.configMap().boolean("use-forwarded-headers", false) {
		return false
	}
	inner := snippet{source: s.source, pendingVerdicts: new([]pendingVerdict)}
	if !inner.readDirective(d.block[0], inLocation) || len(inner.localReply) != 1 {
		return false
	}
	to, _ := inner.localReply[0].standard["requestRedirect"].(Map)
	if to["scheme"] != "https" || len(to) != 2 { // The other field is the status.
		return false
	}
	s.schemeRedirect = schemeRedirect{to["statusCode"].(int), m[1] != "http_x_forwarded_proto"}
	if m[1] == "http_x_forwarded_proto" {
		s.addPendingVerdict(convert.Different, "its redirect applies to all requests on port 80 without "+
			"X-Forwarded-Proto: https, and to none with TLS")
	}
	return true
}

var (
	optionsCondition = regexp.MustCompile(`^\( ?\$request_method = OPTIONS ?\)$`)
	emptyBodyHeader  = regexp.MustCompile(`(?i)^(add_header|more_set_headers) Content-Length:? 0( always)?$`)
)

// readOptionsReply converts an `if` block. It returns false unless the block only answers requests with the method
// OPTIONS, as for CORS preflights. With enable-cors, nginx has answered them before.
func (s *snippet) readOptionsReply(d directive, at nginxContext) bool {
	if at != inLocation || s.sourceKey != "configuration-snippet" || s.source.boolean("enable-cors", false) ||
		s.optionsReply != nil || s.localReply != nil || s.replyStatus != 0 ||
		!optionsCondition.MatchString(strings.Join(d.args, " ")) {
		return false
	}
	var block []directive
	for _, inner := range d.block {
		if !slices.Contains([]string{"add_header", "more_set_headers", "return"}, inner.name) {
			return false
		}
		if !emptyBodyHeader.MatchString(inner.String()) {
			block = append(block, inner)
		}
	}
	adds := func(inner directive) bool { return inner.name == "add_header" }
	if slices.ContainsFunc(d.block, adds) && !slices.ContainsFunc(block, adds) {
		s.addPendingVerdict(convert.Different, "the answer to OPTIONS also gets the headers of add_header outside if")
	}
	s.optionsReply = &snippet{source: s.source, sourceKey: s.sourceKey, pendingVerdicts: s.pendingVerdicts}
	s.addPendingVerdict(convert.Different, "where plain HTTP is redirected to HTTPS, so are requests with OPTIONS")
	return s.optionsReply.read(block, inLocation) == nil && s.optionsReply.localReply != nil
}

// optionsReply returns the block of the configuration-snippet that answers OPTIONS in the location, or nil.
func (l *location) optionsReply() *snippet {
	if l.backend == nil && !l.isDefaultReply {
		return nil
	}
	return l.ingress.snippets[0].optionsReply
}

// snippetRedirect returns the redirect to HTTPS that a snippet of the host or of the location asks for.
func (s *server) snippetRedirect(l *location) schemeRedirect {
	if s.schemeRedirect.status != 0 || l.fromSnippet {
		return s.schemeRedirect
	}
	for _, one := range l.ingress.snippets {
		if one.schemeRedirect.status != 0 {
			return one.schemeRedirect
		}
	}
	return schemeRedirect{}
}

// isNamedLocation reports whether a directive declares a location such as @fallback. No request reaches it, unless a
// directive such as error_page names it. A block of Lua does not count, because its end cannot be found without
// parsing Lua.
func isNamedLocation(d directive) bool {
	return d.name == "location" && d.block != nil && len(d.args) == 1 && strings.HasPrefix(d.args[0], "@") && !hasLua(d)
}

func hasLua(d directive) bool {
	return strings.HasSuffix(d.name, "_by_lua_block") || slices.ContainsFunc(d.block, hasLua)
}
