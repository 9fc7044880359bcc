package console

import (
	"fmt"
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
	"github.com/fleetgate/fleetgate/loadtest/internal/browser"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func build(t *testing.T) string {
	t.Helper()
	program, err := kubebuild.Command(t.Context(), "fleetgate", t.TempDir())
	must(t, err)
	return program
}

var until = devtest.Until

func save(t *testing.T, dir, name, text string) {
	t.Helper()
	must(t, os.MkdirAll(dir, 0o755))
	must(t, atomicfile.WriteUnsynced(filepath.Join(dir, name), []byte(text), 0o644))
}

// newCluster writes the manifests of a cluster without routes, and returns the port of its Gateway. changes are pairs
// of an old and a new text.
func newCluster(t *testing.T, dir string, changes ...string) (port int) {
	t.Helper()
	text, err := os.ReadFile("testdata/cluster.yaml")
	must(t, err)
	port = freeport.Take(t)
	replacer := strings.NewReplacer(append(changes, "$PORT", strconv.Itoa(port))...)
	save(t, dir, "cluster.yaml", replacer.Replace(string(text)))
	return port
}

// route returns an HTTPRoute for NAME.example.com with one rule.
func route(name, rule string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: %s, namespace: shop}
spec: {parentRefs: [{name: edge}], hostnames: [%[1]s.example.com], rules: [{%s}]}
`, name, rule)
}

func to(service string) string { return "backendRefs: [{name: " + service + ", port: 80}]" }

var printed = regexp.MustCompile(`Console:? +(http://\S+)\n`)

// serveConsole runs a command until the test ends, and returns the address of the console that it prints.
func serveConsole(t *testing.T, program string, args ...string) (url string, c *devtest.Command) {
	t.Helper()
	c = devtest.Start(t, exec.Command(program, args...), filepath.Join(t.TempDir(), "output"))
	if args[0] == "dev" {
		t.Cleanup(func() { c.Stop(syscall.SIGTERM) })
	} else {
		t.Cleanup(c.Kill)
	}
	c.Await(printed.String())
	return printed.FindStringSubmatch(c.Output())[1], c
}

// open opens a page of the console, which must not throw or be blocked by its own security policy.
func open(t *testing.T, b *browser.Browser, url string) *browser.Page {
	t.Helper()
	p := b.NewPage(t)
	t.Cleanup(func() {
		if problems := p.Problems(); len(problems) > 0 {
			t.Errorf("the page has reported %q", problems)
		}
	})
	p.Navigate(url)
	return p
}
