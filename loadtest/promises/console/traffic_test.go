package console

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/browser"
)

// backend returns the Service api, whose only pod answers /fail with 503.
func backend(t *testing.T) string {
	pod := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/fail" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(pod.Close)
	return fmt.Sprintf(`---
{apiVersion: v1, kind: Service, metadata: {name: api, namespace: shop}, spec: {ports: [{port: 80}]}}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: api, namespace: shop, labels: {kubernetes.io/service-name: api}}
addressType: IPv4
ports: [{port: %d}]
endpoints: [{addresses: [127.0.0.1]}]
`, pod.Listener.Addr().(*net.TCPAddr).Port)
}

// status sends a request to the Envoy of east, and returns the status of its response, 0 = there is none.
func (in installation) status(t *testing.T, host, path string) int {
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		fmt.Sprintf("http://127.0.0.1:%d%s", in.eastPort, path), nil)
	must(t, err)
	req.Host, req.Close = host, true
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// quarterFails returns an expression that is true if a rate with a selector and a scope shows that about 25% fail. It
// is not exact, because an agent may read Envoy's counters in the middle of a batch of requests.
func quarterFails(selector, scope string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(%s)].some(e => e.checkVisibility() &&
		/ 2[45](\.\d)?%% 5xx/.test(e.innerText) && e.innerText.includes(%s))`,
		browser.Quote(selector), browser.Quote(scope))
}

// showRates must be the first to look at a graph of east, whose Envoy then begins to measure.
func (in installation) showRates(t *testing.T) {
	const host = "api.example.com"
	save(t, in.east, "api.yaml", backend(t)+route("api", to("api")))
	until(t, "the route answers", 5*time.Minute, func() bool { return in.status(t, host, "/") == http.StatusOK })
	p := open(t, in.browser, in.proxy)
	p.WaitForText("h1", "error")
	p.Eval(`location.hash = "#/graph?cluster=east&kind=HTTPRoute&namespace=shop&name=api"`, new(string))
	p.WaitForText(".pair .rate", "no requests") // not those from before
	p.WaitForText(".aside", "Requests of the last")
	// An agent that is slow to read Envoy's counters begins anew, so the requests continue until the page shows them.
	duringRequests := func(expression string) {
		t.Helper()
		until(t, expression, 5*time.Minute, func() (shown bool) {
			for _, path := range []string{"/", "/", "/fail", "/"} {
				if got := in.status(t, host, path); got != http.StatusOK != (path == "/fail") {
					t.Fatalf("%s has the status %d", path, got)
				}
			}
			p.Eval("Boolean("+expression+")", &shown)
			return shown
		})
	}
	duringRequests(quarterFails(".rate", "(port"))
	duringRequests(quarterFails(".lane:nth-child(2) .rate", ""))
	duringRequests(quarterFails(".pair .rate", "(all routes)"))

	p.Click(".links a", "Gateway edge")
	duringRequests(quarterFails(".node:has(a[href$='name=api']) .rate", ""))
	p.WaitForText(".pair .rate", "no requests") // of the Service web
	duringRequests(`document.querySelectorAll(".lane:nth-child(2) .rate").length === 1`)

	p.Call("Network.setBlockedURLs", browser.Params{"urls": []string{"*/v1/traffic?*"}}) // as if the replica had none
	p.WaitForText(".aside", "Requests: no data")
	p.Wait(`!document.querySelector(".rate")`)
	p.WaitForText(".node", "shop/api")
	save(t, in.east, "api.yaml", "")
	in.awaitStart(t)
}
