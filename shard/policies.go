// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"fmt"
	"slices"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A deleted route may be served for a while, and must stay protected during that time. So a deleted AccessPolicy is
// kept for the targets that need it; see needs. An edit takes effect at once, and the previous version is kept in the
// same way, under another name. No other object waits. A kept policy has a record, from which the next owner restores
// it.

type policyTarget = gatewayv1.LocalPolicyTargetReferenceWithSectionName

// keptPolicy is an AccessPolicy that the compiler still has, although the cluster no longer does.
type keptPolicy struct {
	targets []policyTarget
	since   time.Time
	awaits  map[event.Ref]event.Ref // by target, the object that may have been deleted
	// lost means that this session never saw the policy, which then keeps all its targets until a sweep has decided
	// about it. held means that the guard has refused its deletion before.
	lost, held bool
}

// keepPolicies returns the events for the compiler: the cluster's events, plus events for kept policies. If earlier is
// set, it also rechecks the policies that were already kept.
func (c *Controller) keepPolicies(events []event.Event, earlier bool) []event.Event {
	n := &needs{Controller: c}
	var more []event.Event
	changed := earlier
	for i, e := range events {
		if e.Kind != kindAccess || e.Name == "" || e.Name == event.Any || e.Unknown {
			continue
		}
		changed = true
		if e.Object == nil && e.Packed == nil {
			events[i] = c.policyDeleted(e, n)
		} else {
			more = append(more, c.policyChanged(e, n)...)
		}
	}
	if earlier {
		for id := range c.kept {
			if e, smaller := c.settle(id, n); smaller {
				more = append(more, e)
			}
		}
	}
	if changed {
		c.reportKept()
	}
	c.keeps.Store(len(c.kept) > 0)
	return append(events, more...)
}

// lastPolicy returns the compiler's version of an AccessPolicy, or else the log's version, or nil.
func (c *Controller) lastPolicy(id event.Ref) *event.Compact {
	if known := c.policies[id]; known != nil {
		return known
	}
	if r := c.served(id); r != nil {
		return event.Pack(translate.AccessPolicyIn(r.Cur.Payload))
	}
	return nil
}

// policyChanged records a new version of a policy. If the previous version is kept, it returns that version's event.
func (c *Controller) policyChanged(e event.Event, n *needs) []event.Event {
	id, now := e.Ref(), e.Pack()
	before, wasKept := c.lastPolicy(id), c.kept[id] != nil
	c.policies[id] = now
	delete(c.kept, id)
	if before == nil || !wasKept && now.Generation != 0 && before.UID == now.UID && before.Generation == now.Generation {
		return nil
	}
	old := accessPolicy(before)
	old.Spec.TargetRefs = withoutTargets(old.Spec.TargetRefs, accessPolicy(now).Spec.TargetRefs)
	if len(old.Spec.TargetRefs) == 0 {
		return nil
	}
	for i := 1; c.lastPolicy(id) != nil; i++ {
		id.Name = fmt.Sprint(e.Name, "_kept", i) // No object can have this name.
	}
	old.Name = id.Name
	c.keep(id, event.Pack(old))
	if kept, _ := c.settle(id, n); kept.Packed != nil {
		return []event.Event{kept}
	}
	return nil
}

// policyDeleted returns what remains of a policy after the event of its deletion.
func (c *Controller) policyDeleted(e event.Event, n *needs) event.Event {
	id := e.Ref()
	if c.kept[id] == nil {
		seen, last := c.policies[id] != nil, c.lastPolicy(id)
		if last == nil {
			return e
		}
		p := c.keep(id, last)
		if !seen {
			c.restored[id], c.again = true, true
			p.lost = !c.lender.sawDeletion(id)
		}
	}
	kept, _ := c.settle(id, n)
	kept.By = e.By
	return kept
}

func (c *Controller) keep(id event.Ref, version *event.Compact) *keptPolicy {
	c.policies[id], c.kept[id] = version, newKeptPolicy(version)
	return c.kept[id]
}

func newKeptPolicy(version *event.Compact) *keptPolicy {
	spec := accessPolicy(version).Spec
	if spec.Public || spec.Mode == policyv1.ModeReport { // It protects nothing, and its deletion may revoke access.
		spec.TargetRefs = nil
	}
	return &keptPolicy{targets: spec.TargetRefs, since: time.Now(), awaits: map[event.Ref]event.Ref{}}
}

// settle removes from a kept policy the targets that no longer need it, and drops the policy with its last target. It
// returns the policy's event, and whether the policy has changed.
func (c *Controller) settle(id event.Ref, n *needs) (_ event.Event, changed bool) {
	p := c.kept[id]
	before := len(p.targets)
	if !p.lost {
		p.targets = slices.DeleteFunc(p.targets, func(t policyTarget) bool { return !n.policy(p, targetIn(id, t)) })
	}
	switch {
	case len(p.targets) == 0 && !p.lost:
		delete(c.kept, id)
		delete(c.policies, id)
		return eventOf(id, nil), true
	case len(p.targets) < before:
		smaller := accessPolicy(c.policies[id])
		smaller.Spec.TargetRefs = p.targets
		c.policies[id] = event.Pack(smaller)
	}
	return eventOf(id, c.policies[id]), len(p.targets) < before
}

