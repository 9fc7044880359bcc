package translate

import (
	"testing"

	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestUnknownTrafficPolicyIsNotAbsent: after a restart, a route keeps the settings of a policy that cannot be read,
// until that is known to be absent.
func TestUnknownTrafficPolicyIsNotAbsent(t *testing.T) {
	const route = `{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {namespace: shop, name: r},
  spec: {parentRefs: [{name: g}], rules: [{matches: [{path: {type: PathPrefix, value: /}}]}]}}`
	const policy = `{apiVersion: fleetgate.io/v1alpha1, kind: TrafficPolicy, metadata: {namespace: shop, name: p},
  spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: r}], maxRequestBody: 1Ki}}`
	cfg := testConfig()
	cfg.Level = format.Policies
	first := New(cfg)
	first.Apply(parseObjects(t, route+"\n---\n"+policy))
	committed := first.Records()

	cfg.Committed = func(k record.Key) []byte { return committed[k].Payload }
	c := New(cfg)
	unknown := event.Event{Kind: kindTrafficPolicy, Namespace: "shop", Name: "p", Unknown: true}
	c.Apply(append(parseObjects(t, route), unknown))
	if d := differences(swept(c, committed), committed); d != "" {
		t.Errorf("an unknown policy changed %s", d)
	}
	unknown.Unknown = false
	if out := c.Apply([]event.Event{unknown}); len(out.Puts) != 1 {
		t.Errorf("the policy is absent, and %d records change, want that of the route", len(out.Puts))
	}
}
