// SPDX-License-Identifier: Apache-2.0

package keycloak

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// gateway is fleetgate dev with two Envoys on one HTTPS port.
type gateway struct {
	t            *testing.T
	program, dir string
	port         int
	manifest     string // the manual's example, with all edits so far
}

func startGateway(t *testing.T, cert certs.Pair, manifest string) *gateway {
	dir, err := os.MkdirTemp("", "sso") // The path of t.TempDir is too long for the agents' sockets.
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	g := &gateway{t: t, dir: dir, port: freeport.Take(t), manifest: manifest}
	g.program, err = kubebuild.Command(t.Context(), "fleetgate", t.TempDir())
	must(t, err)
	cluster, err := os.ReadFile("testdata/cluster.yaml")
	must(t, err)
	must(t, os.Mkdir(filepath.Join(dir, "home"), 0o755))
	g.save("cluster.yaml", strings.NewReplacer("$PORT", strconv.Itoa(g.port), "$CERT", strconv.Quote(string(cert.PEM)),
		"$KEY", strconv.Quote(string(cert.KeyPEM))).Replace(string(cluster)))
	g.save("wiki.yaml", manifest)
	dev := devtest.Start(t, g.command("dev", "--dir", "home", "--envoys", "2"), filepath.Join(dir, "output"))
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the agents:\n%s\nthe requests:\n%s", g.logs("agent.log"), g.logs("access.log"))
		}
		dev.Stop(syscall.SIGTERM)
	})
	dev.Await("Console")
	return g
}

func (g *gateway) url(path string) string { return fmt.Sprint("https://", host, ":", g.port, path) }

func (g *gateway) command(args ...string) *exec.Cmd {
	cmd := exec.Command(g.program, args...)
	cmd.Dir = g.dir
	return cmd
}

func (g *gateway) save(name, text string) {
	must(g.t, atomicfile.WriteUnsynced(filepath.Join(g.dir, "home", name), []byte(text), 0o644))
}

// edit changes the policy, and waits until both Envoys have the change.
func (g *gateway) edit(old, next string) {
	g.t.Helper()
	g.manifest = replace(g.t, g.manifest, old, next)
	g.save("wiki.yaml", g.manifest)
	if out, err := g.command("wait", "-f", "home/wiki.yaml").CombinedOutput(); err != nil {
		g.t.Fatalf("%v: %s", err, out)
	}
}

// awaitStatus waits until fleetgate status has an exit code, and prints something that matches the pattern.
func (g *gateway) awaitStatus(code int, pattern string) {
	g.t.Helper()
	var out []byte
	defer func() { g.t.Logf("fleetgate status:\n%s", out) }()
	devtest.Until(g.t, fmt.Sprintf("status exits with %d and says %q", code, pattern), patience, func() bool {
		cmd := g.command("status")
		out, _ = cmd.CombinedOutput()
		return cmd.ProcessState.ExitCode() == code && regexp.MustCompile(pattern).Match(out)
	})
}

// files returns the paths of a file in the directories of the Envoys.
func (g *gateway) files(name string) []string {
	all, _ := filepath.Glob(filepath.Join(g.dir, ".fleetgate/proxy/*", name))
	if len(all) != 2 {
		g.t.Errorf("want the file %s of two Envoys, got %q", name, all)
	}
	return all
}

func (g *gateway) logs(name string) (all string) {
	for _, file := range g.files(name) {
		text, err := os.ReadFile(file)
		must(g.t, err)
		all += string(text)
	}
	return all
}

// counts returns the values of one of the policy's counters at the two Envoys.
func (g *gateway) counts(metric, result string) (each [2]int) {
	series := regexp.MustCompile(metric + `\{.*policy="wiki".*result="` + result + `"\} (\d+)`)
	for i, socket := range g.files("agent.sock") {
		transport := &http.Transport{Protocols: new(http.Protocols), DisableKeepAlives: true,
			DialContext: func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", socket) }}
		transport.Protocols.SetUnencryptedHTTP2(true)
		resp, err := (&http.Client{Transport: transport}).Get("http://agent/metrics")
		if found := series.FindSubmatch(read(g.t, resp, err)); found != nil {
			each[i], _ = strconv.Atoi(string(found[1]))
		}
	}
	return each
}

func (g *gateway) hasCounted(metric, result string) bool { return g.counts(metric, result) != [2]int{} }
