package policytest

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

// TestBackendGetsAllLinesOfAServersHeader, and none of the client's.
func TestBackendGetsAllLinesOfAServersHeader(t *testing.T) {
	t.Parallel()
	for level, want := range map[int]string{format.Proven: "|> x-groups: admins\n|> cookie: b=2\n",
		format.Newest: "|> x-groups: staff,admins\n|> cookie: a=1; b=2\n"} {
		r := start(t, route("forward"), atLevel(level))
		r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header()["X-Groups"], w.Header()["Cookie"] = []string{"staff", "admins"}, []string{"a=1", "b=2"}
			w.Header()["Set-Cookie"] = []string{"c=3", "d=4"}
		})) + externalAuth("filter", "allowedResponseHeaders: [X-Groups, Cookie]") +
			policy("AccessPolicy", "forward", "HTTPRoute/forward", "authentication: {forward: "+
				"{backendRef: {name: auth, port: 80}, responseHeaders: [X-Groups, Cookie]}}"))
		r.becomes("200|> x-groups", "GET filter.example/")
		r.answers("200"+want, "GET filter.example/", "x-groups: root")
		r.answers("200"+want, "GET forward.example/", "x-groups: root")
		resp, err := transport.RoundTrip(r.request("GET forward.example/", ""))
		r.must(err)
		resp.Body.Close()
		if len(resp.Header["Set-Cookie"]) != 2 {
			t.Errorf("level %d: the client gets the cookies %q", level, resp.Header["Set-Cookie"])
		}
	}
}

// TestServerMayAnswerWithManyHeaders, as many as a backend.
func TestServerMayAnswerWithManyHeaders(t *testing.T) {
	t.Parallel()
	r := start(t, route("forward"))
	r.apply(r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		for i := 0; i < 300 && req.URL.Path != "/ready"; i++ {
			w.Header().Set(fmt.Sprint("X-", i), "a")
		}
		if req.Header.Get("Authorization") == "" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	})) + externalAuth("filter", "") + policy("AccessPolicy", "forward", "HTTPRoute/forward", askAuth))
	r.becomes("401", "GET filter.example/ready")
	for _, host := range []string{"forward", "filter"} {
		r.answers("200", "GET "+host+".example/", "authorization: a")
		r.answers("401|x-299: a", "GET "+host+".example/")
	}
}
