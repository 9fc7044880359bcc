// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// TestRejectedGateway: Envoy cannot open the port of a new listener. The previous version keeps serving, and the status
// says so until the Gateway is corrected.
func TestRejectedGateway(t *testing.T) {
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
