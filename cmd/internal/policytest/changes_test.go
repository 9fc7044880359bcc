package policytest

import (
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// compiledOnly is a rig that only has a compiler.
func compiledOnly(t *testing.T, cluster, manifests string) *rig {
	r := &rig{t: t, cluster: cluster, port: 80, objects: map[event.Ref]event.Object{},
		compiler: translate.New(translate.Config{Cluster: cluster, ControllerNames: []string{controller},
			KeepSpecs: true,
			Owns:      func(string) bool { return true }, Version: record.Hash,
			Seal: func(plain, _ []byte) ([]byte, error) { return plain, nil }})}
	r.compiler.Apply(r.parse(base + serviceAt("web", 8080) + manifests))
	return r
}

// assembled gives such a rig the state that its records result in.
func (r *rig) assembled() *rig {
	var all []assemble.Change
	for k, p := range r.compiler.Records() {
		all = append(all, assemble.Change{Key: k, Cur: &assemble.Content{Content: p.Content(), Index: 1}})
	}
	r.state = assemble.New(assemble.Config{ControllerNames: []string{controller}})
	r.state.Apply(all)
	return r
}

func TestHistoryNamesThePolicy(t *testing.T) {
	r := compiledOnly(t, "c1", route("a"))
	for _, step := range []struct {
		manifests string
		want      []string
	}{
		{policy("AccessPolicy", "p", "HTTPRoute/a", loopback), []string{"HTTPRoute/a: AccessPolicy p: now applies"}},
		{policy("AccessPolicy", "p", "HTTPRoute/a", nobody), []string{
			"AccessPolicy/p: addresses.allow: -127.0.0.0/8 +192.0.2.0/24", "HTTPRoute/a: AccessPolicy p: changed"}},
		{policy("AccessPolicy", "p", "Gateway/edge", nobody), []string{"edge: AccessPolicy p: now applies",
			"AccessPolicy/p: targetRefs[0].kind: HTTPRoute -> Gateway", "AccessPolicy/p: targetRefs[0].name: a -> edge",
			"HTTPRoute/a: AccessPolicy p: no longer applies"}},
		{policy("TrafficPolicy", "t", "Gateway/edge/http", "maxRequestBody: 1Mi"), []string{
			"edge: TrafficPolicy t (for http): now applies"}},
		{policy("TrafficPolicy", "t", "Gateway/edge/http", "maxRequestBody: 2Mi"), []string{
			"edge: TrafficPolicy t (for http): changed", "TrafficPolicy/t: maxRequestBody: 1Mi -> 2Mi"}},
	} {
		before, got := r.compiler.Records(), []string(nil)
		for _, p := range r.compiler.Apply(r.parse(step.manifests)).Puts {
			if old, ok := before[p.Key]; ok {
				lines, err := changes.Between(p.Key.Kind, old.Payload, p.Payload)
				r.must(err)
				for _, line := range lines {
					got = append(got, p.Key.Name+": "+line)
				}
			}
		}
		if !slices.Equal(got, step.want) {
			t.Errorf("after\n%sgot %q, want %q", step.manifests, got, step.want)
		}
	}
}

// driftBetween returns the differences between the routes, Gateways and policies of two rigs.
func driftBetween(a, b *rig) (out []string) {
	for k, p := range a.compiler.Records() {
		if k.Kind != record.KindRoute && k.Kind != record.KindGateway && k.Kind != record.KindPolicy {
			continue
		}
		k.Cluster = b.cluster
		other, _ := b.compiler.Record(k)
		lines, err := changes.Across(k.Kind, changes.Version{Cluster: a.cluster, Payload: p.Payload},
			changes.Version{Cluster: b.cluster, Payload: other.Payload})
		a.must(err)
		for _, line := range lines {
			out = append(out, k.Name+": "+line)
		}
	}
	return slices.Sorted(slices.Values(out))
}

func TestDriftComparesWhatPoliciesSay(t *testing.T) {
	same := route("a") + passwordsAndLimits + route("b") + policy("AccessPolicy", "p", "HTTPRoute/b", loopback)
	east, west := compiledOnly(t, "east", same), compiledOnly(t, "west", same)
	west.compiler.Apply(west.parse(same))
	if got := driftBetween(east, west); got != nil {
		t.Errorf("other generations of the same policies differ: %q", got)
	}
	west.compiler.Apply(west.parse(policy("AccessPolicy", "p", "HTTPRoute/b", nobody)))
	want := []string{"AccessPolicy/p: addresses.allow: -127.0.0.0/8 +192.0.2.0/24", "HTTPRoute/b: policySettings: " +
		"-AccessPolicy p addresses.allow=127.0.0.0/8 +AccessPolicy p addresses.allow=192.0.2.0/24"}
	if got := driftBetween(east, west); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
