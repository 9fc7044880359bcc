package feature

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// These expressions say what counts as a credential where it is not spelled as its place says.
const (
	anyText = `[^;& \t]`
	// tokenText ends after the second part of a JWT, which is long enough for a claim. Lenient
	// decoders take padding, and the other alphabet of base64.
	tokenText = `[^;&]*[\w=+/-](?:\.|%2e)[\w%=+/-]{12,}(?:\.|%2e)`
)

// presents holds if a request has credentials for a way, valid or not. It takes more spellings than the way's own
// filter does, so that odd ones are refused rather than passed on unchecked.
func presents(a *v1alpha1.Authentication, w way) condition {
	var each []condition
	switch w {
	case byJWT:
		for _, s := range tokenSources(a.JWT) {
			each = append(each, presentIn(s, readsKeyFrom(a.APIKey, s.Header), misspeltToken(a.JWT, s)))
		}
	case byAPIKey:
		for _, place := range keyPlaces(a.APIKey) {
			each = append(each,
				presentIn(place, false, misspelt(a.APIKey.ForwardCredentials && place.Header == "", anyText)))
		}
	default:
		return headerIs("authorization", like(`(?i)(?:\C*,[ \t]*)?basic[ \t]\C*`))
	}
	return oneOf(each...)
}

// misspelt returns the expression for a misspelt credential if backends get credentials, and so may trust that one.
func misspelt(forwarded bool, expr string) string {
	if !forwarded {
		return ""
	}
	return expr
}

// misspeltToken is like misspelt for one place of a token. Only a header may hold the application's own token instead.
func misspeltToken(in *v1alpha1.JWT, s v1alpha1.TokenSource) string {
	return misspelt(forwardsToken(in) || s.Header == "", tokenText)
}

func forwardsToken(in *v1alpha1.JWT) bool { return in.ForwardToken == nil || *in.ForwardToken }

// keyPlaces returns the places of an API key in the form of those of a token.
func keyPlaces(in *v1alpha1.APIKey) (out []v1alpha1.TokenSource) {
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

// presentIn holds if a place of a request is not empty. With dotted, a header must also have the two dots of a JWT.
// A value that begins like odd also counts under another spelling of the name, or without the prefix; "" = none does.
func presentIn(s v1alpha1.TokenSource, dotted bool, odd string) condition {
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
	return headerIs(header, like(expr))
}

// nameSpellings returns the expression for the names that a backend may take for that of a cookie or a parameter. It
// must ignore case. PHP drops leading spaces, and turns dots, spaces and an open bracket into underscores.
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
