// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/xds"
)

// TestWaitingUploadsLeaveOtherRoutesAlone: Envoy keeps a copy of each upload, and 1,200 of them exceed its memory. The
// operator is told about the overload. The test runs alone, since Envoy checks its memory only four times a second.
func TestWaitingUploadsLeaveOtherRoutesAlone(t *testing.T) {
	r := start(t, route("other")+routeToService("slow", "slow"),
		options{bootstrap: func(_ *rig, b *xds.BootstrapConfig) { b.Memory = 256 << 20 }})
	read := make(chan struct{}, 1)
	r.apply(r.service("slow", http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			io.Copy(io.Discard, req.Body)
			read <- struct{}{}
			<-req.Context().Done()
		}
	})))
	r.becomes("200", "GET slow.example/")
	admin := fmt.Sprint("http://127.0.0.1:", r.admin)
	counter, began := traffic.NewRecentCounter(http.DefaultTransport, admin), time.Now()
	overloaded := func() bool { // The counter's clock runs ten times as fast.
		return slices.Contains(counter.Overloads(began.Add(10*time.Since(began))),
			traffic.ProviderFailure{Cause: traffic.ShortOfMemory})
	}
	random, pace := rand.New(rand.NewPCG(*lostSeed, 0)), time.Tick(10*time.Millisecond)
	for i := 0; i < 1200 && !t.Failed(); i++ {
		<-pace
		size := 140_000 + random.IntN(120_000)
		form := []string{"Content-Length: %d\r\n\r\n%s", "Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"}
		fmt.Fprintf(r.rawClient(r.port), "POST / HTTP/1.1\r\nHost: slow.example\r\n"+form[random.IntN(2)], size,
			strings.Repeat("x", size))
		select {
		case <-read:
		case <-time.After(patience):
			t.Fatalf("upload %d does not arrive", i)
		}
		if i%5 == 0 {
			r.adminPage("/ready") // A starved Envoy must not get the uploads faster than it can notice them.
			r.answers("200", "GET other.example/", "Connection: close")
		}
		if i < 100 && overloaded() {
			t.Fatalf("Envoy counts as overloaded after %d uploads", i)
		}
	}
	r.until("the agent reports the overload", overloaded)
	scrape := httptest.NewRecorder()
	traffic.Handler(http.DefaultTransport, admin, "c1").ServeHTTP(scrape, httptest.NewRequest("GET", "/", nil))
	series := fmt.Sprintf(`fleetgate_proxy_overload_total{action="close_connection",member="c1",port="%d"} `, r.port)
	r.mentions(scrape.Body.String(), series+"|!"+series+"0|"+`"refuse_connection",member="c1",port=""} 0|`+
		`"limit_connections",member="c1",port=""} 0|"reset_request"`)
}