// reconsiderKept lets the compiler know at once if a kept policy has lost a target, and reports whether one has.
func (c *Controller) reconsiderKept() bool {
	return len(c.kept) > 0 && c.compileNow(c.keepPolicies(nil, true))
}

func (c *Controller) compileNow(events []event.Event) (some bool) {
	if len(events) > 0 {
		c.compile(events, map[store.Key]bool{}, false)
		c.addOutput(c.compiler.Finish())
	}
	return len(events) > 0
}

func targetIn(policy event.Ref, t policyTarget) event.Ref {
	return event.Ref{Kind: string(t.Kind), Namespace: policy.Namespace, Name: string(t.Name)}
}

// accessPolicy returns a copy of a policy that the caller may modify, or an empty policy if there is none.
func accessPolicy(packed *event.Compact) *policyv1.AccessPolicy {
	e := event.Event{Packed: packed}
	if e.Unpack() == nil {
		if p, ok := e.Object.(*policyv1.AccessPolicy); ok {
			return p.DeepCopy()
		}
	}
	return &policyv1.AccessPolicy{}
}

// withoutTargets returns the elements of targets that no element of others covers.
func withoutTargets(targets, others []policyTarget) []policyTarget {
	return slices.DeleteFunc(targets, func(t policyTarget) bool {
		return slices.ContainsFunc(others, func(o policyTarget) bool {
			return o.Kind == t.Kind && o.Name == t.Name &&
				(o.SectionName == nil || t.SectionName != nil && *o.SectionName == *t.SectionName)
		})
	})
}

func isAccessPolicy(k store.Key) bool {
	return k.Kind == record.KindPolicy && objectOf(k).Kind == kindAccess
}

// restoreLost gives the compiler the AccessPolicies whose records a sweep found without an object. It restores each
// policy only once, and reports whether it restored any.
func (c *Controller) restoreLost(gone []store.Key) bool {
	var events []event.Event
	for _, k := range gone {
		if isAccessPolicy(k) && !c.restored[objectOf(k)] {
			c.restored[objectOf(k)] = true
			events = append(events, eventOf(objectOf(k), nil))
		}
	}
	if len(events) > 0 {
		c.keeps.Store(true)
		c.compileNow(c.keepPolicies(events, false))
	}
	return len(events) > 0
}

// lostPolicies returns the records of the policies that the guard must decide about, and whether it has held one before.
func (c *Controller) lostPolicies() (out []store.Key, held bool) {
	for id, p := range c.kept {
		if k, _ := translate.RecordOf(c.shard.Cluster, eventOf(id, nil)); p.lost {
			out, held = append(out, k), held || p.held
		}
	}
	return out, held
}

// decideLost records whether the deletions of lost policies are held, or take effect. While routes are unknown, the
// guard may still hold their deletion, so a policy that is kept anyway stays undecided.
func (c *Controller) decideLost(held, routesUnknown bool, n *needs) {
	for id, p := range c.kept {
		p.held = p.lost && held
		p.lost = p.held || p.lost && routesUnknown && n.explain(id, p)
	}
}

// reportKept publishes what each kept policy waits for.
func (c *Controller) reportKept() {
	waits := map[event.Ref]keptFor{}
	for id, p := range c.kept {
		if !p.lost {
			waits[id] = keptFor{p.awaits[targetIn(id, p.targets[0])], p.since}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keptFor = waits
}

type keptFor struct {
	object event.Ref
	since  time.Time
}

// keptProblems returns the deleted policies that have been kept too long. The caller holds mu.
func (c *Controller) keptProblems() (out []Problem) {
	for id, w := range c.keptFor {
		if time.Since(w.since) >= worseFor {
			out = append(out, Problem{Cluster: c.shard.Cluster, Object: id.String(), Message: fmt.Sprintf(
				"it was deleted or changed, but stays in force because %s may have been deleted and is still served: "+
					"see whether a finalizer, a held deletion, a pause or another problem of the cluster keeps that", w.object)})
		}
	}
	return out
}

// wakeKeepers wakes the controllers that keep a policy, because a changed record may no longer need that policy.
func (m *Manager) wakeKeepers(e store.Event) {
	if !slices.ContainsFunc(e.Changes, func(ch store.Change) bool { return canHaveAccessPolicy(ch.Key) }) {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.running {
		r.ctl.needsMayChange()
	}
}

// needsMayChange makes the controller check which targets need its kept policies, if it has any.
func (c *Controller) needsMayChange() {
	if c.keeps.Load() {
		c.reconsiders.Store(true)
		c.signal()
	}
}
