// SPDX-License-Identifier: Apache-2.0

package peers

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

// everywhere lists the aspects that differ in many cases, with what the report says about the defaults.
var everywhere = map[string]string{
	"Server":                              "server: envoy",
	"X-Envoy-Upstream-Service-Time":       "x-envoy-upstream-service-time",
	"sent X-Envoy-External-Address":       "x-envoy-external-address",
	"sent X-Envoy-Original-Path":          "x-envoy-original-path",
	"sent X-Envoy-Expected-Rq-Timeout-Ms": "x-envoy-expected-rq-timeout-ms",
}

// TestMeasureConversion follows the manual's move from Envoy Gateway in one cluster, and sends both gateways the same
// requests. The status, each header, the body and what the backend gets must be equal, unless the report says
// otherwise.
func TestMeasureConversion(t *testing.T) {
	if os.Getenv("FLEETGATE_MEASURE") != "1" {
		readCases(t, "192.0.2.1") // fails if a case cannot be read
		t.Skip("make measure runs it: Envoy Gateway takes a quarter of an hour to build")
	}
	m := startBoth(t)
	must(t, m.Apply(t.Context(), echoBackends()))
	m.kubectl("wait", "--for=condition=Ready", "pods", "one", "two", "--timeout=5m")
	cases, manifests := readCases(t, m.kubectl("get", "pod", "two", "-o", "jsonpath={.status.podIP}"))
	must(t, m.Apply(t.Context(), manifests))
	converted, report := filepath.Join(t.TempDir(), "converted.yaml"), filepath.Join(t.TempDir(), "report.json")
	m.fleetgate(2, converted, "convert", "--context", m.Cluster.Name, "--report", report)
	m.kubectl("apply", "--server-side", "-f", converted, "-n", "")
	m.fleetgate(0, os.DevNull, "wait", "-f", converted, "--context", m.Cluster.Name, "--timeout", "5m")
	m.kubectl("wait", "--for=condition=Programmed", "gateways", "--all", "--timeout=5m")
	announced := announcements(t, report)

	requests, different := 0, 0
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			seen := map[string]bool{}
			for _, request := range c.requests {
				theirs, ours := m.send(t, c, c.gateway, request), m.send(t, c, c.gateway+"-fleetgate", request)
				if !strings.HasPrefix(request, theirs["status"]+" ") {
					t.Errorf("%.60s: Envoy Gateway answers %v", request, theirs)
				}
				requests++
				for _, aspect := range differences(theirs, ours) {
					seen[aspect] = true
					if says := cmp.Or(c.differs[aspect], everywhere[aspect]); !announced(c.name, says) &&
						!announced(c.gateway, says) {
						t.Errorf("%.60s: %s was %.200q and is %.200q", request, aspect, theirs[aspect], ours[aspect])
					}
				}
			}
			for aspect := range c.differs {
				if !seen[aspect] {
					t.Errorf("%s does not differ", aspect)
				}
			}
			different += min(1, len(c.differs))
		})
	}
	t.Logf("%d configurations and %d requests; %d configurations differ in more than the defaults", len(cases),
		requests,
		different)
}

// move is a cluster with both gateways.
type move struct {
	install.Kubectl
	t         *testing.T
	program   string
	addresses map[string]string // by Gateway
}

func startBoth(t *testing.T) move {
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "rig")
	options, err := build.Options(ctx, rig.Options{Dir: dir, Clusters: 1, Channel: "experimental"}, os.Stderr)
	must(t, err)
	r, err := rig.Up(ctx, options)
	must(t, err)
	t.Cleanup(func() { must(t, r.Down()) })
	_, _, err = subject.StartLocal(ctx, dir, os.Stderr)
	must(t, err)
	_, err = envoyGateway(ctx, r, os.Stderr, "--set", "config.envoyGateway.extensionApis.enableBackend=true",
		"--set", "config.envoyGateway.extensionApis.enableLua=true")
	must(t, err)
	program, err := build.Command(ctx, "fleetgate", t.TempDir())
	must(t, err)
	return move{install.Kubectl{Rig: r, Cluster: r.Cluster(0), Progress: os.Stderr}, t, program, map[string]string{}}
}

func (m move) kubectl(args ...string) string {
	m.t.Helper()
	out, err := m.Ask(m.t.Context(), append([]string{"-n", caseNamespace}, args...)...)
	must(m.t, err)
	return out
}

