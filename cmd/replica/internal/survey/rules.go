package survey

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/rootcause"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// servedRoute returns the version of a route that is served to a fleet, or an empty route. It reads the store, because
// the assembled state keeps neither the spec nor the backends of rules.
func (s Source) servedRoute(fleet string, k record.Key) (route record.Route, _ error) {
	served, ok := s.State().InEffect(fleet, k)
	stored, err := s.Record(k)
	if !ok || err != nil || stored == nil {
		return route, err
	}
	content := stored.Cur // This is also the fallback if the store no longer has the served version.
	if stored.Prev != nil && stored.Prev.Hash == served.Hash {
		content = *stored.Prev
	} else if stored.Rollback != nil && stored.Rollback.Content.Hash == served.Hash {
		content = stored.Rollback.Content
	}
	if record.Unmarshal(content.Payload, &route) != nil {
		return record.Route{}, nil // Return no error, since a retry would not help.
	}
	return route, nil
}

// ruleBackendKeys returns the record keys of a rule's backends, including the backends of its filters.
func ruleBackendKeys(rule record.Rule) (out []record.Key) {
	for _, m := range rule.Matches {
		out = appendUnique(out, m.Backends, math.MaxInt)
	}
	for _, s := range rule.Stream {
		if s.Backend != nil {
			out = append(out, *s.Backend)
		}
	}
	return out
}

// addRoute adds a route and its backends to the graph, in the version that is served to the proxies of the given
// Gateway. If gateway is the zero key, the version is not specific to a Gateway.
func (d *graphBuilder) addRoute(k record.Key, route api.Route, gateway record.Key, bindings []assemble.Binding) {
	fleet := ""
	if gateway != (record.Key{}) {
		fleet = fleetNameOf(gateway)
	}
	served, _ := d.source.servedRoute(fleet, k) // A route that cannot be read is shown without its rules.
	out := api.GraphRoute{Route: route, Listeners: []api.ListenerRef{}, Rules: []api.GraphRule{},
		Policies: d.describePolicies(explain.PoliciesOf(served.Object, served.Policies))}
	for _, b := range bindings {
		out.Listeners = appendUnique(out.Listeners, []api.ListenerRef{listenerRefOf(b)}, math.MaxInt)
	}
	var spec struct{ Rules []ruleSpec }
	known := json.Unmarshal(served.Spec, &spec) == nil && len(spec.Rules) == len(served.Rules)
	for i, compiled := range served.Rules {
		written := specFromCompiled(compiled)
		if known {
			written = spec.Rules[i]
		}
		rule := api.GraphRule{Name: compiled.Name, Matches: written.describeMatches(), Filters: written.describeFilters()}
		closed := false
		for _, p := range record.WithoutNotices(served.Problems) {
			closes := rootcause.IsFailClosed(p.Reason) && (p.Rule == i || p.Rule < 0) && ruleBackendKeys(compiled) == nil
			closed = closed || closes
			if closes || p.Rule == i {
				rule.Problems = append(rule.Problems, truncateText(p.Message))
			}
		}
		rule.Backends = d.addBackendShares(k, gateway, written.BackendRefs, compiled, closed)
		if refOf(k) == d.Subject {
			rule.Effective = d.effectivePolicies(k, i, bindings, ruleBackendKeys(compiled))
		}
		out.Rules = append(out.Rules, rule)
	}
	d.Routes = append(d.Routes, out)
}

func listenerRefOf(b assemble.Binding) api.ListenerRef {
	return api.ListenerRef{Gateway: namespacedName(b.Gateway), Listener: b.Listener}
}

// addBackendShares adds the backends of a rule to the graph, and returns the traffic share of each backendRef. The
// last argument is true if a policy makes the rule deny all requests; the rule then has no backend records.
func (d *graphBuilder) addBackendShares(route, gateway record.Key, refs []backendRef, rule record.Rule,
	closed bool) (out []api.GraphShare) {
	total, resolved := 0.0, ruleBackendKeys(rule)
	for _, ref := range refs {
		total += ref.weight()
	}
	for _, ref := range refs {
		b := explain.Backend{Kind: cmp.Or(ref.Kind, "Service"), Namespace: cmp.Or(ref.Namespace, route.Namespace),
			Name: ref.Name, Port: ref.Port}
		node := api.GraphBackend{ID: b.String(), Backend: b, Addresses: []string{}}
		i := slices.IndexFunc(resolved, func(k record.Key) bool {
			o := explain.BackendOf(k)
			return o.Kind == b.Kind && o.Namespace == b.Namespace && o.Name == b.Name &&
				cmp.Or(o.Port, b.Port) == b.Port
		})
		node.Unused = closed
		if closed {
			node.ID += " (closed)"
		} else if i < 0 { // Use a distinct ID, because another route may resolve the same reference.
			node.ID += " (not used)"
		}
		out = append(out, api.GraphShare{Backend: node.ID, Percent: 100 * ref.weight() / max(total, 1)})
		switch {
		case slices.ContainsFunc(d.Backends, func(known api.GraphBackend) bool { return known.ID == node.ID }):
			continue
		case i >= 0:
			d.describeBackend(&node, gateway, resolved[i], rule)
		case ref.weight() > 0 && !closed:
			node.Problem = "it cannot be used by this route"
		}
		d.Backends = append(d.Backends, node)
	}
	return out
}

func (d *graphBuilder) describeBackend(node *api.GraphBackend, gateway, k record.Key, rule record.Rule) {
	to := explain.DestinationOf(d.state, gateway, k)
	picker, pickerProblem := explain.PickerOf(d.state, gateway, rule, k)
	node.Endpoints, node.Picker, node.Problem = to.Endpoints, picker, truncateText(cmp.Or(to.Problem, pickerProblem))
	node.Addresses, _ = truncateList(to.Addresses, maxAddressesPerBackend)
	fleet := ""
	if gateway != (record.Key{}) {
		fleet = fleetNameOf(gateway)
	}
	node.Clusters = clusterShares(d.state, fleet, k)
	for _, key := range d.state.PoliciesOf(k.Cluster, k.Namespace) { // Add the Gateway API policies of the Service.
		served, _ := d.state.InEffect("", key)
		p, ok := served.Value.(*record.Policy)
		if ok && node.Kind == "Service" && !record.HasTargets(p.Object.Kind) && slices.Contains(p.Services, node.Name) {
			to.Policies = append(to.Policies, explain.Policy{Kind: p.Object.Kind, Namespace: k.Namespace,
				Name: p.Object.Name, Target: "Service " + k.Namespace + "/" + node.Name,
				Owner: record.Object{Kind: "Service", Namespace: k.Namespace, Name: node.Name}})
		}
	}
	node.Policies = d.describePolicies(to.Policies)
}

// effectivePolicies returns the policies that apply to a rule, for up to maxListenersWithEffectivePolicies listeners.
func (d *graphBuilder) effectivePolicies(route record.Key, rule int, bindings []assemble.Binding,
	backends []record.Key) (out []api.EffectivePolicies) {
	var seen []api.ListenerRef
	for _, b := range bindings {
		if len(seen) == maxListenersWithEffectivePolicies || slices.Contains(seen, listenerRefOf(b)) {
			continue
		}
		seen = append(seen, listenerRefOf(b))
		if policies := explain.RulePolicies(d.state, b, route, rule, backends); len(policies) > 0 {
			out = append(out, api.EffectivePolicies{ListenerRef: listenerRefOf(b), Policies: policies})
		}
	}
	return out
}
