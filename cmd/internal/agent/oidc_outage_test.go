package agent

import (
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

// sessionEndpoints are those that a login and a refresh need.
var sessionEndpoints = []string{"openid-configuration", "keys", "token", "userinfo"}

func eachOutage(t *testing.T, test func(r *loginRig, endpoint string, f fault)) {
	for _, endpoint := range sessionEndpoints {
		for name, f := range outages {
			runLogin(t, endpoint+" gives "+name, dialect{rotates: true, infoOnly: true},
				func(r *loginRig) { test(r, endpoint, f) })
		}
	}
}

// TestOutageAtLogin checks that the user gets 503 and no session, and that a reload then logs in.
func TestOutageAtLogin(t *testing.T) {
	eachOutage(t, func(r *loginRig, endpoint string, f fault) {
		callback := r.callback("/app?x=1")
		r.provider.fail(endpoint, f)
		r.at++
		r.answers("the callback", 503, r.get(callback, asPage))
		r.answers("without a login", 401, r.get("/app", asScript))
		r.heal()
		x := r.browse(callback, asPage)
		r.admits("a reload", x)
		if x.path != "/app?x=1" {
			r.Errorf("the reload leads to %s", x.path)
		}
	})
}

// TestOutageAtRefresh sends each request to a new proxy, so that only the cookies can hold the new refresh token.
func TestOutageAtRefresh(t *testing.T) {
	eachOutage(t, func(r *loginRig, endpoint string, f fault) {
		r.logIn()
		r.provider.fail(endpoint, f)
		time.Sleep(due)
		r.at++
		r.admits("while the session is valid", r.get("/app", asScript))
		time.Sleep(mockLifetime - due)
		r.at++
		r.answers("after that", 503, r.get("/app", asScript))
		r.heal()
		r.at++
		r.admits("when the provider is back", r.get("/app", asScript))
	})
}

func TestProviderBlamesItself(t *testing.T) {
	runLogin(t, "at the token endpoint", dialect{}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("token", answering(400, `{"error": "temporarily_unavailable"}`))
		time.Sleep(mockLifetime)
		r.answers("a refresh", 503, r.get("/app", asScript))
	})
	runLogin(t, "in the callback", dialect{}, func(r *loginRig) {
		callback := strings.Replace(r.callback("/app"), "code=", "error=server_error&x=", 1)
		r.answers("the callback", 503, r.get(callback, asPage))
	})
	// Dex answers like that for a user whom its own source no longer knows.
	runLogin(t, "for ever", dialect{}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("token", func(req *http.Request, serve func() *http.Response) (*http.Response, error) {
			if req.PostForm.Has("refresh_token") {
				return outages["500"](req, serve)
			}
			return serve(), nil
		})
		time.Sleep(mockLifetime)
		r.admits("the link", r.browse(r.answers("a refresh", 503, r.get("/app", asPage)).link(), asPage))
	})
}

func TestRotatedTokenIsNotLost(t *testing.T) {
	later := func(r *loginRig) {
		r.heal()
		time.Sleep(2 * time.Hour)
		r.admits("hours later", r.get("/app", asScript))
	}
	runLogin(t, "the new key cannot be fetched", dialect{rotates: true}, func(r *loginRig) {
		r.logIn()
		r.provider.replaceKey()
		r.provider.fail("keys", outages["503"])
		time.Sleep(mockLifetime)
		r.answers("the refresh", 503, r.get("/app", asScript))
		r.at++
		later(r)
	})
	runLogin(t, "the provider is slow", dialect{rotates: true}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("token", delaying(4*time.Second))
		time.Sleep(due)
		r.admits("the refresh", r.get("/app", asScript))
		r.at++
		later(r)
	})
	runLogin(t, "the provider answers after the request", dialect{rotates: true}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("token", delaying(12*time.Second))
		time.Sleep(due)
		r.admits("the refresh", r.get("/app", asScript))
		later(r)
	})
	runLogin(t, "the responses are lost", dialect{rotates: true, infoOnly: true}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("userinfo", outages["429"])
		for range 5 {
			time.Sleep(mockLifetime)
			r.answers("the refresh", 503, r.send("/app", asScript))
		}
		later(r)
	})
	runLogin(t, "the provider's answer is cut", dialect{rotates: true, grace: 3 * time.Second}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("token", func(_ *http.Request, serve func() *http.Response) (*http.Response, error) {
			r.provider.fail("token", nil)
			serve()
			return nil, io.ErrUnexpectedEOF
		})
		time.Sleep(due)
		r.admits("the refresh", r.get("/app", asScript))
		later(r)
	})
}

