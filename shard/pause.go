package shard

import (
	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A paused cluster is read and compiled like any other, but the controller does not propose the changed records. They
// can be compiled again from the cluster at any time, so a pause needs no state in one process's memory, and any
// replica can take over the cluster's shards.

// followPause sets c.paused to whether the shard's cluster is paused. During a pause, the compiler keeps the stored
// backends, and updates only their endpoints. It does the same while the cached TrafficPolicies may be older than those
// that the shard's previous owner compiled (see watermark.go).
func (c *Controller) followPause() {
	c.paused = c.manager.cfg.Paused != nil && c.manager.cfg.Paused(c.shard.Cluster)
	c.addOutput(c.compiler.KeepBackends(c.paused || c.isBehindIn(v1alpha1.KindTraffic)))
}

// passesPause reports whether an operation may be written while its cluster is paused. Endpoints may be written, and so
// may what a new rollback still lacks: the records that it refers to, and its AccessPolicies.
func (c *Controller) passesPause(op store.Op) bool {
	switch {
	case op.Content == nil:
		return false
	case op.Key.Kind == record.KindEarlier:
		k, _ := op.Key.Replaces()
		r, err := c.db.Get(k)
		return err == nil && r != nil && r.Rollback != nil && addsAccessPolicies(op.Content, r)
	case isEndpoints(op):
		return c.db.IsReferenced(op.Key) || c.known(op.Key)
	}
	return c.db.IsReferenced(op.Key) && !c.known(op.Key)
}

// addsAccessPolicies reports whether content would update the record's rollback with the AccessPolicies that apply to
// the route now. This is needed if the policies use Secrets: the rollback then starts without the policies, and denies
// all requests until it has them.
func addsAccessPolicies(content *store.Content, r *store.Record) bool {
	access := record.AccessIn(content.Payload)
	return access != "" && access != record.AccessIn(r.Rollback.Content.Payload) &&
		(r.Absent || access == record.AccessIn(r.Cur.Payload))
}
