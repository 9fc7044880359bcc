package translation

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// certificateFindings returns the problems with the certificates of listeners. It ignores the placeholder certificates
// that stand in for Secrets missing from the manifests.
func certificateFindings(state *assemble.State, in *inputs, now time.Time) []api.Finding {
	served := problems.ServedCertificates(state, func(plain, _ []byte) ([]byte, error) { return plain, nil })
	declared := func(k record.Key) (problems.Certificate, bool) {
		if in.standIns[member.Ref{Kind: "Secret", Namespace: k.Namespace, Name: k.Name}] != nil {
			return problems.Certificate{}, false
		}
		return served(k)
	}
	var hosts []problems.Host
	for _, route := range state.Routes() {
		hosts = append(hosts, problems.TLSHostsOfRoute(state, route)...)
	}
	return problems.CertificateFindings(state, slices.Concat(state.Gateways(), state.ListenerSets()), hosts, declared,
		now)
}
