package kube

import (
	"fmt"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestFirstListMayBeIncomplete: an object that the replica served before it started, and that the first list lacks, is
// unknown until it has been read by name.
func TestFirstListMayBeIncomplete(t *testing.T) {
	src, err := New(kubeclient.Cluster{Name: "c", Connect: apiserver.Fake(t, answerRoutes(func(at string) bool {
		return at != "r2"
	}))}, nil)
	if err != nil {
		t.Fatal(err)
	}
	src.Expect([]member.Ref{{Kind: "HTTPRoute", Namespace: "n", Name: "r0"}, {Kind: "HTTPRoute", Namespace: "n",
		Name: "r1"}, {Kind: "HTTPRoute", Namespace: "n", Name: "r2"}})
	k := kindOf("HTTPRoute")
	src.versions[k] = "v1"
	r := &runner{Source: src, ctx: t.Context(), id: "known"}
	events := func(want ...string) {
		t.Helper()
		var got []string
		for _, e := range r.events {
			got = append(got, fmt.Sprint(e.Name, " unknown ", e.Unknown, " exists ", e.Object != nil))
		}
		slices.Sort(got)
		if r.events = nil; !slices.Equal(got, want) {
			t.Errorf("events are %q, want %q", got, want)
		}
	}
	r.list(delta{from: &follower{kind: k}, whole: true, objects: []member.Object{routeNamed("r0")}})
	events("r0 unknown false exists true", "r1 unknown true exists false", "r2 unknown true exists false")
	r.verify(k)
	r.awaitAnswers()
	events("r1 unknown false exists true")
	r.resolve(k, r.doubted(k, unconfirmed), true)
	events("r2 unknown false exists false")
}

func routeNamed(name string) *gatewayv1.HTTPRoute {
	return &gatewayv1.HTTPRoute{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: name, ResourceVersion: "1"}}
}

// awaitAnswers waits for the requests that a runner has started, and processes their results as its loop does.
func (r *runner) awaitAnswers() {
	r.running.Wait()
	for _, d := range r.inbox.take() {
		d.call()
	}
}

// answerRoutes answers requests for routes by name, and for the cluster's identity.
func answerRoutes(exists func(name string) bool) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if path.Base(r.URL.Path) == "namespaces" {
			_, _ = fmt.Fprint(w, `{"apiVersion":"meta.k8s.io/v1","kind":"PartialObjectMetadataList",`+
				`"items":[{"metadata":{"uid":"known"}}]}`)
			return
		}
		if at := path.Base(r.URL.Path); strings.HasPrefix(at, "r") && exists(at) {
			_, _ = fmt.Fprintf(w, `{"apiVersion":"gateway.networking.k8s.io/v1","kind":"HTTPRoute","metadata":`+
				`{"namespace":"n","name":%q,"resourceVersion":"1"}}`, at)
			return
		}
		w.WriteHeader(http.StatusNotFound)
	}
}

// TestIncompleteListDeletesNothing: objects that a list lacks are read by name before they count as deleted.
func TestIncompleteListDeletesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		exists  func(name string) bool
		deleted []key
	}{
		"all of them exist": {func(string) bool { return true }, nil},
		"none of them does": {func(string) bool { return false }, []key{{"n", "r3"}, {"n", "r4"}}},
		"one of them does":  {func(name string) bool { return name == "r3" }, []key{{"n", "r4"}}},
	} {
		src, err := New(kubeclient.Cluster{Name: "c", Connect: apiserver.Fake(t, answerRoutes(c.exists))}, nil)
		if err != nil {
			t.Fatal(err)
		}
		k := kindOf("HTTPRoute")
		src.versions[k] = "v1"
		r := &runner{Source: src, ctx: t.Context(), id: "known"}
		var all []member.Object
		for i := range 5 {
			all = append(all, routeNamed(fmt.Sprint("r", i)))
		}
		for _, list := range [][]member.Object{all, all[:3]} {
			if _, err := src.kept[k].replace(list, (&follower{}).covers, access.suspicious); err != nil {
				t.Fatal(err)
			}
		}
		r.verify(k)
		r.awaitAnswers()
		got := src.kept[k].resolve(r.doubted(k, unconfirmed), true)
		if !reflect.DeepEqual(got, c.deleted) && len(got)+len(c.deleted) > 0 {
			t.Errorf("%s: deleted are %v, want %v", name, got, c.deleted)
		}
		if left := src.kept[k].doubted(unlisted); len(left) > 0 {
			t.Errorf("%s: %v are in doubt", name, left)
		}
	}
}
