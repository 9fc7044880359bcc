// SPDX-License-Identifier: Apache-2.0

package podranges

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestFollow follows the nodes of a real API server, with Fleetgate's own permissions.
func TestFollow(t *testing.T) {
	s := apiserver.Start(t)
	s.Install(t, "rbac.yaml")
	of := kubeclient.Cluster{Connect: s.Config(apiserver.FleetgateToken)}
	var err error
	if of.UID, err = kubeclient.Identify(t.Context(), of.Connect); err != nil {
		t.Fatal(err)
	}
	var reported atomic.Pointer[[]string]
	var following sync.WaitGroup
	ctx, cancel := context.WithCancel(t.Context())
	defer following.Wait()
	defer cancel()
	following.Go(func() {
		if err := Follow(ctx, of, func(ranges []string) error { reported.Store(&ranges); return nil }); err != nil {
			t.Error(err)
		}
	})
	becomes := func(want ...string) {
		t.Helper()
		s.WaitFor(fmt.Sprint("the ranges ", want), func() bool {
			got := reported.Load()
			return got != nil && slices.Equal(*got, want)
		})
	}
	node := func(name, spec string) {
		s.Apply("/api/v1/nodes/"+name, "{apiVersion: v1, kind: Node, metadata: {name: "+name+"}, spec: {"+spec+"}}")
	}
	pod := func(name, address string) {
		path := "/api/v1/namespaces/default/pods/" + name
		s.Apply(path, "{apiVersion: v1, kind: Pod, metadata: {name: "+name+"}, spec: {containers: [{name: a, image: a}]}}")
		if err := s.Do("PATCH", path+"/status", "application/merge-patch+json",
			`{"status": {"phase": "Running", "podIP": "`+address+`"}}`, nil); err != nil {
			t.Fatal(err)
		}
	}

	node("a", `podCIDRs: [10.244.0.0/24, "fd00:a::/64"]`)
	node("b", "")
	becomes("10.244.0.0/24", "fd00:a::/64")
	node("b", "podCIDRs: [10.244.1.0/24]")
	becomes("10.244.0.0/23", "fd00:a::/64")

	s.Apply("/api/v1/namespaces/default/serviceaccounts/default",
		"{apiVersion: v1, kind: ServiceAccount, metadata: {name: default}}")
	pod("of-another-pool", "192.168.0.1")
	node("c", "podCIDRs: [10.244.7.0/24]")
	becomes()
	pod("of-a-node", "10.244.1.9")
	s.Remove("/api/v1/nodes/a")
	becomes("10.244.1.0/24", "10.244.7.0/24")
}
