package shard

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Guard limits what a sweep may delete at once. Records whose deletion it holds back are still served, and are reported
// to the operator. Every event triggers another sweep, which checks them again.
//
// A single shard is too small to decide by: a cluster has 16 or more of them, and a shard may lose everything because a
// team moved, or because an API server was emptied. The guard therefore looks at what every replica can see:
//   - The GatewayClasses of the cluster. They are few, every replica watches them, and they are hardly ever deleted. An
//     empty or wrong API server, CRDs that were deleted and created again, and an empty directory mount all lack every
//     one of them. If none is left, nothing is deleted, however small the shard. By restoring one, an operator confirms
//     that the other deletions are intended.
//   - The routes of all shards that this session owns in the cluster, which are roughly its share of all routes in the
//     cluster. If one shard lost all of its routes while the others kept theirs, the loss is accepted. If most routes
//     are missing everywhere, as after restoring an old backup, nothing is deleted.
//
// A loss of fewer than Min routes is accepted: on a laptop, people do delete two of three routes while Fleetgate is not
// running.
type Guard struct {
	Share float64 // of the routes in this session's shards of the cluster; 0 = no guard
	Min   int     // never hold fewer deleted routes than this
}

// census counts the records of a cluster in the store, and those whose objects no longer exist.
type census struct{ classes, classesGone, routes, routesGone int }

// holdReason returns why deletions must wait, or "" if they need not.
func (g Guard) holdReason(n census) string {
	switch {
	case g.Share <= 0:
		return ""
	case n.classes > 0 && n.classesGone == n.classes:
		return fmt.Sprintf("all %d GatewayClasses of the cluster have disappeared, which suggests an empty or wrong "+
			"API server or directory", n.classes)
	case n.routesGone >= g.Min && float64(n.routesGone) > g.Share*float64(n.routes):
		return fmt.Sprintf("%d of %d routes would be deleted at once, after a period in which nothing watched the "+
			"cluster", n.routesGone, n.routes)
	}
	return ""
}

// takeCensus counts the records that the guard bases its decision on.
func (c *Controller) takeCensus() (n census, err error) {
	shards := c.db.Shards(c.shard.Cluster)
	ours := func(namespace string) bool {
		shard, ok := shardOf(shards, c.shard.Cluster, namespace)
		return ok && shard.Owner == c.session
	}
	counts := func(namespace string) bool { return namespace == "" || ours(namespace) }
	err = c.db.ScanNamespaces(c.shard.Cluster, counts, func(r *store.Record) error {
		gone := 0
		if !c.mayExist(r.Key) {
			gone = 1
		}
		switch {
		case r.Key.Kind == record.KindClass:
			n.classes++
			n.classesGone += gone
		case r.Key.Kind == record.KindRoute && !r.Absent && ours(r.Key.Namespace):
			n.routes++
			n.routesGone += gone
		}
		return nil
	})
	return n, err
}
