// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"golang.org/x/tools/txtar"
)

// requestOf parses a request line without a version, headers, and after an empty line a body.
func requestOf(text string) *authv3.CheckRequest {
	head, body, _ := strings.Cut(strings.TrimSpace(text), "\n\n")
	lines := strings.Split(head, "\n")
	method, path, _ := strings.Cut(lines[0], " ")
	if strings.Contains(head, "multipart/") {
		body = strings.ReplaceAll(body+"\n", "\n", "\r\n")
	}
	call := callOf(path, "")
	r := call.Attributes.Request.Http
	r.Method, r.RawBody = method, []byte(body)
	if body == "" && method == "POST" {
		lines = append(lines, "Content-Length: 0")
	}
	for _, line := range lines[1:] {
		name, value, _ := strings.Cut(line, ": ")
		r.HeaderMap.Headers = append(r.HeaderMap.Headers,
			&corev3.HeaderValue{Key: strings.ToLower(name), RawValue: []byte(value)})
	}
	return call
}

// TestRequestsOfApplications logs the share of each file's requests that pass. A request that does not pass has a name
// that ends in "refused by" and the IDs of the rules.
func TestRequestsOfApplications(t *testing.T) {
	s := newServer(RuleFiles{})
	for _, name := range []string{"applications", "lookalikes"} {
		all, passed := must(txtar.ParseFile("testdata/"+name+".txtar")).Files, 0
		for _, c := range all {
			_, want, _ := strings.Cut(c.Name, "refused by ")
			got := s.reason("a", requestOf(string(c.Data)))
			if got != want {
				t.Errorf("%s: the reason is %q", c.Name, got)
			}
			if got == "" {
				passed++
			}
		}
		t.Logf("%s: %d of %d requests pass", name, passed, len(all))
	}
}