func TestHangingProviderDelaysFewRequests(t *testing.T) {
	runLogin(t, "", dialect{}, func(r *loginRig) {
		r.logIn()
		r.provider.fail("token", outages["no answer"])
		time.Sleep(due)
		r.admits("the request that begins the refresh", r.get("/app", asScript))
		for range 25 {
			if x := r.get("/app", asScript); !x.isStaff() || x.elapsed > 0 {
				r.Fatalf("got %d after %v", x.status, x.elapsed)
			}
			time.Sleep(time.Second)
		}
	})
}

func TestOutageAtLogout(t *testing.T) {
	for _, name := range []string{"503", "a page with 403", "no answer"} {
		for _, endpoint := range []string{"openid-configuration", "revoke"} {
			runLogin(t, endpoint+" gives "+name, dialect{}, func(r *loginRig) {
				r.logIn()
				copied := maps.Clone(r.cookies)
				r.provider.fail(endpoint, outages[name])
				r.at++
				r.get("/out", asPage)
				if len(r.cookies) > 0 {
					r.Errorf("the logout leaves %d cookies", len(r.cookies))
				}
				time.Sleep(5 * time.Minute)
				r.heal()
				time.Sleep(mockLifetime)
				r.cookies = copied
				r.answers("a copy of the cookies", 401, r.browse("/app", asScript))
			})
		}
	}
}

// TestRandomOutages lets endpoints fail at random while ann works, until she may lose her group or her account.
func TestRandomOutages(t *testing.T) {
	for seed := range uint64(150) {
		dice := rand.New(rand.NewPCG(seed, 0))
		d := dialect{rotates: dice.IntN(4) > 0, infoOnly: dice.IntN(3) > 0}
		d.noIDToken = d.infoOnly && dice.IntN(3) == 0
		runLogin(t, fmt.Sprint("seed ", seed), d, func(r *loginRig) {
			r.settings.Seconds, r.settings.Session.AccessToken = 3*3600, dice.IntN(2) == 0
			w := &workday{loginRig: r, dice: dice}
			for range 80 {
				w.step()
			}
			r.heal()
			w.visit(true)
		})
	}
}

// workday is one run of TestRandomOutages.
type workday struct {
	*loginRig
	dice   *rand.Rand
	login  time.Time // zero = ann has no session
	out    bool      // ann has lost her group or her account
	sticky bool      // only the current proxy has her refresh token
}

func (w *workday) step() {
	p, endpoint := w.provider, sessionEndpoints[w.dice.IntN(len(sessionEndpoints))]
	switch n := w.dice.IntN(100); {
	case n < 12:
		p.fail(endpoint, outages[slices.Sorted(maps.Keys(outages))[w.dice.IntN(len(outages))]])
	case n < 15:
		p.fail(endpoint, delaying(time.Duration(1+w.dice.IntN(6))*time.Second))
	case n < 22:
		w.heal()
		w.visit(true)
	case n < 26:
		p.replaceKey()
	case n < 27:
		w.out = true
		p.change(func() {
			p.disabled = p.disabled || w.dice.IntN(2) == 0
			if !p.disabled {
				delete(p.claims, "groups")
			}
		})
	case n < 31:
		w.sticky = true
		w.send("/app", asScript)
	case n < 60:
		time.Sleep([]time.Duration{time.Second, 7 * time.Second, 3 * time.Minute, due, mockLifetime}[w.dice.IntN(5)])
	default:
		w.visit(false)
	}
}

// visit makes a request, and compares the answer with what the provider has said and when.
func (w *workday) visit(healthy bool) {
	if !w.sticky {
		w.at = w.dice.IntN(3)
		if w.dice.IntN(4) == 0 {
			delete(w.proxies, w.at) // it restarts
		}
	}
	lifetime, mode := time.Duration(w.settings.Seconds)*time.Second, asScript
	if w.login.IsZero() {
		mode = asPage
	}
	x := w.browse("/app", mode)
	// A slow answer of the provider may come after the response, so that only this proxy has the token.
	w.sticky = !healthy && (w.sticky || x.elapsed >= 7*time.Second)
	if w.login.IsZero() && x.status == http.StatusOK {
		w.login = time.Now()
	}
	var issued, stated time.Duration
	w.provider.change(func() { issued, stated = time.Since(w.provider.issued), time.Since(w.provider.stated) })
	const transit = providerTimeout // the time from a statement to its arrival
	switch age := time.Since(w.login); {
	case x.status == http.StatusOK && (age >= lifetime || issued >= mockLifetime+transit):
		w.Fatalf("ann passes %v after her login, and %v after her last token", age, issued)
	case x.isStaff() && stated >= mockLifetime+transit:
		w.Fatalf("ann has her group %v after the provider has stated it", stated)
	case !w.login.IsZero() && age >= lifetime-transit && x.status == http.StatusUnauthorized:
		w.login = time.Time{}
		clear(w.cookies)
	case !w.out && !x.isStaff() && (healthy || x.status != http.StatusServiceUnavailable):
		w.Fatalf("ann gets %d with the claims %v; the provider is back: %t", x.status, x.claims, healthy)
	}
}
