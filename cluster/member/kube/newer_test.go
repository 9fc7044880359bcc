package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	mcsv1beta1 "sigs.k8s.io/mcs-api/pkg/apis/v1beta1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// firstRights is the RBAC of the first release, relative to deploy.
const firstRights = "../cluster/registration/testdata/ff09fa4/rbac.yaml"

// TestKindsThatTheFirstReleaseDidNotReadAreNewer: otherwise a new kind stalls every cluster with older RBAC.
func TestKindsThatTheFirstReleaseDidNotReadAreNewer(t *testing.T) {
	for _, k := range kinds {
		granted := false
		for _, m := range apiserver.Manifests(t, firstRights) {
			for _, r := range m.Rules {
				granted = granted || slices.Contains(r.APIGroups, k.group) && slices.Contains(r.Resources, k.resource)
			}
		}
		if granted == k.newer {
			t.Errorf("%s: the first release may read it = %v, but newer = %v: see kinds.Later", k.name, granted,
				k.newer)
		}
	}
}

// earlierRights: with the RBAC of the first release, the source syncs. ServiceExports are unknown until it may list
// them; only then does it report the deletion of one.
func earlierRights(t *testing.T, s *apiserver.Server) {
	s.Install(t, firstRights)
	s.InstallMCS()
	group := mcsv1beta1.GroupName + "/v1beta1"
	s.Apply("/apis/"+group+"/namespaces/default/serviceexports/served",
		`{"apiVersion":"`+group+`","kind":"ServiceExport","metadata":{"name":"served"}}`)
	src, err := New(kubeclient.Cluster{Name: "old", Connect: s.Config(apiserver.FleetgateToken)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	src.Expect([]member.Ref{{Kind: "ServiceExport", Namespace: "default", Name: "served"},
		{Kind: "ServiceExport", Namespace: "default", Name: "deleted"}})
	v := apiserver.Watch(t, src)
	v.Synced()
	s.Apply(apiserver.GatewayPath("default", "httproutes", "r"), route("r", "a.example.com"))
	v.Until("a new route", func() bool { return v.Exists("HTTPRoute default/r") })
	v.Mu.Lock()
	for _, id := range []string{"ServiceExport /", "ServiceExport default/served", "ServiceExport default/deleted"} {
		if !v.Last[id].Unknown {
			t.Errorf("%s is not unknown: %+v", id, v.Last[id])
		}
	}
	v.Mu.Unlock()
	if p := fmt.Sprint(src.Problems()); !strings.Contains(p, "ServiceExport") || !strings.Contains(p, "cluster upgrade") {
		t.Errorf("the problems do not name the kind and the remedy: %s", p)
	}

	s.Install(t, "rbac.yaml")
	v.Until("the ServiceExports", func() bool {
		return v.Exists("ServiceExport default/served") && v.Gone("ServiceExport default/deleted") &&
			!v.Last["ServiceExport default/deleted"].Unknown && !v.Last["ServiceExport /"].Unknown
	})
}
