package agent

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"
)

// TestLoginBehindServiceWorker checks a browser whose requests for pages are all made by a script.
func TestLoginBehindServiceWorker(t *testing.T) {
	const asWorker = "same-origin"
	runLogin(t, "", dialect{}, func(r *loginRig) {
		const path = `/app?q="><script>&r=%2F`
		page := r.answers("the page", 401, r.get(path, asWorker))
		if strings.Contains(page.body, "<script") || !strings.HasPrefix(page.header.Get("Content-Type"), "text/html") {
			r.Errorf("the page is %s with %v", page.body, page.header)
		}
		if x := r.get(path, asScript); strings.Contains(x.body, "<") {
			r.Errorf("a script gets %s", x.body)
		}
		x := r.browse(page.link(), asWorker)
		r.admits("the link", x)
		if x.path != path {
			r.Errorf("the link leads to %s", x.path)
		}
	})
}

func TestLoginReturnsOnlyToItsHost(t *testing.T) {
	for path, want := range map[string]string{"//other.example": "//other.example", "@other.example": "/",
		"https://other.example": "/", "/a\r\nset-cookie: x": "/", "/a\xff": "/a", "/back?return=/back": "/"} {
		runLogin(t, "", dialect{}, func(r *loginRig) {
			x := r.get(r.callback("/back?return="+url.QueryEscape(path)), asPage)
			if to := x.header.Get("Location"); to != appOrigin+want {
				r.Errorf("%q leads to %q", path, to)
			}
		})
	}
}

func TestBackButtonAfterLogin(t *testing.T) {
	for path, want := range map[string]string{"/app?x=1": "/app?x=1", "/app?" + strings.Repeat("x", 300): "/app"} {
		runLogin(t, "", dialect{}, func(r *loginRig) {
			callback := r.callback(path)
			r.admits("the login", r.browse(callback, asPage))
			for range 2 {
				if x := r.browse(callback, asPage); !x.isStaff() || x.path != want || r.provider.logins != 1 {
					r.Errorf("got %d at %s after %d logins", x.status, x.path, r.provider.logins)
				}
				time.Sleep(mockLifetime)
			}
			r.get("/out", asPage)
			r.answers("without a session", 400, r.get(callback, asPage))
		})
	}
}

func TestErrorsOfProvidersAreLogged(t *testing.T) {
	runLogin(t, "in the callback", dialect{}, func(r *loginRig) {
		text := url.QueryEscape("Unknown scope <b>groups\nlevel=ERROR")
		callback := strings.Replace(r.callback("/app"), "code=", "error=invalid_scope&error_description="+text+"&x=", 1)
		x, log := r.answers("the callback", 403, r.get(callback, asPage)), r.log()
		if !strings.Contains(log, "invalid_scope: Unknown scope") || strings.Count(log, "\n") != 1 ||
			strings.Contains(x.body, "<b>") {
			r.Errorf("the page is %s", x.body)
		}
	})
	runLogin(t, "at the token endpoint", dialect{}, func(r *loginRig) {
		r.provider.fail("token", func(req *http.Request, _ func() *http.Response) (*http.Response, error) {
			return respond(401, `{"error": "invalid_client", "error_description": "Expired: `+mockSecret+` for `+
				req.PostForm.Get("code")+`"}`), nil
		})
		r.answers("the login", 403, r.browse("/app", asPage))
		if !strings.Contains(r.log(), "invalid_client: Expired: ... for ...") {
			r.Error("the log lacks the description")
		}
	})
}

func TestMissingRefreshTokenIsLoggedOnce(t *testing.T) {
	for scope, want := range map[string]int{"offline_access": 1, "email": 0} {
		runLogin(t, scope, dialect{offline: func(url.Values) bool { return false }}, func(r *loginRig) {
			r.settings.Session.Scopes = []string{scope, "openid"}
			for range 2 {
				r.logIn()
				time.Sleep(mockLifetime)
			}
			if n := strings.Count(r.log(), "no refresh token"); n != want {
				r.Errorf("%d warnings", n)
			}
		})
	}
}

func TestDiscoveryChecksTheIssuer(t *testing.T) {
	for issuer, status := range map[string]int{"https://id.example/a": 200, "https://id.example/a/": 200,
		"https://id.example/b": 503} {
		runLogin(t, "", dialect{issuer: "https://id.example/a/"}, func(r *loginRig) {
			r.issuer = issuer
			r.answers(issuer, status, r.browse("/app", asPage))
		})
	}
}
