package agent

import (
	"fmt"
	"strings"
)

// reportAbsentClaims logs and counts the claims that the policy reads but the new session lacks. Without this report,
// an operator could not tell a claim that the provider never sends from a claim that does not match. Claim values are
// never logged.
func (v *oidcRequest) reportAbsentClaims(s *session) {
	var absent []string
	for _, path := range v.Session.Claims {
		if claimAt(s.Claims, path) == nil {
			absent = append(absent, strings.Join(path, "."))
			v.client.providers.absentClaims.Add(v.Policy, absent[len(absent)-1])
		}
	}
	if len(absent) > 0 && v.client.absentClaimsLimiter.AllowN(v.client.providers.now(), 1) {
		v.client.providers.log.Warn("a login lacks claims that its policy reads: if every login does, let the "+
			"provider add them to the ID token or the user info", "policy", v.Policy,
			"absent", strings.Join(absent, " "),
			"received", fmt.Sprintf("%.1000s", strings.Join(s.receivedClaims, " ")))
	}
}
