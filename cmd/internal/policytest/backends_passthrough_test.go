package policytest

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// securePod is like newPod, with TLS. It may require the PROXY protocol.
func securePod(t *testing.T, name string, proxied bool) *testPod {
	p := &testPod{name: name, hints: "null"}
	server := httptest.NewUnstartedServer(p)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	if proxied {
		server.Listener = proxiedListener{server.Listener}
	}
	server.StartTLS()
	t.Cleanup(func() { server.CloseClientConnections(); server.Close() })
	p.port = server.Listener.Addr().(*net.TCPAddr).Port
	return p
}

// podsByTLS returns the pods that some connections to a port reach.
func podsByTLS(port int) string {
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{ServerName: "a.example", InsecureSkipVerify: true}}}
	counts := map[string]int{}
	for range 12 {
		body := []byte("none")
		if resp, err := client.Get(fmt.Sprint("https://127.0.0.1:", port)); err == nil {
			body, _ = io.ReadAll(resp.Body)
			resp.Body.Close()
		}
		counts[strings.TrimPrefix(string(body), "pod=")]++
	}
	return podNames(counts)
}

// TestHealthChecksOfBackendsThatEndTLSThemselves are sent over TLS.
func TestHealthChecksOfBackendsThatEndTLSThemselves(t *testing.T) {
	t.Parallel()
	for _, proxy := range []string{"None", "V2"} {
		t.Run(proxy, func(t *testing.T) {
			t.Parallel()
			a, b := securePod(t, "a", proxy != "None"), securePod(t, "b", proxy != "None")
			b.sick.Store(true)
			tcp, passthrough := freeport.Take(t), freeport.Take(t)
			r := start(t, streamGateway(tcp, passthrough)+streamRoute("TCPRoute", "a", "", "app")+
				strings.Replace(podService("app", a, b), "port: 80}", "port: 80, appProtocol: https}", 1)+
				streamRoute("TLSRoute", "a", "hostnames: [a.example],", "app")+
				tuning("app", "Service/app", "proxyProtocol: "+proxy+
					", healthCheck: {type: HTTP, path: /healthz, interval: 1s, unhealthyThreshold: 1}"))
			reach := func(want string) {
				t.Helper()
				r.until("connections reach "+want,
					func() bool { return podsByTLS(passthrough) == want && podsByTLS(tcp) == want })
			}
			reach("a")
			b.sick.Store(false)
			reach("a b")
		})
	}
}
