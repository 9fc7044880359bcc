// SPDX-License-Identifier: Apache-2.0

package installation

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
)

// reviewer is an API server that treats all reviews in the way that its value names.
type reviewer string

const (
	allows, forbids, forgets    reviewer = "allows", "forbids", "forgets the token"
	down, hangs, lacksEtcd      reviewer = "is down", "hangs", "lacks etcd"
	refusesReplica, isThrottled reviewer = "refuses the replica", "throttles"
	forgetsReplica              reviewer = "forgets the replica's token"
)

func (r *reviewer) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := req.Context().Err(); err != nil {
		return nil, err
	}
	switch *r {
	case down:
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	case hangs:
		<-req.Context().Done()
		return nil, req.Context().Err()
	}
	code, failed := map[reviewer]int{lacksEtcd: 500, refusesReplica: 403, isThrottled: 429, forgetsReplica: 401}[*r]
	if !failed {
		code = http.StatusCreated
	}
	body := fmt.Sprintf(`{"apiVersion": "v1", "kind": %q, "status": {"authenticated": %t, "allowed": %t,
		"user": {"username": "somebody"}}}`, path.Base(req.URL.Path), *r != forgets, *r == allows)
	return &http.Response{StatusCode: code, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(strings.NewReader(body))}, nil
}

// accountToken returns the token of a service account, which expires at a time.
func accountToken(name string, expires time.Time) string {
	return "e30." + base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil,
		`{"sub": "system:serviceaccount:ns:%s", "exp": %d}`, name, expires.Unix())) + ".signature"
}

// guarded is the admin port of a replica whose pod has the token own.
type guarded struct {
	*Authorizer
	server *reviewer
	own    string
}

func newGuarded(t *testing.T) guarded {
	g := guarded{server: new(allows), own: accountToken("fleetgate", time.Now().Add(time.Hour))}
	file := filepath.Join(t.TempDir(), "token")
	err := os.WriteFile(file, []byte(g.own+"\n"), 0o600)
	if err == nil {
		g.Authorizer, err = NewAuthorizer(&rest.Config{Host: "https://api.example", BearerTokenFile: file,
			Transport: g.server}, "replica")
	}
	if err != nil {
		t.Fatal(err)
	}
	return g
}

// arrivedAt returns the context of a request that has arrived at an address.
func arrivedAt(t *testing.T, ip string) context.Context {
	return context.WithValue(t.Context(), http.LocalAddrContextKey, &net.TCPAddr{IP: net.ParseIP(ip)})
}

// TestScrapersOutlastAnOutage compares random histories with the rule: without an answer, a scrape is accepted only if
// the last answer about it allowed it, and that is neither too long ago nor followed by a long pause.
func TestScrapersOutlastAnOutage(t *testing.T) {
	states := []reviewer{allows, forbids, forgets, down, hangs, lacksEtcd, refusesReplica, isThrottled, allows, down}
	var graces, ends int
	for seed := range uint64(60) {
		synctest.Test(t, func(t *testing.T) {
			g, random := newGuarded(t), rand.New(rand.NewPCG(seed, 0))
			expires := time.Now().Add(time.Duration(1+random.IntN(40)) * time.Hour)
			token := accountToken("prometheus", expires)
			var until, last time.Time // the end of the grace, and the last accepted scrape
			for range 8 {
				*g.server = states[random.IntN(len(states))]
				for range 1 + random.IntN(2)*random.IntN(150) {
					time.Sleep(4 * time.Minute)
					if random.IntN(200) == 0 {
						time.Sleep(2 * time.Minute)
					}
					got, want := g.Check(t.Context(), token, "GET", "/metrics") == nil, false
					switch now := time.Now(); *g.server {
					case allows:
						want, until = true, now.Add(6*time.Hour)
					case down, hangs, lacksEtcd:
						want = now.Before(until) && now.Before(expires) && now.Sub(last) < 5*time.Minute
						if want {
							graces++
						} else if now.Sub(last) < 5*time.Minute && !until.IsZero() {
							ends++
						}
					default:
						until = time.Time{}
					}
					if got != want {
						t.Fatalf("seed %d: the API server %s, and the scrape is accepted: %t", seed, *g.server, got)
					}
					if got {
						last = time.Now()
					}
				}
			}
		})
	}
	if graces == 0 || ends == 0 {
		t.Errorf("%d scrapes were accepted without an answer, and %d graces ended", graces, ends)
	}
}

func TestWhoGetsInDuringAnOutage(t *testing.T) {
	const pod, loopback = "192.0.2.1", "127.0.0.1"
	for name, c := range map[string]struct {
		own              bool
		at, method, path string
		before, now      reviewer
		want             bool
	}{
		"the pod's token inside the pod":        {true, loopback, "POST", "/v1/rollback", down, down, true},
		"the same while the API server hangs":   {true, loopback, "GET", "/v1/view", hangs, hangs, true},
		"the pod's token from elsewhere":        {true, pod, "GET", "/v1/view", allows, down, false},
		"the pod's token after it was refused":  {true, loopback, "GET", "/v1/view", forbids, down, false},
		"the pod's token after it was revoked":  {true, loopback, "GET", "/v1/view", forgets, down, false},
		"the pod's token after a review's 401":  {true, loopback, "GET", "/v1/view", forgetsReplica, down, false},
		"the pod's token while it is refused":   {true, loopback, "GET", "/v1/view", allows, forbids, false},
		"the pod's token, without the reviews":  {true, loopback, "GET", "/v1/view", allows, refusesReplica, false},
		"another token inside the pod":          {false, loopback, "GET", "/v1/view", allows, down, false},
		"a scraper that was never reviewed":     {false, pod, "GET", "/metrics", down, down, false},
		"a known user who asks for a change":    {false, pod, "POST", "/v1/rollback", allows, down, false},
		"a known user who asks for the history": {false, pod, "GET", "/v1/history", allows, down, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			g, ctx := newGuarded(t), arrivedAt(t, c.at)
			token := accountToken("fleetgate", time.Now().Add(2*time.Hour))
			if c.own {
				token = g.own
			}
			*g.server = c.before
			_ = g.Check(ctx, token, c.method, c.path)
			time.Sleep(3 * decisionLife)
			*g.server = c.now
			if err := g.Check(ctx, token, c.method, c.path); (err == nil) != c.want {
				t.Errorf("%s: %v", name, err)
			}
			if !c.want {
				return
			}
			if user, err := g.Name(ctx, token); user != "system:serviceaccount:ns:fleetgate" || err != nil {
				t.Errorf("%s is named %q: %v", name, user, err)
			}
		})
	}
}

func TestHangingUpIsNoOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGuarded(t)
		if err := g.Check(t.Context(), "scraper's", "GET", "/metrics"); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * decisionLife)
		*g.server = forgets
		gone, cancel := context.WithCancel(t.Context())
		cancel()
		if g.Check(gone, "scraper's", "GET", "/metrics") == nil {
			t.Error("a revoked token was accepted")
		}
	})
}