// fleetgate runs a command, which must end with an exit code, and writes its output to a file.
func (m move) fleetgate(want int, file string, args ...string) {
	m.t.Helper()
	out, err := os.Create(file)
	must(m.t, err)
	defer out.Close()
	code, err := m.Rig.Run(m.t.Context(), rig.Command{Args: append([]string{m.program}, args...), Stdout: out,
		Stderr: os.Stderr, Env: append(m.Rig.State().Environment(), "KUBECONFIG="+m.Cluster.NodeKubeconfig)})
	if err != nil || code != want {
		m.t.Fatalf("fleetgate %s: exit code %d, %v", args[0], code, err)
	}
}

// announcements returns a function that reports whether the report has a text about the objects of a case, or about
// the defaults.
func announcements(t *testing.T, file string) func(name, text string) bool {
	data, err := os.ReadFile(file)
	must(t, err)
	type finding struct{ Object, Verdict, Message string }
	var report struct{ Findings []finding }
	must(t, json.Unmarshal(data, &report))
	return func(name, text string) bool {
		return text != "" && slices.ContainsFunc(report.Findings, func(f finding) bool {
			return (strings.HasSuffix(f.Object, "/"+name) || strings.HasSuffix(f.Object, "defaults")) &&
				f.Verdict != "exact" && strings.Contains(f.Message, text)
		})
	}
}

// send sends a request of a case to a Gateway, and returns the aspects of the answer.
func (m move) send(t *testing.T, c conversionCase, gateway, line string) map[string]string {
	if m.addresses[gateway] == "" {
		m.addresses[gateway] = m.kubectl("get", "gateway", gateway, "-o", "jsonpath={.status.addresses[0].value}")
	}
	parts := strings.Split(strings.ReplaceAll(line, "$UNIQUE", rand.Text()), " | ")
	first := strings.Fields(parts[0])
	size, _ := strconv.Atoi(first[2][1:]) // POST /2000 has a body of that size
	request, err := http.NewRequest(first[1], "http://"+net.JoinHostPort(m.addresses[gateway], c.port)+first[2],
		bytes.NewReader(make([]byte, size*strings.Count(first[1], "POST"))))
	must(t, err)
	request.Host = c.name + ".test"
	for _, header := range parts[1:] {
		name, value, _ := strings.Cut(header, ": ")
		request.Header.Set(name, value)
	}
	transport := &http.Transport{DialContext: m.Rig.Dial, DisableCompression: true, ResponseHeaderTimeout: time.Minute}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	must(t, err)
	defer response.Body.Close()
	return aspectsOf(t, response)
}

// aspectsOf returns the status, the headers and the body of a response. For one of the echo backends, it returns what
// that got in place of the body.
func aspectsOf(t *testing.T, response *http.Response) map[string]string {
	var reader io.Reader = response.Body
	if response.Header.Get("Content-Encoding") == "gzip" {
		unzipped, err := gzip.NewReader(reader)
		must(t, err)
		reader = unzipped
	}
	body, err := io.ReadAll(reader)
	must(t, err)
	aspects := map[string]string{"status": strconv.Itoa(response.StatusCode), "body": string(body)}
	for name, values := range response.Header {
		aspects[name] = strings.Join(values, ", ")
	}
	var echo struct {
		Path, Host, Method, Pod string
		Headers                 http.Header
	}
	if json.Unmarshal(body, &echo) == nil && echo.Pod != "" {
		aspects["body"], aspects["sent path"] = fmt.Sprint(echo.Pod, " ", echo.Method, " ", echo.Host), echo.Path
		for name, values := range echo.Headers {
			aspects["sent "+name] = strings.Join(values, ", ")
		}
	}
	for _, name := range []string{"Date", "Content-Length", "sent X-Request-Id"} { // these differ between any two
		delete(aspects, name)
	}
	aspects["sent path"], _, _ = strings.Cut(aspects["sent path"], "uuid=")
	return aspects
}

// differences returns the aspects in which two answers differ. Those with different statuses differ in only that.
func differences(a, b map[string]string) []string {
	if a["status"] != b["status"] {
		return []string{"status"}
	}
	all := maps.Clone(a)
	maps.Copy(all, b)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(aspect string) bool { return a[aspect] == b[aspect] })
}
