// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// TestCAsAndClientCertificatesCauseOnlyNotices includes certificates that become invalid only because time passes.
func TestCAsAndClientCertificatesCauseOnlyNotices(t *testing.T) {
	bundle := func(text string) string {
		return fmt.Sprintf("\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: ca, namespace: default}, "+
			"data: {ca.crt: %q}}\n", text)
	}
	pem, _ := issue(t, "ca", 2, 60)
	ca, w := string(pem), newWorld(t)
	others := object(v1, "Gateway", "secure", "gatewayClassName: envoy, listeners: [{name: http, port: 80, "+
		"protocol: HTTP}], tls: {backend: {clientCertificateRef: {name: tls}}}") +
		object(v1, "HTTPRoute", "shop", "parentRefs: [{name: secure}], rules: [{backendRefs: [{name: pods, port: 80}]}]") +
		object(v1, "BackendTLSPolicy", "trust", `targetRefs: [{group: "", kind: Service, name: pods}], validation: `+
			`{hostname: a.example, caCertificateRefs: [{group: "", kind: ConfigMap, name: ca}]}`) +
		object("v1", "Service", "pods", "ports: [{port: 80}]") + "\n---\n{apiVersion: discovery.k8s.io/v1, " +
		"kind: EndpointSlice, metadata: {name: pods, namespace: default, labels: {kubernetes.io/service-name: pods}}, " +
		"addressType: IPv4, ports: [{port: 80}], endpoints: [{addresses: [10.0.0.1]}]}\n"
	expect := func(days int, want ...string) {
		t.Helper()
		w.examineBatch()
		w.examineMu.Lock()
		s := api.Summarize(api.View{Leader: "one",
			Failures: mostUrgent(w.findingsNotInConditions(time.Now().AddDate(0, 0, days)))})
		w.examineMu.Unlock()
		if !s.Healthy || len(s.Notices) != len(want) {
			t.Errorf("after %d days: findings %q, notices %q, want the notices %q", days, s.Findings, s.Notices, want)
		}
		for _, text := range want {
			if !strings.Contains(strings.Join(s.Notices, "\n"), text) {
				t.Errorf("after %d days: the notices %q lack %q", days, s.Notices, text)
			}
		}
	}
	own := certificate(t, "envoy.example", -1, 90)
	w.put("a", others, own, bundle(ca))
	expect(0, "BackendTLSPolicy default/trust: CANotYetValid: ConfigMap default/ca")
	expect(3)
	expect(61, "BackendTLSPolicy default/trust: CAExpired")
	expect(91, "CAExpired", "Gateway default/secure: CertificateExpired: Secret default/tls")
	w.put("a", others, own, bundle(ca+ca[:100]))
	expect(3, "BackendTLSPolicy default/trust: PEMBlockIgnored: ConfigMap default/ca: PEM block 2")
	events, _ := w.currentEvents()
	for _, e := range events {
		if e.Kind != "BackendTLSPolicy" || e.Name != "trust" {
			t.Errorf("an event goes to %s %s", e.Kind, e.Name)
		}
	}
	if len(events) != 2 {
		t.Errorf("want events for the early and the damaged CA, got %v", events)
	}
	w.put("a", others, certificate(t, "envoy.example", -9, -1), bundle(ca))
	expect(3, "so backends refuse it")
	w.put("a", others, own, bundle(strings.Repeat(ca, 200))) // as large as a collection of public roots
	expect(61)
}
