// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
)

// dam holds back what watches deliver, while all other requests work.
type dam struct {
	mu      sync.Mutex
	watches int           // that have begun
	upTo    int           // the watches up to this number are held back
	open    chan struct{} // closed when they flow again
}

// followThroughDam runs a source whose watches can be held back. It fails the test if a list may be outdated.
func followThroughDam(t *testing.T, s *apiserver.Server) (*Source, *apiserver.View, *dam) {
	d, proxy := &dam{}, s.Proxy(t, 1)
	proxy.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		query := r.URL.Query()
		if at := query.Get("resourceVersion"); at == "0" || at != "" && query.Has("sendInitialEvents") {
			t.Errorf("a lagging API server could answer %s", r.URL)
		}
		if apiserver.IsWatch(r) {
			d.mu.Lock()
			d.watches++
			w = dammed{w, d, d.watches, r.Context()}
			d.mu.Unlock()
		}
		next.ServeHTTP(w, r)
	})
	src, v := follow(t, proxy.Config)
	v.Synced()
	return src, v, d
}

// hold holds back the watches that have begun, and a number of further ones, until release is called.
func (d *dam) hold(further int) (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	open := make(chan struct{})
	d.upTo, d.open = d.watches+further, open
	return func() { close(open) }
}

type dammed struct {
	http.ResponseWriter
	dam    *dam
	number int
	ctx    context.Context
}

func (w dammed) Unwrap() http.ResponseWriter { return w.ResponseWriter }

func (w dammed) Write(b []byte) (int, error) {
	w.dam.mu.Lock()
	held, open := w.number <= w.dam.upTo, w.dam.open
	w.dam.mu.Unlock()
	if held {
		select {
		case <-open:
		case <-w.ctx.Done():
		}
	}
	return w.ResponseWriter.Write(b)
}

func catchUp(s *apiserver.Server, src *Source) {
	s.WaitFor("a proof", func() bool {
		ctx, cancel := context.WithTimeout(s.T.Context(), apiserver.Patience)
		defer cancel()
		return src.CatchUp(ctx, nil) == nil
	})
}

func routePath(name string) string { return apiserver.GatewayPath("default", "httproutes", name) }

// catchesUp checks that a proof returns only after changes that no watch has delivered: of a whole kind, of an object
// with a watch of its own, and of one that shares a watch.
func catchesUp(t *testing.T, s *apiserver.Server) {
	const mapPath = "/api/v1/namespaces/default/configmaps/m"
	s.Apply(routePath("changed"), route("changed", "a.example.com"))
	s.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	s.Apply(secretPath("s0"), secret("s0"))
	src, v, dam := followThroughDam(t, s)
	src.Want(append(secretRefs(manyRequests+1), member.Ref{Kind: "ConfigMap", Namespace: "default", Name: "m"}))
	v.Until("the answers", func() bool {
		return v.Exists("Secret default/s0") && v.Gone("Secret default/s1") && v.Gone("ConfigMap default/m")
	})
	catchUp(s, src)

	dam.hold(0)
	s.Apply(routePath("changed"), route("changed", "b.example.com"))
	s.Remove(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"))
	s.Apply(secretPath("s0"), strings.Replace(secret("s0"), `"v"`, `"w"`, 1))
	s.Apply(secretPath("s1"), secret("s1"))
	s.Apply(mapPath, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"m","namespace":"default"}}`)
	catchUp(s, src)
	if r := v.Object("HTTPRoute default/changed").(*gatewayv1.HTTPRoute); r.Spec.Hostnames[0] != "b.example.com" {
		t.Errorf("the route has the hostnames %v", r.Spec.Hostnames)
	}
	if data := v.Object("Secret default/s0").(*corev1.Secret).Data["k"]; string(data) != "w" {
		t.Errorf("the Secret has the value %s", data)
	}
	for id, exists := range map[string]bool{"GatewayClass /fleetgate": false, "Secret default/s1": true,
		"ConfigMap default/m": true} {
		if v.Has(id) != exists {
			t.Errorf("%s exists: %t, want %t", id, !exists, exists)
		}
	}
}

// neverGoesBack checks that a late watch does not bring back an object that was gone at the time of a proof.
func neverGoesBack(t *testing.T, s *apiserver.Server) {
	src, v, dam := followThroughDam(t, s)
	release := dam.hold(0)
	s.Apply(routePath("brief"), route("brief", "a.example.com"))
	s.Remove(routePath("brief"))
	catchUp(s, src)
	v.Mu.Lock()
	clear(v.Last)
	v.Mu.Unlock()
	release()
	s.Apply(routePath("later"), route("later", "a.example.com"))
	v.Until("a later route", func() bool { return v.Exists("HTTPRoute default/later") })
	v.Mu.Lock()
	defer v.Mu.Unlock()
	if _, delivered := v.Last["HTTPRoute default/brief"]; delivered {
		t.Error("a route was delivered after a proof that it is gone")
	}
}

// replaysChanges checks the evidence about a kind with too many objects to list.
func replaysChanges(t *testing.T, s *apiserver.Server) {
	src, v := follow(t, s.Config(apiserver.AdminToken))
	v.Synced()
	routes := &follower{kind: kindOf("HTTPRoute"), version: "v1"}
	before := src.api.listVersions(t.Context(), routes, 1)
	s.Apply(routePath("a"), route("a", "a.example.com"))
	s.Apply(routePath("b"), route("b", "a.example.com"))
	s.Apply(secretPath("other"), secret("other"))
	some, all := src.api.listVersions(t.Context(), routes, 1), src.api.listVersions(t.Context(), routes, 0)
	last := all.objects[key{"default", "b"}]
	if some.err != nil || some.objects != nil || last == "" || reaches(last, some.revision) {
		t.Fatalf("a part of the routes is %+v, and all are %+v", some, all)
	}
	for _, from := range []string{before.revision, last} {
		var e *evidence
		s.WaitFor("a bookmark", func() bool {
			e = src.api.replay(t.Context(), routes, from, some.revision, nil)
			return e != nil
		})
		if e.lastChange != last {
			t.Errorf("from %s, the last change is %s, want %s", from, e.lastChange, last)
		}
	}
}

// noticesSilence checks that a source finds out that its watches deliver nothing, although nothing changes.
func noticesSilence(t *testing.T, s *apiserver.Server) {
	src, _, dam := followThroughDam(t, s)
	release := dam.hold(1 << 20)
	s.WaitFor("a problem", func() bool {
		return !src.Connected() && strings.Contains(fmt.Sprint(src.Problems()), errLagging.Error())
	})
	release()
	s.WaitFor("its end", src.Connected)
}

// restartsSilentWatch checks that a source finds a watch that stands still, although new ones work.
func restartsSilentWatch(t *testing.T, s *apiserver.Server) {
	const path = "/api/v1/namespaces/default" // an audit comes to Namespaces early
	_, v, dam := followThroughDam(t, s)
	dam.hold(0)
	if err := s.Do("PATCH", path, "application/merge-patch+json", `{"metadata":{"labels":{"seen":"yes"}}}`,
		nil); err != nil {
		t.Fatal(err)
	}
	v.Until("the label", func() bool { return v.Last["Namespace /default"].Object.GetLabels()["seen"] == "yes" })
}
