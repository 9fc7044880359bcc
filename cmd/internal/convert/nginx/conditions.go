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
func (s *snippet) readSchemeRedirect(d directive) bool {
	m := plainHTTPCondition.FindStringSubmatch(strings.Join(d.args, " "))
	if m == nil || len(d.block) != 1 || d.block[0].block != nil ||
		!slices.Contains([]string{"return", "rewrite"}, d.block[0].name) {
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
	s.schemeRedirect = schemeRedirect{to["statusCode"].(int), m[1] == "scheme"}
	if m[1] == "http_x_forwarded_proto" {
		s.addPendingVerdict(convert.Different, "its redirect applies to all requests on port 80 without "+
			"X-Forwarded-Proto: https, and to none with TLS")
	}
	return true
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
