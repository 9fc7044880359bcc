// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

func TestAFieldReturnsWithItsSchema(t *testing.T) {
	t.Parallel()
	s := apiserver.Start(t)
	s.InstallCRDs()
	path := apiserver.GatewayPath("default", "httproutes", "r")
	s.Apply(path, route("r", "a.example.com"))
	rename := func(from, to string) {
		const fields = "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/"
		patch := `[{"op": "move", "from": "` + fields + from + `", "path": "` + fields + to + `"}]`
		err := s.Do("PATCH", apiserver.CRDPath("httproutes"), "application/json-patch+json", patch, nil)
		if err != nil {
			t.Fatal(err)
		}
	}
	rename("hostnames", "other")
	s.WaitFor("the hostname to be hidden", func() bool { return !strings.Contains(s.Read(path), "a.example.com") })
	src, err := New(kubeclient.Cluster{Name: "c", Connect: s.Config(apiserver.AdminToken)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	v := apiserver.Watch(t, src)
	v.Synced()
	hostnames := func() int { return len(v.Last["HTTPRoute default/r"].Object.(*gatewayv1.HTTPRoute).Spec.Hostnames) }
	v.Until("the route without its hostname", func() bool { return hostnames() == 0 })
	rename("other", "hostnames")
	v.Until("the hostname", func() bool { return hostnames() == 1 })
}

func TestAFieldThatACRDHidesIsKept(t *testing.T) {
	k, hidden := newKept(kubeclient.NewBudget(0, 0)), &gatewayv1.HTTPRoute{}
	whole := &gatewayv1.HTTPRoute{Spec: gatewayv1.HTTPRouteSpec{Hostnames: []gatewayv1.Hostname{"a.example"}}}
	for i, step := range []struct {
		route   *gatewayv1.HTTPRoute
		changed bool
	}{{hidden, true}, {whole, true}, {whole, false}, {hidden, false}} {
		if changed, err := k.take(step.route, true); err != nil || changed != step.changed {
			t.Errorf("step %d: changed is %v, %v", i, changed, err)
		}
	}
}

func TestAnOwnStatusIsNoChange(t *testing.T) {
	k, route := newKept(kubeclient.NewBudget(0, 0)), &gatewayv1.HTTPRoute{}
	if _, err := k.upsert(route); err != nil {
		t.Fatal(err)
	}
	written := route.DeepCopy()
	written.ResourceVersion = "2"
	written.Status.Parents = []gatewayv1.RouteParentStatus{{ControllerName: "fleetgate.io/gateway-controller"}}
	k.store(written, k.sizeOf(keyOf(route))) // Source.keepWritten does that.
	if changed, err := k.upsert(written); changed || err != nil {
		t.Errorf("the watch delivers the written status: changed is %v, %v", changed, err)
	}
}
