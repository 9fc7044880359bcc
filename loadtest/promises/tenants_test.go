package promises

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// tenancy is an installation whose tenants each have a ListenerSet, a certificate and a route, all on one port.
type tenancy struct {
	*rig
	ca         *signer
	securePort int
}

// TestTenantsComeAndGo: a port grows from 12 tenants to 42, so that it has a directory, and shrinks again. Adding,
// renewing and removing tenants closes no connection of another, and each client gets the right certificate and status.
func TestTenantsComeAndGo(t *testing.T) {
	long(t)
	t.Run("current bootstrap", func(t *testing.T) {
		drainSoon(t)
		tenantsComeAndGo(t, http.StatusNotFound)
	})
	t.Run("earlier bootstrap", func(t *testing.T) {
		drainSoon(t)
		withoutDirectories(t)
		tenantsComeAndGo(t, http.StatusMisdirectedRequest)
	})
}

// tenantsComeAndGo expects the status stray for a host of no tenant while the port has many.
func tenantsComeAndGo(t *testing.T, stray int) {
	c := startTenancy(t)
	c.answersAll(http.StatusNotFound)
	pids, talks := c.pids(), newTalks(100*time.Millisecond)
	holdAll(t, talks, c.at("t0.example"))

	c.save("many.yaml", c.tenants(10, 40))
	c.answers("t39.example", "t39.example", 39, http.StatusOK)
	c.answers("t0.example", "t39.example", 0, http.StatusMisdirectedRequest)
	c.answersAll(stray)

	c.save("moving.yaml", c.tenant("moving", "moving.example", 1))
	c.answers("moving.example", "moving.example", 1, http.StatusOK)
	open, err := talkHTTP1(c.at("moving.example"))
	if err != nil {
		t.Fatal(err)
	}
	defer open.close()
	for serial := int64(2); serial < 4; serial++ { // first renewed, then added again
		c.save("moving.yaml", c.tenant("moving", "moving.example", serial))
		c.answers("moving.example", "moving.example", serial, http.StatusOK)
		if err := exchange(open); err != nil && serial == 2 {
			t.Errorf("the connection of a tenant whose certificate was renewed: %v", err)
		}
		c.save("moving.yaml", "")
		c.answers("moving.example", "moving.example", 0, refused)
	}

	c.save("many.yaml", "")
	c.answers("t0.example", "t39.example", 0, http.StatusNotFound)
	c.answersAll(http.StatusNotFound)
	c.nothingDrains()
	talks.end()
	if len(talks.why) > 0 {
		t.Errorf("%d connections or exchanges failed, the first: %s", len(talks.why), talks.why[0])
	}
	if exchange(open) == nil {
		t.Error("the connection of a removed tenant is still served")
	}
	if now := c.pids(); !maps.Equal(now, pids) {
		t.Errorf("a process was restarted: there were %v, and there are %v", pids, now)
	}
}

// withoutDirectories makes `fleetgate dev` run Envoys whose bootstrap does not announce directories.
func withoutDirectories(t *testing.T) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "envoy")
	script := fmt.Sprintf("#!/bin/sh\nif [ -f bootstrap.json ]; then\n"+
		"sed -e 's/%s/unused/' -e 's/%s/unused/' bootstrap.json >edited && mv edited bootstrap.json\nfi\nexec '%s' \"$@\"\n",
		xds.DirectoryHeader, resource.DirectoryKey, getenv(t, "FLEETGATE_ENVOY"))
	if err := os.WriteFile(file, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	setenv(t, "FLEETGATE_ENVOY", file)
}

func startTenancy(t *testing.T) *tenancy {
	t.Helper()
	c := &tenancy{ca: newSigner(t), securePort: freeport.Take(t)}
	c.rig = start(t, map[string]string{
		"backend.yaml": service("web", "", answerWeb(t, "server")),
		"gateway.yaml": envoyClass + object("Gateway", "gw", "gatewayClassName: envoy\n"+
			"allowedListeners: {namespaces: {from: Same}}\nlisteners: [{name: http, protocol: HTTP, port: PORT}]"),
	})
	c.save("few.yaml", c.tenants(0, 10)+c.tenant("wild", "*.wild.example", 100)+c.tenant("own", "own.wild.example", 101))
	return c
}

const envoyClass = "apiVersion: gateway.networking.k8s.io/v1\nkind: GatewayClass\nmetadata: {name: envoy}\n" +
	"spec: {controllerName: fleetgate.io/gatewayclass-controller}\n"

