// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// maxAbsentClaimSeries limits the number of Prometheus series in AbsentClaims. The label values come from
// AccessPolicies, so the authors of policies could otherwise create any number of series.
const maxAbsentClaimSeries = 1000

var absentClaimsDesc = newDesc("login_absent_claims_total",
	"Logins that lacked a claim which their AccessPolicy reads.",
	[]string{"policy_namespace", "policy", "claim"})

// AbsentClaims counts the OIDC logins whose token lacks a claim that the AccessPolicy reads. The count is kept by the
// agent that runs next to Envoy, because only the agent sees these logins. The zero value is ready for use.
type AbsentClaims struct {
	mu     sync.Mutex
	counts map[absentClaimLabels]uint64
}

type absentClaimLabels struct{ namespace, policy, claim string }

// Add counts an OIDC login whose token lacks a claim. policy has the form NAMESPACE/NAME. Once there are
// maxAbsentClaimSeries series, new label values are counted in a series with empty labels.
func (a *AbsentClaims) Add(policy, claim string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	k := absentClaimLabels{claim: claim}
	k.namespace, k.policy, _ = strings.Cut(policy, "/")
	if a.counts == nil {
		a.counts = map[absentClaimLabels]uint64{}
	}
	if a.counts[k] == 0 && len(a.counts) >= maxAbsentClaimSeries {
		k = absentClaimLabels{}
	}
	a.counts[k]++
}

// Describe implements prometheus.Collector.
func (a *AbsentClaims) Describe(out chan<- *prometheus.Desc) { out <- absentClaimsDesc }

// Collect implements prometheus.Collector.
func (a *AbsentClaims) Collect(out chan<- prometheus.Metric) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for k, n := range a.counts {
		out <- counter(absentClaimsDesc, n, k.namespace, k.policy, k.claim)
	}
}
