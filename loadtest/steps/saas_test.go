// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// stepFunc is a step that calls a function.
type stepFunc func(context.Context, *study.Bench) error

func (stepFunc) Estimate() time.Duration                         { return 0 }
func (f stepFunc) Run(ctx context.Context, b *study.Bench) error { return f(ctx, b) }

// gateway is what a faulty gateway does for every hostname.
type gateway struct {
	certificate  load.Certificate // none = handshakes fail
	version, pod string
	code         int
	closes       bool
}

func (g gateway) start(t *testing.T) *httptest.Server {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(load.VersionHeader, g.version)
		if g.closes {
			w.Header().Set("Connection", "close")
		}
		w.WriteHeader(g.code)
		fmt.Fprintf(w, `{"pod": %q}`, g.pod)
	}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
		pair, err := tls.X509KeyPair(g.certificate.PEM, g.certificate.Key)
		return &pair, err
	}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s
}

// scene is a tenant behind a gateway.
type scene struct {
	*platform
	tenant tenant
	server *httptest.Server
}

// play runs do against a gateway that serves a tenant but for a fault. It returns the counts that are not zero, except
// that of requests, and the error of the run.
func play(t *testing.T, peer bool, fault func(*gateway, *platform), do func(scene)) (string, error) {
	issuer, err := load.NewIssuer()
	if err != nil {
		t.Fatal(err)
	}
	step := stepFunc(func(_ context.Context, b *study.Bench) error {
		p := &platform{bench: b, issuer: issuer, pods: []corev1.Pod{{ObjectMeta: metav1.ObjectMeta{Name: "a"}}}}
		one, err := p.newTenant(1)
		if err != nil {
			return err
		}
		g := gateway{certificate: one.certificate, version: one.version(), pod: "a", code: http.StatusOK}
		fault(&g, p)
		server := g.start(t)
		p.https = probe.TLS{Address: server.Listener.Addr().String(), Dial: new(net.Dialer).DialContext,
			Roots: issuer.Roots}
		do(scene{p, one, server})
		return p.finish()
	})
	run, err := study.Run(t.Context(), study.Study{Needs: study.Gateway, Steps: []study.Planned{{Step: step}}},
		study.Options{Subjects: []*study.Subject{{Peer: peer}}})
	return counts(run), err
}

func counts(run *result.Run) string {
	var found []string
	for _, s := range run.Series {
		if s.Metric != "requests" && s.Values[0] > 0 {
			found = append(found, fmt.Sprint(s.Metric, "=", s.Values[0]))
		}
	}
	return strings.Join(found, " ")
}

func noFault(*gateway, *platform) {}

func certificateFor(host string) func(*gateway, *platform) {
	return func(g *gateway, p *platform) { g.certificate, _ = p.issuer.Issue(host) }
}

func TestEachWrongResponseToATenantFailsTheRun(t *testing.T) {
	const bad = "wrong-answers=1"
	for name, c := range map[string]struct {
		fault         func(*gateway, *platform)
		served, isNew string // the counts for a tenant that was served before, and for a new one
	}{
		"none":                         {noFault, "", ""},
		"no handshake":                 {func(g *gateway, _ *platform) { g.certificate.PEM = nil }, bad, ""},
		"another tenant's certificate": {certificateFor("t2.loadtest.example"), bad, bad},
		"an old certificate":           {certificateFor("t1.loadtest.example"), bad, bad},
		"another tenant's route":       {func(g *gateway, _ *platform) { g.version = "2-1" }, bad, bad},
		"another backend":              {func(g *gateway, _ *platform) { g.pod = "b" }, bad, bad},
		"503":                          {func(g *gateway, _ *platform) { g.code = 503 }, bad, "early-errors=1"},
	} {
		for isNew, want := range map[bool]string{false: c.served, true: c.isNew} {
			got, err := play(t, false, c.fault, func(s scene) {
				before := s.expectedOutcome(s.tenant)
				if isNew {
					before = outcome{}
				}
				missing := s.probeTenant(t.Context(), s.tenant, before, newConnGetter(s.https, s.tenant))
				if (missing == "") != (name == "none") {
					t.Errorf("%s, new %v: the tenant lacks %q", name, isNew, missing)
				}
			})
			if got != want || (err != nil) != (want == bad) {
				t.Errorf("%s, new %v: counted %q instead of %q; the run returned %v", name, isNew, got, want, err)
			}
		}
	}
}

func TestClosedConnectionsFailTheRunOfFleetgateOnly(t *testing.T) {
	closes := func(g *gateway, _ *platform) { g.closes = true }
	for name, c := range map[string]struct {
		fault            func(*gateway, *platform)
		cut, peer, fails bool
		want             string
	}{
		"kept":      {fault: noFault},
		"cut":       {fault: noFault, cut: true, want: "closed-connections=1", fails: true},
		"drained":   {fault: closes, want: "closed-connections=2", fails: true},
		"by a peer": {fault: closes, peer: true, want: "closed-connections=2"},
	} {
		got, err := play(t, c.peer, c.fault, func(s scene) {
			open := s.requestOnConn(t.Context(), s.tenant, nil)
			if c.cut {
				s.server.CloseClientConnections()
			}
			closeAll([]*probe.Conn{s.requestOnConn(t.Context(), s.tenant, open)})
		})
		if got != c.want || (err != nil) != c.fails {
			t.Errorf("%s: counted %q instead of %q; the run returned %v", name, got, c.want, err)
		}
	}
}

func TestALatePeerIsAResult(t *testing.T) {
	for _, peer := range []bool{false, true} {
		got, _ := play(t, peer, noFault, func(s scene) {
			changed := s.tenant
			changed.generation++
			err := s.awaitServed(t.Context(), changed, s.expectedOutcome(s.tenant), newConnGetter(s.https, changed), -1)
			if !errors.Is(err, errTimeout) || (s.toleratePeerTimeout(t.Context(), err) == nil) != peer {
				t.Errorf("peer %v: %v", peer, err)
			}
		})
		if got != "unserved=1" {
			t.Errorf("peer %v: counted %q", peer, got)
		}
	}
}

func TestSaasRejectsSizesThatItCannotMeasure(t *testing.T) {
	for _, c := range []struct {
		tenants []int
		valid   bool
	}{{nil, false}, {[]int{15}, false}, {[]int{200, 205}, false}, {[]int{200, 20}, false}, {[]int{16, 22}, true}} {
		s := Kinds["saas"].New().(*saas)
		s.Tenants = c.tenants
		if err := s.validate(); (err == nil) != c.valid {
			t.Errorf("%v: %v", c.tenants, err)
		}
	}
}
