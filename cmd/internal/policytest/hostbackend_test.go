// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/xds"
)

// hostRoute returns the route "a", and its XBackend NAME with the hostname NAME.example.
func hostRoute(name string, port int) string {
	return fmt.Sprintf("---\n{apiVersion: gateway.networking.x-k8s.io/v1alpha1, kind: XBackend, metadata: {name: %s}, "+
		"spec: {type: ExternalHostname, externalHostname: {hostname: %[1]s.example}, port: {number: %d}}}\n",
		name, port) + strings.Replace(route("a"), "name: web, port: 80",
		"group: gateway.networking.x-k8s.io, kind: XBackend, name: "+name, 1)
}

// TestNoRequestFailsWhileABackendIsResolved: Envoy must use a cluster only after its first lookup, although it
// acknowledges no other cluster in the meantime. Without wait_for_warm_on_init, the cluster begins without endpoints.
func TestNoRequestFailsWhileABackendIsResolved(t *testing.T) {
	t.Parallel()
	backend := func(name string) int {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprint(w, name)
		}))
		t.Cleanup(s.Close)
		return s.Listener.Addr().(*net.TCPAddr).Port
	}
	names := startSlowNameServer(t, 100*time.Millisecond, "127.0.0.1")
	r := start(t, hostRoute("x", backend("first")),
		options{bootstrap: func(_ *rig, c *xds.BootstrapConfig) { c.NameServer = names }, linger: patience})
	r.answers("200", "GET a.example/")

	ctx, stop := context.WithCancel(t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	load.Go(func() {
		for ctx.Err() == nil && !t.Failed() {
			r.answers("200", "GET a.example/")
		}
	})
	for _, step := range []struct{ backend, answer string }{{"x", "changed"}, {"other", "another"}} {
		r.apply(hostRoute(step.backend, backend(step.answer)))
		r.until("the backend is "+step.answer, func() bool {
			return strings.HasSuffix(send(r.request("GET a.example/", "")), step.answer)
		})
	}
}
