package agent

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/crypto/chacha20poly1305"

	"github.com/fleetgate/fleetgate/translate/login"
)

func TestRefreshWithoutIDToken(t *testing.T) {
	runLogin(t, "the user info has the claim", dialect{noIDToken: true, infoOnly: true}, func(r *loginRig) {
		r.logIn()
		time.Sleep(2 * mockLifetime)
		r.admits("while the user info confirms it", r.get("/app", asScript))
		r.provider.change(func() { clear(r.provider.claims) })
		time.Sleep(due)
		if x := r.get("/app", asScript); x.status != http.StatusOK || x.isStaff() {
			r.Errorf("when the claim has left the user info: %d, %v", x.status, x.claims)
		}
	})
	runLogin(t, "the session has a claim that denies", dialect{noIDToken: true}, func(r *loginRig) {
		r.settings.Session.Denying = r.settings.Session.Claims
		r.provider.fail("userinfo", answering(401, ""))
		r.logIn()
		time.Sleep(due)
		if x := r.get("/app", asScript); !x.isStaff() || x.header.Get("Set-Cookie") == "" {
			r.Errorf("the refresh: %d, %v, %v", x.status, x.claims, x.header)
		}
	})
	for name, age := range map[string]time.Duration{"is valid": due, "has expired": mockLifetime} {
		runLogin(t, "the ID token with the claim "+name, dialect{noIDToken: true}, func(r *loginRig) {
			r.logIn()
			time.Sleep(age)
			if x := r.get("/app", asScript); x.isStaff() != (age < mockLifetime) {
				r.Errorf("the refresh: %d, %v", x.status, x.claims)
			}
			time.Sleep(mockLifetime - age)
			r.answers("when the ID token ends", 401, r.get("/app", asScript))
		})
	}
}

func TestRefusedUserInfo(t *testing.T) {
	runLogin(t, "the ID token suffices", dialect{}, func(r *loginRig) {
		r.settings.Session.Claims = append(r.settings.Session.Claims, []string{"absent"})
		r.provider.fail("userinfo", answering(401, ""))
		r.logIn()
		time.Sleep(mockLifetime)
		r.admits("a refresh", r.get("/app", asScript))
	})
	runLogin(t, "a missing claim may deny", dialect{}, func(r *loginRig) {
		r.settings.Session.Denying = [][]string{{"absent"}}
		r.settings.Session.Claims = append(r.settings.Session.Claims, []string{"absent"})
		r.provider.fail("userinfo", answering(401, ""))
		r.answers("a login", 403, r.browse("/app", asPage))
		r.heal()
		r.logIn()
	})
	runLogin(t, "a missing claim begins to deny", dialect{}, func(r *loginRig) {
		r.settings.Session.Claims = append(r.settings.Session.Claims, []string{"absent"})
		r.provider.fail("userinfo", answering(401, ""))
		r.logIn()
		r.settings.Session.Denying = [][]string{{"absent"}}
		r.answers("the earlier session", 401, r.get("/app", asScript))
	})
	for _, f := range []fault{answering(401, ""), answering(200, `{"sub": "bob", "groups": ["staff"]}`)} {
		runLogin(t, "the session needs it", dialect{infoOnly: true, rotates: true}, func(r *loginRig) {
			r.logIn()
			r.provider.fail("userinfo", f)
			time.Sleep(due)
			r.admits("while the session is valid", r.get("/app", asScript))
			time.Sleep(mockLifetime - due)
			r.answers("after that", 401, r.get("/app", asScript))
		})
	}
}

