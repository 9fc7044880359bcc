// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestOnlySharedServicesCountAsSent(t *testing.T) {
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for _, e := range []struct {
			backend, address, region string
			requests                 int
		}{
			{"ServiceImport:cart", "[fd00::1]:80", "east", 3}, {"ServiceImport:cart", "10.1.0.1:80", "west", 7},
			{"ServiceImport:only-east", "10.0.0.2:80", "east", 100},
			{"ServiceImport:only-west", "10.1.0.2:80", "west", 200},
			{"plain", "10.0.0.3:80", "east", 400}, {"plain", "10.0.0.4:80", "", 800},
		} {
			fmt.Fprintf(w, "c/shop/%s/80/auto::%s::rq_total::%d\nc/shop/%[1]s/80/auto::%[2]s::region::%[4]s\n",
				e.backend, e.address, e.requests, e.region)
		}
	}))
	r := NewRecentCounter(http.DefaultTransport, admin.URL)
	want := map[string]SentCount{"c/shop/ServiceImport:cart/80/auto": {10, 3}}
	if got, err := readSentCounts(t.Context(), r.client, r.adminURL, "east"); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %+v, %v, want 3 of 10 requests", got, err)
	}
	admin.Close()
	if got := r.Answer(Query{SentTo: "east"}); got.Totals != nil {
		t.Errorf("without an Envoy, the answer is %+v", got.Totals)
	}
}
