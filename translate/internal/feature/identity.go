package feature

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
)

// IdentityHeaders returns the headers, in lower case, in which an AccessPolicy tells backends who the client is.
// Backends trust these headers, so client-supplied values must be removed wherever the policy does not run.
func IdentityHeaders(spec *v1alpha1.AccessPolicySpec) []string {
	if spec.Mode == v1alpha1.ModeReport { // Report mode sets no headers.
		return nil
	}
	a := valueOrZero(spec.Authentication)
	names := append([]string{string(valueOrZero(a.Basic).UserHeader), string(valueOrZero(a.APIKey).ClientHeader)},
		valueOrZero(a.Forward).ResponseHeaders...)
	for _, h := range slices.Concat(valueOrZero(a.JWT).ClaimHeaders, valueOrZero(a.OIDC).ClaimHeaders) {
		names = append(names, h.Header)
	}
	return SelectIdentityHeaders(names)
}

// SelectIdentityHeaders takes the headers that an auth check sets, and returns in lower case the headers that backends
// trust without verification.
func SelectIdentityHeaders(names []string) (out []string) {
	for _, name := range names {
		name = strings.ToLower(name)
		if headerNamePattern.MatchString(name) && envoy.CheckHeader(name) == nil && !headerplan.HoldsCredentials(name) {
			out = append(out, name)
		}
	}
	return out
}
