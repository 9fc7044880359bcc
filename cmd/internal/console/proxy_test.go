package console

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestProxyReadsOnlyForItsOwnPage(t *testing.T) {
	for _, c := range []struct {
		what, method, target, host, secret, header, value string
		want                                              int
	}{
		{what: "the console", target: "/v1/search?q=a.example", secret: "open", want: 200},
		{what: "no secret", target: "/v1/overview", want: 401},
		{what: "a part of the secret", target: "/v1/overview", secret: "ope", want: 401},
		{what: "a change", method: "POST", target: "/v1/view", secret: "open", want: 405},
		{what: "a rollback", method: "POST", target: "/v1/rollback", secret: "open", want: 404},
		{what: "a page that the console does not read", target: "/v1/keys", secret: "open", want: 404},
		{what: "a path that leads there", target: "/v1/view/..%2Fkeys", secret: "open", want: 404},
		{what: "another origin", target: "/v1/view", secret: "open", header: "Origin", value: "http://127.0.0.1:80",
			want: 403},
		{what: "another port", target: "/ui/", header: "Sec-Fetch-Site", value: "same-site", want: 403},
		{what: "DNS rebinding", target: "/v1/view", host: "other.example:9900", secret: "open", want: 403},
	} {
		var read []string
		p := Proxy{Secret: "open", Read: func(_ context.Context, page string, into any) error {
			read = append(read, page)
			return json.Unmarshal([]byte(`{}`), into)
		}}
		req := httptest.NewRequestWithContext(t.Context(), cmp.Or(c.method, http.MethodGet), c.target, nil)
		req.Host = cmp.Or(c.host, "127.0.0.1:9900")
		req.Header.Set("Fleetgate-Secret", c.secret)
		if c.header != "" {
			req.Header.Set(c.header, c.value)
		}
		w := httptest.NewRecorder()
		p.Handler().ServeHTTP(w, req)
		if want := map[bool]string{true: c.target}[c.want == 200]; w.Code != c.want || strings.Join(read, " ") != want {
			t.Errorf("%s: status %d, want %d; read %q", c.what, w.Code, c.want, read)
		}
	}
}

func TestFilesHaveAStrictPolicy(t *testing.T) {
	for target, kind := range map[string]string{"/ui/": "text/html", "/ui/main.js": "javascript"} {
		w := httptest.NewRecorder()
		Files().ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, nil))
		policy := w.Header().Get("Content-Security-Policy")
		if w.Code != http.StatusOK || !strings.Contains(w.Header().Get("Content-Type"), kind) ||
			!strings.Contains(policy, "default-src 'none'") || strings.Contains(policy, "unsafe") {
			t.Errorf("%s: status %d, headers %v", target, w.Code, w.Header())
		}
	}
}
