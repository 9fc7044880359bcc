package shard

import (
	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A paused cluster is read and compiled like any other, but the controller holds its changed records back. A pause
// therefore depends on no state that exists only in one process's memory, and any replica can take over the cluster's
// shards.

// followPause updates c.paused. During a pause, the stored backends stay in use, and only their endpoints follow the
// pods. The same applies while the cached TrafficPolicies are behind their watermark.
func (c *Controller) followPause() {
	c.paused = c.manager.cfg.Paused != nil && c.manager.cfg.Paused(c.shard.Cluster)
	c.addOutput(c.compiler.KeepBackends(c.paused || c.isBehindIn(v1alpha1.KindTraffic)))
}

// passesPause reports whether an operation may be written during a pause. Endpoints may be written. So may the parts
// that a new rollback still needs: the records that it refers to, and its AccessPolicies.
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

// addsAccessPolicies reports whether content gives the rollback of r the AccessPolicies of its route. If the policies
// need Secrets, a rollback starts without the policies, and denies all requests until it has them.
func addsAccessPolicies(content *store.Content, r *store.Record) bool {
	access := record.AccessIn(content.Payload)
	return access != "" && access != record.AccessIn(r.Rollback.Content.Payload) &&
		(r.Absent || access == record.AccessIn(r.Cur.Payload))
}
