package promises

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// TestCommandsSayWhatIsServed: drift, wait and explain answer from what the proxies have, not from the manifests.
func TestCommandsSayWhatIsServed(t *testing.T) {
	long(t)
	west, backends := t.TempDir(), backend("default", "a")+backend("default", "b")
	saveIn(t, west, "shop.yaml", route("default", "shop", "/shop", "b")+backends)
	r := start(t, map[string]string{"gateway.yaml": base, "backends.yaml": backends,
		"shop.yaml": route("default", "shop", "/shop", "a")}, "--dir", west)
	address := fmt.Sprintf("http://localhost:%d", r.port)
	for _, pod := range []string{"b", "a", "b"} {
		r.save("shop.yaml", route("default", "shop", "/shop", pod))
		if out, code := r.command("wait", "httproute/shop", "--cluster", "manifests", "--timeout", soon.String()); code != 0 {
			t.Fatalf("exit code %d: %s", code, out)
		}
		if out, _ := r.command("explain", address+"/shop"); !strings.Contains(out, "Service default/"+pod+":8080") {
			t.Errorf("the route to %s is live, but explain says:\n%s", pod, out)
		}
	}
	r.until("no proxy is behind", soon, func() bool {
		out, _ := r.command("explain", address+"/shop")
		return !strings.Contains(out, "notice")
	})
	r.says("answers 404: no route matches", "explain", address+"/other", "--gateway", "default/gw")
	r.says("no connection: no listener has TCP port 1", "explain", "tcp://localhost:1", "--gateway", "default/gw")
	r.says("No differences found", "drift", "httproute/shop")
	r.says("only in manifests", "drift", "gateway/gw")

	r.says("until the route changes", "rollback", "httproute/shop", "--cluster", "manifests")
	r.says("manifests (rolled back)", "drift", "httproute/shop")
	r.says("the newest version of HTTPRoute default/shop is not served", "explain", address+"/shop")

	stopped := r.awaitView().Proxies[0].Proxy
	pid := r.pidsOf(stopped)[0]
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer syscall.Kill(pid, syscall.SIGCONT)
	r.save("shop.yaml", route("default", "shop", "/new", "b"))
	r.says("are behind or not connected: "+stopped+"\n", "explain", address+"/new")
	r.says(`"pod": "`+stopped+`"`, "proxy", "list", "-o", "json")
}

// TestCommandsSayWhichClustersAreNotRead: a cluster that is paused, or whose API server is down, may have changes that
// Fleetgate has not read.
func TestCommandsSayWhichClustersAreNotRead(t *testing.T) {
	long(t)
	east, path := apiserver.Start(t), apiserver.GatewayPath("default", "gateways", "web")
	east.InstallCRDs()
	east.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	east.Apply(path, gatewayNamed("web"))
	personWith(t, map[string]*apiserver.Server{"east": east})
	s := newServing(t)
	s.begin()
	s.up()
	s.does("east is a member cluster", "cluster", "add", "admin@east", "--yes")
	unread := func(why string) {
		t.Helper()
		s.seen("the view says "+why, func(v *api.View) bool {
			return len(v.Gateways) == 1 && (v.Gateways[0].Unread == "") == (why == "") &&
				strings.Contains(v.Gateways[0].Unread, why)
		}, api.Query{Name: "web", Fresh: true})
	}
	says := func(text string) {
		t.Helper()
		s.says("is not live after 0s: member cluster east "+text, "wait", "gateway/web", "--timeout", "0")
		s.says("notice: member cluster east "+text, "drift")
		s.says("notice: member cluster east "+text, "explain", "localhost:8080")
		s.says("member cluster east "+text, "status")
	}
	unread("")
	s.namesOtherControllers(east)
	s.does("is paused", "cluster", "pause", "east")
	says("is paused")
	east.Apply(path, strings.Replace(gatewayNamed("web"), "8080", "8081", 1))
	unread("the change has not been read yet")
	s.does("applied again", "cluster", "resume", "east")
	unread("")
	east.Down()
	unread("member cluster east is not being read")
	says("is not being read")
	s.stop()
	s.begin()
	s.up()
	s.seen("the Gateway has a status, although none can be read", func(v *api.View) bool {
		return len(v.Gateways) == 1 && api.FindCondition(v.Gateways[0].Conditions, "Accepted").Status == "True"
	}, api.Query{})
}

// namesOtherControllers checks that a view tells Fleetgate's entries in the status of a route from those of others,
// for which wait does not wait.
func (s *serving) namesOtherControllers(cluster *apiserver.Server) {
	s.t.Helper()
	path := apiserver.GatewayPath("default", "httproutes", "both")
	head := "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {name: both, namespace: default}\n"
	cluster.Apply(path, head+"spec: {parentRefs: [{name: web}]}")
	cluster.Apply(path+"/status", head+"status: {parents: [{parentRef: {name: old}, controllerName: example.com/other, "+
		"conditions: [{type: Accepted, status: 'True', reason: Accepted, message: '', "+
		"lastTransitionTime: '2026-01-01T00:00:00Z'}]}]}")
	s.seen("the route has a parent of each controller", func(v *api.View) bool {
		return len(v.Routes) == 1 && len(v.Routes[0].Parents) == 2 && v.Routes[0].Parents[0].Controller == "" &&
			v.Routes[0].Parents[1].Controller == "example.com/other"
	}, api.Query{Namespace: "default", Name: "both"})
}
