package kube

import (
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// TestHeldDeletionsAreReleased: objects that were all missing from a relist at once are kept until an operator confirms
// that their deletion was intended.
func TestHeldDeletionsAreReleased(t *testing.T) {
	src, err := New(kubeclient.Cluster{Name: "c", Connect: &rest.Config{Host: "https://127.0.0.1:1"}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	object := func(name string) member.Object {
		return &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: name, ResourceVersion: "1"}}
	}
	routes := src.kept[kindOf("HTTPRoute")]
	routes.replace([]member.Object{object("r1"), object("r2"), object("r3")}, (&follower{}).covers, access.suspicious)
	routes.replace([]member.Object{object("r1")}, (&follower{}).covers, access.suspicious)
	held := src.Held()
	if len(held) != 1 || len(held[0].Objects) != 2 {
		t.Fatalf("held are %v, want two routes", held)
	}
	if n := src.ReleaseHeld(func([]string) bool { return false }); n != 0 || len(src.Held()) != 1 {
		t.Errorf("%d objects were released that were not chosen", n)
	}
	if n := src.ReleaseHeld(func(objects []string) bool { return slices.Equal(objects, held[0].Objects) }); n != 2 ||
		len(src.Held()) != 0 {
		t.Errorf("%d objects were released, still held are %v", n, src.Held())
	}
	if gone := routes.resolve(routes.doubted(unconfirmed), true); len(gone) != 2 {
		t.Errorf("%v are deleted, want two routes", gone)
	}
}
