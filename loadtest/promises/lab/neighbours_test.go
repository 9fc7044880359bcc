// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

var neighbourRelease = flag.String("neighbours.release", "",
	"the `commit` that the labs of MetalLB and Kyverno install in place of this code, to see what fails with it")

// neighbour is a controller that a platform runs beside Fleetgate.
type neighbour struct {
	name       string // also the name of the folder in testdata whose module pins its version
	module     string
	pkg        string // of its program, below module
	repository string // of the image that its manifest names
}

func (n neighbour) pinningModule() string { return "loadtest/promises/lab/testdata/" + n.name }

// distribution is what an operator installs Fleetgate from.
type distribution struct {
	deploy string // the folder with the chart and the examples
	image  string
}

// platform is a cluster that can run a neighbour.
type platform struct {
	bench
	source string // the neighbour's module, with its manifests
	first  distribution
	today  distribution
}

// startPlatform starts clusters with the Gateway API. The first distribution is that of a commit, or today's for "".
func startPlatform(t *testing.T, n neighbour, commit string, clusters int, adjust func(*rig.Options)) platform {
	t.Helper()
	folder, err := filepath.Abs(deploy)
	if err != nil {
		t.Fatal(err)
	}
	p := platform{today: distribution{folder, "registry.example/fleetgate@sha256:" + strings.Repeat("0", 64)}}
	p.first = p.today
	p.bench = startClusters(t, clusters, func(o *rig.Options) error {
		adjust(o)
		fmt.Fprintf(os.Stderr, "build: %s (the first time takes some minutes)\n", n.name)
		program, err := build.Tool(t.Context(), n.pinningModule(), n.name, n.module+"/"+n.pkg)
		o.Images[n.repository] = kubelet.Image{Binary: program, Entrypoint: []string{"/" + n.name}}
		if err != nil || commit == "" {
			return err
		}
		release, err := build.Earlier(t.Context(), commit, o.Images["fleetgate"], os.Stderr)
		p.first = distribution{filepath.Join(release.Source, "deploy"), "fleetgate:" + commit}
		o.Images[p.first.image] = release.Image
		return err
	})
	module, err := build.Source(t.Context(), n.pinningModule(), n.module)
	p.must(err)
	p.source = module.Dir
	p.followsSection(section{page: "install.md", heading: "## Install the Gateway API"})
	return p
}

// step runs a subtest, and ends the test if it fails.
func (p platform) step(name string, do func(platform)) {
	p.Helper()
	if !p.tries(name, do) {
		objects, _ := p.try("get", "pods,services,gateways", "-A", "-o", "wide")
		p.Fatal(objects)
	}
}

// tries runs a subtest on which later ones do not depend.
func (p platform) tries(name string, do func(platform)) bool {
	return p.Run(name, func(t *testing.T) { p.T = t; do(p) })
}

// text returns the content of a file, after applying replace, which holds pairs of old and new text.
func (p platform) text(file string, replace ...string) string {
	p.Helper()
	content, err := os.ReadFile(file)
	p.must(err)
	for pair := range slices.Chunk(replace, 2) {
		if !strings.Contains(string(content), pair[0]) {
			p.Fatalf("%s has no %q any more", file, pair[0])
		}
	}
	return strings.NewReplacer(replace...).Replace(string(content))
}

// installs follows install.md with the first distribution, and further flags for Helm.
func (p platform) installs(flags string) {
	p.Helper()
	p.followsSection(section{page: "install.md", heading: "## Install with Helm", replace: []string{
		"deploy/chart", p.first.deploy + "/chart " + flags, "registry.example/fleetgate@sha256:...", p.first.image}})
}

// servesApplication creates the Gateway of the examples, with HTTPS and the routes for fire.
func (p platform) servesApplication() (y yard, checkHTTPS func()) {
	p.Helper()
	p.kubectl("apply", "-f", examples+"gateway.yaml")
	p.gatewaySays("nginx-gateway", "Programmed=True")
	y = yardOf(p.bench)
	y.makeLoaded(loaded)
	y.allLive("load-")
	return y, y.getsHTTPS()
}

// upgradesUnderLoad follows upgrade.md to today's distribution, and then calls after. No request may be lost.
func (p platform) upgradesUnderLoad(y yard, after func()) {
	p.Helper()
	c := campaign{p.bench, map[string]*requests{p.c.Name: fire([]yard{y}, loaded, 100)}}
	defer c.end()
	p.followsSection(section{page: "upgrade.md", heading: "## With Helm",
		replace: []string{"registry.example/fleetgate@sha256:...", p.today.image}})
	p.kubectl("-n", "fleetgate-system", "rollout", "status", "statefulset/fleetgate", patience)
	p.enters(0, "fleetgate --context "+p.c.Name+" upgrade status "+patience)
	p.followsSection(section{page: "upgrade.md", heading: "## Finish",
		replace: []string{"home", p.c.Name, "upgrade finish", "upgrade finish --yes"}})
	after()
	p.allWell(3)
	p.comesToRest()
}

// gatewaySays waits until the status of a Gateway contains all words, and returns the status. It has the addresses in
// brackets, and each condition as "Type=Status Reason: message".
func (p platform) gatewaySays(name string, words ...string) (status string) {
	p.Helper()
	const format = `jsonpath=[{.status.addresses[*].value}]` +
		`{range .status.conditions[*]} {.type}={.status} {.reason}: {.message}{end}`
	says := func() bool {
		return !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(status, w) })
	}
	defer func() { p.Logf("%s: %s", name, status) }()
	p.until(fmt.Sprintf("Gateway %s says %q", name, words), func() bool {
		status = p.kubectl("get", "gateway", name, "-o", format)
		// An earlier release is expected to fail, so its run does not wait for a refused Gateway.
		return says() || *neighbourRelease != "" && refusedGateway.MatchString(status)
	})
	if !says() {
		p.Fatalf("Gateway %s does not say %q", name, words)
	}
	return status
}

var refusedGateway = regexp.MustCompile(`InvalidParameters|AllocationFailed|denied the request`)

// restTime is how long nothing may be written for a cluster to count as being at rest.
const restTime = 20 * time.Second

// comesToRest waits until nobody writes to Gateways or the objects of their fleets. Controllers that undo each other's
// writes never stop.
func (p platform) comesToRest() {
	p.Helper()
	count := func() map[string]int {
		writes := yard{bench: p.bench}.writes()
		maps.DeleteFunc(writes, func(key string, _ int) bool {
			resource := strings.Fields(key)[1]
			kind, _, _ := strings.Cut(resource, "/")
			return kind != "gateways" && !slices.Contains(fleetKinds, kind) || slices.Contains(others, resource)
		})
		return writes
	}
	before, pace := count(), time.Tick(restTime)
	for begin := time.Now(); ; {
		<-pace
		now := count()
		if maps.Equal(before, now) {
			return
		}
		if time.Since(begin) > bound/2 {
			p.Fatalf("the writes do not end: %v, and %v later %v", before, restTime, now)
		}
		before = now
	}
}