// tenant returns the manifests of a tenant, whose certificate has a serial number.
func (c *tenancy) tenant(name, host string, serial int64) string {
	return c.ca.secret(name, serial, host) +
		object("ListenerSet", name, fmt.Sprintf("parentRef: {name: gw}\nlisteners: [{name: https, protocol: HTTPS, "+
			"port: %d, hostname: %q, tls: {certificateRefs: [{name: %s}]}}]", c.securePort, host, name)) +
		object("HTTPRoute", name, "parentRefs: [{kind: ListenerSet, name: "+name+"}]\n"+
			"rules: [{backendRefs: [{name: web, port: 8080}]}]")
}

// tenants returns tenants with the hosts tN.example, and the serial numbers N.
func (c *tenancy) tenants(from, to int64) string {
	var text strings.Builder
	for n := from; n < to; n++ {
		text.WriteString(c.tenant(fmt.Sprint("t", n), fmt.Sprintf("t%d.example", n), n))
	}
	return text.String()
}

func (c *tenancy) at(host string) place {
	return place{address: fmt.Sprintf("127.0.0.1:%d", c.securePort), host: host, tls: c.ca.trust()}
}

// holdAll keeps connections of HTTP/1.1, HTTP/2 and WebSocket in use, and makes new ones.
func holdAll(t *testing.T, talks *talks, at place) {
	t.Helper()
	for _, l := range []line{{"HTTP/1.1", talkHTTP1, at}, {"HTTP/2", talkHTTP2, at}, {"WebSocket", talkWebSocket, at}} {
		if err := talks.hold(l, 4); err != nil {
			t.Fatal(err)
		}
	}
	talks.visit(line{"HTTP/1.1", talkHTTP1, at})
}

// nothingDrains waits until both Envoys have closed the connections of all filter chains that they have lost.
func (r *rig) nothingDrains() {
	r.t.Helper()
	for _, proxy := range []string{"gw-1", "gw-2"} {
		r.until(proxy+" drains nothing", soon, func() bool {
			s := r.envoyStats(proxy, "^listener_manager\\.")
			return len(s) > 0 && s["listener_manager.total_listeners_warming"] == 0 &&
				s["listener_manager.total_listeners_draining"]+s["listener_manager.total_filter_chains_draining"] == 0
		})
	}
}

// refused stands for the status of a connection that is closed without a certificate.
const refused = 0

// answersAll checks the first tenants. stray is the status for a host of no tenant.
func (c *tenancy) answersAll(stray int) {
	c.t.Helper()
	c.answers("t0.example", "t0.example", 0, http.StatusOK)
	c.answers("T9.Example", "T9.EXAMPLE:443", 9, http.StatusOK)
	c.answers("a.wild.example", "b.wild.example", 100, http.StatusOK)
	c.answers("own.wild.example", "own.wild.example", 101, http.StatusOK)
	c.answers("nobody.example", "t0.example", 0, refused)
	c.answers("t1.example", "t2.example", 1, http.StatusMisdirectedRequest)
	c.answers("t1.example", "a.wild.example", 1, http.StatusMisdirectedRequest)
	c.answers("a.wild.example", "own.wild.example", 100, http.StatusMisdirectedRequest)
	c.answers("own.wild.example", "a.wild.example", 101, http.StatusMisdirectedRequest)
	c.answers("t1.example", "nobody.example", 1, stray)
}

// answers waits until so many requests in a row get a certificate and a status that both Envoys have taken part.
func (c *tenancy) answers(sni, host string, serial int64, status int) {
	c.t.Helper()
	for right, end := 0, time.Now().Add(soon); right < 24; {
		gotSerial, got, err := c.ask(sni, host)
		right++
		if got == status && gotSerial == serial {
			continue
		}
		right = 0
		if time.Now().After(end) {
			c.t.Fatalf("SNI %s, host %s: certificate %d and status %d (%v), want %d and %d", sni, host, gotSerial, got, err,
				serial, status)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// ask sends a request on a new connection, and returns the serial number of the certificate, and the status.
func (c *tenancy) ask(sni, host string) (serial int64, status int, err error) {
	at := c.at(sni)
	at.tls.InsecureSkipVerify = true // so that a wrong certificate does not look like none
	conn, err := dialPlace(at, "http/1.1")
	if err != nil {
		return 0, refused, err
	}
	defer func() { _ = conn.Close() }()
	serial = conn.(*tls.Conn).ConnectionState().PeerCertificates[0].SerialNumber.Int64()
	_ = conn.SetDeadline(time.Now().Add(sayWithin))
	_, _ = fmt.Fprintf(conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", host)
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return serial, -1, err
	}
	return serial, resp.StatusCode, resp.Body.Close()
}
