// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// Each request that a policy refuses counts once. A request that a policy only reports does not count.
func TestRefusalsAreCounted(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	const basic = "authentication: {basic: {secretRef: {name: staff}}}"
	limit := "rateLimits: [{requests: 1, per: Day, " + byUser + "}]"
	r := start(t, staffAndClients+textMap("keys", keySet(key))+
		protected("address", nobody)+protected("jwt", localJWT(userFromToken)+onlyAnn)+protected("basic", basic)+
		protected("limit", limit)+protected("report-address", reporting+nobody)+
		protected("report-jwt", reporting+localJWT(userFromToken))+protected("report-basic", reporting+basic)+
		protected("report-limit", reporting+limit), loggingAgent(&agentLog{}))
	counter := traffic.NewRecentCounter(http.DefaultTransport, fmt.Sprint("http://127.0.0.1:", r.admin))
	read := func() traffic.Answer { return counter.Answer(traffic.Query{Keys: []traffic.Key{traffic.Refusals}}) }
	r.until("the counter has begun", func() bool { return read().Seconds > 0 })
	var want uint64
	for _, c := range []struct{ name, header, status string }{
		{"address", "a: b", "403"}, {"jwt", "a: b", "401"}, {"jwt", key.bearer(nil), "200"},
		{"jwt", key.bearer(tokenClaims{"sub": "eve"}), "403"}, {"basic", basicLogin("ann:wrong"), "401"},
		{"limit", "a: b", "200"}, {"limit", "a: b", "429"}, {"report-address", "a: b", "200"},
		{"report-jwt", "a: b", "200"}, {"report-basic", basicLogin("ann:wrong"), "200"},
		{"report-limit", "a: b", "200"}, {"report-limit", "a: b", "200"},
	} {
		r.answers(c.status, "GET "+c.name+".example/", c.header, "x-user: own")
		if c.status != "200" {
			want++
		}
	}
	for range 2 { // The first reading may have begun before the last request.
		before := read().Seconds
		r.until("the counter has another reading", func() bool { return read().Seconds > before })
	}
	if got := read().Counts[traffic.Refusals].Requests; got != want {
		t.Errorf("%d refusals are counted, want %d", got, want)
	}
}
