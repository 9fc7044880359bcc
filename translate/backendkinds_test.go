package translate

import (
	"slices"
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestEveryKindOfBackendHasCode(t *testing.T) {
	if len(backendKinds) != len(backendref.All()) {
		t.Errorf("backendKinds has %d rows, and package backendref %d", len(backendKinds), len(backendref.All()))
	}
	_, unsupported := resolveBackend(nil, record.Object{},
		gatewayv1.BackendObjectReference{Kind: new(gatewayv1.Kind("Bucket"))}, consumerAuto)
	for _, k := range backendref.All() {
		code := backendKinds[k.Name]
		if code.check == nil || code.cluster == nil || code.endpoints == nil || code.keptEndpoints == nil {
			t.Errorf("%s lacks a function in backendKinds", k.Name)
		}
		if has := code.status != nil; has != (k.HasStatus == backendref.Yes) {
			t.Errorf("%s: has a function for its status = %v, which disagrees with HasStatus", k.Name, has)
		}
		if !strings.Contains(unsupported.Message, k.Name) {
			t.Errorf("%q does not offer %s", unsupported.Message, k.Name)
		}
	}
}

func TestPoliciesTargetTheBackendsThatTheTableAllows(t *testing.T) {
	allowed := map[string][]string{
		"Service":  {"TrafficPolicy", "XBackendTrafficPolicy", "BackendTLSPolicy"},
		"XBackend": {"TrafficPolicy", "XBackendTrafficPolicy"},
	}
	for _, k := range backendref.All() {
		c := New(Config{})
		if k != backendref.InferencePoolImport { // No object of that kind is read.
			c.facts[input{k.Name, "shop", "web"}] = factOf(k.Name, kinds.Named(k.Name).New())
		}
		for policy, rules := range policyKinds {
			p := policyFact(identity{object: record.Object{Kind: policy, Namespace: "shop"}}, kinds.Named(policy).New())
			problem := rules.refuse(&view{c: c}, p, attach.Target{Group: k.Group, Kind: k.Name, Name: "web"})
			want, inTable := slices.Contains(allowed[k.Name], policy), k.Policies[policy] == backendref.Yes
			if (problem == nil) != want || inTable != want {
				t.Errorf("%s may target %s = %v, but the table says %v, and its problem is %+v", policy, k.Name, want,
					inTable, problem)
			}
		}
	}
}
