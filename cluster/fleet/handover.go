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
	want, err := p.render(id, g.withoutHeldNodePorts(have), m)
	if err != nil {
		return nil, err
	}
	want = slices.Clone(want) // The original is cached.
	if names := liveServiceNames(g, want, have); len(names) > 0 {
		withNodePorts, err := render(g, p.Install, m)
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

// liveServiceNames maps the ID of each wanted main Service that does not exist to the name of the Service that it
// replaces. Until then, that Service gets all changes and provides the Gateway's addresses.
func liveServiceNames(g Gateway, want, have []Object) map[string]string {
	names := map[string]string{}
	for _, o := range want {
		if !o.isMainService() || find(have, o) != nil {
			continue
		}
		for _, live := range have {
			if live.isMainService() && !live.deleting() && find(want, live) == nil &&
				live.label(LabelFleet) == o.label(LabelFleet) &&
				(!g.service().PerProtocol || hasOnlyUDP(live) == hasOnlyUDP(o)) {
				names[o.id()] = live.Name()
			}
		}
	}
	return names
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
