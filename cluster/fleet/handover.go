// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"maps"
	"slices"
)

// A new service.name replaces the Service of a fleet, and a new class replaces its workload. This file keeps the
// Gateway reachable until the replacement is there, which may be never.

// wanted returns the objects that a fleet should have now, given its live objects.
func (p *Provisioner) wanted(id [2]string, g Gateway, m mark, have []Object) ([]Object, error) {
	want, err := p.render(id, g.withoutHeldNodePorts(have).withMaxUnavailable(have), m)
	if err != nil {
		return nil, err
	}
	want = slices.Clone(want) // The original is cached.
	if names := liveServiceNames(g, want, have); len(names) > 0 {
		others := slices.DeleteFunc(slices.Clone(have),
			func(o Object) bool { return slices.Contains(slices.Collect(maps.Values(names)), o.Name()) })
		withNodePorts, err := render(g.withoutNodePortsOf(others), p.Install, m)
		if err != nil {
			return nil, err
		}
		for _, o := range withNodePorts {
			if name := names[o.id()]; name != "" {
				want = append(want, o.with("metadata", "name", name))
			}
		}
	}
	keepSelectors(want, have)
	return want, nil
}

// liveServiceNames maps the ID of each wanted main Service that cannot take over yet to the name of the Service that it
// replaces. Until then, that Service gets all changes and provides the Gateway's addresses.
func liveServiceNames(g Gateway, want, have []Object) map[string]string {
	names := map[string]string{}
	for _, o := range want {
		if !o.isMainService() {
			continue
		}
		old, live := replacedService(g, o, without(have, want)), find(have, o)
		if old != nil && (live == nil || len(ingress(old)) > 0 && len(ingress(live)) == 0 && getsOwnAddress(g, o)) {
			names[o.id()] = old.Name()
		}
	}
	return names
}

// replacedService returns the outdated Service that a wanted one replaces, or nil. It prefers one with an address.
func replacedService(g Gateway, wanted Object, outdated []Object) (old Object) {
	for _, o := range outdated {
		if len(ingress(old)) == 0 && o.isMainService() && !o.deleting() &&
			o.label(LabelFleet) == wanted.label(LabelFleet) &&
			(!g.service().PerProtocol || hasOnlyUDP(o) == hasOnlyUDP(wanted)) {
			old = o
		}
	}
	return old
}

// getsOwnAddress reports whether a wanted Service gets a load balancer that can work beside the old one. The two cannot
// share a static address. They never compete for a node port: see withoutHeldNodePorts.
func getsOwnAddress(g Gateway, wanted Object) bool {
	return at(wanted, "spec")["type"] == "LoadBalancer" && len(g.static()) == 0
}

// keepSelectors lets each wanted Service select the pods of an earlier class until the new workload is available.
func keepSelectors(want, have []Object) {
	if isServing(want, have) {
		return
	}
	for i, o := range want {
		if o.Kind() != kindService {
			continue
		}
		selected := text(at(find(have, o), "spec", "selector")[LabelFleet])
		runs := func(w Object) bool { return w.isWorkload() && !w.deleting() && w.label(LabelFleet) == selected }
		if selected != o.label(LabelFleet) && slices.ContainsFunc(have, runs) {
			want[i] = o.with("spec", "selector", map[string]any{LabelFleet: selected})
		}
	}
}

// with returns a copy of an object that has another value in one field of its metadata or its spec.
func (o Object) with(part, field string, v any) Object {
	out, fields := maps.Clone(o), maps.Clone(at(o, part))
	fields[field], out[part] = v, fields
	return out
}
