package serving

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// unread finds the Gateways whose certificates could not be read when their cluster was first compiled (see
// record.Placeholder). Their proxies may still have these certificates from an earlier group, and must keep them. So
// these fleets stay incomplete, while the rest of the cluster is served.
type unread struct {
	certificates map[store.Key]bool        // placeholders of secrets and CA certificates
	gateways     map[store.Key][]store.Key // the records that each Gateway refers to
	changed      bool
}

// note records a change of the store.
func (u *unread) note(c store.Change) {
	if u.gateways == nil {
		u.certificates, u.gateways = map[store.Key]bool{}, map[store.Key][]store.Key{}
	}
	switch kind := c.Key.Kind; {
	case kind == record.KindGateway && c.Record == nil:
		delete(u.gateways, c.Key)
	case kind == record.KindGateway:
		u.gateways[c.Key] = c.Record.Cur.Refs
	case kind != record.KindSecret && kind != record.KindTrust:
		return
	case c.Record != nil && record.IsPlaceholder(c.Record.Cur.Payload):
		u.certificates[c.Key] = true
	default:
		delete(u.certificates, c.Key)
	}
	u.changed = true
}

// fleets returns the fleets that wait for a certificate.
func (u *unread) fleets() (out []string) {
	if len(u.certificates) == 0 {
		return nil
	}
	for k, refs := range u.gateways {
		if slices.ContainsFunc(refs, func(r store.Key) bool { return u.certificates[r] }) {
			out = append(out, record.FleetName(k.Cluster, k.Namespace, k.Name))
		}
	}
	return out
}

// awaitCertificates records which fleets wait for a certificate, and releases all others.
func (c *completeness) awaitCertificates(fleets []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := map[string]chan struct{}{}
	for _, fleet := range fleets {
		next[fleet] = c.uncertified[fleet]
		if next[fleet] == nil {
			next[fleet] = make(chan struct{})
		}
	}
	for fleet, waiting := range c.uncertified {
		if next[fleet] == nil {
			close(waiting)
		}
	}
	c.uncertified = next
}
