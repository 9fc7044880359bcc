// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"encoding/pem"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
)

// reports checks the cause that the agent reports once a probe has ended. "" stands for no failure.
func (r *loginRig) reports(want traffic.ProviderCause) {
	r.Helper()
	r.agent.providers.failures()
	time.Sleep(providerTimeout)
	synctest.Wait()
	if got := append(r.agent.providers.failures(), traffic.ProviderFailure{}); got[0].Cause != want {
		r.Errorf("want the cause %q, got %v", want, got)
	}
}

func TestFailingProviderIsReportedUntilItWorks(t *testing.T) {
	for outage, cause := range map[string]traffic.ProviderCause{"503": traffic.ProviderUnreachable,
		"no answer": traffic.ProviderUnreachable, "404": traffic.ProviderBadAnswer} {
		for _, endpoint := range []string{"openid-configuration", "keys"} {
			runLogin(t, outage+" from "+endpoint, dialect{}, func(r *loginRig) {
				r.logIn()
				r.reports("")
				clear(r.cookies)
				for _, cure := range []func(){r.heal, func() { r.agent.Credentials.Delete("client") }} {
					r.provider.fail(endpoint, outages[outage])
					r.answers("a login with cached discovery", 302, r.get("/app", asPage))
					r.reports(cause)
					cure()
					r.reports("")
				}
			})
		}
	}
}

func TestFailingTokenEndpointIsReported(t *testing.T) {
	for cause, f := range map[traffic.ProviderCause]fault{traffic.ProviderNoTokens: outages["503"],
		traffic.ProviderRefusesClient: answering(401, `{"error": "unauthorized_client"}`),
		"":                            answering(400, `{"error": "invalid_grant"}`)} {
		runLogin(t, string(cause), dialect{}, func(r *loginRig) {
			for _, cure := range []func(){func() { time.Sleep(refusalLifetime) }, func() { r.logIn() }} {
				r.provider.fail("token", f)
				r.get(r.callback("/back?return=/"), asPage)
				r.reports(cause)
				r.heal()
				cure()
				r.reports("")
			}
			r.provider.fail("token", f)
			time.Sleep(mockLifetime)
			r.get("/app", asScript)
			r.reports(cause)
		})
	}
}

func TestCausesOfFailingKeySets(t *testing.T) {
	server, stopped := httptest.NewTLSServer(http.NotFoundHandler()), httptest.NewServer(nil)
	defer server.Close()
	stopped.Close()
	now := time.Now()
	p := &identityProviders{log: slog.New(slog.DiscardHandler), allowLoopback: true, keySets: newFetchCache[keySet](1),
		credentials: &Credentials{}, now: func() time.Time { return now }}
	p.credentials.Set("ca", "1", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	for want, c := range map[traffic.ProviderCause]struct{ url, ca string }{
		traffic.ProviderUnknownCA:      {server.URL, ""},
		traffic.ProviderBadCertificate: {strings.Replace(server.URL, "127.0.0.1", "localhost", 1), "ca"},
		traffic.ProviderBadAnswer:      {server.URL, "ca"},
		traffic.ProviderUnreachable:    {stopped.URL, ""},
	} {
		_, err := p.cachedKeySet(t.Context(), c.url, c.ca)
		if got := p.failures(); len(got) != 1 || got[0] != (traffic.ProviderFailure{URL: c.url, Cause: want}) {
			t.Errorf("want only %s for %v, got %v", want, err, got)
		}
		now = now.Add(failureLifetime)
	}
}

func TestLoginsAndRefreshesAreCounted(t *testing.T) {
	runLogin(t, "", dialect{}, func(r *loginRig) {
		want := map[string]float64{}
		counted := func(series string) {
			r.Helper()
			want[series]++
			if got := loginCounts(r.T, r.agent.providers.logins); !maps.Equal(got, want) {
				r.Fatalf("want %v, got %v", want, got)
			}
		}
		r.get("/back?state=x", asPage)
		counted("fleetgate_logins_total app expired")
		r.logIn()
		counted("fleetgate_logins_total app ok")
		for result, f := range map[string]fault{"ok": nil, "error": outages["503"],
			"refused": answering(400, `{"error": "invalid_grant"}`)} {
			r.provider.fail("token", f)
			time.Sleep(mockLifetime)
			r.get("/app", asScript)
			counted("fleetgate_login_refreshes_total app " + result)
			r.get(r.callback("/back?return=/"), asPage)
			counted("fleetgate_logins_total app " + result)
		}
	})
}

func TestSeriesOfLoginsAreBounded(t *testing.T) {
	var logins traffic.Logins
	for i := range 600 {
		logins.AddLogin(fmt.Sprint("shop/", i), traffic.LoginOK)
	}
	if got := loginCounts(t, &logins); len(got) != 501 || got["fleetgate_logins_total  ok"] != 100 {
		t.Errorf("the series are %v", got)
	}
}

// loginCounts returns the counters above zero, by their name, policy and result.
func loginCounts(t *testing.T, logins *traffic.Logins) map[string]float64 {
	registry, out := prometheus.NewRegistry(), map[string]float64{}
	registry.MustRegister(logins)
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, family := range families {
		for _, m := range family.Metric {
			if n := m.Counter.GetValue(); n > 0 {
				out[family.GetName()+" "+m.Label[0].GetValue()+" "+m.Label[2].GetValue()] = n
			}
		}
	}
	return out
}
