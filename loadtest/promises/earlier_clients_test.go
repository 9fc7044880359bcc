// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"bufio"
	"crypto/ed25519"
	_ "embed"
	"encoding/base64"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

var clientsSeed = flag.Uint64("clients.seed", 1, "the seed of TestMeasureEarlierClients")

//go:embed testdata/clients.txt
var recordedHeads string

// rightRefusals are the requests that an earlier release admitted and that must now be refused, keyed by the bypass
// that the refusal prevents.
var rightRefusals = map[string]*regexp.Regexp{
	"a backend takes patch for PATCH, whose rule the request has missed": regexp.MustCompile(
		`^patch .*\r\nhost: methods\.`),
	"a backend reads the other of two different tokens in one header": regexp.MustCompile(
		`(?s)authorization: Bearer \S+\.\S+\r\n.*authorization: Bearer \S+\.`),
}

// A login is the hostname of a route, its policy, and the places in which its clients send a credential.
type login struct {
	host, policy string
	places       []string // a header's line up to the value, or ?NAME=
}

const (
	jwtOf      = "authentication: {jwt: {issuer: id, keys: {configMapRef: {name: keys}}%s}}"
	inHeader   = "authorization: Bearer "
	everywhere = ", from: [{header: Authorization, prefix: 'Bearer '}, {cookie: session}, {query: access_token}]"
	keysOf     = "authentication: {apiKey: {secretRef: {name: keys}, forwardCredentials: true%s}}"
)

var logins = []login{
	{"open", "", nil},
	{"methods", "", nil},
	{"rules", "rules: [{action: Deny, match: {methods: [DELETE]}}, {action: Allow}]", nil},
	{"jwt", fmt.Sprintf(jwtOf, ""), []string{inHeader}},
	{"places", fmt.Sprintf(jwtOf, everywhere), []string{inHeader, "cookie: session=", "?access_token="}},
	{"optional", fmt.Sprintf(jwtOf, everywhere+", optional: true"), []string{inHeader, "cookie: session="}},
	{"socket", fmt.Sprintf(jwtOf, ", from: [{header: Sec-WebSocket-Protocol, prefix: bearer.}]"),
		[]string{"sec-websocket-protocol: bearer."}},
	{"key", fmt.Sprintf(keysOf, ""), []string{"x-api-key: ", inHeader}},
	{"keys", fmt.Sprintf(keysOf, ", from: [{header: X-Key}, {cookie: key}, {query: key}]"),
		[]string{"x-key: ", "cookie: key=", "?key="}},
}

// neighbours are headers that other parts of a client add.
var neighbours = []string{"authorization: Basic YW5uOnNlY3JldA==", "cookie: session_id=1.2.3; lang=en",
	`authorization: Signature keyId="https://social.example-instance.org/users/kim#key",signature="c2ln"`,
	"sec-websocket-protocol: chat", "x-requested-with: XMLHttpRequest"}

var signingKey = ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))

// credential returns one of a user's valid credentials, of which a client may hold an older and a newer one.
func (l login) credential(age int) string {
	if strings.HasPrefix(l.host, "key") {
		return fmt.Sprint("0123456789abcdef-", age)
	}
	encode := base64.RawURLEncoding.EncodeToString
	signed := encode([]byte(`{"alg":"EdDSA"}`)) + "." +
		encode(fmt.Appendf(nil, `{"iss":"id","sub":"ann","exp":%d}`, 1<<32-age))
	return signed + "." + encode(ed25519.Sign(signingKey, []byte(signed)))
}

func loginManifests() string {
	out := fmt.Sprintf(`{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: envoy},
  spec: {controllerName: fleetgate.io/gatewayclass-controller}}
---
{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: edge},
  spec: {gatewayClassName: envoy, listeners: [{name: http, port: PORT, protocol: HTTP}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {selector: {app: web}, ports: [{port: 80}]}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}},
    spec: {containers: [{name: web, image: web, ports: [{containerPort: 80}]}]}}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: keys}, stringData: {new: 0123456789abcdef-0, old: 0123456789abcdef-1}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: keys},
  data: {jwks: '{"keys":[{"kty":"OKP","crv":"Ed25519","x":%q}]}'}}
`, base64.RawURLEncoding.EncodeToString(signingKey.Public().(ed25519.PublicKey)))
	for _, l := range logins {
		rules := "{backendRefs: [{name: web, port: 80}]}"
		if l.host == "methods" {
			rules += ", {matches: [{method: PATCH}, {method: POST}], backendRefs: [{name: web, port: 80}]}"
		}
		out += fmt.Sprintf("---\n{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute, metadata: {name: %s}, "+
			"spec: {parentRefs: [{name: edge}], hostnames: [%[1]s.example], rules: [%s]}}\n", l.host, rules)
		if l.policy != "" {
			out += fmt.Sprintf("---\n{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: {name: %s}, "+
				"spec: {%s, targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: %[1]s}]}}\n",
				l.host, l.policy)
		}
	}
	return out
}

