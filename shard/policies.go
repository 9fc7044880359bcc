// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A deleted route may be served for a while, and must stay protected for as long. So an AccessPolicy that is edited or
// deleted keeps the targets that may have been deleted, and the parents of such routes. All else of the change takes
// effect at once, and no other object waits. The policy's record lists the kept targets, so the next owner has them.

type policyTarget = gatewayv1.LocalPolicyTargetReferenceWithSectionName

// doubts are those of a source; see Config.Doubts. The empty Ref stands for all objects.
type doubts map[event.Ref]time.Time

// cover reports whether an object may have been deleted before a time.
func (d doubts) cover(o event.Ref, before time.Time) bool {
	return slices.ContainsFunc([]event.Ref{o, {Kind: o.Kind, Namespace: o.Namespace}, {Kind: o.Kind}, {}},
		func(id event.Ref) bool {
			knownUntil, doubted := d[id]
			return doubted && !knownUntil.After(before)
		})
}

// keptPolicy is an AccessPolicy that has more targets in the compiler than in the cluster.
type keptPolicy struct {
	latest event.Event // what the cluster has
	since  time.Time
	// lost means that this session never saw the policy. It keeps all its targets until the guard accepts its deletion.
	lost   bool
	awaits event.Ref // an object that may have been deleted, and needs the policy
}

// keepTargets returns the events for the compiler: those of the cluster with the targets that their policies keep, and
// one for each policy that keeps fewer targets than before.
func (c *Controller) keepTargets(events []event.Event) []event.Event {
	earlier := slices.Collect(maps.Keys(c.kept))
	for i, e := range events {
		if e.Kind == kindAccess && e.Name != "" && e.Name != event.Any && !e.Unknown && c.notePolicy(e) {
			events[i], _ = c.settle(e.Ref())
		}
	}
	for _, id := range earlier {
		if c.kept[id] == nil {
			continue
		}
		if e, changed := c.settle(id); changed {
			events = append(events, e)
		}
	}
	c.reportKept()
	return events
}

// notePolicy records an event of an AccessPolicy, and reports whether the policy may have lost a target.
func (c *Controller) notePolicy(e event.Event) bool {
	id, now := e.Ref(), e.Pack()
	before, seen := c.policies[id]
	if !seen {
		before = c.committedPolicy(id)
	}
	same := before != nil && now != nil && now.Generation != 0 && before.UID == now.UID &&
		before.Generation == now.Generation
	switch p := c.kept[id]; {
	case p != nil && (same || now == nil && p.latest.Pack() == nil):
		p.latest, p.lost = e, p.lost && now == nil
	case before == nil || same && seen:
		c.setPolicy(id, now)
		return false
	default:
		lost := !seen && now == nil && !c.lender.sawDeletion(id)
		if !seen && now == nil {
			c.restored[id], c.again = true, true
		}
		c.policies[id], c.kept[id] = before, &keptPolicy{latest: e, since: time.Now(), lost: lost}
	}
	return true
}

func (c *Controller) setPolicy(id event.Ref, version *event.Compact) {
	c.policies[id] = version
	if version == nil {
		delete(c.policies, id)
	}
}

