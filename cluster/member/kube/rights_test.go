package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// asked returns the requests that this package sends to an API server, as "group/resource verb".
func asked() []string {
	var out []string
	for _, k := range kinds {
		verbs := []string{"list", "watch"}
		if k.status || k.metadata || k.name == "Service" {
			// To read an object before a status write, to recognize a cluster and a CRD, and to read a route's unknown
			// backends.
			verbs = append(verbs, "get")
		}
		for _, v := range verbs {
			out = append(out, k.group+"/"+k.resource+" "+v)
		}
		if k.status {
			out = append(out, k.group+"/"+k.resource+"/status update")
		}
	}
	out = append(out, gatewayGroup+"/gatewayclasses patch") // the finalizer
	out = append(out, "events.k8s.io/events create", "events.k8s.io/events patch")
	out = append(out, "/nodes list", "/nodes watch") // by package podranges, whose test has only these rights
	slices.Sort(out)
	return out
}

// TestRightsAreWhatIsAsked: deploy/rbac.yaml grants what the code requests, and nothing else. To keep the file short,
// it grants all three verbs of reading together; they count as one right, because whoever may list an object may also
// get it.
func TestRightsAreWhatIsAsked(t *testing.T) {
	var granted []string
	for _, m := range apiserver.Manifests(t, "rbac.yaml") {
		for _, r := range m.Rules {
			for _, group := range r.APIGroups {
				for _, resource := range r.Resources {
					for _, verb := range r.Verbs {
						granted = append(granted, group+"/"+resource+" "+verb)
					}
				}
			}
		}
	}
	for _, a := range asked() {
		if !slices.Contains(granted, a) {
			t.Errorf("not granted: %s", a)
		}
	}
	for _, g := range granted {
		list := strings.TrimSuffix(g, "get") + "list"
		if !slices.Contains(asked(), g) && !(strings.HasSuffix(g, " get") && slices.Contains(asked(), list)) {
			t.Errorf("granted, but never requested: %s", g)
		}
		if strings.Contains(g, "*") {
			t.Errorf("a wildcard: %s", g)
		}
	}
}

// rightsSuffice checks that everything works with only the rights of deploy/rbac.yaml. If they are revoked, no
// delivered object is deleted, and the problem is reported.
func rightsSuffice(t *testing.T, s *apiserver.Server) {
	s.Install(t, "rbac.yaml")
	s.Install(t, "flowschema.yaml")
	s.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	s.Apply(apiserver.GatewayPath("default", "httproutes", "r"), route("r", "a.example.com"))
	s.Apply(secretPath("s"), secret("s"))
	src, v := follow(t, s.Config(apiserver.FleetgateToken))
	src.Want([]member.Ref{{Kind: "Secret", Namespace: "default", Name: "s"}})
	v.Synced()
	v.Until("the Secret", func() bool { return v.Exists("Secret default/s") })
	gc := v.Object("GatewayClass /fleetgate")
	if _, err := src.WriteStatus(t.Context(), member.Status{Kind: "GatewayClass", Name: "fleetgate",
		ResourceVersion: gc.GetResourceVersion(),
		Status:          []byte(`{"conditions":[],"supportedFeatures":[{"name":"Gateway"}]}`)}); err != nil {
		t.Error(err)
	}
	finalizer(t, s, src, v)
	if p := src.Problems(); len(p) > 0 {
		t.Errorf("problems with the permissions of deploy/rbac.yaml: %v", p)
	}
	for _, m := range apiserver.Manifests(t, "rbac.yaml") {
		s.Remove(m.Path())
	}
	src.Want([]member.Ref{{Kind: "Secret", Namespace: "default", Name: "s"},
		{Kind: "Secret", Namespace: "default", Name: "t"}})
	s.WaitFor("a problem that names the Secret and the remedy", func() bool {
		p := fmt.Sprint(src.Problems())
		return strings.Contains(p, "Secret default/t") && strings.Contains(p, "deploy/rbac.yaml")
	})
	v.Until("that the Secret may not be read", func() bool {
		e := v.Last["Secret default/t"]
		return e.Unknown &&
			e.Denied
	})
	if !v.Has("HTTPRoute default/r") {
		t.Error("an object that may not be read was reported as absent")
	}
}

// finalizer adds the finalizer to the class, and removes it.
func finalizer(t *testing.T, s *apiserver.Server, src *Source, v *apiserver.View) {
	t.Helper()
	for _, present := range []bool{true, false} {
		if err := src.Finalizer(t.Context(), "GatewayClass", "", "fleetgate",
			gatewayv1.GatewayClassFinalizerGatewaysExist, present); err != nil {
			t.Fatal(err)
		}
		v.Until("the finalizer", func() bool {
			return slices.Contains(v.Last["GatewayClass /fleetgate"].Object.GetFinalizers(),
				gatewayv1.GatewayClassFinalizerGatewaysExist) == present
		})
	}
}
