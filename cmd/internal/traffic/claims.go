// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// maxAbsentClaims limits the number of series in AbsentClaims, because tenants choose the label values.
const maxAbsentClaims = 1000

var absentClaims = newDesc("login_absent_claims_total", "Logins that lacked a claim which their AccessPolicy reads.",
	[]string{"policy_namespace", "policy", "claim"})

// AbsentClaims counts the logins that lack a claim which their AccessPolicy reads. Only the agent sees these logins.
// The zero value is ready for use.
type AbsentClaims struct {
	mu     sync.Mutex
	counts map[absentClaim]uint64
}

type absentClaim struct{ namespace, policy, claim string }

// Add counts a login that lacks a claim. policy has the form NAMESPACE/NAME. Once there are maxAbsentClaims series, new
// label values are counted in a series with empty labels.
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
