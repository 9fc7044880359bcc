// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	crstests "github.com/corazawaf/coraza-coreruleset/v4/tests"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
)

// ruleSetCase is a stage of a test of the Core Rule Set, in the format of its runner go-ftw.
type ruleSetCase struct {
	name  string
	Input struct {
		Method, URI, Data string
		Version           *string
		Headers           map[string]string
		Autocomplete      *bool  `json:"autocomplete_headers"`
		Encoded           []byte `json:"encoded_request"`
	}
	Output struct {
		Status int
		Log    struct {
			Expected   []int  `json:"expect_ids"`
			Unexpected []int  `json:"no_expect_ids"`
			Match      string `json:"match_regex"`
			NoMatch    string `json:"no_match_regex"`
		}
	}
}

// ruleSetCases reads the tests of requests from the rule set's module. A few expect a text in ModSecurity's log, and
// are taken to expect their file's rule.
func (r *rig) ruleSetCases() (out []ruleSetCase) {
	files, err := fs.Glob(crstests.FS, "REQUEST-*/*.y*ml")
	r.must(err)
	for _, name := range files {
		var file struct {
			Rule  int `json:"rule_id"`
			Tests []struct {
				ID     int `json:"test_id"`
				Stages []ruleSetCase
			}
		}
		text, err := crstests.FS.ReadFile(name)
		r.must(cmp.Or(err, yaml.Unmarshal(text, &file)))
		for _, test := range file.Tests {
			for _, c := range test.Stages {
				if log := &c.Output.Log; log.Match != "" {
					log.Expected = append(log.Expected, file.Rule)
				} else if log.NoMatch != "" {
					log.Unexpected = append(log.Unexpected, file.Rule)
				}
				c.name = fmt.Sprint(file.Rule, "-", test.ID)
				out = append(out, c)
			}
		}
	}
	return out
}

var repeatTemplate = regexp.MustCompile(`\{\{ "(.)" \| repeat (\d+) \}\}`)

// request returns the bytes to send. It completes headers and line ends, unless the case forbids that.
func (c ruleSetCase) request() string {
	in := c.Input
	if in.Encoded != nil {
		return string(in.Encoded)
	}
	head := fmt.Sprintf("%s %s %s\r\n", cmp.Or(in.Method, "GET"), cmp.Or(in.URI, "/"),
		*cmp.Or(in.Version, new("HTTP/1.1")))
	has := http.Header{}
	for _, name := range slices.Sorted(maps.Keys(in.Headers)) {
		head += name + ": " + in.Headers[name] + "\r\n"
		has.Add(name, in.Headers[name])
	}
	body := repeatTemplate.ReplaceAllStringFunc(in.Data, func(call string) string {
		parts := repeatTemplate.FindStringSubmatch(call)
		n, _ := strconv.Atoi(parts[2])
		return strings.Repeat(parts[1], n)
	})
	if in.Autocomplete != nil && !*in.Autocomplete {
		return head + "\r\n" + body
	}
	if body != "" && has["Content-Type"] == nil {
		head += asForm + "\r\n"
	}
	if strings.Contains(has.Get("Content-Type"), "multipart/") {
		body = strings.NewReplacer("\r\n", "\r\n", "\n", "\r\n").Replace(body)
	}
	if has["Content-Length"] == nil && (body != "" || in.Method == "POST") {
		head += fmt.Sprint("Content-Length: ", len(body), "\r\n")
	}
	return head + "\r\n" + body
}

// passes reports whether the rules that have matched are right. A case that expects only 400 tests the web server, and
// so must not reach the firewall.
func (c ruleSetCase) passes(logged string) bool {
	matched := func(id int) bool { return regexp.MustCompile(fmt.Sprintf(`[[ ]%d [A-Z_]+:`, id)).MatchString(logged) }
	return c.Output.Status < 400 && !slices.ContainsFunc(c.Output.Log.Unexpected, matched) &&
		!slices.ContainsFunc(c.Output.Log.Expected, func(id int) bool { return !matched(id) })
}

// rawStatus sends bytes on a new connection, and returns the final status, or 0 if there is none.
func (r *rig) rawStatus(from netip.Addr, request string) int {
	conn, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: from.AsSlice()}}).Dial("tcp", r.edgeAddress())
	r.must(err)
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(15 * time.Second))
	io.WriteString(conn, request)
	for answers := bufio.NewReader(conn); ; {
		resp, err := http.ReadResponse(answers, nil)
		if err != nil {
			return 0
		}
		if resp.StatusCode != http.StatusContinue {
			return resp.StatusCode
		}
	}
}

// knownRuleSetFailures returns the reason for each case that is known to fail.
func (r *rig) knownRuleSetFailures() map[string]string {
	var byReason map[string][]string
	text, err := os.ReadFile("testdata/firewall/ruleset-failures.yaml")
	r.must(cmp.Or(err, yaml.Unmarshal(text, &byReason)))
	out := map[string]string{}
	for reason, names := range byReason {
		for _, name := range names {
			out[name] = reason
		}
	}
	return out
}

// unchangedRequests is a Gateway that keeps double slashes and headers with underscores, which seven cases need.
const unchangedRequests = `---
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: edge}
spec: {path: {disableMergeSlashes: true}, headers: {withUnderscoresAction: Allow}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  listeners: [{name: http, port: $PORT, protocol: HTTP}]
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: edge}}
`

// TestMeasureFirewallRuleSet sends the Core Rule Set's own tests through Envoy. The short form sends every 16th.
func TestMeasureFirewallRuleSet(t *testing.T) {
	t.Parallel()
	f := startFirewall(t, firewall.RuleFiles{Before: []string{"testdata/firewall/ruleset-before.conf"},
		After: []string{"testdata/firewall/ruleset-after.conf"}})
	r := start(t, f.service+unchangedRequests+
		strings.Replace(protected("a", inspected("maxBody: 128Ki")), "hostnames: [a.example],", "", 1))
	known, client := r.knownRuleSetFailures(), netip.MustParseAddr("127.1.0.0")
	reached, passed, byEnvoy := 0, 0, map[int]int{}
	for group := range slices.Chunk(r.ruleSetCases(), size(1, 16)) {
		c := group[0]
		client = client.Next() // A case may smuggle a second request, which is logged during the next case.
		status := r.rawStatus(client, c.request())
		line := regexp.MustCompile(" client=" + client.String() + " .*? matches=(.*)").FindStringSubmatch(f.takeLog())
		if line == nil {
			byEnvoy[status]++
			if status/100 == 2 || status == http.StatusServiceUnavailable {
				t.Errorf("%s gets %d without a verdict of the firewall", c.name, status)
			}
			continue
		}
		reached++
		ok := c.passes(line[1])
		if ok {
			passed++
		}
		if ok != (known[c.name] == "") {
			t.Errorf("%s: passes = %t; want %v, got %s for %.700q", c.name, ok, c.Output, line[1], c.request())
		}
	}
	t.Logf("%d of %d cases that reach the firewall pass; Envoy answers the others: %v", passed, reached, byEnvoy)
	if reached < size(4400, 270) || measuring() && passed*100 < reached*99 {
		t.Error("too few cases reach the firewall, or fewer than 99% of them pass")
	}
}
