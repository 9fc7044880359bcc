// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// hostReplica returns the address of a leader with hostnames in DNS. It sends the body of each pruning to a channel.
func hostReplica(t *testing.T, pruned chan<- string) string {
	const unused = `{"hostnames":["a.example","b.example"]}`
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		switch req.URL.Path {
		case "/v1/view":
			fmt.Fprintf(w, `{"apiVersion": %q, "leader": "a"}`, api.Version)
		case api.DryRunPath("/v1/hosts/prune"):
			fmt.Fprint(w, `{"kind": "DryRun", "answer": `+unused+`}`)
		case "/v1/hosts/prune":
			body, _ := io.ReadAll(req.Body)
			pruned <- string(body)
			fmt.Fprint(w, unused)
		case "/v1/hosts":
			fmt.Fprint(w, map[string]string{"": `{"items": [{"hostname": "a.example"}], "continue": "a.example"}`,
				"a.example": `{"items": [{"hostname": "b.example"}]}`}[req.URL.Query().Get("continue")])
		case "/v1/host":
			fmt.Fprint(w, `{"found": true, "hostname": "*.example", "dns": {"state": "NotInZone",
				"targets": ["192.0.2.1"], "answer": {"targets": ["198.51.100.1"]}}, "gateways": [{"cluster": "eu",
				"namespace": "shop", "name": "edge", "drained": 100, "reason": "Drained", "message": "it is \u001b[2Jout",
				"addresses": [{"address": "192.0.2.2", "probe": "Dead"}], "rates": {"proxies": {"total": 2}}}]}`)
		}
	}))
	t.Cleanup(s.Close)
	return s.URL
}

func TestHostCommands(t *testing.T) {
	pruned := make(chan string, 1)
	server := hostReplica(t, pruned)
	for _, c := range []struct {
		args   string
		code   int
		says   []string
		prunes bool
	}{
		{args: "list -o name", says: []string{"a.example b.example"}},
		{args: "show www.example --measure 1ms", says: []string{"is served as *.example",
			"the name servers answer 198.51.100.1", "eu/shop/edge 100% 0/0 Drained 192.0.2.2 false Dead",
			"eu/shop/edge 0/2 - - - - -"}},
		{args: "show a*.example", code: 64, says: []string{"want a hostname"}},
		{args: "prune --dry-run", says: []string{"b.example", "2 unused hostnames (dry run"}},
		{args: "prune", code: 64, says: []string{"--yes"}},
		{args: "prune --yes", says: []string{"records of 2 hostnames"}, prunes: true},
	} {
		code, out, errs := runHere(t, append([]string{"--server", server, "host"}, strings.Fields(c.args)...)...)
		said := strings.Join(strings.Fields(out+errs), " ")
		for _, want := range c.says {
			if code != c.code || !strings.Contains(said, want) || strings.Contains(said, "\x1b") {
				t.Errorf("host %s exits with %d, want %d and %q:\n%s%s", c.args, code, c.code, want, out, errs)
			}
		}
		if (len(pruned) > 0) != c.prunes || c.prunes && !strings.Contains(<-pruned, `["a.example","b.example"]`) {
			t.Errorf("host %s: want pruning of the listed hostnames to be %t", c.args, c.prunes)
		}
	}
}
