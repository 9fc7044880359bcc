package converge

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A rollback never weakens access, and --force does not change that. Assembly serves no earlier content with other
// AccessPolicies than the newest one. This file tells the operator beforehand, and covers what assembly cannot see:
// deleted routes, and the policies of other Gateways.

// noWeaker returns an error if an earlier content of a route could admit requests that are refused now, or that were
// refused before the route was deleted. access identifies the AccessPolicies that the content would have today.
func (v *Versions) noWeaker(key record.Key, earlier store.Content, newest *store.Content, access string) error {
	const remedy = ". What is served has not changed; apply the version that you want"
	switch {
	case access != "" && (access == record.ReasonNotEnforced || v.Store.Level() < format.Policies):
		return refused("that version cannot be served with the route's AccessPolicy" + remedy)
	case newest == nil && access == "" && record.AccessIn(earlier.Payload) != "":
		return refused("that version had an AccessPolicy, which is gone: create the policy again first")
	case newest == nil:
		return nil
	case record.AccessIn(newest.Payload) != "" && record.AccessIn(newest.Payload) != access:
		return refused("with that version, other requests would pass the route's AccessPolicies" + remedy)
	}
	var was, is record.Route
	if record.Unmarshal(earlier.Payload, &was) != nil || record.Unmarshal(newest.Payload, &is) != nil {
		return nil // nothing of it is served
	}
	guarded, bySection := v.guardsAbove(key.Cluster, is.Parents)
	moves := was.Scope != is.Scope || !within(was.Parents, is.Parents)
	widens := len(is.Hostnames) > 0 && (len(was.Hostnames) == 0 || !within(was.Hostnames, is.Hostnames))
	if guarded && moves || bySection && widens {
		return refused("that version attaches to other listeners, which may lack the AccessPolicy of today's" + remedy)
	}
	return nil
}

func within[T comparable](some, all []T) bool {
	return !slices.ContainsFunc(some, func(v T) bool { return !slices.Contains(all, v) })
}

// guardsAbove reports whether the parents of a route have AccessPolicies, and whether these differ between listeners.
func (v *Versions) guardsAbove(cluster string, parents []record.Parent) (guarded, bySection bool) {
	for parents = slices.Clone(parents); len(parents) > 0; parents = parents[1:] {
		k := record.Key{Cluster: cluster, Namespace: parents[0].Namespace, Kind: record.KindGateway,
			Name: parents[0].Name}
		if parents[0].Kind == "ListenerSet" {
			k.Kind = record.KindListenerSet
		}
		var owner struct {
			Parent   record.Parent // of a ListenerSet
			Policies []record.Attached
		}
		_ = record.Unmarshal(v.committedPayload(k), &owner) // a parent that does not exist has none
		if owner.Parent.Kind == "Gateway" {
			parents = append(parents, owner.Parent)
		}
		for _, a := range owner.Policies {
			guarded, bySection = guarded || a.Guard != nil, bySection || a.Guard != nil && a.Section != ""
		}
	}
	return guarded, bySection
}
