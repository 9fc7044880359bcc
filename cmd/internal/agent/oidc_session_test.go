package agent

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/login"
)

// startForgetfulProvider starts a provider whose refreshes last an hour and have no ID token. info is its user info,
// "" = that fails.
func startForgetfulProvider(t *testing.T, now *time.Time, info *atomic.Value) *oidcClient {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch at := "http://" + r.Host; {
		case r.URL.Path == "/token":
			_, _ = fmt.Fprint(w, `{"access_token": "a", "token_type": "Bearer", "expires_in": 3600}`)
		case r.URL.Path != "/info":
			_ = json.NewEncoder(w).Encode(map[string]string{"issuer": at, "authorization_endpoint": at,
				"token_endpoint": at + "/token", "userinfo_endpoint": at + "/info"})
		case info.Load() == "":
			w.WriteHeader(http.StatusServiceUnavailable)
		default:
			_, _ = fmt.Fprint(w, info.Load())
		}
	}))
	t.Cleanup(server.Close)
	return &oidcClient{Client: login.Client{Issuer: server.URL}, http: server.Client(),
		providers: &providers{log: slog.New(slog.DiscardHandler), loopback: true,
			now: func() time.Time { return *now }}}
}

func TestRefreshWithoutIDToken(t *testing.T) {
	const with, without = `{"sub": "ann", "groups": ["staff"]}`, `{"sub": "ann"}`
	const signed = 20 * time.Minute
	now, info := time.Unix(1<<30, 0), new(atomic.Value)
	client := startForgetfulProvider(t, &now, info)
	in := func(d time.Duration) int64 { return now.Add(d).UnixMilli() }
	for name, c := range map[string]struct {
		signedExpiry int64
		infos        []string // of successive refreshes
		groups       bool
		lasts        time.Duration
	}{
		"the user info confirms a claim":           {in(signed), []string{with, with}, true, time.Hour},
		"a claim has left the user info":           {in(signed), []string{with, without}, false, time.Hour},
		"only the ID token had the claim":          {in(signed), []string{without, without}, true, signed},
		"the user info fails":                      {in(signed), []string{"", ""}, true, signed},
		"the session is from an earlier release":   {0, []string{without, without}, true, 10 * time.Minute},
		"the user info fails, and then lacks it":   {0, []string{with, "", without}, false, time.Hour},
		"the ID token that had the claim is stale": {in(-time.Minute), []string{without}, true, -time.Minute},
	} {
		s := &session{Subject: "ann", RefreshToken: "r", Claims: map[string]any{"sub": "ann", "groups": []any{"staff"}},
			Renew: in(0), Expiry: in(10 * time.Minute), SignedExpiry: c.signedExpiry}
		for _, text := range c.infos {
			info.Store(text)
			next, err := client.refresh(t.Context(), login.Contents{Claims: [][]string{{"groups"}, {"sub"}}}, s)
			if err != nil {
				t.Fatal(err)
			}
			s = next
		}
		lasts := time.Duration(s.Expiry-in(0)) * time.Millisecond // the library reads the real clock for tokens
		if (s.Claims["groups"] != nil) != c.groups || lasts > c.lasts || lasts < c.lasts-5*time.Minute {
			t.Errorf("%s: the session has %v and lasts %v", name, s.Claims, lasts)
		}
		if s.began() != in(-30*time.Minute) {
			t.Errorf("%s: the session does not count from when its first form was issued", name)
		}
	}
}
