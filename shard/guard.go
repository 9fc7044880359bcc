package shard

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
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
//   - The routes of the cluster. If one shard lost all of its routes while the others kept theirs, the loss is accepted.
//     If most routes are missing everywhere, as after restoring an old backup, nothing is deleted.
//   - The Gateways and the AccessPolicies of an API server, in the same way. They are few, and much depends on each, so
//     two suffice.
//
// A loss of fewer than Min routes is accepted: on a laptop, people do delete two of three routes while Fleetgate is not
// running. Deletions that a watch of the API server has observed are accepted too.
type Guard struct {
	Share float64 // of the routes of the cluster; 0 = no guard
	Min   int     // never hold fewer deleted routes than this
}

// census counts the records of a cluster in the store, and those whose objects no longer exist.
type census struct {
	classes, routes, gateways, policies count

	routesUnknown bool // the source cannot tell yet whether some routes exist
}

type count struct{ all, gone int }

func (n *count) add(gone bool) {
	n.all++
	if gone {
		n.gone++
	}
}

// holdReason returns why deletions must wait, or "" if they need not.
func (g Guard) holdReason(n census) string {
	if g.Share <= 0 {
		return ""
	}
	if n.classes.all > 0 && n.classes.gone == n.classes.all {
		return fmt.Sprintf("all %d GatewayClasses of the cluster have disappeared, which suggests an empty or wrong "+
			"API server or directory", n.classes.all)
	}
	for _, of := range []struct {
		count
		name   string
		fewest int
	}{{n.routes, "routes", g.Min}, {n.gateways, "Gateways", 2}, {n.policies, "AccessPolicies", 2}} {
		if of.gone >= of.fewest && float64(of.gone) > g.Share*float64(of.all) {
			return fmt.Sprintf("%d of %d %s would be deleted at once, after a period in which nothing watched the "+
				"cluster", of.gone, of.all, of.name)
		}
	}
	return ""
}

// takeCensus counts the records that the guard bases its decision on.
func (c *Controller) takeCensus(targets *needs) (n census, err error) {
	ofAPIServer := c.lender.extent().marks != nil
	var policies []*store.Record
	isLost := func(k store.Key) bool { return !c.mayExist(k) && !c.wasVetted(k) }
	err = c.db.ScanNamespaces(c.shard.Cluster, func(string) bool { return true }, func(r *store.Record) error {
		switch {
		case r.Key.Kind == record.KindClass:
			n.classes.add(isLost(r.Key))
		case r.Absent:
		case r.Key.Kind == record.KindRoute:
			n.routes.add(isLost(r.Key))
			n.routesUnknown = n.routesUnknown || c.lender.get(objectOf(r.Key)) == nil && c.mayExist(r.Key)
		case !ofAPIServer:
		case r.Key.Kind == record.KindGateway:
			n.gateways.add(isLost(r.Key))
		case isAccessPolicy(r.Key):
			policies = append(policies, r)
		}
		return nil
	})
	for _, r := range policies { // not during the scan: a second transaction inside the first can deadlock
		n.policies.add(isLost(r.Key) &&
			!targets.explain(objectOf(r.Key), newKeptPolicy(event.Pack(translate.AccessPolicyIn(r.Cur.Payload)))))
	}
	return n, err
}
