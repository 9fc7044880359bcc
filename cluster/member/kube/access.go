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

// A route that is served without its AccessPolicy is unprotected. So routes, Gateways and ListenerSets are delivered
// only while AccessPolicies are being watched, or after an event has reported that the kind is not served or is hidden.
// Hidden means that the cluster serves AccessPolicies, but Fleetgate cannot list them.

// access is the AccessPolicy kind.
var access = kindOf(policyv1.KindAccess)

const hiddenProblem = "the cluster serves AccessPolicies, but Fleetgate cannot read them. Protected routes and " +
	"Gateways stay protected, and new ones answer 500. Solve the other problem of this kind; if it is about " +
	"permissions, run fleetgate cluster upgrade"

// isAccessPolicyTarget reports whether an event delivers an object that an AccessPolicy can target.
func isAccessPolicyTarget(e member.Event) bool {
	return e.Object != nil && table.Named(e.Kind).Proxied()
}

// recordOutcome updates a watch's count of consecutive failed requests. A 429 does not count while the first list is
// within firstListGracePeriod.
func (f *follower) recordOutcome(err error) {
	switch {
	case apierrors.IsTooManyRequests(err) && !f.synced && time.Since(f.started) < firstListGracePeriod:
	case err != nil:
		f.failures++
	case f.synced:
		f.failures = 0
	}
}

// checkAccess emits an event for each namespace whose AccessPolicies have become unreadable or readable again. It also
// removes from r.events the events that must wait for AccessPolicies, and returns them.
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
			r.setAccessPoliciesHidden(namespace, false)
		}
	}
	needed, pending := slices.ContainsFunc(r.events, isAccessPolicyTarget), map[string]bool{}
	for _, in := range places {
		if !r.isAccessSettled(in, needed) {
			pending[in.namespace] = true
		}
	}
	if len(pending) == 0 || !needed {
		return nil
	}
	return r.postpone(func(e member.Event) bool {
		return isAccessPolicyTarget(e) && (pending[""] || pending[e.Namespace])
	})
}

// isAccessSettled reports whether the AccessPolicies in a namespace, or in the whole cluster, are either up to date or
// reported as unreadable.
//
// The boolean argument says that events of routes or Gateways are waiting for the policies. If they are, and the policy
// watch is broken, isAccessSettled relists the policies at once, because that watch may back off for longer than the
// watch of routes.
func (r *runner) isAccessSettled(in place, needed bool) bool {
	switch f := r.followed[in]; {
	case f == nil:
	case r.crowded[f], !f.synced && f.failures > 1: // One failure is normal on servers that cannot stream lists.
		r.hideAccessPolicies(f)
	case f.synced && f.failures > 0 && needed && !f.awaited:
		f.stop()
		r.followIn(in, f.version)
		r.followed[in].awaited = true
	case f.synced && !f.behind:
		f.awaited = false
		r.setAccessPoliciesHidden(in.namespace, false)
		return true
	}
	return r.hidden[in.namespace]
}

// hideAccessPolicies reports that a follower's AccessPolicies are unreadable. Expected policies keep their records.
func (r *runner) hideAccessPolicies(f *follower) {
	if !r.hidden[f.in] {
		r.reportExpected(f)
		r.setAccessPoliciesHidden(f.in, true)
	}
}

// setAccessPoliciesHidden records whether the AccessPolicies of a namespace are unreadable, and emits an event if that
// has changed. An empty namespace means all namespaces.
func (r *runner) setAccessPoliciesHidden(namespace string, hidden bool) {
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

// holdLostAccess handles the first list of AccessPolicies after their CRD was removed and reinstalled. Policies that
// are missing from the list are not reported as deleted until an operator confirms the deletion. Otherwise their routes
// would be unprotected until the policies are recreated.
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
