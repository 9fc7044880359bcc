package kube

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/deploy"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	accessCRD      = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/accesspolicies.fleetgate.io"
	accessPolicies = "/apis/fleetgate.io/v1alpha1/namespaces/default/accesspolicies"
	officeOnly     = "{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: p}, " +
		"spec: {addresses: {allow: [192.0.2.0/24]}}}"

	// Keys of View.Last.
	unserved, hidden, policy = "AccessPolicy /", "AccessPolicy /*", "AccessPolicy default/p"
)

func installAccess(s *apiserver.Server) {
	s.T.Helper()
	definition, err := deploy.CRDs.ReadFile("crds/fleetgate.io_accesspolicies.yaml")
	if err != nil {
		s.T.Fatal(err)
	}
	s.Apply(accessCRD, string(definition))
	s.WaitFor("the kind AccessPolicy", func() bool { return s.Do("GET", accessPolicies, "", "", nil) == nil })
}

func removeAccess(s *apiserver.Server) {
	s.T.Helper()
	s.Remove(accessCRD)
	s.WaitFor("the CRD's deletion", func() bool { return s.Do("GET", accessCRD, "", "", nil) != nil })
}

// inOrder checks that the first event of one object was delivered before the last event of another.
func inOrder(t *testing.T, v *apiserver.View, first, then string) {
	t.Helper()
	v.Mu.Lock()
	defer v.Mu.Unlock()
	var ids []string
	for _, e := range v.All {
		ids = append(ids, e.Kind+" "+e.Namespace+"/"+e.Name)
	}
	if at := slices.Index(ids, first); at < 0 || !slices.Contains(ids[at:], then) {
		t.Errorf("%s is not followed by %s: %q", first, then, ids)
	}
}

// unreadableAccess takes a cluster through all states of AccessPolicies: not served, forbidden, readable, removed with
// their CRD, and served again.
func unreadableAccess(t *testing.T, s *apiserver.Server) {
	s.Install(t, firstRights)
	s.Apply(apiserver.GatewayPath("default", "httproutes", "r"), route("r", "a.example.com"))
	src, v := follow(t, s.Config(apiserver.FleetgateToken))
	v.Synced()
	inOrder(t, v, unserved, "HTTPRoute default/r")
	if p := fmt.Sprint(src.Problems()); strings.Contains(p, "Policy") {
		t.Errorf("a cluster without the CRD has problems: %s", p)
	}

	installAccess(s)
	s.Apply(accessPolicies+"/p", officeOnly)
	v.Until("hidden policies", func() bool { return v.Last[hidden].Unknown })
	if p := fmt.Sprint(src.Problems()); !strings.Contains(p, "answer 500") || !strings.Contains(p, "forbidden") {
		t.Errorf("the problems do not name the effect and the cause: %s", p)
	}
	_, cold := follow(t, s.Config(apiserver.FleetgateToken))
	cold.Synced()
	inOrder(t, cold, hidden, "HTTPRoute default/r")

	s.Install(t, "rbac.yaml")
	v.Until("readable policies", func() bool { return !v.Last[hidden].Unknown && !v.Last[unserved].Unknown })
	inOrder(t, v, policy, hidden)
	if _, err := src.WriteStatus(t.Context(), member.Status{Kind: access.name, Namespace: "default", Name: "p",
		Status: []byte(`{"ancestors":[]}`)}); err != nil {
		t.Error(err)
	}
	outlivesItsCRD(t, s, src, v)
	outlivesItsRights(t, s, src, v)
}

// outlivesItsRights deletes in the order of `kubectl delete -f install.yaml`: first the permissions, and then the CRD.
func outlivesItsRights(t *testing.T, s *apiserver.Server, src *Source, v *apiserver.View) {
	installAccess(s)
	s.Apply(accessPolicies+"/p", officeOnly)
	v.Until("the policy", func() bool { return v.Exists(policy) })
	s.Remove("/apis/rbac.authorization.k8s.io/v1/clusterrolebindings/fleetgate-member")
	defer s.Install(t, "rbac.yaml")
	s.WaitFor("the loss of the rights", func() bool {
		_, err := src.api.defined(t.Context(), access)
		return err != nil
	})
	removeAccess(s)
	s.WaitFor("a doubt", func() bool { return strings.Contains(fmt.Sprint(src.Problems()), "reading CRD") })
	v.Until("that the policy is kept", func() bool { return v.Exists(policy) || v.Last[policy].Unknown })
}

