// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/translate/record"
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
	config, d := newDam(t, s)
	src, v := follow(t, config)
	v.Synced()
	return src, v, d
}

func newDam(t *testing.T, s *apiserver.Server) (*rest.Config, *dam) {
	d, proxy := &dam{}, s.Proxy(t, 1)
	proxy.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		query := r.URL.Query()
		// The probe ignores what it reads.
		isProbe := apiserver.IsWatch(r) && query.Get("fieldSelector") == "metadata.name=kube-system"
		if at := query.Get("resourceVersion"); at == "0" && !isProbe || at != "" && query.Has("sendInitialEvents") {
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
	return proxy.Config, d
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
	s.WaitFor("the lists", func() bool {
		ctx, cancel := context.WithTimeout(s.T.Context(), apiserver.Patience)
		defer cancel()
		return src.CatchUp(ctx, nil) == nil
	})
}

func routePath(name string) string { return apiserver.GatewayPath("default", "httproutes", name) }

// catchesUp checks that CatchUp returns only after changes that no watch has delivered: of a whole kind, of an object
// with a watch of its own, and of one that shares a watch.
func catchesUp(t *testing.T, s *apiserver.Server) {
	const mapPath = "/api/v1/namespaces/default/configmaps/m"
	s.Apply(routePath("changed"), route("changed", "a.example.com"))
	s.Apply(apiserver.GatewayPath("", "gatewayclasses", "fleetgate"), apiserver.GatewayClass)
	s.Apply(secretPath("s0"), secret("s0"))
	src, v, dam := followThroughDam(t, s)
	src.Want(append(secretRefs(sharedWatchThreshold+1), member.Ref{Kind: "ConfigMap", Namespace: "default", Name: "m"}))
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

// neverGoesBack checks that a late watch does not bring back an object that was gone at the time of a list.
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
		t.Error("a route was delivered after a list which showed that it is gone")
	}
}

// marked is a source whose marks are kept.
type marked struct {
	*Source
	marks atomic.Pointer[record.Marks]
}

func (m *marked) Run(ctx context.Context, sink func([]member.Event, bool)) error {
	return m.RunMarked(ctx, func(events []member.Event, synced bool, marks record.Marks) {
		m.marks.Store(&marks)
		sink(events, synced)
	})
}

func (m *marked) covers(other *marked, place record.Place) bool {
	return (*m.marks.Load())[place].Covers((*other.marks.Load())[place])
}

func followMarked(t *testing.T, c *rest.Config) *marked {
	src, err := New(kubeclient.Cluster{Name: "c", Connect: c, Replica: "test"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	m := &marked{Source: src}
	apiserver.Watch(t, m).Synced()
	return m
}

// marksCompareCopies checks that a copy covers another one exactly if it lacks none of its changes, also a deletion
// that only a list has shown.
func marksCompareCopies(t *testing.T, s *apiserver.Server) {
	s.Apply(routePath("a"), route("a", "a.example.com"))
	s.Apply(routePath("b"), route("b", "a.example.com"))
	config, dam := newDam(t, s)
	early := followMarked(t, config)
	s.Apply(secretPath("other"), secret("other"))
	late := followMarked(t, s.Config(apiserver.AdminToken))
	for _, place := range []record.Place{"HTTPRoute", "Service", "Gateway"} {
		if (*early.marks.Load())[place].Reaches((*late.marks.Load())[place]) || !early.covers(late, place) {
			t.Errorf("%s: equal copies have the marks %v and %v", place, *early.marks.Load(), *late.marks.Load())
		}
	}
	release := dam.hold(0)
	s.Remove(routePath("a"))
	listed := followMarked(t, s.Config(apiserver.AdminToken))
	if early.covers(listed, "HTTPRoute") || !early.covers(listed, "Service") || !listed.covers(early, "HTTPRoute") {
		t.Errorf("after a deletion, the marks are %v and %v", *early.marks.Load(), *listed.marks.Load())
	}
	release()
	s.WaitFor("the deletion", func() bool { return early.covers(listed, "HTTPRoute") })

	dam.hold(0)
	s.Apply(routePath("b"), route("b", "b.example.com"))
	listed = followMarked(t, s.Config(apiserver.AdminToken))
	if err := early.Relist(t.Context(), "HTTPRoute"); err != nil || !early.covers(listed, "HTTPRoute") {
		t.Errorf("after a list (%v), the marks are %v and %v", err, *early.marks.Load(), *listed.marks.Load())
	}
}

// goesOnWithoutAFailingKind checks that a kind which cannot be listed keeps no other from being delivered.
func goesOnWithoutAFailingKind(t *testing.T, s *apiserver.Server) {
	proxy := s.Proxy(t, 1)
	var mended atomic.Bool
	proxy.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if strings.HasSuffix(r.URL.Path, "/grpcroutes") && !mended.Load() {
			http.Error(w, "the conversion webhook is down", http.StatusInternalServerError)
		} else {
			next.ServeHTTP(w, r)
		}
	})
	src := followMarked(t, proxy.Config)
	if m, has := (*src.marks.Load())["GRPCRoute"]; !has || m != (record.Mark{}) {
		t.Errorf("the marks are %v", *src.marks.Load())
	}
	mended.Store(true)
	if err := src.Relist(t.Context(), "GRPCRoute"); err != nil || (*src.marks.Load())["GRPCRoute"].Revision == 0 {
		t.Errorf("after a list (%v), the marks are %v", err, *src.marks.Load())
	}
}

// requestOutrunsItsIndex checks that a new request gets the newest version, although the watch that it shares lags.
func requestOutrunsItsIndex(t *testing.T, s *apiserver.Server) {
	proxy := s.Proxy(t, 1)
	var floor atomic.Value
	proxy.Set(func(w http.ResponseWriter, r *http.Request, next http.Handler) {
		if r.URL.Query().Get("fieldSelector") == "metadata.name=late" {
			floor.Store(r.URL.Query().Get("resourceVersion"))
		}
		next.ServeHTTP(w, r)
	})
	src, v := follow(t, proxy.Config)
	refs := secretRefs(sharedWatchThreshold + 1)
	src.Request(refs, nil)
	awaitAnswers(v, refs)
	src.Request([]member.Ref{{Kind: "Secret", Namespace: "default", Name: "late"}}, nil)
	v.Until("the answer", func() bool { return v.Gone("Secret default/late") })
	if floor.Load() != "" {
		t.Errorf("a cache that has reached %v could have answered", floor.Load())
	}
}

// noticesSilence checks that a source finds out that its watches deliver nothing, although nothing changes.
func noticesSilence(t *testing.T, s *apiserver.Server) {
	src, _, dam := followThroughDam(t, s)
	release := dam.hold(1 << 20)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	src.Heard(ended) // The next probe begins at once.
	s.WaitFor("a problem", func() bool {
		return !src.Connected() && strings.Contains(fmt.Sprint(src.Problems()), errLagging.Error())
	})
	release()
	s.WaitFor("its end", src.Connected)
}
