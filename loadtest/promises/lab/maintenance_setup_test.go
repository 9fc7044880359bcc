// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

const (
	shopHost  = "shop." + zone  // All clusters serve it.
	adminHost = "admin." + zone // Only the upgraded cluster may publish it, and the names below it.
)

// maintenance is an installation with three clusters that serve one hostname from one exported Service.
type maintenance struct {
	bench          // The home cluster has no pods of the Service, so its Envoys use those of both others.
	upgraded bench // It has edge replicas and an east-west Gateway.
	third    bench

	addresses map[string]string // of the Gateways, by cluster
	ttl       time.Duration
	rps       int
	clients   *visitors
}

func startMaintenance(t *testing.T) *maintenance {
	b := startClusters(t, 3, withExternalDNS(t))
	m := &maintenance{bench: b, upgraded: bench{t, b.r, b.r.Cluster(1)}, third: bench{t, b.r, b.r.Cluster(2)},
		addresses: map[string]string{}, ttl: 30 * time.Second, rps: 100}
	b.startsKnot()
	for _, b := range m.all() {
		b.kubectl("apply", "--server-side", "-f", exportsCRD)
	}
	m.installsWithDNS()
	m.setsUpExternalDNS()
	m.installsEdge()
	m.deploysShop()
	return m
}

func (m *maintenance) all() []bench { return []bench{m.bench, m.upgraded, m.third} }

func (m *maintenance) installsWithDNS() {
	text, err := os.ReadFile(deploy + "install-with-gateway-api.yaml")
	m.must(err)
	const variable, first = "        - {name: FLEETGATE_%s, value: %q}\n", "        - {name: FLEETGATE_DATA_DIR,"
	settings := fmt.Sprintf(variable, "DNS_DOMAINS", zone+"=*,"+adminHost+"="+m.upgraded.c.Name) +
		fmt.Sprintf(variable, "DNS_TTL", m.ttl) + fmt.Sprintf(variable, "DNS_NAME_SERVERS", nameServer)
	manifest := filepath.Join(m.TempDir(), "install.yaml")
	m.must(os.WriteFile(manifest, []byte(strings.Replace(string(text), first, settings+first, 1)), 0o600))
	m.must(install.Fleetgate(m.Context(), m.r, manifest, os.Stderr))
	for _, b := range m.all() {
		b.kubectl("apply", "-f", examples+"class.yaml")
		b.hurries()
		b.wait("gc/fleetgate", "condition=Accepted")
	}
}

// installsEdge comes before the Gateways, whose Envoys would otherwise be replaced.
func (m *maintenance) installsEdge() {
	m.upgraded.kubectl("create", "namespace", install.Namespace)
	m.upgraded.applies(m.operates("cluster", "edge", m.upgraded.c.Name))
	m.edgeIsConnected()
}

func (m *maintenance) edgeIsConnected() {
	m.until("the edge replicas are connected", func() bool {
		out, _ := m.replica("fleetgate-0", "cluster", "show", m.upgraded.c.Name)
		return strings.Contains(out, "2 connected to the group")
	})
}

func (m *maintenance) deploysShop() {
	eastWest, export, _ := strings.Cut(strings.Replace(farService, "name: far", "name: nginx-service", 1), "---\n")
	m.upgraded.applies(eastWest)
	const network = "fleetgate.io/network=flat"
	m.operates("cluster", "label", "home", network)
	m.kubectl("-n", install.Namespace, "annotate", "secret", m.upgraded.c.Name, m.third.c.Name,
		"fleetgate.io/labels="+network)
	for _, b := range []bench{m.upgraded, m.third} {
		b.appliesText(export, "-f", examples+"app.yaml")
	}
	for _, b := range m.all() {
		b.appliesText(shopRoute("shop", shopHost), "-f", examples+"gateway.yaml")
		b.kubectl("annotate", "gtw/nginx-gateway", "fleetgate.io/dns=true")
	}
	m.upgraded.applies(shopRoute("admin", adminHost))
	for _, b := range m.all() {
		b.kubectl("wait", "gtw", "--all", "-A", "--for=condition=Programmed", patience)
		b.kubectl("wait", "deployment", "--all", "-A", "--for=condition=Available", patience)
		m.addresses[b.c.Name] = b.address("nginx-gateway")
		b.eventually("the shop", m.addresses[b.c.Name]+":8080", shopHost, isWelcome)
	}
	m.resolves(shopHost, m.all()...)
	m.resolves(adminHost, m.upgraded)
}

// shopRoute returns a route from a hostname to the pods of all clusters.
func shopRoute(name, host string) string {
	return fmt.Sprintf(`apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %s}
spec:
  parentRefs: [{name: nginx-gateway}]
  hostnames: [%s]
  rules: [{backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: nginx-service, port: 8080}]}]
`, name, host)
}
