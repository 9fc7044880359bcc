// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"net/http/cgi"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

const (
	fluxModule  = "loadtest/promises/lab/testdata/flux"
	fluxExample = "deploy/examples/gitops/flux-release.yaml"
)

// TestMeasureFlux follows gitops.md with Flux's source and Helm controllers, and a Git repository on loopback. The
// chart of v0.6.0 fails. The current chart installs the image of v0.6.0, and a later tag upgrades it while requests
// flow.
func TestMeasureFlux(t *testing.T) {
	example, err := os.ReadFile(deploy + "../" + fluxExample)
	if err != nil {
		t.Fatal(err)
	}
	if !measuring {
		t.Skip("builds two controllers of Flux: make measure runs it")
	}
	u := startsForEarlier(t, lastRelease, "standard", 1)
	u.runsFlux()
	repository := u.servesCharts()
	applies := func(tag, image string) {
		file := filepath.Join(u.dir, "flux-release.yaml")
		u.must(os.WriteFile(file, []byte(strings.NewReplacer("https://github.com/fleetgate/fleetgate", repository,
			"v1.2.3", tag, helmInstall.replace[0], image).Replace(string(example))), 0o600))
		u.followsSection(section{page: "gitops.md", heading: "### Install Fleetgate with Flux",
			replace: []string{fluxExample, file}})
	}
	u.kubectl("create", "namespace", "flux-system")

	applies("v0.6.0", u.earlier)
	u.fluxSays("False", "missing kind in object")

	applies("v1.0.0", u.earlier)
	u.fluxSays("True", "succeeded")
	u.hasGateway(u.c)
	u.loads()
	defer u.end()

	applies("v1.1.0", "fleetgate")
	u.changesRoutesDuring(func() error {
		// Flux may upgrade twice, if it sees the image before the tag.
		out, err := u.try("-n", install.Namespace, "wait", "statefulset/fleetgate", patience,
			"--for=jsonpath={.metadata.labels."+laterLabel+"}=true")
		if err == nil {
			out, err = u.try("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate", patience)
		}
		if err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
	u.everythingRuns("fleetgate")
	u.fluxSays("True", "upgrade succeeded")
	u.whileRoutesChange("## Finish")
	u.says(upgradeFinished, "upgrade", "status")
}

// runsFlux installs the CRDs of both controllers, and runs the controllers as processes until the test ends.
func (u *upgrade) runsFlux() {
	storage := fmt.Sprint("127.0.0.1:", freeport.Take(u.T))
	var commands []*exec.Cmd
	for name, flags := range map[string][]string{"helm-controller": nil, "source-controller": {
		"--storage-path=" + u.TempDir(), "--storage-addr=" + storage, "--storage-adv-addr=" + storage}} {
		module := "github.com/fluxcd/" + name
		program, err := build.Tool(u.Context(), fluxModule, name, module)
		u.must(err)
		source, err := build.Source(u.Context(), fluxModule, module)
		u.must(err)
		u.kubectl("apply", "--server-side", "-f", source.Dir+"/config/crd/bases")
		commands = append(commands, exec.Command(program, append(flags, "--metrics-addr=0", "--health-addr=0")...))
	}
	u.kubectl("wait", "crd", "--all", "--for=condition=Established", patience)
	for _, cmd := range commands {
		cmd.Env = []string{"KUBECONFIG=" + u.c.Kubeconfig, "HOME=" + u.TempDir(), "TMPDIR=" + u.TempDir()}
		u.Cleanup(devtest.Start(u.T, cmd, filepath.Join(u.TempDir(), "log")).Kill)
	}
}

// laterLabel is on the objects of the tag v1.1.0 alone.
const laterLabel = "later"

// servesCharts returns the URL of a repository. Its tag v0.6.0 has that release's manifests, and v1.0.0 and v1.1.0 have
// today's.
func (u *upgrade) servesCharts() string {
	git, err := exec.LookPath("git")
	u.must(err)
	dir := u.TempDir()
	u.enters(0, fmt.Sprintf(`(set -e; git init -q %[1]s/fleetgate; cd %[1]s/fleetgate
		tag() { git add -A; git -c user.name=test -c user.email=test@example.com commit -qm $1; git tag $1; }
		cp -RP %[2]s/deploy .; tag v0.6.0
		rm -r deploy; cp -RP "$ROOT"/deploy .; tag v1.0.0
		sed -i 's|^commonLabels: {}|commonLabels: {%[3]s: "true"}|' deploy/chart/values.yaml; tag v1.1.0)`,
		dir, u.release.Source, laterLabel))
	server := httptest.NewServer(&cgi.Handler{Path: git, Args: []string{"http-backend"},
		Env: []string{"GIT_PROJECT_ROOT=" + dir, "GIT_HTTP_EXPORT_ALL=1"}})
	u.Cleanup(server.Close)
	return server.URL + "/fleetgate"
}

// fluxSays waits until the condition Ready of the HelmRelease has a status, and words in its message.
func (u *upgrade) fluxSays(status, words string) {
	const ready = `{.status.conditions[?(@.type=="Ready")]`
	var got string
	defer func() { u.Logf("the HelmRelease is ready: %s", got) }()
	u.until("Flux says "+words, func() bool {
		got = u.kubectl("-n", "flux-system", "get", "helmrelease/fleetgate", "-o",
			"jsonpath="+ready+".status} "+ready+".message}")
		return strings.HasPrefix(got, status) && strings.Contains(got, words)
	})
}
