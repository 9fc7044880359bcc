package agent

import (
	"crypto/sha256"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
)

// TestKeysAreFetchedAgain checks after how many seconds a provider is asked for new keys. Dex states a max-age of 600.
func TestKeysAreFetchedAgain(t *testing.T) {
	key := newMockProvider(dialect{}).key
	for control, want := range map[string]int{"": 5, "max-age=600, must-revalidate": 5, "public, max-age=3600": 30} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Cache-Control", control)
			json.NewEncoder(w).Encode(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}})
		}))
		defer server.Close()
		first := time.Unix(1<<30, 0)
		now := first
		p := &identityProviders{log: slog.New(slog.DiscardHandler), allowLoopback: true, keySets: newFetchCache[keySet](1),
			now: func() time.Time { return now }}
		entry := p.keySets.entry(keySetID{url: server.URL, caHash: sha256.Sum256(nil)})
		for ; !entry.fetchedAt.After(first) && now.Sub(first) < time.Minute; now = now.Add(time.Second) {
			if _, err := p.cachedKeySet(t.Context(), server.URL, ""); err != nil {
				t.Fatal(err)
			}
			entry.mu.Lock()
			running := entry.fetchDone
			entry.mu.Unlock()
			if running != nil { // a request waits only briefly for a fetch
				<-running
			}
		}
		if got := entry.fetchedAt.Sub(first); got != time.Duration(want)*time.Second {
			t.Errorf("with Cache-Control %q, the keys are fetched again after %v", control, got)
		}
	}
}
