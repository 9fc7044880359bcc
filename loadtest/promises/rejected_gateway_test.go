// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestRejectedGateway: Envoy cannot open the port of a new listener. The previous version keeps serving, and the status
// says so until the Gateway is corrected.
func TestRejectedGateway(t *testing.T) {
	long(t)
	r := start(t, map[string]string{"gateway.yaml": base, "web.yaml": backend("default", "a") + "---\n" +
		route("default", "web", "/", "a")}, "--replicas", "1")
	good, taken := strings.ReplaceAll(base, "PORT", strconv.Itoa(r.port)), freeport.Take(t)
	occupy(t, fmt.Sprint("127.0.0.1:", taken))
	r.save("gateway.yaml", good+fmt.Sprintf("  - {name: two, protocol: HTTP, port: %d}\n", taken))
	r.says("the previous version is still served", "status")
	r.serves("/", "a-")
	r.save("gateway.yaml", good)
	r.programmed()
}

// TestRejectionAfterQuickEditsKeepsTheAcceptedVersion: a second bad edit arrives before any Envoy has seen the first.
func TestRejectionAfterQuickEditsKeepsTheAcceptedVersion(t *testing.T) {
	long(t)
	taken := func() int {
		port := freeport.Take(t)
		occupy(t, fmt.Sprint("127.0.0.1:", port))
		return port
	}
	listener := func(port int) string { return fmt.Sprintf("  - {name: p%d, protocol: HTTP, port: %[1]d}\n", port) }
	t.Run("with other mistakes", func(t *testing.T) { rejectQuickEdits(t, listener(taken()), listener(taken())) })
	t.Run("with the same mistake", func(t *testing.T) {
		bad := listener(taken())
		rejectQuickEdits(t, bad+listener(freeport.Take(t)), bad+listener(freeport.Take(t)), bad)
	})
}

// rejectQuickEdits adds each set of listeners to a Gateway in turn, while its Envoys are stopped.
func rejectQuickEdits(t *testing.T, edits ...string) {
	r := start(t, map[string]string{"gateway.yaml": base, "web.yaml": backend("default", "a") + "---\n" +
		route("default", "web", "/", "a")}, "--replicas", "1")
	r.until("the route is live", soon, func() bool { return r.awaitView().live("default", "web", 1) })
	envoys := r.pidsOf("default/")
	for _, pid := range envoys {
		r.signal(pid, syscall.SIGSTOP)
		defer func() { _ = syscall.Kill(pid, syscall.SIGCONT) }()
	}
	for i, listeners := range edits {
		r.save("gateway.yaml", strings.ReplaceAll(base, "PORT", strconv.Itoa(r.port))+listeners)
		r.until("the edit is committed", soon,
			func() bool { return r.awaitView().Gateways[0].Generation == int64(i)+2 })
	}
	for _, pid := range envoys {
		r.signal(pid, syscall.SIGCONT)
	}
	r.says("the previous version is still served", "status")
	r.save("web.yaml", backend("default", "a")+"---\n"+route("default", "web", "/moved", "a"))
	r.until("a later change of the route is served", soon, func() bool {
		moved, _ := r.get("/moved")
		former, _ := r.get("/")
		return moved == http.StatusOK && former == http.StatusNotFound
	})
	r.says("the previous version is still served", "status")
}

// TestTenantIsBlamedForItsPort: Envoy cannot open a port that only ListenerSets name, few or many. They are rejected,
// and the Gateway keeps its newest version.
func TestTenantIsBlamedForItsPort(t *testing.T) {
	long(t)
	gateway := func(more string) string {
		return envoyClass + object("Gateway", "gw", "gatewayClassName: envoy\n"+
			"allowedListeners: {namespaces: {from: All}}\nlisteners: [{name: http, protocol: HTTP, port: PORT}"+more+"]")
	}
	r := start(t, map[string]string{"gateway.yaml": gateway(""), "web.yaml": backend("default", "a") + "---\n" +
		route("default", "web", "/", "a")}, "--replicas", "1")
	added := freeport.Take(t)
	r.save("gateway.yaml", strings.ReplaceAll(gateway(fmt.Sprintf(", {name: added, protocol: HTTP, port: %d}", added)),
		"PORT", strconv.Itoa(r.port)))
	newest := func() bool {
		v, err := r.view()
		return err == nil && v.Gateways[0].Generation == 2 && v.Gateways[0].Programmed == "True"
	}
	r.until("the edit of the Gateway is live", soon, newest)
	for _, sets := range []int{1, 40} {
		taken, manifests := freeport.Take(t), ""
		occupy(t, fmt.Sprint("127.0.0.1:", taken))
		for i := range sets {
			manifests += object("ListenerSet", fmt.Sprintf("s%d-%d", sets, i), fmt.Sprintf(
				"parentRef: {name: gw}\nlisteners: [{name: l, protocol: HTTP, port: %d, hostname: h%d.example}]", taken, i))
		}
		r.save(fmt.Sprint("sets", sets, ".yaml"), manifests)
		r.says(fmt.Sprint("cannot bind '127.0.0.1:", taken), "status")
		r.until("the Gateway keeps its newest version", soon, newest)
	}
}

// TestRejectedGatewayLosesItsGrant: only the previous version of a Gateway uses the certificate of another namespace.
func TestRejectedGatewayLosesItsGrant(t *testing.T) {
	long(t)
	drainSoon(t)
	ca, port, taken := newSigner(t), freeport.Take(t), freeport.Take(t)
	gateway := func(listener string) string {
		return envoyClass + object("Gateway", "gw", fmt.Sprintf(
			"gatewayClassName: envoy\nlisteners: [{name: http, protocol: HTTP, port: PORT}, %s]", listener))
	}
	grant := func(from string) string {
		return fmt.Sprintf(`{apiVersion: gateway.networking.k8s.io/v1, kind: ReferenceGrant,
  metadata: {name: all, namespace: vault}, spec: {to: [{group: "", kind: Secret}],
  from: [{group: gateway.networking.k8s.io, kind: Gateway, namespace: %s}]}}`, from)
	}
	r := start(t, map[string]string{"grant.yaml": grant("default"),
		"secret.yaml": strings.Replace(ca.secret("all", 1, "a.example"), "namespace: default", "namespace: vault", 1),
		"gateway.yaml": gateway(fmt.Sprintf(
			"{name: https, protocol: HTTPS, port: %d, tls: {certificateRefs: [{name: all, namespace: vault}]}}", port)),
	}, "--replicas", "1")
	showsCertificate := func() bool {
		config := ca.trust()
		config.ServerName = "a.example"
		c, err := tls.DialWithDialer(&net.Dialer{Timeout: soon}, "tcp", fmt.Sprint("127.0.0.1:", port), config)
		if err == nil {
			_ = c.Close()
		}
		return err == nil
	}
	occupy(t, fmt.Sprint("127.0.0.1:", taken))
	r.save("gateway.yaml", strings.ReplaceAll(gateway(fmt.Sprintf("{name: two, protocol: HTTP, port: %d}", taken)),
		"PORT", strconv.Itoa(r.port)))
	r.says("the previous version is still served", "status")
	r.until("the previous version has its certificate", soon, showsCertificate)
	r.save("grant.yaml", grant("other"))
	r.until("the certificate is no longer shown", soon, func() bool { return !showsCertificate() })
	r.says("the previous version is still served", "status")
}
