package feature

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/record"
)

// HeadersOf returns the request headers that an AccessPolicy reads, sets and removes, or nil if there are none.
func HeadersOf(spec *v1alpha1.AccessPolicySpec) *record.GuardHeaders {
	a := valueOrZero(spec.Authentication)
	out := &record.GuardHeaders{Sets: IdentityHeaders(spec)}
	if hidden := hiddenCredentialHeaders(&a); len(hidden) > 0 {
		out.Removes = strings.Fields(hidden[0])
	}
	for _, name := range []string{"authorization", "cookie"} {
		same := func(copied string) bool { return strings.EqualFold(copied, name) }
		if slices.ContainsFunc(valueOrZero(a.Forward).ResponseHeaders, same) {
			out.Sets = append(out.Sets, name)
		}
	}
	read := func(field, header string) {
		r := record.HeaderRead{Field: field, Header: strings.ToLower(header)}
		afterLogin := field == "rules" || field == "rateLimits"
		if header != "" && (!afterLogin || !slices.Contains(out.Sets, r.Header)) && !slices.Contains(out.Reads, r) {
			out.Reads = append(out.Reads, r)
		}
	}
	matches := func(field string, m *v1alpha1.RequestMatch) {
		for _, h := range valueOrZero(m).Headers {
			read(field, h.Name)
		}
	}
	for _, rule := range spec.Rules {
		matches("rules", rule.Match)
	}
	for _, m := range spec.SkipAuthentication {
		matches("skipAuthentication", &m)
	}
	for _, l := range spec.RateLimits {
		matches("rateLimits", l.Match)
		if by := valueOrZero(l.By); by.Type == v1alpha1.ByHeader {
			read("rateLimits", by.Name)
		}
	}
	for _, s := range valueOrZero(a.JWT).From {
		read(headerplan.FieldToken, s.Header)
	}
	for _, s := range valueOrZero(a.APIKey).From {
		read(headerplan.FieldAPIKey, string(s.Header))
	}
	for _, name := range valueOrZero(a.Forward).RequestHeaders {
		// Do not list a header that forward authentication also sets: the auth check itself removes the client's value.
		if !slices.Contains(out.Sets, strings.ToLower(name)) {
			read("authentication.forward.requestHeaders", name)
		}
	}
	if len(out.Reads)+len(out.Sets)+len(out.Removes) == 0 {
		return nil
	}
	return out
}

// noteValues records how a policy uses the values of its headers: see record.GuardHeaders.
func noteValues(out *record.GuardHeaders, spec *v1alpha1.AccessPolicySpec) {
	note := func(m *v1alpha1.RequestMatch, restricts bool) {
		for _, h := range valueOrZero(m).Headers {
			name, compares := strings.ToLower(h.Name), len(h.AnyOf)+len(h.Contains) > 0
			if restricts && compares && !slices.Contains(out.Sets, name) && !slices.Contains(out.Denies, name) {
				out.Denies = append(out.Denies, name)
			}
			if spec.Global != nil && (compares || !restricts) && !slices.Contains(out.Trusts, name) {
				out.Trusts = append(out.Trusts, name)
			}
		}
	}
	for _, rule := range spec.Rules {
		note(rule.Match, rule.Action != v1alpha1.ActionAllow)
	}
	for _, limit := range spec.RateLimits {
		note(limit.Match, true)
		if by := valueOrZero(limit.By); by.Type == v1alpha1.ByHeader {
			note(&v1alpha1.RequestMatch{Headers: []v1alpha1.HeaderMatch{{Name: by.Name}}}, false)
		}
	}
	for _, name := range out.Sets {
		if slices.ContainsFunc(claimsIn(spec, name), func(c string) bool { return !slices.Contains(textClaims, c) }) {
			out.Lists = append(out.Lists, name)
		}
	}
}

// hiddenCredentialHeaders returns the headers of the credentials that authentication does not forward, in the order of
// their locations. A cookie or a query parameter yields "". The first location is cleared in every request, and the
// other locations only in requests that carry their credentials there.
func hiddenCredentialHeaders(a *v1alpha1.Authentication) (out []string) {
	var places []v1alpha1.TokenSource
	if a.Basic != nil && !a.Basic.ForwardCredentials {
		out = append(out, "authorization")
	}
	if a.APIKey != nil && !a.APIKey.ForwardCredentials {
		places = apiKeyLocations(a.APIKey)
	}
	if a.JWT != nil && !forwardsToken(a.JWT) {
		places = append(places, tokenSources(a.JWT)...)
	}
	for _, place := range places {
		out = append(out, strings.ToLower(place.Header))
	}
	return out
}
