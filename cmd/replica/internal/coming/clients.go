package coming

import "github.com/fleetgate/fleetgate/translate/record"

// lacksValidParameters reports whether the parameters of a Gateway are invalid, and it has kept no valid ones.
func lacksValidParameters(_ stored, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	return ok && len(g.Listeners) > 0 && g.Infrastructure != nil && g.Infrastructure.Invalid &&
		g.Infrastructure.Parameters == ""
}

// hidesClients reports whether Fleetgate runs a Gateway behind a Service that hides the addresses of its clients.
func hidesClients(all stored, k record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	if !ok {
		return false
	}
	fleet, _ := all.Fleet(record.FleetName(k.Cluster, k.Namespace, k.Name))
	ofRequests, ofStreams := g.Infrastructure.HidesClients()
	for _, l := range g.Listeners {
		ofRequests = ofRequests || ofStreams && (l.Protocol == "TCP" || l.Protocol == "TLS")
	}
	return fleet.Provisioned && ofRequests
}

// trustsRanges reports whether a Gateway trusts the proxies of some address ranges.
func trustsRanges(_ stored, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	return ok && g.Infrastructure != nil && g.Infrastructure.Edge != nil && len(g.Infrastructure.Edge.TrustedRanges) > 0
}
