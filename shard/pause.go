package shard

import (
	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A paused cluster is read and compiled like any other, but the controller does not propose the changed records. Those
// records can be compiled again from the cluster at any time. A pause therefore depends on no process's memory, and any
// replica can take over the cluster's shards.

// followPause sets c.paused to whether the shard's cluster is paused. It also tells the compiler whether to keep the
// stored backends, and update only their endpoints. The compiler must do that during a pause, and while the cached
// TrafficPolicies may be older than those that the shard's previous owner compiled (see watermark.go).
func (c *Controller) followPause() {
	c.paused = c.manager.cfg.Paused != nil && c.manager.cfg.Paused(c.shard.Cluster)
	c.addOutput(c.compiler.KeepBackends(c.paused || c.isBehindIn(v1alpha1.KindTraffic)))
}

// passesPause reports whether an operation may be written while its cluster is paused. Endpoints may be written. So may
// the data that a new rollback needs: missing records that the restored version refers to, and the AccessPolicies for
// that version.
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

// addsAccessPolicies reports whether the given content would add the route's current AccessPolicies to the version that
// the record is rolled back to. Such an update is needed if the policies use Secrets: the rollback then starts without
// the policies, and the route denies all requests until they are added.
func addsAccessPolicies(content *store.Content, r *store.Record) bool {
	access := record.AccessIn(content.Payload)
	return access != "" && access != record.AccessIn(r.Rollback.Content.Payload) &&
		(r.Absent || access == record.AccessIn(r.Cur.Payload))
}
