// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// doubts holds the objects that a source has delivered, but that may have been deleted; see Config.Doubts.
type doubts map[event.Ref]time.Time

// cover reports whether an object may have been deleted before a time.
func (d doubts) cover(o event.Ref, before time.Time) bool {
	return slices.ContainsFunc([]event.Ref{o, {Kind: o.Kind, Namespace: o.Namespace}, {Kind: o.Kind}},
		func(id event.Ref) bool {
			knownUntil, doubted := d[id]
			return doubted && !knownUntil.After(before)
		})
}

// needs determines which former targets still need an AccessPolicy: targets that may be served although they were
// deleted, and the Gateways and ListenerSets that have such a child. A finalizer counts only on the target itself.
// Otherwise any tenant could keep a Gateway's policy in force for all other tenants. needs reads the records of the
// cluster at most once.
type needs struct {
	*Controller
	// children holds, by parent, the records that may have outlived their objects. The empty Ref holds the records that
	// may attach to any Gateway. The map is nil until the records are read.
	children map[event.Ref][]event.Ref
	damaged  bool // not all records could be read
}

// policy reports whether a former target needs a kept policy, and records why.
func (n *needs) policy(p *keptPolicy, target event.Ref) bool {
	because := func(id event.Ref) bool {
		p.awaits[target] = id
		return n.outlives(id, p.since)
	}
	terminating := n.isTerminating(target) // Check this first, so that a target deleted meanwhile is missing below.
	if last, has := p.awaits[target]; has && because(last) || because(target) || terminating {
		return true
	}
	if target.Kind != "Gateway" && target.Kind != "ListenerSet" || n.served(target) == nil {
		return false
	}
	n.readChildren()
	return n.damaged || slices.ContainsFunc(n.children[target], because) ||
		slices.ContainsFunc(n.children[event.Ref{}], because)
}

// explain reports whether a deleted policy has targets, and all of them need it. If so, an earlier owner may have kept
// it.
func (n *needs) explain(id event.Ref, p *keptPolicy) bool {
	return len(p.targets) > 0 &&
		!slices.ContainsFunc(p.targets, func(t policyTarget) bool { return !n.policy(p, targetIn(id, t)) })
}

// outlives reports whether an object is served or compiled, although it may have been deleted before a time.
func (n *needs) outlives(id event.Ref, before time.Time) bool {
	if n.doubts.cover(id, before) {
		return true
	}
	return (n.lender.get(id) == nil || n.isBehindAnywhere(id.Kind)) && n.served(id) != nil
}

// isTerminating reports whether an object has a deletion timestamp.
func (n *needs) isTerminating(id event.Ref) bool {
	packed := n.lender.get(id)
	if packed == nil {
		return false
	}
	o, err := packed.Object()
	return err == nil && o.GetDeletionTimestamp() != nil
}

func (n *needs) readChildren() {
	if n.children != nil {
		return
	}
	n.children = map[event.Ref][]event.Ref{}
	gateways, now := map[event.Ref]event.Ref{}, time.Now() // by ListenerSet
	err := n.db.ScanNamespaces(n.shard.Cluster, func(string) bool { return true }, func(r *store.Record) error {
		if r.Absent || r.Key.Kind != record.KindRoute && r.Key.Kind != record.KindListenerSet {
			return nil
		}
		id := objectOf(r.Key)
		doubted := n.lender.get(id) == nil || n.isBehindAnywhere(id.Kind) || n.doubts.cover(id, now)
		if !doubted && r.Key.Kind == record.KindRoute {
			return nil
		}
		for _, parent := range parentsIn(r) {
			if r.Key.Kind == record.KindListenerSet {
				gateways[id] = parent
			}
			if doubted {
				n.children[parent] = append(n.children[parent], id)
			}
		}
		return nil
	})
	n.damaged = err != nil
	for set, gateway := range gateways {
		n.children[gateway] = append(n.children[gateway], n.children[set]...)
	}
}

// parentsIn returns the parents of a route or a ListenerSet. The empty Ref stands for any Gateway.
func parentsIn(r *store.Record) (out []event.Ref) {
	var parents []record.Parent
	switch value, _ := record.Decode(r.Key.Kind, r.Cur.Payload); o := value.(type) {
	case *record.Route:
		parents = o.Parents
		if o.Scope != "" {
			out = []event.Ref{{}}
		}
	case *record.ListenerSet:
		parents = []record.Parent{o.Parent}
	}
	for _, p := range parents {
		out = append(out, event.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name})
	}
	return out
}

// served returns the record of an object, or nil if the log has none.
func (c *Controller) served(id event.Ref) *store.Record {
	k, _ := translate.RecordOf(c.shard.Cluster, eventOf(id, nil))
	r, err := c.db.Get(k)
	if err != nil || r == nil || r.Absent { // A damaged record ends the controller at its next sweep.
		return nil
	}
	return r
}
