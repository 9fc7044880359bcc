package policytest

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

// ignoresOffer checks that a request with an offer to upgrade is served like any other, with its body.
func (r *rig) ignoresOffer(protocol string) {
	r.t.Helper()
	got := send(r.request("POST a.example/", "order", "connection: Upgrade", "upgrade: "+protocol))
	if !matches(got, "200|5 bytes|!> upgrade") {
		r.t.Errorf("an offer of %s gets\n%s", protocol, got)
	}
}

// TestOffersAreIgnoredWithoutAPolicy (RFC 9110, section 7.8), however much their names resemble a known one.
func TestOffersAreIgnoredWithoutAPolicy(t *testing.T) {
	t.Parallel()
	alone := strings.Replace(edgeWith("{name: http, port: $PORT, protocol: HTTP}", ""), "from: Same", "from: None", 1)
	r := start(t, fleetWith("")+alone+route("a")+route("b"))
	ignoresAll := func() {
		for _, protocol := range []string{"SPDY/3.1", "DERP", "tailscale-control-protocol", "TLS/1.2, SPDY/3.1",
			"spdy/3", "dev", "tally", "h2c", "web", "websockets"} {
			r.ignoresOffer(protocol)
		}
	}
	ignoresAll()
	r.apply(r.service("web", http.HandlerFunc(switching)))
	for _, target := range []string{"HTTPRoute/b", "Gateway/edge/http", "Gateway/edge"} {
		gets := func(want int) {
			r.until(fmt.Sprint("with ", target, ", an offer gets ", want),
				func() bool { return r.switchTo("DERP", "GET b.example/") == want })
		}
		r.apply(tuning("derp", target, "upgrades: [DERP]"))
		gets(http.StatusSwitchingProtocols)
		r.apply(tuning("derp", target, "upgrades: []"))
		gets(http.StatusOK)
	}
}

// TestOffersAreRefusedUntilTheUpgradeIsFinished, since listeners must not differ between two releases.
func TestOffersAreRefusedUntilTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"), atLevel(format.IgnoredUpgrades-1))
	if got := r.switchTo("DERP", "GET a.example/"); got != http.StatusForbidden {
		t.Errorf("an offer gets %d", got)
	}
}

// TestUpgradesOfOneHTTPSListenerLeaveTheOthersAlone: they keep their connections, and still ignore the offer.
func TestUpgradesOfOneHTTPSListenerLeaveTheOthersAlone(t *testing.T) {
	t.Parallel()
	_, certificate := selfSigned(t, "a")
	listener := func(host string) string {
		return strings.Replace(httpsListener, "port:", "hostname: "+host+".example, port:", 1)
	}
	manifests := certificate + fleetWith("") + edgeWith(listener("a"), "") + route("a")
	for _, name := range []string{"b", "c"} {
		manifests += fmt.Sprintf("---\napiVersion: gateway.networking.k8s.io/v1\nkind: ListenerSet\n"+
			"metadata: {name: %s}\nspec: {parentRef: {name: edge}, listeners: [%s]}\n", name, listener(name)) +
			strings.Replace(route(name), "{name: edge}", "{kind: ListenerSet, name: "+name+"}", 1)
	}
	r := start(t, manifests)
	r.apply(r.service("web", http.HandlerFunc(switching)))
	dial := func(host string) rawClient {
		conn, err := tls.Dial("tcp", r.edgeAddress(),
			&tls.Config{ServerName: host + ".example", InsecureSkipVerify: true})
		r.must(err)
		return rawClient{conn, bufio.NewReader(conn)}
	}
	offer := func(c rawClient, host string) int {
		fmt.Fprintf(c, "GET / HTTP/1.1\r\nHost: %s.example\r\nConnection: Upgrade\r\nUpgrade: DERP\r\n\r\n", host)
		resp, err := http.ReadResponse(c.in, nil)
		if err != nil {
			return 0
		}
		io.Copy(io.Discard, resp.Body)
		return resp.StatusCode
	}
	kept := dial("c")
	defer kept.Close()
	gets := func(host string, want int) {
		t.Helper()
		r.until(fmt.Sprint(host, " gets ", want), func() bool {
			c := dial(host)
			defer c.Close()
			return offer(c, host) == want
		})
		if got := offer(kept, "c"); got != http.StatusOK {
			t.Fatalf("the connection of another tenant gets %d", got)
		}
	}
	for _, target := range []string{"HTTPRoute/a", "HTTPRoute/b", "ListenerSet/b"} {
		host := target[len(target)-1:]
		gets(host, http.StatusOK)
		r.apply(tuning("derp", target, "upgrades: [DERP]"))
		gets(host, http.StatusSwitchingProtocols)
		r.remove("TrafficPolicy", "derp")
		gets(host, http.StatusOK)
	}
}

func TestExplainKnowsOffers(t *testing.T) {
	t.Parallel()
	alone := strings.Replace(edgeWith(httpListener, ""), "from: Same", "from: None", 1)
	r := start(t, fleetWith("")+alone+route("a")+route("b"))
	explains := func(want int, host, protocol string) {
		t.Helper()
		r.explainsAsEnvoy(want, "GET "+host+".example/", "connection: keep-alive, Upgrade", "upgrade: "+protocol)
	}
	explains(200, "b", "DERP")
	r.apply(tuning("derp", "HTTPRoute/a", "upgrades: [DERP]"))
	explains(403, "b", "DERP")
	explains(200, "a", "TLS/1.2, derp")
	explains(403, "a", "SPDY/3.1")
	explains(200, "b", "TLS/1.2")
	r.apply(tuning("all", "Gateway/edge", "upgrades: [SPDY/3.1]"))
	explains(200, "b", "SPDY/3.1")
}