func anyOf[T any](r *rand.Rand, all ...T) T { return all[r.IntN(len(all))] }

// drawRequest returns a recorded request for some route, with up to two credentials and two other headers.
func drawRequest(r *rand.Rand) string {
	heads := strings.Split(strings.TrimSpace(recordedHeads), "\n\n")[1:]
	lines, l := strings.Split(anyOf(r, heads...), "\n"), anyOf(r, logins...)
	first, more := strings.Fields(lines[0]), []string(nil)
	for range anyOf(r, 0, 0, 1, 2) {
		more = append(more, anyOf(r, neighbours...))
	}
	for range min(len(l.places)*2, anyOf(r, 0, 1, 1, 1, 2, 2)) {
		if text := anyOf(r, l.places...) + l.credential(r.IntN(2)); text[0] != '?' {
			more = append(more, text)
		} else if strings.Contains(first[1], "?") {
			first[1] += "&" + text[1:]
		} else {
			first[1] += text
		}
	}
	r.Shuffle(len(more), func(i, j int) { more[i], more[j] = more[j], more[i] })
	lines = append(lines[1:], more...)
	for name, separator := range map[string]string{"cookie: ": "; ", "sec-websocket-protocol: ": ", "} {
		var values []string // Clients send these in one line.
		lines = slices.DeleteFunc(lines, func(line string) bool {
			is := strings.HasPrefix(strings.ToLower(line), name)
			if is {
				values = append(values, line[len(name):])
			}
			return is
		})
		if values != nil {
			lines = append(lines, name+strings.Join(values, separator))
		}
	}
	head := strings.Join(first, " ") + "\r\nhost: " + l.host + ".example" + anyOf(r, "", "", ":8080", ".") + "\r\n" +
		strings.Join(lines, "\r\n") + "\r\n\r\n"
	length := 0
	if found := contentLength.FindStringSubmatch(head); found != nil {
		length, _ = strconv.Atoi(found[1])
	}
	return head + strings.Repeat("a", length)
}

var contentLength = regexp.MustCompile(`(?i)content-length: (\d+)`)

// admits reports whether a request reaches a pod, and returns the response.
func (r *rig) admits(request string) (bool, string) {
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", r.port))
	if err != nil {
		r.t.Fatal(err)
	}
	defer conn.Close()
	conn.(*net.TCPConn).SetLinger(0) // Many are closed, and their ports must be free again.
	conn.SetDeadline(time.Now().Add(sayWithin))
	io.WriteString(conn, request)
	resp, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: strings.Fields(request)[0]})
	if err != nil {
		r.t.Fatalf("%v:\n%s", err, request)
	}
	body, _ := io.ReadAll(resp.Body)
	return resp.Header.Get("x-pod") != "", fmt.Sprintf("%d %.100s", resp.StatusCode, body)
}

// TestMeasureEarlierClients sends the same requests to v0.4.0, v0.6.0 and this build, and in make measure also to
// v0.5.0. What a release admitted must still pass, unless rightRefusals has it.
func TestMeasureEarlierClients(t *testing.T) {
	long(t)
	manifests, earlier := map[string]string{"all.yaml": loginManifests()}, map[string]*rig{}
	releases := []string{"d03a56da", "942debe7"}
	if full {
		releases = append(releases, "00d7cd83")
	}
	for _, commit := range releases {
		program, err := kubebuild.EarlierProgram(t.Context(), commit, os.Stderr)
		if err != nil {
			t.Fatal(err)
		}
		earlier[commit] = startProgram(t, program, 2, manifests, "--replicas", "1")
	}
	today := start(t, manifests, "--replicas", "1")
	for _, r := range append(slices.Collect(maps.Values(earlier)), today) {
		for _, l := range logins {
			request := "GET / HTTP/1.1\r\nhost: " + l.host + ".example\r\n" +
				append(slices.Clip(l.places), "x-none: ")[0] + l.credential(0) + "\r\n\r\n"
			passed := 0
			r.until(l.host+" admits a client at both Envoys", soon, func() bool {
				if ok, _ := r.admits(request); ok {
					passed++
				} else {
					passed = 0
				}
				return passed == 8
			})
		}
	}
	random, counts := rand.New(rand.NewPCG(*clientsSeed, 0)), map[string]int{}
	for range times(20000) {
		request := drawRequest(random)
		counts["requests"]++
		admitted, answer := today.admits(request)
		if admitted {
			counts["admitted"]++
			continue
		}
		for commit, r := range earlier {
			if was, _ := r.admits(request); !was {
				continue
			}
			why := "wrongly refused"
			for bypass, pattern := range rightRefusals {
				if pattern.MatchString(request) {
					why = bypass
				}
			}
			counts[why]++
			if why == "wrongly refused" && counts[why] <= 40 {
				t.Errorf("%s admits this, which now gets %s\n%s", commit, answer, request)
			}
		}
	}
	t.Log(counts)
	if counts["admitted"]*3 < counts["requests"] {
		t.Error("too few requests are admitted")
	}
}
