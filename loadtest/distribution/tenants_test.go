package distribution

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/baseline"
	"github.com/fleetgate/fleetgate/loadtest/fleet"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// tenantsStep checks that the baselines serve what Fleetgate sends for tenants, before and after one more is added.
type tenantsStep struct{ t *testing.T }

func (tenantsStep) Estimate() time.Duration { return time.Second }

func (s tenantsStep) Run(ctx context.Context, b *study.Bench) (err error) {
	i, err := install(ctx, b, scale{replicas: 1, clusters: 1})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, i.close()) }()
	ours, err := i.fleet(ctx, "proxy-", 1, 0, i.XDS()...)
	if err != nil {
		return err
	}
	defer ours.Close()
	var revisions []revision
	for _, n := range []int{17, 18} { // so many have a directory
		text := fmt.Sprintf("t%d.example", n)
		s.await(ctx, ours, text, func() error { return i.write("routes.yaml", s.manifests(i, n)) })
		revisions = append(revisions, revision{text, ours.Resources()})
	}
	for _, kind := range baseline.Kinds {
		s.serve(ctx, i, kind, revisions)
	}
	return nil
}

func (s tenantsStep) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// await makes a change, and waits until the proxies have the routes of the tenant with a hostname, and all else.
func (s tenantsStep) await(ctx context.Context, proxies *fleet.Fleet, hostname string, write func() error) {
	change := proxies.Expect(resource.Route, hostname)
	listener := proxies.Expect(resource.Listener, hostname)
	s.must(write())
	_, err := change.Wait(ctx)
	s.must(err)
	_, err = listener.Wait(ctx)
	s.must(errors.Join(err, proxies.Ready(ctx)))
}

func (s tenantsStep) serve(ctx context.Context, i *installation, kind baseline.Kind, revisions []revision) {
	server, err := i.baseline(kind)
	s.must(err)
	defer server.Kill()
	s.must(errors.Join(server.Prepare(revisions[0].resources), server.Publish()))
	proxies, err := i.fleet(ctx, "proxy-", 1, 0, server.Address)
	s.must(err)
	defer proxies.Close()
	s.must(server.Prepare(revisions[1].resources))
	s.await(ctx, proxies, revisions[1].text, server.Publish)
	got, want := names(proxies.Resources()), names(revisions[1].resources)
	if !slices.Equal(got, want) || !strings.Contains(fmt.Sprint(want), resource.URLs[resource.Extension]) {
		s.t.Errorf("%s served %v, want %v, with Extensions", kind, got, want)
	}
}

func names(resources []*fleet.Resource) (out []string) {
	for _, r := range resources {
		out = append(out, resource.URLs[r.Type]+" "+r.Name)
	}
	return out
}

// manifests returns a Gateway with tenants on one HTTPS port.
func (s tenantsStep) manifests(i *installation, tenants int) string {
	certFile, keyFile, err := i.Proxies.Issue(i.dir, "web", []string{"*.example"}, nil, false, true)
	s.must(err)
	cert, err := os.ReadFile(certFile)
	s.must(err)
	key, err := os.ReadFile(keyFile)
	s.must(err)
	text := gateway("") + fmt.Sprintf(`  allowedListeners: {namespaces: {from: Same}}
---
apiVersion: v1
kind: Secret
metadata: {name: web, namespace: default}
type: kubernetes.io/tls
stringData: {tls.crt: %q, tls.key: %q}
`, cert, key)
	for n := range tenants {
		text += fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: tenant-%[1]d, namespace: default}
spec:
  parentRef: {name: gw}
  listeners: [{name: web, protocol: HTTPS, port: 8443, hostname: t%[1]d.example, tls: {certificateRefs: [{name: web}]}}]
`, n+1)
	}
	return text
}

// TestBaselinesServeTenants: a proxy requests the routes of a tenant only once it has its Extension.
func TestBaselinesServeTenants(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	s, err := study.Parse("test.yaml", []byte("steps:\n- tenants: {}"),
		study.Kinds{"tenants": {New: func() study.Step { return &tenantsStep{t} }}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := study.Run(ctx, s, study.Options{}); err != nil {
		t.Fatal(err)
	}
}
