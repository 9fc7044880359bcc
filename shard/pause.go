package shard

import (
	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A paused cluster is read and compiled like any other, and its records wait here. So a pause needs nothing that only
// the memory of a process has, and any replica can take its shards over.

// followPause notes whether the cluster is paused. Endpoints then follow the pods of the stored backends, as they do
// while the policies of those are behind.
func (c *Controller) followPause() {
	c.paused = c.manager.cfg.Paused != nil && c.manager.cfg.Paused(c.shard.Cluster)
	c.addOutput(c.compiler.KeepBackends(c.paused || c.isBehindIn(v1alpha1.KindTraffic)))
}

// passesPause reports whether an operation may be written during a pause. These may: endpoints, and what a new rollback
// lacks, which is the records that it refers to and its AccessPolicies.
func (c *Controller) passesPause(op store.Op) bool {
	switch {
	case op.Content == nil:
		return false
	case op.Key.Kind == record.KindEarlier:
		k, _ := op.Key.Replaces()
		r, err := c.db.Get(k)
		return err == nil && r != nil && r.Rollback != nil && protects(op.Content, r)
	case isEndpoints(op):
		return c.db.IsReferenced(op.Key) || c.known(op.Key)
	}
	return c.db.IsReferenced(op.Key) && !c.known(op.Key)
}

// protects reports whether a content gives a rollback the AccessPolicies of its route. One whose policies need Secrets
// begins without them, and admits nobody.
func protects(content *store.Content, r *store.Record) bool {
	access := record.AccessIn(content.Payload)
	return access != "" && access != record.AccessIn(r.Rollback.Content.Payload) &&
		(r.Absent || access == record.AccessIn(r.Cur.Payload))
}
