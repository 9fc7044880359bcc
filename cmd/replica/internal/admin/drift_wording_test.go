// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestDriftComparesSpecsAndNotWords(t *testing.T) {
	for denied, want := range map[string][]string{"10.1.0.0/16": nil, "10.2.0.0/16": {"policySettings: " +
		"-AccessPolicy p addresses.deny=east 10.1.0.0/16 +AccessPolicy p addresses.deny=west 10.2.0.0/16"}} {
		state := assemble.New(assemble.Config{ControllerNames: []string{replicatest.Controller}})
		stored, route := map[record.Key]*store.Record{}, record.Key{}
		for cluster, ranges := range map[string]string{"east": "10.1.0.0/16", "west": denied} {
			text := replicatest.GatewayWith("80") + replicatest.OneBackend + `
---
{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: p, namespace: default}, spec: {
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: web}],
  rateLimits: [{requests: 3, per: Minute}], addresses: {deny: [` + ranges + `]}}}`
			var all []assemble.Change
			for k, p := range replicatest.Compile(t, translate.Config{Cluster: cluster, KeepSpecs: true}, text) {
				var r record.Route
				if k.Kind == record.KindRoute && record.Unmarshal(p.Payload, &r) == nil {
					for i, s := range r.Policies[0].Settings {
						r.Policies[0].Settings[i].Value = cluster + " " + s.Value
					}
					p.Payload, _ = record.Marshal(r)
					route = k
				}
				stored[k] = &store.Record{Cur: p.Content()}
				all = append(all, assemble.Change{Key: k, Cur: &assemble.Content{Content: p.Content()}})
			}
			state.Apply(all)
		}
		get := func(k record.Key) (*store.Record, error) { return stored[k], nil }
		d, err := driftOf(state, get, route, []string{"east", "west"})
		var got []string
		for _, other := range d.Others {
			got = append(got, other.Differences...)
		}
		if err != nil || len(d.Others) != len(want) || !slices.Equal(got, want) {
			t.Errorf("with %s: %+v (%v), want %q", denied, d.Others, err, want)
		}
	}
}
