package upgradecheck

import (
	"slices"

	"github.com/fleetgate/fleetgate/translate/record"
)

// exceedsAddressRangeLimit reports whether a route exceeds the limit on the IP address ranges that its namespace may
// use on one port of another namespace's Gateway.
func exceedsAddressRangeLimit(all recordSource, k record.Key, _ any) bool {
	return all.assembled.ExceedsRanges(k)
}

// disablesHTTP3 reports whether a ListenerSet has a TLS listener on a Gateway that enables HTTP/3. Before the upgrade,
// that listener turns HTTP/3 off for its port.
func disablesHTTP3(all recordSource, k record.Key, value any) bool {
	set, ok := value.(*record.ListenerSet)
	if !ok || !slices.ContainsFunc(set.Listeners, func(l record.Listener) bool { return l.Protocol == "TLS" }) {
		return false
	}
	parent, _ := all.assembled.InEffect("", record.Key{Cluster: k.Cluster, Namespace: set.Parent.Namespace,
		Kind: record.KindGateway, Name: set.Parent.Name})
	return enablesHTTP3(all, k, parent.Value)
}

// enablesHTTP3 reports whether a record is a Gateway whose fleet asks for HTTP/3.
func enablesHTTP3(_ recordSource, _ record.Key, value any) bool {
	g, ok := value.(*record.Gateway)
	return ok && g.Infrastructure != nil && g.Infrastructure.Edge != nil && g.Infrastructure.Edge.HTTP3 != nil
}
