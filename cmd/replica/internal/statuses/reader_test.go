package statuses

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/servingtest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Before the cluster was read completely, a status would claim that there are no routes.
func TestHalfReadClusterHasNoStatuses(t *testing.T) {
	c := replicatest.NewCommitted(t)
	var touched []record.Key
	r := &Reader{Store: c.DB,
		Pipeline: servingtest.Pipeline(t, c, func(keys []record.Key) { touched = append(touched, keys...) })}
	gateway := record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindGateway, Name: "gw"}
	class := record.Key{Cluster: replicatest.Cluster, Kind: record.KindClass, Name: "envoy"}
	known := func() []bool {
		if err := r.Pipeline.Await(t.Context(), c.DB.Applied()); err != nil {
			t.Fatal(err)
		}
		_, a := r.Gateway(gateway)
		_, b := r.Class(class)
		return []bool{a, b}
	}
	c.Put(replicatest.GatewayWith("8080"))
	if got := known(); slices.Contains(got, true) {
		t.Errorf("before the sweep ended: Gateway, class = %v", got)
	}
	touched = nil
	c.FinishSweep()
	if got := known(); slices.Contains(got, false) {
		t.Errorf("afterwards: Gateway, class = %v", got)
	}
	if !slices.Contains(touched, gateway) || !slices.Contains(touched, class) {
		t.Errorf("the objects that had to wait are not reconciled; only these are: %v", touched)
	}
}

func TestLivenessIsUnknownWithoutALeader(t *testing.T) {
	got := NewChangeLivenessQuery(session.NewMembership())(t.Context(), make([]propagation.Change, 2))
	want := propagation.UnknownLiveness("the leader did not tell: " + group.ErrNoLeader.Error())
	if !reflect.DeepEqual(got, []api.Liveness{want, want}) {
		t.Errorf("got %+v, want %+v for each change", got, want)
	}
}

// TestServiceThatHidesClientsIsNamed, but only where Fleetgate runs the Envoys, and once the upgrade is finished.
func TestServiceThatHidesClientsIsNamed(t *testing.T) {
	const manifests = `
{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: envoy}, spec: {controllerName: ` +
		replicatest.Controller + `,
  parametersRef: {group: fleetgate.io, kind: EnvoyFleet, namespace: default, name: f}}}
---
{apiVersion: fleetgate.io/v1alpha1, kind: EnvoyFleet, metadata: {name: f}, spec: {%s}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: gw}, spec: {gatewayClassName: envoy,
  listeners: [{name: one, port: 80, protocol: %s}]}}
---
{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: p}, spec: {%s,
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: gw}]}}`
	const block, balanced = "addresses: {deny: [192.0.2.7]}", "clientIPDetection: {xForwardedFor: {numTrustedHops: 1}}"
	for _, row := range []struct {
		fleet, protocol, policy string
		level                   int
		provisioned, named      bool
	}{
		{"", "HTTP", block, format.Newest, true, true},
		{"", "HTTP", block, format.Newest, false, false},
		{"", "HTTP", block, format.ClientAddresses - 1, true, false},
		{"", "HTTP", "rules: [{action: Allow, match: {addresses: [192.0.2.7]}}]", format.Newest, true, true},
		{"", "HTTP", "rules: [{action: Allow, match: {methods: [GET]}}]", format.Newest, true, false},
		{"service: {type: NodePort}", "HTTP", block, format.Newest, true, true},
		{"service: {type: ClusterIP}", "HTTP", block, format.Newest, true, false},
		{"service: {externalTrafficPolicy: Local}", "HTTP", block, format.Newest, true, false},
		{"proxyProtocol: {}", "TCP", block, format.Newest, true, false},
		{balanced, "HTTP", block, format.Newest, true, false},
		{balanced, "TCP", block, format.Newest, true, true},
	} {
		c := replicatest.NewCommitted(t)
		c.Apply(store.Command{Level: &store.LevelCommand{Level: row.level}})
		r := &Reader{Store: c.DB, Pipeline: servingtest.Pipeline(t, c, func([]record.Key) {})}
		c.Apply(store.Command{Fleet: &store.Fleet{Name: "dev/default/gw", Provisioned: row.provisioned,
			Proxies: []string{"pod"}}})
		c.Put(fmt.Sprintf(manifests, row.fleet, row.protocol, row.policy))
		c.FinishSweep()
		if err := r.Pipeline.Await(t.Context(), c.DB.Applied()); err != nil {
			t.Fatal(err)
		}
		s, _ := r.Policy(record.Key{Cluster: replicatest.Cluster, Namespace: "default", Kind: record.KindPolicy,
			Name: "AccessPolicy/p"})
		a := s.Ancestors[0]
		if says := fmt.Sprint(a.Conditions); (a.Enforcement == nil) != row.named ||
			strings.Contains(says, "Gateway default/gw: its Service") != row.named {
			t.Errorf("%+v: %s", row, says)
		}
	}
}