// outlivesItsCRD checks that a policy that was deleted with its CRD stays until an operator confirms the deletion, even
// if the CRD is installed again, and also for a source that has started in between.
func outlivesItsCRD(t *testing.T, s *apiserver.Server, src *Source, v *apiserver.View) {
	removeAccess(s)
	v.Until("that the kind is not served", func() bool { return v.Last[unserved].Unknown })
	next, err := New(kubeclient.Cluster{Name: "c", Connect: s.Config(apiserver.FleetgateToken)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	next.Expect([]member.Ref{{Kind: access.name, Namespace: "default", Name: "p"}})
	restarted := apiserver.Watch(t, next)
	restarted.Synced()

	installAccess(s)
	defer removeAccess(s)
	for source, view := range map[*Source]*apiserver.View{src: v, next: restarted} {
		view.Until("that the kind is served", func() bool { return !view.Last[unserved].Unknown })
		kept := func() bool { return view.Exists(policy) || view.Last[policy].Unknown }
		view.Until("the policy", kept)
		if n := source.ReleaseHeld(func([]string) bool { return true }); n != 1 {
			t.Fatalf("%d deletions were held, want that of the policy", n)
		}
		view.Until("the confirmed deletion", func() bool { return !kept() })
	}
}

// TestRoutesWaitForAccessPolicies checks what is delivered with a route and an EndpointSlice, in each state of the
// follower of AccessPolicies.
func TestRoutesWaitForAccessPolicies(t *testing.T) {
	const all, noRoute, withHidden = "EndpointSlice/e HTTPRoute/r", "EndpointSlice/e",
		"EndpointSlice/e AccessPolicy/* " +
			"HTTPRoute/r"
	for name, test := range map[string]struct {
		follower *follower
		crowded  bool
		want     string
	}{
		"not discovered":    {want: noRoute},
		"not listed yet":    {follower: &follower{}, want: noRoute},
		"no streamed lists": {follower: &follower{failures: 1}, want: noRoute},
		"listed":            {follower: &follower{synced: true}, want: all},
		"the list fails":    {follower: &follower{failures: 2}, want: withHidden},
		"beyond the budget": {follower: &follower{synced: true}, crowded: true, want: withHidden},
		"listed again":      {follower: &follower{synced: true, behind: true}, want: noRoute},
		"the watch fails":   {follower: &follower{synced: true, failures: 1}, want: noRoute},
	} {
		t.Run(name, func(t *testing.T) {
			src, err := New(kubeclient.Cluster{Name: "c", Connect: kubeclient.File(t.TempDir()+"/none", "")}, nil)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			r := &runner{Source: src, ctx: t.Context(), announced: true, followed: map[place]*follower{},
				crowded: map[*follower]bool{}, sink: func(events []member.Event, _ bool, _ record.Marks) {
					for _, e := range events {
						got = append(got, e.Kind+"/"+e.Name)
					}
				}}
			t.Cleanup(r.running.Wait)
			if f := test.follower; f != nil {
				f.kind, f.version, f.stop = access, "v1alpha1", func() {}
				r.followed[place{kind: access}], r.crowded[f] = f, test.crowded
			}
			r.events = []member.Event{{Kind: "HTTPRoute", Name: "r", Object: kindOf("HTTPRoute").object()},
				{Kind: "EndpointSlice", Name: "e"}}
			r.deliver()
			if strings.Join(got, " ") != test.want {
				t.Errorf("delivered %q, want %q", got, test.want)
			}
			r.followed[place{kind: access}] = &follower{kind: access, synced: true}
			r.deliver()
			if !slices.Contains(got, "HTTPRoute/r") || len(r.hidden) > 0 {
				t.Errorf("after a list of the policies: delivered %q, hidden in %v", got, r.hidden)
			}
		})
	}
}
