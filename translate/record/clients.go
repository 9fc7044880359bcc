package record

import (
	"cmp"
	"encoding/json"
	"slices"
)

// The reasons of a further problem of a Gateway with invalid parameters, which may have asked for another way to find
// the addresses of clients.
const (
	// ReasonAddressesAssumed means that the Gateway finds them as its last valid parameters say.
	ReasonAddressesAssumed = "ClientAddressesAssumed"
	// ReasonAddressesUnknown means that it has no such parameters, so whatever reads an address admits nobody.
	ReasonAddressesUnknown = "ClientAddressesUnknown"
)

// ReadsAddress reports whether the checks of a policy depend on the client's address. g may be nil.
func (g *Guard) ReadsAddress() bool {
	if g == nil {
		return false
	}
	var trial Trial
	if g.Trial != nil {
		trial = *g.Trial
	}
	return g.Addresses != nil || trial.Addresses != nil || g.CountsAddresses ||
		slices.ContainsFunc(slices.Concat(g.Rules, g.Exceptions, g.Limits, trial.Rules, trial.Limits),
			func(r AccessRule) bool { return len(r.Addresses) > 0 })
}

// FindsClientsAs reports whether two edges find the addresses of clients in the same way. Both may be nil.
func (e *Edge) FindsClientsAs(other *Edge) bool {
	a, b := cmp.Or(e, &Edge{}), cmp.Or(other, &Edge{})
	return a.TrustedHops == b.TrustedHops && slices.Equal(a.TrustedRanges, b.TrustedRanges) &&
		a.ProxyProtocol == b.ProxyProtocol
}

// HidesClients reports whether the Service that Fleetgate creates for a fleet lets a node replace the addresses of
// clients, with nothing to restore them: for HTTP requests, and for streams, which have no X-Forwarded-For. i may be
// nil.
func (i *Infrastructure) HidesClients() (ofRequests, ofStreams bool) {
	if i == nil {
		return true, true
	}
	var spec struct {
		Service struct{ Type, ExternalTrafficPolicy string }
	}
	_ = json.Unmarshal([]byte(i.Parameters), &spec) // Without parameters, the defaults apply.
	edge := cmp.Or(i.Edge, &Edge{})
	exposed := len(i.Addresses) == 0 || slices.ContainsFunc(i.Addresses, func(a Address) bool {
		return a.Routability == "" || a.Refused == "" && a.Routability != "Cluster"
	})
	ofStreams = exposed && spec.Service.Type != "ClusterIP" && spec.Service.ExternalTrafficPolicy != "Local" &&
		edge.ProxyProtocol == ""
	return ofStreams && edge.TrustedHops == 0 && len(edge.TrustedRanges) == 0, ofStreams
}
