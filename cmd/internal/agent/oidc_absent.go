package agent

import (
	"fmt"
	"strings"
)

// noteAbsentClaims logs and counts a login that lacks claims which its policy reads. A claim that the provider never
// sends would otherwise look like one that does not match. The log has no value of a claim.
func (v *visit) noteAbsentClaims(s *session) {
	var absent []string
	for _, path := range v.Session.Claims {
		if claimAt(s.Claims, path) == nil {
			absent = append(absent, strings.Join(path, "."))
			v.client.providers.absent.Add(v.Policy, absent[len(absent)-1])
		}
	}
	if len(absent) > 0 && v.client.absences.AllowN(v.client.providers.now(), 1) {
		v.client.providers.log.Warn("a login lacks claims that its policy reads: if every login does, let the "+
			"provider add them to the ID token or the user info", "policy", v.Policy,
			"absent", strings.Join(absent, " "), "received", fmt.Sprintf("%.1000s", strings.Join(s.received, " ")))
	}
}
