package serving

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// unreadCerts finds the Gateways whose certificates could not be read when their cluster was first compiled (see
// record.Placeholder). Their proxies may still have those certificates from before the Raft group was bootstrapped, and
// must keep them. The configuration of these Gateways' fleets therefore counts as incomplete, while the rest of the
// cluster is served.
type unreadCerts struct {
	placeholders                map[store.Key]bool        // secrets and CA certificates that are only placeholders
	refsByGateway               map[store.Key][]store.Key // the records that each Gateway refers to
	waitingFleetsMayHaveChanged bool
}

// observe tracks the placeholders and the Gateways' references through one change from the store.
func (u *unreadCerts) observe(c store.Change) {
	if u.refsByGateway == nil {
		u.placeholders, u.refsByGateway = map[store.Key]bool{}, map[store.Key][]store.Key{}
	}
	switch kind := c.Key.Kind; {
	case kind == record.KindGateway && c.Record == nil:
		delete(u.refsByGateway, c.Key)
	case kind == record.KindGateway:
		u.refsByGateway[c.Key] = c.Record.Cur.Refs
	case kind != record.KindSecret && kind != record.KindTrust:
		return
	case c.Record != nil && record.IsPlaceholder(c.Record.Cur.Payload):
		u.placeholders[c.Key] = true
	default:
		delete(u.placeholders, c.Key)
	}
	u.waitingFleetsMayHaveChanged = true
}

// waitingFleets returns the fleets that wait for a certificate.
func (u *unreadCerts) waitingFleets() (out []string) {
	if len(u.placeholders) == 0 {
		return nil
	}
	for k, refs := range u.refsByGateway {
		if slices.ContainsFunc(refs, func(r store.Key) bool { return u.placeholders[r] }) {
			out = append(out, record.FleetName(k.Cluster, k.Namespace, k.Name))
		}
	}
	return out
}

// setAwaitingCerts records which fleets wait for a certificate, and unblocks the fleets that no longer wait.
func (c *completenessTracker) setAwaitingCerts(fleets []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[string]chan struct{}{}
	for _, fleet := range fleets {
		next[fleet] = c.awaitingCerts[fleet]
		if next[fleet] == nil {
			next[fleet] = make(chan struct{})
		}
	}
	for fleet, waiting := range c.awaitingCerts {
		if next[fleet] == nil {
			close(waiting)
		}
	}
	c.awaitingCerts = next
}
