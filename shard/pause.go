package shard

import (
	"slices"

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
	c.addOutput(c.compiler.KeepBackends(c.paused || slices.Contains(c.watermarks.kinds, v1alpha1.KindTraffic)))
}

// mayWrite is the one place that decides whether an operation may leave the controller. During a pause, these do:
// endpoints, and what a rollback lacks that began meanwhile: the records that it refers to, and its AccessPolicies.
func (c *Controller) mayWrite(op store.Op) bool {
	switch {
	case c.isBehind(op.Key):
		return false
	case !c.paused:
		return true
	case op.Content == nil:
		return false
	case op.Key.Kind == record.KindEarlier:
		k, _ := op.Key.Replaces()
		r, err := c.db.Get(k)
		return err == nil && c.beganInPause(r) && protects(op.Content, r)
	case c.known(op.Key):
		return isEndpoints(op)
	}
	return c.db.IsReferenced(op.Key)
}

// beganInPause reports whether a record has a rollback that is newer than the pause of its cluster.
func (c *Controller) beganInPause(r *store.Record) bool {
	entry, _ := c.db.Cluster(c.shard.Cluster)
	return r != nil && r.Rollback != nil && r.Rollback.At > entry.Modified
}

// protects reports whether a content gives a rollback the AccessPolicies of its route. One whose policies need Secrets
// begins without them, and admits nobody.
func protects(content *store.Content, r *store.Record) bool {
	access := record.AccessIn(content.Payload)
	return access != "" && access != record.AccessIn(r.Rollback.Content.Payload) &&
		(r.Absent || access == record.AccessIn(r.Cur.Payload))
}
