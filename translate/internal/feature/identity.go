package feature

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
)

// IdentityHeaders returns the headers in which an AccessPolicy tells backends who the client is, in lower case.
// Backends trust them, so where the policy does not run, the client's own must be removed.
func IdentityHeaders(spec *v1alpha1.AccessPolicySpec) []string {
	if spec.Mode == v1alpha1.ModeReport { // it sets none
		return nil
	}
	a := valueOf(spec.Authentication)
	names := append([]string{string(valueOf(a.Basic).UserHeader), string(valueOf(a.APIKey).ClientHeader)},
		valueOf(a.Forward).ResponseHeaders...)
	for _, h := range slices.Concat(valueOf(a.JWT).ClaimHeaders, valueOf(a.OIDC).ClaimHeaders) {
		names = append(names, h.Header)
	}
	return Identifying(names)
}

// Identifying returns those of the headers that a check sets which backends take on trust, in lower case.
func Identifying(names []string) (out []string) {
	for _, name := range names {
		name = strings.ToLower(name)
		if headerName.MatchString(name) && envoy.CheckHeader(name) == nil && !headerplan.HoldsCredentials(name) {
			out = append(out, name)
		}
	}
	return out
}