func TestInvalidIDTokens(t *testing.T) {
	for claim, value := range map[string]any{"iss": "https://other.example", "aud": "other", "exp": 1, "sub": ""} {
		runLogin(t, claim, dialect{}, func(r *loginRig) {
			r.logIn()
			r.provider.change(func() { r.provider.forged = map[string]any{claim: value} })
			time.Sleep(mockLifetime)
			r.answers("a refresh", 401, r.browse("/app", asScript))
			r.answers("a login", 403, r.browse("/app", asPage))
		})
	}
	for name, status := range map[string]int{"a wrong signature": 403, "an unpublished key": 503} {
		runLogin(t, name, dialect{}, func(r *loginRig) {
			other := newMockProvider(dialect{})
			if status == 403 {
				other.key.KeyID = r.provider.key.KeyID
			}
			r.provider.fail("keys", func(req *http.Request, _ func() *http.Response) (*http.Response, error) {
				return other.serve(req), nil
			})
			r.answers("a login", status, r.browse("/app", asPage))
			r.answers("after it", 401, r.get("/app", asScript))
		})
	}
}

// TestTwoProxiesRefresh sends a page's requests to two proxies, with a refresh token that is valid once.
func TestTwoProxiesRefresh(t *testing.T) {
	runLogin(t, "the loser comes back with the winner's cookie", dialect{rotates: true}, func(r *loginRig) {
		r.logIn()
		for range 2 {
			time.Sleep(mockLifetime)
			won := r.send("/app", asScript)
			r.at++
			for range 2 { // the winner's backend is slow
				x := r.answers("the loser", 307, r.get("//app?x=1", asScript))
				if to := x.header.Get("Location"); to != appOrigin+"//app?x=1" || x.elapsed == 0 {
					r.Errorf("the loser is sent to %s after %v", to, x.elapsed)
				}
			}
			r.receive(won)
			r.admits("the repeated request", r.get("/app", asScript))
		}
	})
	for _, keepsCookies := range []bool{true, false} {
		runLogin(t, "the session has ended", dialect{}, func(r *loginRig) {
			r.logIn()
			r.provider.change(func() { r.provider.disabled = true })
			time.Sleep(mockLifetime)
			for range 3 {
				if x := r.answers("at first", 307, r.send("/app", asScript)); keepsCookies {
					r.receive(x)
					r.at++
				}
			}
			r.answers("in the end", 401, r.send("/app", asScript))
		})
	}
}

// TestOldCookieGetsNoSuccessor checks that a copy of old cookies gains nothing once the browser has the new ones.
func TestOldCookieGetsNoSuccessor(t *testing.T) {
	for path, wait := range map[string]time.Duration{"/app": time.Minute, "/out": 0} {
		runLogin(t, path, dialect{rotates: true}, func(r *loginRig) {
			r.logIn()
			copied := maps.Clone(r.cookies)
			time.Sleep(mockLifetime)
			r.admits("the refresh", r.get("/app", asScript))
			r.get(path, asScript)
			time.Sleep(wait)
			r.cookies = copied
			r.answers("the copy", 401, r.browse("/app", asScript))
		})
	}
}

func TestLargeNumbersKeepTheirDigits(t *testing.T) {
	const id = "1311223344556677889"
	for _, infoOnly := range []bool{false, true} {
		runLogin(t, fmt.Sprint("in the user info: ", infoOnly), dialect{infoOnly: infoOnly}, func(r *loginRig) {
			maps.Copy(r.provider.claims, map[string]any{"uid": json.Number(id), "ids": []any{json.Number(id)}, "n": 3})
			for _, name := range []string{"uid", "ids", "n"} {
				r.settings.Session.Claims = append(r.settings.Session.Claims, []string{name})
				r.settings.Headers = append(r.settings.Headers, login.Header{Name: "x-" + name, Claim: []string{name}})
			}
			x := r.browse("/app", asPage)
			list, _ := base64.StdEncoding.DecodeString(x.header.Get("X-Ids"))
			if x.header.Get("X-Uid") != id || string(list) != "["+id+"]" || x.header.Get("X-N") != "3" {
				r.Errorf("the backend gets %v", x.header)
			}
			if x.claims["uid"] != id || x.claims["n"] != 3.0 { // rules and rate limits read these
				r.Errorf("Envoy gets %v", x.claims)
			}
		})
	}
}

// releasedSession is a session as the last release reads and writes it.
type releasedSession struct {
	Subject      string         `json:"sub"`
	Claims       map[string]any `json:"claims"`
	Renew        int64          `json:"renew"`
	Expiry       int64          `json:"expiry"`
	RefreshToken string         `json:"refresh,omitempty"`
}

