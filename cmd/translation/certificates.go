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

// certificateFindings returns what is wrong with the certificates of listeners, except for stand-ins.
func certificateFindings(state *assemble.State, in *inputs, now time.Time) []api.Finding {
	served := problems.Served(state, func(plain, _ []byte) ([]byte, error) { return plain, nil })
	declared := func(k record.Key) (problems.Certificate, bool) {
		if in.standIns[member.Ref{Kind: "Secret", Namespace: k.Namespace, Name: k.Name}] != nil {
			return problems.Certificate{}, false
		}
		return served(k)
	}
	var hosts []problems.Host
	for _, route := range state.Routes() {
		hosts = append(hosts, problems.HostsOf(state, route)...)
	}
	return problems.OfCertificates(state, slices.Concat(state.Gateways(), state.ListenerSets()), hosts, declared, now)
}
