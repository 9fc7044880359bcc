// SPDX-License-Identifier: Apache-2.0

package assemble_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const (
	toPool         = "group: inference.networking.k8s.io, kind: InferencePool, name: "
	toImportedPool = "group: inference.networking.x-k8s.io, kind: InferencePoolImport, name: "
)

// pool returns a pool with a value for the annotation that exports it.
func pool(name, picker, export string) template {
	return fmt.Sprintf(`{kind: InferencePool, metadata: {namespace: shop, name: %s, annotations: {%s: %q}}, spec: {
  selector: {matchLabels: {app: a}}, targetPorts: [{number: 8080}],
  endpointPickerRef: {name: %s, port: {number: 80}}}}`,
		name, record.AnnotationExport, export, picker)
}

func poolPods(name string) template {
	return strings.Replace(slice("shop", name), "kubernetes.io/service-name", "fleetgate.io/inferencepool", 1)
}

// pools are in one cluster, and have a picker each. Routes of the cluster home name them by a reference.
func pools(name, cluster, export, reference string) many {
	p, pods := in(cluster, pool("p$N", "s$N", export)), in(cluster, poolPods("p$N"))
	pickers, edited := in(cluster, slice("shop", "s$N")), constant
	if export != "" {
		edited = whole("a RouteConfiguration")
	}
	return many{name: name, n: 20, shared: []template{class, plain, in("far", class), in("far", entrance)},
		item:  []template{p, pods, pickers, in(cluster, service("shop", "s$N")), hostRoute("shop", reference+"p$N")},
		add:   whole("a RouteConfiguration"),
		edits: []edit{{"pods", pods, constant}, {"picker's pods", pickers, constant}, {"pool", p, edited}}}
}

// poolFacts returns the statuses of a site's pools.
func (s *site) poolFacts() map[record.Key]string {
	out := map[record.Key]string{}
	for _, k := range s.state.Selections() {
		status, _ := s.state.PolicyStatus(k)
		out[k] = fmt.Sprint(status.Conditions, status.Ancestors)
		if status.Export != nil {
			out[k] += fmt.Sprint(status.Export.Conditions)
		}
	}
	return out
}

// TestPoolsDoNotDependOnHistory compares what random edits leave in the proxies and in statuses with a fresh start.
func TestPoolsDoNotDependOnHistory(t *testing.T) {
	all := []template{plain, entrance, entrance, strings.Replace(entrance, "listeners: [", "listeners: ["+http+", ", 1),
		strings.Replace(entrance, "{value: 192.0.2.1}", "", 1), service("shop", "s$N"), slice("shop", "s$N"),
		poolPods("p$N"), pool("p$N", "s$N", ""), pool("p$N", "s$N", "ClusterSet"), pool("p$N", "s00000", "ClusterSet"),
		export("p$N"), service("shop", "p$N"), hostRoute("shop", toPool+"p$N"), hostRoute("shop", toImportedPool+"p$N"),
		route("HTTPRoute", "shop", "beside", "parentRefs: [{namespace: fleetgate-system, name: entrance}]", toPool+"p$N")}
	fronts := 0
	for seed := range uint64(60) {
		r, classes := rand.New(rand.NewPCG(seed, 0)), objectsOf(t, 0, 1, class, in("far", class))
		s, present := newSite(translate.Limits{}, 0), map[string]object{}
		s.apply(classes)
		for step := range 80 {
			change := objectsOf(t, r.IntN(2), 1+r.IntN(3), in([]string{"home", "far"}[r.IntN(2)], all[r.IntN(len(all))]))
			if r.IntN(5) == 0 {
				change = deleted(change)
			}
			present[fmt.Sprint(change[0].cluster, change[0].Ref())] = change[0]
			before, delta := s.poolFacts(), s.apply(change).delta
			s.send(delta)
			for k, now := range s.poolFacts() {
				if now != before[k] && !slices.Contains(delta.Status, k) {
					t.Fatalf("seed %d, step %d: the status of %v changes unnoticed", seed, step, k)
				}
			}
			if step%10 == 9 {
				fresh := newSite(translate.Limits{}, 0)
				fresh.send(fresh.apply(slices.AppendSeq(slices.Clone(classes), maps.Values(present))).delta)
				if diff := cmp.Diff(fresh.versions, s.versions) + cmp.Diff(fresh.poolFacts(), s.poolFacts()); diff != "" {
					t.Fatalf("seed %d, step %d (-fresh +edited):\n%s", seed, step, diff)
				}
			}
		}
		for id := range s.versions {
			if _, front := resource.BehindFront(id.name); front && strings.HasSuffix(id.fleet, "/entrance") {
				fronts++
			}
		}
	}
	if fronts < 10 {
		t.Errorf("only %d east-west Gateways have asked a picker", fronts)
	}
}