// rewriteAsReleased reads and writes the browser's session as an agent of the last release does.
func (r *loginRig) rewriteAsReleased() (s releasedSession) {
	const name = "__Host-fleetgate-87bf3caf70ce-s0"
	aead, _ := chacha20poly1305.NewX(make([]byte, 32))
	binding := fmt.Appendf(nil, `s https "app.example" ["openid"] %q false`, r.settings.Session.Claims)
	sealed, _ := base64.RawURLEncoding.DecodeString(r.cookies[name])
	if len(sealed) < aead.NonceSize() {
		r.Fatalf("the cookies have other names: %v", r.cookies)
	}
	nonce := sealed[:aead.NonceSize()]
	plain, err := aead.Open(nil, nonce, sealed[len(nonce):], binding)
	if err != nil || json.Unmarshal(plain, &s) != nil {
		r.Fatalf("the last release cannot read the session %s: %v", plain, err)
	}
	plain, _ = json.Marshal(s)
	r.cookies[name] = base64.RawURLEncoding.EncodeToString(aead.Seal(nonce, nonce, plain, binding))
	return s
}

func TestSessionsDuringARollout(t *testing.T) {
	runLogin(t, "an outage", dialect{rotates: true, infoOnly: true}, func(r *loginRig) {
		r.settings.Seconds = int64((mockLifetime + due).Seconds())
		r.logIn()
		first := r.rewriteAsReleased()
		r.provider.fail("userinfo", outages["503"])
		time.Sleep(due)
		r.admits("the old session", r.get("/app", asScript))
		s := r.rewriteAsReleased()
		if s.RefreshToken == first.RefreshToken || s.Renew != first.Renew || s.Expiry != first.Expiry {
			r.Errorf("after half a refresh, %+v has become %+v", first, s)
		}
		time.Sleep(mockLifetime - due)
		r.heal()
		r.admits("the refresh", r.get("/app", asScript))
		time.Sleep(due)
		r.answers("when its lifetime has passed since it was issued", 401, r.get("/app", asScript))
	})
	runLogin(t, "a claim of the ID token", dialect{noIDToken: true}, func(r *loginRig) {
		r.logIn()
		r.rewriteAsReleased()
		time.Sleep(due)
		r.admits("the refresh", r.get("/app", asScript))
		time.Sleep(mockLifetime - due)
		r.answers("when the old session ends", 401, r.get("/app", asScript))
	})
	runLogin(t, "a rounded number", dialect{}, func(r *loginRig) {
		r.provider.claims["uid"] = json.Number("1311223344556677889")
		r.settings.Session.Claims = append(r.settings.Session.Claims, []string{"uid"})
		r.settings.Headers = []login.Header{{Name: "x-uid", Claim: []string{"uid"}}}
		r.logIn()
		r.rewriteAsReleased()
		x := r.get("/app", asScript)
		r.admits("the old session", x)
		if x.header.Get("X-Uid") != "" || x.claims["uid"] != nil {
			r.Errorf("the user has become %q and %v", x.header.Get("X-Uid"), x.claims["uid"])
		}
	})
}

func TestLargeIDToken(t *testing.T) {
	for logout, required := range map[string]bool{"/logout": false, "/oauth2/default/v1/logout": true} {
		for _, size := range []int{500, 8000} {
			runLogin(t, fmt.Sprint(size, logout), dialect{logout: "https://id.example" + logout}, func(r *loginRig) {
				r.provider.claims["unread"] = strings.Repeat("x", size)
				r.logIn()
				cookies, to := len(fmt.Sprint(r.cookies)), r.get("/out", asPage).header.Get("Location")
				kept := required || size < 1000
				if strings.Contains(to, "id_token_hint=") != kept || !strings.Contains(to, "client_id=web") ||
					!kept && cookies > 1000 {
					r.Errorf("the cookies have %d bytes, and the logout leads to %.100s", cookies, to)
				}
			})
		}
	}
}
