package translation

import (
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// certificateFindings returns the problems with certificates and CAs. It ignores the placeholder certificates that
// stand in for objects missing from the manifests.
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
	owners := slices.Concat(state.Gateways(), state.ListenerSets())
	all := problems.CertificateFindings(state, owners, hosts, declared, now)
	isStandIn := func(c record.Cause) bool {
		return in.standIns[member.Ref{Kind: c.Kind, Namespace: c.Namespace, Name: c.Name}] != nil
	}
	for _, k := range slices.Concat(state.Gateways(), state.Policies()) {
		all = append(all, problems.PeersToCheck(state, k, declared).Without(isStandIn).Findings(now)...)
	}
	return slices.DeleteFunc(all, func(f api.Finding) bool {
		return problems.IsOfClientCA(f) && in.standsInForClientCA(state, f.Subject)
	})
}

// standsInForClientCA reports whether a placeholder is among the CAs of a Gateway's clients.
func (in *inputs) standsInForClientCA(state *assemble.State, gateway api.Ref) bool {
	served, _ := state.InEffect("", record.Key{Cluster: gateway.Cluster, Kind: record.KindGateway,
		Namespace: gateway.Namespace, Name: gateway.Name})
	isStandIn := func(k record.Key) bool {
		kind, name, _ := strings.Cut(k.Name, "/")
		return in.standIns[member.Ref{Kind: kind, Namespace: k.Namespace, Name: name}] != nil
	}
	hasStandIn := func(p record.PortValidation) bool {
		return p.Clients != nil && slices.ContainsFunc(p.Clients.Trust, isStandIn)
	}
	f := record.AsGateway(served.Value).Frontend
	return f != nil &&
		(hasStandIn(record.PortValidation{Clients: f.Default}) || slices.ContainsFunc(f.PerPort, hasStandIn))
}
