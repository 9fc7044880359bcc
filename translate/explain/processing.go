// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// withProcessing adds the effect of a route's external processor, and of the picker of one of its clusters, to the
// outcome at that cluster.
func (t *trace) withProcessing(o Outcome, r *routev3.Route, c *routev3.WeightedCluster_ClusterWeight,
	q Request) Outcome {
	if why := t.whyUnreachable(envoy.ProcessorOf(r.TypedPerFilterConfig[envoy.ProcessorSlot])); why != "" {
		return Outcome{Action: Respond, Status: 503, Backend: o.Backend, Reason: "its external processor: " + why}
	}
	picker := envoy.PickerOf(c.TypedPerFilterConfig[envoy.PickerSlot])
	if picker == nil || o.Action != Forward || q.Header["upgrade"] != "" {
		return o
	}
	switch why := t.whyUnreachable(picker.Cluster); {
	case why == "":
		o.Backend.Picker = nameOfCluster(picker.Cluster)
	case picker.FailOpen:
		o.Reason = "it fails open, without its picker: " + why
	default:
		o.Action, o.Status, o.Reason = Respond, 503, "its picker: "+why
	}
	return o
}

func nameOfCluster(cluster string) string {
	k, _ := backendKey(cluster)
	return backendOf(k).String()
}

// whyUnreachable returns why a filter cannot call a cluster. It returns "" if it can, or if cluster is empty.
func (t *trace) whyUnreachable(cluster string) string {
	k, named := backendKey(cluster)
	if !named {
		return ""
	}
	return memoize(t, [2]string{t.fleet, cluster}, func() string {
		groups, _ := loadAssignmentOf(t.state, t.fleet, k)
		if countReady(groups) > 0 && t.state.WhyUnverified(t.gateway, k) == "" {
			return ""
		}
		return t.whyBackendGetsNoTraffic(k, "has no ready endpoint")
	})
}

// PickerOf returns the picker that a rule asks for one of its backends, and why requests fail there. Each may be "".
func PickerOf(state *assemble.State, gateway record.Key, rule record.Rule, backend record.Key) (name, problem string) {
	if !backend.IsPool() {
		return "", ""
	}
	for _, r := range routesOf(rule) {
		for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
			picker := envoy.PickerOf(c.TypedPerFilterConfig[envoy.PickerSlot])
			if picker == nil || nameOfCluster(c.Name) != backendOf(backend).String() {
				continue
			}
			if !picker.FailOpen {
				problem = newPartialTrace(state, gateway, backend.Cluster).whyUnreachable(picker.Cluster)
			}
			return nameOfCluster(picker.Cluster), problem
		}
	}
	return "", ""
}

// NeededServers returns the Envoy clusters of the external processor and the pickers without which some requests of a
// route fail.
func NeededServers(r *routev3.Route) (out []string) {
	if processor := envoy.ProcessorOf(r.TypedPerFilterConfig[envoy.ProcessorSlot]); processor != "" {
		out = append(out, processor)
	}
	for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
		if p := envoy.PickerOf(c.TypedPerFilterConfig[envoy.PickerSlot]); p != nil && !p.FailOpen && c.Weight.GetValue() > 0 {
			out = append(out, p.Cluster)
		}
	}
	return out
}

// NeedsServer reports whether a backend is among the NeededServers of any rule of a route.
func NeedsServer(route record.Route, server record.Key) bool {
	needs := func(r *routev3.Route) bool { return slices.Contains(NeededServers(r), record.ClusterName(server)) }
	return slices.ContainsFunc(route.Rules, func(rule record.Rule) bool {
		return slices.ContainsFunc(routesOf(rule), needs)
	})
}

func routesOf(rule record.Rule) (out []*routev3.Route) {
	for _, m := range rule.Matches {
		out = append(out, compiled.Decode(m.Bytes))
	}
	return out
}
