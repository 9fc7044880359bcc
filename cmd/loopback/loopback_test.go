package loopback

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

// TestWebPagesAreRejected: a web page in the operator's browser can send requests to loopback, even under its
// own name if that was made to resolve to it.
func TestWebPagesAreRejected(t *testing.T) {
	h := RejectWebPages(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	for _, c := range []struct {
		what, host, header, value string
		want                      int
	}{
		{"a command line", "127.0.0.1:9901", "", "", 200},
		{"a command line by name", "localhost:9901", "", "", 200},
		{"a command line by IPv6", "[::1]:9901", "", "", 200},
		{"somebody who types the address", "localhost:9901", "Sec-Fetch-Site", "none", 200},
		{"a page of the server itself", "127.0.0.1:9901", "Origin", "http://127.0.0.1:9901", 200},
		{"a page of another port", "127.0.0.1:9901", "Origin", "http://127.0.0.1:8080", 403},
		{"a rebound page of its own origin", "evil.example:9901", "Origin", "http://evil.example:9901", 403},
		{"a page that fetches", "127.0.0.1:9901", "Origin", "https://evil.example", 403},
		{"a page without an origin", "127.0.0.1:9901", "Origin", "null", 403},
		{"an image in a page", "127.0.0.1:9901", "Sec-Fetch-Site", "cross-site", 403},
		{"DNS rebinding", "evil.example:9901", "", "", 403},
		{"DNS rebinding with a name that begins well", "127.0.0.1.evil.example", "", "", 403},
		{"no host", "", "", "", 403},
	} {
		req := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/v1/view", nil)
		req.Host = c.host
		if c.header != "" {
			req.Header.Set(c.header, c.value)
		}
		w := httptest.NewRecorder()
		if h.ServeHTTP(w, req); w.Code != c.want || w.Header().Get("Access-Control-Allow-Origin") != "" {
			t.Errorf("%s: %d, want %d", c.what, w.Code, c.want)
		}
	}
}
