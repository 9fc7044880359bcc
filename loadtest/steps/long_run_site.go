// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"crypto/tls"
	_ "embed"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

//go:embed long_run.yaml
var siteManifest string

// site is one cluster of the long run. Its proxy is the Envoy that never restarts, and changes are awaited there.
// Steady requests go through the load balancer.
type site struct {
	*platform
	guards *load.Guards
	// apiServer is locked for writing while the API server restarts, and for reading by all that need it.
	apiServer sync.RWMutex

	client   *http.Client
	random   *rand.Rand // of the requests
	visitors []visitor

	changes, slowest atomic.Int64 // since the last sample; the slowest is a time.Duration

	replacements int
	guest        tenant // the tenant that is replaced next
}

// visitor sends the steady requests of a tenant that never changes.
type visitor struct {
	tenant
	credentials http.Header
}

// requestPause is the time between two steady requests to a cluster.
const requestPause = 100 * time.Millisecond

// visitorIdleTime is how long a visitor keeps an idle connection. If visitors never disconnected, the connections of
// each deleted Envoy would move to the measured Envoy permanently.
const visitorIdleTime = 30 * time.Second

// newSite creates the Gateway and the tenants of a cluster, and waits until all are served.
func newSite(ctx context.Context, b *study.Bench, r *rig.Rig, index, tenants int) (*site, error) {
	cluster := r.Cluster(index)
	b.Doing("creating the tenants of %s", cluster.Name)
	k := install.Kubectl{Rig: r, Cluster: cluster}
	if err := k.Apply(ctx, siteManifest); err != nil {
		return nil, err
	}
	if _, err := k.Ask(ctx, "-n", subject.LocalNamespace, "wait", "--timeout=5m", "--for=condition=Programmed",
		"gateway/"+subject.LocalGateway); err != nil {
		return nil, err
	}
	found, err := subject.Find(ctx, subject.Options{Kubeconfig: cluster.Kubeconfig, Namespace: subject.LocalNamespace,
		Gateway: subject.LocalGateway, Backend: "rolling:3000"}, load.Mark{Run: "long"})
	if err != nil {
		return nil, err
	}
	found.Dial = r.Dial
	found.Local = &study.Installation{Rig: r, Cluster: cluster, ControlPlane: install.Namespace + "/fleetgate-?",
		Proxies: subject.LocalNamespace + "/*" + subject.LocalGateway + "-*"}
	b = b.For(found.Name)
	b.Subject = found
	s := &site{random: rand.New(rand.NewPCG(b.Seed, uint64(5+index)))} //nolint:gosec // It is no secret.
	if s.platform, err = preparePlatform(ctx, b, &saas{Patience: longPatience}, 2); err != nil {
		return nil, err
	}
	s.size = map[string]int{"cluster": index + 1, "tenants": tenants}
	if err := s.createTenants(ctx, tenants); err != nil {
		return nil, err
	}
	balancer, _, _ := net.SplitHostPort(found.Address)
	s.client = &http.Client{Timeout: stepTimeout, Transport: &http.Transport{ForceAttemptHTTP2: true,
		IdleConnTimeout: visitorIdleTime,
		TLSClientConfig: &tls.Config{RootCAs: s.issuer.Roots, CurvePreferences: []tls.CurveID{tls.X25519}},
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			_, port, _ := net.SplitHostPort(address)
			return r.Dial(ctx, network, net.JoinHostPort(balancer, port))
		}}}
	return s, s.protectTenants(ctx)
}

// paddingOfChangingRoutes makes the edits fill the history in the first half of the run. Until then the store must grow.
const paddingOfChangingRoutes = 2000

func (s *site) createTenants(ctx context.Context, count int) (err error) {
	s.tenants = make([]tenant, count)
	for i := range s.tenants {
		if s.tenants[i], err = s.newTenant(i); err != nil {
			return err
		}
		s.tenants[i].padding = strings.Repeat("x", i%2*paddingOfChangingRoutes)
	}
	if err := s.createAll(ctx, s.tenants); err != nil {
		return err
	}
	return s.awaitAllServed(ctx, s.tenants)
}

// policiesOfTenants is assigned to the tenants in rotation. Tenants at odd indexes are changed, and probed without
// credentials.
var policiesOfTenants = []string{"password", "addresses", "api-key", "limit"}

// protectTenants gives each tenant a policy, and waits until the visitors need their credentials and are admitted.
func (s *site) protectTenants(ctx context.Context) (err error) {
	if s.guards, err = s.bench.Subject.Load.NewGuards(ctx, false); err != nil {
		return err
	}
	credentials := make([]http.Header, len(s.tenants))
	err = forEachTenant(s.tenants, func(t tenant) (err error) {
		credentials[t.number], err = s.guards.Protect(ctx, t.route, policiesOfTenants[t.number%len(policiesOfTenants)])
		return err
	})
	for i := 0; i < len(s.tenants) && err == nil; i += 2 {
		v := visitor{s.tenants[i], credentials[i]}
		s.visitors = append(s.visitors, v)
		err = s.awaitProtected(ctx, v)
	}
	return err
}

func (s *site) awaitProtected(ctx context.Context, v visitor) error {
	return poll(ctx, longPatience, slowInterval, func() (string, error) {
		without, with := s.visit(ctx, "https://"+v.route.Host, nil), s.visit(ctx, "https://"+v.route.Host, v.credentials)
		if without.code == http.StatusUnauthorized && with == s.expectedOutcome(v.tenant) {
			return "", nil
		}
		return fmt.Sprintf("%s answers %v, and with credentials %v", v.route.Host, without, with), nil
	})
}

// request sends one steady request. One in ten goes to the pods that are replaced, and one in ten lacks its
// credentials.
func (s *site) request(ctx context.Context) error {
	v := s.visitors[s.random.IntN(len(s.visitors))]
	url, want := "https://"+v.route.Host, http.StatusOK
	switch s.random.IntN(10) {
	case 0:
		url, v.credentials = "http://rolling.loadtest.example", nil
	case 1:
		v.credentials, want = nil, http.StatusUnauthorized
	}
	got := s.visit(ctx, url, v.credentials)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if got.code == want && (v.credentials == nil || got == s.expectedOutcome(v.tenant)) {
		s.answers.add(1, 0, "")
		return nil
	}
	text := fmt.Sprintf("%s in %s: %v instead of %d", url, s.bench.Subject.Local.Cluster.Name, got, want)
	s.answers.add(1, 1, text)
	s.bench.Event("%s", text)
	return nil
}

// visit sends a request through the load balancer, as a browser does: on an open connection if there is one.
func (s *site) visit(ctx context.Context, url string, header http.Header) outcome {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return outcomeOf(probe.Response{}, err)
	}
	if header != nil {
		request.Header = header
	}
	response, err := s.client.Do(request)
	if err != nil {
		return outcomeOf(probe.Response{}, err)
	}
	defer func() { _ = response.Body.Close() }()
	r := probe.Response{Code: response.StatusCode, Headers: response.Header}
	if response.TLS != nil {
		r.Serial = response.TLS.PeerCertificates[0].SerialNumber.String()
	}
	r.Body, err = io.ReadAll(response.Body)
	return outcomeOf(r, err)
}

// otherProxy returns the pod of an Envoy that may restart.
func (s *site) otherProxy(ctx context.Context) (corev1.Pod, error) {
	pods, err := awaitReadyPods(ctx, s.bench, s.bench.Subject.Local.Proxies, 2)
	if err != nil {
		return corev1.Pod{}, err
	}
	if pods[0].UID == s.proxy.UID {
		return pods[1], nil
	}
	return pods[0], nil
}
