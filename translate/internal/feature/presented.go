package feature

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// These expressions decide which values count as credentials when the name or prefix is not spelled as configured.
const (
	anyValueExpr = `[^;& \t]`
	// jwtExpr matches a JWT up to the end of its payload, which must be long enough to hold a claim. It accepts padding
	// and both base64 alphabets, as lenient decoders do.
	jwtExpr = `[^;&]*[\w=+/-](?:\.|%2e)[\w%=+/-]{12,}(?:\.|%2e)`
)

// hasCredentials returns the condition that a request has credentials for a method, valid or not. It accepts more
// spellings than the method's own filter, so that unusual spellings are denied instead of being forwarded unchecked.
func hasCredentials(a *v1alpha1.Authentication, w authMethod) condition {
	var each []condition
	switch w {
	case authJWT:
		for _, s := range tokenSources(a.JWT) {
			each = append(each, hasValueAt(s, readsKeyFrom(a.APIKey, s.Header), lenientTokenExpr(a.JWT, s)))
		}
	case authAPIKey:
		for _, place := range keyLocations(a.APIKey) {
			each = append(each,
				hasValueAt(place, false, lenientExpr(a.APIKey.ForwardCredentials && place.Header == "", anyValueExpr)))
		}
	default:
		return headerMatches("authorization", regexMatcher(`(?i)(?:\C*,[ \t]*)?basic[ \t]\C*`))
	}
	return anyOf(each...)
}

// lenientExpr returns expr, the expression for a misspelled credential, if credentials are forwarded to backends, which
// might trust a misspelled one. Otherwise it returns "".
func lenientExpr(forwarded bool, expr string) string {
	if !forwarded {
		return ""
	}
	return expr
}

// lenientTokenExpr is like lenientExpr for one token location. A misspelled token in a cookie or query always counts,
// because only a header may hold the application's own token instead.
func lenientTokenExpr(in *v1alpha1.JWT, s v1alpha1.TokenSource) string {
	return lenientExpr(forwardsToken(in) || s.Header == "", jwtExpr)
}

func forwardsToken(in *v1alpha1.JWT) bool { return in.ForwardToken == nil || *in.ForwardToken }

// keyLocations returns the locations of an API key, converted to token sources.
func keyLocations(in *v1alpha1.APIKey) (out []v1alpha1.TokenSource) {
	sources, _, _ := apiKeySources(in.From) // addAPIKey reports the error
	for _, s := range sources {
		place := v1alpha1.TokenSource{Header: s.Header, Cookie: s.Cookie, Query: s.Query}
		if s.Header == "authorization" {
			place.Prefix = "Bearer "
		}
		out = append(out, place)
	}
	return out
}

// hasValueAt returns the condition that a request has a non-empty value at location s. If dotted is set, a header value
// must also contain the two dots of a JWT. If odd is not empty, a value that begins with a match of odd also counts
// under another spelling of the name, or without the prefix.
func hasValueAt(s v1alpha1.TokenSource, dotted bool, odd string) condition {
	header, expr, respelled := strings.ToLower(s.Header), `\C*`, `\C*`
	switch {
	case s.Cookie != "":
		header, expr = "cookie", `(?:\C*;)?[ \t]*`+regexp.QuoteMeta(s.Cookie)+`[ \t]*=[ \t]*[^; \t]\C*`
		respelled = `(?:\C*[;, \t])?` + nameSpellings(s.Cookie) + `[ \t]*=[ \t]*`
	case s.Query != "":
		header, expr = ":path", `[^?]*\?(?:\C*&)?`+regexp.QuoteMeta(s.Query)+`=[^&]\C*`
		respelled = `[^?]*\?(?:\C*[&;])?` + nameSpellings(s.Query) + `=`
	case dotted:
		expr = `\C*\.\C*\.\C*`
	}
	if s.Prefix != "" {
		expr = `(?i)(?:\C*[ \t,;])?` + regexp.QuoteMeta(strings.TrimSpace(s.Prefix)) + expr
	}
	if odd != "" && (s.Header == "" || s.Prefix != "") {
		expr += `|(?i)` + respelled + odd + `\C*`
	}
	return headerMatches(header, regexMatcher(expr))
}

// nameSpellings returns an expression for all names that a backend may treat as the given cookie or parameter name. The
// caller must match it case-insensitively. PHP, for example, drops leading spaces, and turns dots, spaces and an
// opening bracket into underscores.
func nameSpellings(name string) string {
	var b strings.Builder
	b.WriteString(`(?:\+|%20)*`)
	for _, c := range []byte(strings.ToLower(name)) {
		switch {
		case c == '.' || c == '_':
			b.WriteString(`(?:[._+\[]|%2[0e]|%5[bf])`)
		case 'a' <= c && c <= 'z':
			fmt.Fprintf(&b, `(?:%c|%%[%x%x]%x)`, c, c>>4, c>>4-2, c&15)
		default:
			fmt.Fprintf(&b, `(?:\x%02x|%%%02[1]x)`, c)
		}
	}
	return b.String()
}

func readsKeyFrom(key *v1alpha1.APIKey, header string) bool {
	if key == nil {
		return false
	}
	_, headers, _ := apiKeySources(key.From)
	return slices.Contains(headers, strings.ToLower(header))
}
