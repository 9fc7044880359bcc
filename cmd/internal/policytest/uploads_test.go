package policytest

import (
	"fmt"
	"net/http"
	"testing"
)

// TestUploadIsRefusedBeforeItsBody if the client asks first, as the manual advises.
func TestUploadIsRefusedBeforeItsBody(t *testing.T) {
	t.Parallel()
	r := start(t, route("login")+route("small")+route("limited")+opaqueSecret("users", "auth", staffFile)+
		policy("AccessPolicy", "login", "HTTPRoute/login", byPassword)+
		policy("AccessPolicy", "limited", "HTTPRoute/limited", "rateLimits: [{requests: 1, per: Day}]")+
		tuning("small", "HTTPRoute/small", "maxRequestBody: 1Mi"), withAgent)
	r.becomes("401", "GET login.example/")
	r.becomes("429", "GET limited.example/")
	for host, want := range map[string]int{"login": 401, "small": 413, "limited": 429} {
		c := r.rawClient(r.port)
		fmt.Fprintf(c, "PUT / HTTP/1.1\r\nHost: %s.example\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n",
			host, 64<<20)
		resp, err := http.ReadResponse(c.in, nil)
		r.must(err)
		if resp.StatusCode != want {
			t.Errorf("%s: want %d, got %d", host, want, resp.StatusCode)
		}
	}
}