// committedPolicy returns the version of an AccessPolicy that the log has, or nil.
func (c *Controller) committedPolicy(id event.Ref) *event.Compact {
	if r := c.served(id); r != nil {
		return event.Pack(translate.AccessPolicyIn(r.Cur.Payload))
	}
	return nil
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

// settle returns the version of a kept policy that the compiler should have, and whether it has fewer targets than the
// last one. A policy that keeps no target any more is no longer kept.
func (c *Controller) settle(id event.Ref) (e event.Event, changed bool) {
	p := c.kept[id]
	last, next := accessPolicy(c.policies[id]), accessPolicy(p.latest.Pack())
	dropped := withoutTargets(last.Spec.TargetRefs, next.Spec.TargetRefs)
	kept := slices.DeleteFunc(slices.Clone(dropped), func(t policyTarget) bool {
		return !p.lost && !c.needsPolicy(event.Ref{Kind: string(t.Kind), Namespace: id.Namespace, Name: string(t.Name)}, p)
	})
	if len(kept) == 0 && !p.lost {
		delete(c.kept, id)
		c.setPolicy(id, p.latest.Pack())
		return p.latest, true
	}
	if p.latest.Pack() == nil {
		next, last.Spec.TargetRefs = last, nil
	}
	next.Spec.TargetRefs = append(next.Spec.TargetRefs, kept...)
	c.policies[id] = event.Pack(next)
	e = eventOf(id, c.policies[id])
	e.Object, e.By = next, p.latest.By
	return e, len(kept) < len(dropped)
}

// accessPolicy returns a copy of a policy that may be changed. It is empty if there is none.
func accessPolicy(packed *event.Compact) *policyv1.AccessPolicy {
	e := event.Event{Packed: packed}
	if e.Unpack() == nil {
		if p, ok := e.Object.(*policyv1.AccessPolicy); ok {
			return p.DeepCopy()
		}
	}
	return &policyv1.AccessPolicy{}
}

// withoutTargets returns the targets that are not a part of some others.
func withoutTargets(targets, others []policyTarget) []policyTarget {
	return slices.DeleteFunc(slices.Clone(targets), func(t policyTarget) bool {
		return slices.ContainsFunc(others, func(o policyTarget) bool {
			return o.Kind == t.Kind && o.Name == t.Name &&
				(o.SectionName == nil || t.SectionName != nil && *o.SectionName == *t.SectionName)
		})
	})
}

// needsPolicy reports whether a former target of a policy may be served although it was deleted, or may have such a
// child. A route that the source no longer has is not compiled again, so its record keeps its own protection.
func (c *Controller) needsPolicy(target event.Ref, p *keptPolicy) bool {
	if c.doubts.cover(target, p.since) {
		p.awaits = target
		return true
	}
	if target.Kind != "Gateway" && target.Kind != "ListenerSet" || c.served(target) == nil {
		return false
	}
	outlives := func(child event.Ref, r *store.Record) bool {
		if (c.lender.get(child) == nil || c.doubts.cover(child, p.since)) && c.mayAttach(r, target) {
			p.awaits = child
			return true
		}
		return false
	}
	if r := c.served(p.awaits); r != nil && outlives(p.awaits, r) {
		return true
	}
	return c.db.ScanNamespaces(c.shard.Cluster, func(string) bool { return true }, func(r *store.Record) error {
		if canHaveAccessPolicy(r.Key) && !r.Absent && outlives(objectOf(r.Key), r) {
			return errors.New("there is such a child")
		}
		return nil
	}) != nil
}

// mayAttach reports whether a record may inherit the policies of a Gateway or a ListenerSet.
func (c *Controller) mayAttach(r *store.Record, parent event.Ref) bool {
	var parents []record.Parent
	switch value, _ := record.Decode(r.Key.Kind, r.Cur.Payload); o := value.(type) {
	case *record.Route:
		if o.Scope != "" { // Any Gateway may be a default one.
			return true
		}
		parents = o.Parents
	case *record.ListenerSet:
		parents = []record.Parent{o.Parent}
	}
	return slices.ContainsFunc(parents, func(p record.Parent) bool {
		id := event.Ref{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
		if id == parent || p.Kind != "ListenerSet" || r.Key.Kind != record.KindRoute {
			return id == parent
		}
		set := c.served(id)
		return set != nil && c.mayAttach(set, parent)
	})
}

// restoreLost gives the compiler the AccessPolicies among the records that a sweep finds without objects, each only
// once, and reports whether there were any.
func (c *Controller) restoreLost(gone []store.Key) bool {
	var events []event.Event
	for _, k := range gone {
		e := eventOf(objectOf(k), nil)
		if k.Kind == record.KindPolicy && e.Kind == kindAccess && !c.restored[e.Ref()] && c.notePolicy(e) {
			e, _ = c.settle(e.Ref())
			events = append(events, e)
		}
	}
	if len(events) > 0 {
		c.compile(events, map[store.Key]bool{}, false)
		c.addOutput(c.compiler.Finish())
		c.reportKept()
	}
	return len(events) > 0
}

// lostPolicies returns the records of the policies whose deletion the guard has not accepted yet.
func (c *Controller) lostPolicies() (out []store.Key) {
	for id, p := range c.kept {
		if k, _ := translate.RecordOf(c.shard.Cluster, eventOf(id, nil)); p.lost {
			out = append(out, k)
		}
	}
	return out
}

// acceptLost lets the deletions of lost policies take effect, as if they had just been seen.
func (c *Controller) acceptLost() {
	for _, p := range c.kept {
		if p.lost {
			p.lost = false
			c.signal()
		}
	}
}

// reportKept publishes what each kept policy waits for.
func (c *Controller) reportKept() {
	var waits []Problem
	for id, p := range c.kept {
		if p.awaits != (event.Ref{}) && !p.lost {
			waits = append(waits, Problem{Cluster: c.shard.Cluster, Object: id.String(), Since: p.since,
				Message: fmt.Sprintf("it still protects a former target, because %s may have been deleted and is still "+
					"served: solve the other problems of the cluster, or see whether a finalizer holds that object", p.awaits)})
		}
	}
	c.keeps.Store(len(c.kept) > 0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keptFor = waits
}

// wakeKeepers lets the controllers that keep a policy notice that a record may no longer need it.
func (m *Manager) wakeKeepers(e store.Event) {
	if !slices.ContainsFunc(e.Changes, func(ch store.Change) bool { return canHaveAccessPolicy(ch.Key) }) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		if r.ctl.keeps.Load() {
			r.ctl.signal()
		}
	}
}
