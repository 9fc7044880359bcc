package policytest

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
)

// TestJWTRemoteKeys: Envoy forgets keys at each change of routes, and the agent does not.
func TestJWTRemoteKeys(t *testing.T) {
	t.Parallel()
	key, next := newTokenKey(t, "1", jose.ES256), newTokenKey(t, "2", jose.ES256)
	var published atomic.Value
	var fetches, ahead atomic.Int64
	published.Store(keySet(key))
	provider := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fetches.Add(1)
		if published.Load() == "" || r.URL.RawQuery != "a=1&b=%2F" {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		io.WriteString(w, published.Load().(string))
	}))
	provider.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	provider.StartTLS()
	t.Cleanup(provider.Close)
	remote := func(name, more string) string {
		return route(name) + policy("AccessPolicy", name, "HTTPRoute/"+name, fmt.Sprintf(
			"authentication: {jwt: {issuer: %s, keys: {url: %q, %s}}}, claims: [{name: sub, anyOf: [ann]}]",
			tokenIssuer, provider.URL+"/?a=1&b=%2F", more))
	}
	var checks *agent.Agent
	r := start(t, authorityOf(provider)+remote("a", "caConfigMapRef: {name: ca}")+
		remote("b", "caConfigMapRef: {name: ca}")+remote("distrusts", ""),
		providerAgent(&ahead, func(a *agent.Agent) { checks = a }))
	changes := 0
	after := func(d time.Duration) {
		ahead.Add(int64(d))
		changes++
		r.apply(route(fmt.Sprint("other", changes)))
		r.becomes("200", fmt.Sprintf("GET other%d.example/", changes))
	}

	r.answers("403", "GET a.example/", key.bearer(tokenClaims{"sub": "bob"})) // while Envoy waits for the keys
	before := fetches.Load()
	after(time.Second)
	var all sync.WaitGroup
	for i := range 20 {
		all.Go(func() { r.answers("200", "GET "+[]string{"a", "b"}[i%2]+".example/", key.bearer(nil)) })
	}
	all.Wait()
	if n := fetches.Load() - before; n != 0 {
		t.Errorf("%d more fetches", n)
	}
	r.answers("401", "GET a.example/", next.bearer(nil))
	r.answers("401", "GET distrusts.example/", key.bearer(nil))

	published.Store(keySet(next))
	after(2 * time.Hour)
	r.becomes("200", "GET a.example/", next.bearer(nil))
	r.answers("401", "GET a.example/", key.bearer(nil))

	published.Store("")
	for range 3 {
		after(time.Hour)
		r.answers("200", "GET a.example/", next.bearer(nil))
	}
	after(10 * time.Hour)
	r.answers("401", "GET a.example/", next.bearer(nil))

	published.Store(keySet(next))
	after(time.Minute)
	r.becomes("200", "GET a.example/", next.bearer(nil))
	r.must(checks.Close())
	after(0)
	r.answers("401", "GET a.example/", next.bearer(nil))
}
