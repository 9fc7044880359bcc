package kube

import (
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/member"
	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/event"
	table "github.com/fleetgate/fleetgate/translate/kinds"
)

// A route without its AccessPolicy is open. So routes, Gateways and ListenerSets are delivered only while the policies
// are being followed, or after an event has said that the kind is not served, or that its objects are hidden.

// access is the kind of AccessPolicies.
var access = kindOf(policyv1.KindAccess)

const hiddenProblem = "the cluster serves AccessPolicies, but Fleetgate cannot read them. Protected routes and " +
	"Gateways stay protected, and new ones answer 500. Solve the other problem of this kind; if it is about " +
	"permissions, run fleetgate cluster upgrade"

// protectable reports whether an event delivers an object that an AccessPolicy can target.
func protectable(e member.Event) bool {
	return e.Object != nil && table.Named(e.Kind).Proxied()
}

// recordOutcome counts the failed requests of a follower.
func (f *follower) recordOutcome(err error) {
	switch {
	case apierrors.IsTooManyRequests(err) && !f.synced && time.Since(f.started) < failingPatience:
	case err != nil:
		f.failures++
	case f.synced:
		f.failures = 0
	}
}

// checkAccess reports where AccessPolicies have become hidden, or readable again. It removes the events that must wait
// for them from those to deliver, and returns them.
func (r *runner) checkAccess() (later []member.Event) {
	if r.only != nil && !slices.Contains(r.only, access.name) {
		return nil
	}
	places := r.places(access)
	if r.missing[access] {
		places = nil
	}
	for namespace := range r.hidden {
		if !slices.Contains(places, place{access, namespace}) {
			r.setHidden(namespace, false)
		}
	}
	needed, pending := slices.ContainsFunc(r.events, protectable), map[string]bool{}
	for _, in := range places {
		if !r.decided(in, needed) {
			pending[in.namespace] = true
		}
	}
	if len(pending) == 0 || !needed {
		return nil
	}
	r.events = slices.DeleteFunc(newest(r.events), func(e member.Event) bool {
		waits := protectable(e) && (pending[""] || pending[e.Namespace])
		if waits {
			later = append(later, e)
		}
		return waits
	})
	return later
}

// decided reports whether the AccessPolicies of a place are up to date, or were reported as hidden. If they are needed
// and their watch is broken, it lists them again at once, because the watch may pause for longer than that of routes.
func (r *runner) decided(in place, needed bool) bool {
	switch f := r.followed[in]; {
	case f == nil:
	case r.crowded[f], !f.synced && f.failures > 1: // the first request fails on servers that cannot stream a list
		r.setHidden(in.namespace, true)
	case f.synced && f.failures > 0 && needed && !f.awaited:
		f.stop()
		r.followIn(in, f.version)
		r.followed[in].awaited = true
	case f.synced:
		f.awaited = false
		r.setHidden(in.namespace, false)
		return true
	}
	return r.hidden[in.namespace]
}

// setHidden reports a change in whether the AccessPolicies of a namespace can be listed, "" = those of all namespaces.
func (r *runner) setHidden(namespace string, hidden bool) {
	if r.hidden[namespace] == hidden {
		return
	}
	r.events = append(r.events, member.Event{Kind: access.name, Namespace: namespace, Name: event.Any, Unknown: hidden})
	r.mu.Lock()
	defer r.mu.Unlock()
	if hidden {
		r.hidden[namespace] = true
	} else {
		delete(r.hidden, namespace)
	}
}

// holdLostAccess makes an operator confirm the deletion of the AccessPolicies that a list lacks after their CRD was
// removed. Otherwise installing the CRD again would open their routes until the policies are back too.
func (r *runner) holdLostAccess(f *follower) {
	if f.kind != access || !r.accessLost {
		return
	}
	r.accessLost = !r.listed(access)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range r.kept[access].doubted(unlisted) {
		r.kept[access].gone[id] = tooMany
	}
}
