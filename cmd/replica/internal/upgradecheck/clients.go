package upgradecheck

import "github.com/fleetgate/fleetgate/translate/record"

// lacksValidParameters reports whether a Gateway has invalid parameters, and no earlier valid parameters to fall back
// on.
func lacksValidParameters(_ recordSource, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	return ok && len(g.Listeners) > 0 && g.Infrastructure != nil && g.Infrastructure.Invalid &&
		g.Infrastructure.Parameters == ""
}

// hidesClientAddresses reports whether Fleetgate runs a Gateway behind a Service that hides client addresses.
func hidesClientAddresses(all recordSource, k record.Key, value any) bool {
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

// hasTrustedCIDRs reports whether a Gateway is configured to trust downstream proxies by address range.
func hasTrustedCIDRs(_ recordSource, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	return ok && g.Infrastructure != nil && g.Infrastructure.Edge != nil && len(g.Infrastructure.Edge.TrustedRanges) > 0
}

// isGlobalWithAddresses reports whether an object is a global policy that allows or denies addresses.
func isGlobalWithAddresses(_ recordSource, _ record.Key, value any) bool {
	p, ok := value.(*record.Policy)
	return ok && p.Global != nil && p.Global.Attached.Guard != nil && p.Global.Attached.Guard.Addresses != nil
}
