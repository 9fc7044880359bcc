// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// maxAbsentClaims bounds the series of AbsentClaims, whose labels tenants choose.
const maxAbsentClaims = 1000

var absentClaims = describe("login_absent_claims_total", "Logins that lacked a claim which their AccessPolicy reads.",
	[]string{"policy_namespace", "policy", "claim"})

// AbsentClaims counts the logins that lack a claim. Only the agent sees them. The zero value is ready for use.
type AbsentClaims struct {
	mu     sync.Mutex
	counts map[absentClaim]uint64
}

type absentClaim struct{ namespace, policy, claim string }

// Add counts a login for a policy, which is NAMESPACE/NAME. Beyond the limit, it counts in a series without labels.
func (a *AbsentClaims) Add(policy, claim string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := absentClaim{claim: claim}
	k.namespace, k.policy, _ = strings.Cut(policy, "/")
	if a.counts == nil {
		a.counts = map[absentClaim]uint64{}
	}
	if a.counts[k] == 0 && len(a.counts) >= maxAbsentClaims {
		k = absentClaim{}
	}
	a.counts[k]++
}

// Describe implements prometheus.Collector.
func (a *AbsentClaims) Describe(out chan<- *prometheus.Desc) { out <- absentClaims }

// Collect implements prometheus.Collector.
func (a *AbsentClaims) Collect(out chan<- prometheus.Metric) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for k, n := range a.counts {
		out <- counter(absentClaims, n, k.namespace, k.policy, k.claim)
	}
}
