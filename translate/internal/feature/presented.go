package feature

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
)

// These regular expressions match the beginning of a credential. They recognize one even if the client has not spelled
// the cookie name, parameter name or header prefix exactly as the policy does.
const (
	anyValueExpr = `[^;& \t]`
	// jwtExpr matches a JWT up to the end of its payload, which must be long enough to hold a claim. It accepts padding
	// and both base64 alphabets, as lenient decoders do. Unlike most hostnames, a JSON object in base64 begins with ey,
	// ew, ez, or e and a digit. With leading white space it begins with a capital, and with a byte order mark it begins
	// with 77. Decoders may skip punctuation.
	jwtExpr = `[^;&]*[\w=+/-](?:\.|%2e)(?-i:[A-Z%=+/_-]|e[wyz\d%=+/_-]|7[7%=+/_-])[\w%=+/-]{10,}(?:\.|%2e)`
)

// hasCredentials returns the condition that a request has credentials for a method, valid or not. It accepts more
// spellings than the method's own filter, so that unusual spellings are denied instead of being forwarded unchecked.
func hasCredentials(a *v1alpha1.Authentication, w authMethod) condition {
	var each []condition
	switch w {
	case authJWT:
		for _, s := range tokenSources(a.JWT) {
			each = append(each, hasValueAt(s, readsAPIKeyFromHeader(a.APIKey, s.Header), misspelledTokenExpr(a.JWT, s)))
		}
	case authAPIKey:
		for _, place := range apiKeyLocations(a.APIKey) {
			each = append(each,
				hasValueAt(place, false, misspelledCredentialExpr(a.APIKey.ForwardCredentials && place.Header == "",
					anyValueExpr)))
		}
	default:
		return headerMatches("authorization", regexMatcher(`(?i)(?:\C*,[ \t]*)?basic[ \t]\C*`))
	}
	return anyOf(each...)
}

// hasOptionalToken is like hasCredentials for JWTs, but a prefix alone or a pair of quotes is no token.
func hasOptionalToken(g *AccessPolicyCompiler) condition {
	a := g.Spec.Authentication
	if !g.Allows(format.EverydayTraffic) {
		return hasCredentials(a, authJWT)
	}
	// Only \C matches a byte that is invalid in UTF-8, and such a byte must not hide a token.
	filled := valueShapes{header: `\C*[^ \t]\C*`, cookie: `(?:[^; \t"]\C*|"[^"]\C*|""[^;]\C*|"\C*\.\C*\.\C*)`}
	var each []condition
	for _, s := range tokenSources(a.JWT) {
		each = append(each, hasShapedValueAt(s, filled, misspelledTokenExpr(a.JWT, s)))
	}
	return anyOf(each...)
}

// misspelledCredentialExpr returns the misspelledValueExpr argument for hasValueAt. If credentials are forwarded to
// backends, it returns expr, so that a credential is detected even under a misspelled name or prefix. A backend might
// otherwise accept the misspelling and trust an unchecked value. If credentials are not forwarded, it returns "", which
// ignores misspellings.
func misspelledCredentialExpr(forwarded bool, expr string) string {
	if !forwarded {
		return ""
	}
	return expr
}

// misspelledTokenExpr returns the regular expression that recognizes a JWT under a misspelled name or prefix in the
// given token source. It returns "", which ignores misspellings, if the source is a header and tokens are not forwarded
// to backends. Such a header may hold the application's own token instead.
func misspelledTokenExpr(in *v1alpha1.JWT, s v1alpha1.TokenSource) string {
	return misspelledCredentialExpr(forwardsToken(in) || s.Header == "", jwtExpr)
}

func forwardsToken(in *v1alpha1.JWT) bool { return in.ForwardToken == nil || *in.ForwardToken }

// apiKeyLocations returns the locations of an API key, converted to token sources.
func apiKeyLocations(in *v1alpha1.APIKey) (out []v1alpha1.TokenSource) {
	sources, _, _ := apiKeySources(in.From) // addAPIKeyAuth reports the error
	for _, s := range sources {
		place := v1alpha1.TokenSource{Header: s.Header, Cookie: s.Cookie, Query: s.Query}
		if s.Header == "authorization" {
			place.Prefix = "Bearer "
		}
		out = append(out, place)
	}
	return out
}

// hasValueAt returns the condition that a request has a non-empty value in the given header, cookie or query parameter.
// If requireJWTDots is true, a header's value must also contain the two dots of a JWT.
//
// misspelledValueExpr is an optional regular expression. If the beginning of a value matches it, the condition holds
// even if the cookie or parameter name is spelled differently, or the header lacks its prefix.
func hasValueAt(s v1alpha1.TokenSource, requireJWTDots bool, misspelledValueExpr string) condition {
	shapes := valueShapes{header: `\C*`, cookie: `[^; \t]\C*`}
	if requireJWTDots {
		shapes.header = `\C*\.\C*\.\C*`
	}
	return hasShapedValueAt(s, shapes, misspelledValueExpr)
}

// valueShapes holds the expressions for a value and all that follows it, in a header and in a cookie.
type valueShapes struct{ header, cookie string }

func hasShapedValueAt(s v1alpha1.TokenSource, shapes valueShapes, misspelledValueExpr string) condition {
	header, expr, respelled := strings.ToLower(s.Header), shapes.header, `\C*`
	switch {
	case s.Cookie != "":
		header, expr = "cookie", `(?:\C*;)?[ \t]*`+regexp.QuoteMeta(s.Cookie)+`[ \t]*=[ \t]*`+shapes.cookie
		respelled = `(?:\C*[;, \t])?` + equivalentNamesExpr(s.Cookie) + `[ \t]*=[ \t]*`
	case s.Query != "":
		header, expr = ":path", `[^?]*\?(?:\C*&)?`+regexp.QuoteMeta(s.Query)+`=[^&]\C*`
		respelled = `[^?]*\?(?:\C*[&;])?` + equivalentNamesExpr(s.Query) + `=`
	}
	if s.Prefix != "" {
		expr = `(?i)(?:\C*[ \t,;])?` + regexp.QuoteMeta(strings.TrimSpace(s.Prefix)) + expr
	}
	if misspelledValueExpr != "" && (s.Header == "" || s.Prefix != "") {
		expr += `|(?i)` + respelled + misspelledValueExpr + `\C*`
	}
	return headerMatches(header, regexMatcher(expr))
}

// equivalentNamesExpr returns an expression for all names that a backend may treat as the given cookie or parameter
// name. The caller must match it case-insensitively. PHP, for example, drops leading spaces, and turns dots, spaces and
// an opening bracket into underscores. Python strips Unicode spaces around a name, and Rack strips brackets. No RE2
// character class matches invalid UTF-8, so the expression allows any non-word bytes around the name.
func equivalentNamesExpr(name string) string {
	var b strings.Builder
	b.WriteString(`(?:\B\C)*(?:[+\[\]]|%20|%5[bd])*`)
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
	return b.String() + `(?:[\[\]]|%5[bd])*(?:\b\C(?:\B\C)*)?`
}

func readsAPIKeyFromHeader(key *v1alpha1.APIKey, header string) bool {
	if key == nil {
		return false
	}
	_, headers, _ := apiKeySources(key.From)
	return slices.Contains(headers, strings.ToLower(header))
}
