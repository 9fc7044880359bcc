// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

const (
	externalDNS       = "sigs.k8s.io/external-dns"
	externalDNSModule = "loadtest/promises/lab/testdata/externaldns"
	externalDNSCRD    = "/config/crd/standard/dnsendpoints.externaldns.k8s.io.yaml"
)

// knotProvider lets external-dns update Knot.
var knotProvider = []string{"EXTERNAL_DNS_PROVIDER=rfc2136", "EXTERNAL_DNS_RFC2136_HOST=10.10.0.1",
	"EXTERNAL_DNS_RFC2136_PORT=5353", "EXTERNAL_DNS_RFC2136_ZONE=" + zone, "EXTERNAL_DNS_RFC2136_INSECURE=true",
	"EXTERNAL_DNS_RFC2136_AXFR=true"}

// everySecond makes external-dns run at each tick of its clock, which ticks once a second.
var everySecond = []string{"EXTERNAL_DNS_INTERVAL=500ms", "EXTERNAL_DNS_MIN_EVENT_SYNC_INTERVAL=0s"}

// releasedFlags are the flags that the manual of the release d03a56da prescribes.
var releasedFlags = []string{"--source=crd", "--namespace=" + install.Namespace, "--policy=sync",
	"--txt-owner-id=fleetgate", "--txt-wildcard-replacement=wildcard", "--events", "--kube-api-qps=100",
	"--kube-api-burst=200"}

// withExternalDNS adds the image of external-dns to the clusters. Only the tag of the built version can be run.
func withExternalDNS(t *testing.T) func(*rig.Options) error {
	return func(o *rig.Options) error {
		b := bench{T: t}
		o.Images["registry.k8s.io/external-dns/external-dns:"+b.externalDNSSource().Version] = kubelet.Image{
			Binary: b.externalDNSProgram(), Entrypoint: []string{"/ko-app/external-dns"}}
		return nil
	}
}

func (b bench) externalDNSSource() build.Module {
	source, err := build.Source(b.Context(), externalDNSModule, externalDNS)
	b.must(err)
	return source
}

func (b bench) externalDNSProgram() string {
	cmd := exec.CommandContext(b.Context(), "go", "run", "../../internal/externaldns", "rfc2136")
	cmd.Stderr = os.Stderr
	program, err := cmd.Output()
	b.must(err)
	return string(program)
}

// setsUpExternalDNS follows the manual, with Knot as the provider. The settings are further environment variables.
func (b bench) setsUpExternalDNS(settings ...string) {
	b.Helper()
	file, source := filepath.Join(b.TempDir(), "provider.env"), b.externalDNSSource()
	b.must(os.WriteFile(file, []byte(strings.Join(slices.Concat(knotProvider, settings), "\n")), 0o600))
	b.followsSection(section{page: "external-dns.md", heading: "## Set it up", replace: []string{
		"home", b.c.Name, "provider.env", file,
		"https://raw.githubusercontent.com/kubernetes-sigs/external-dns/" + source.Version, source.Dir}})
}

// runsReleasedExternalDNS runs external-dns outside a pod, with releasedFlags and some more.
func (b bench) runsReleasedExternalDNS(flags ...string) (stop func()) {
	b.kubectl("apply", "--server-side", "-f", b.externalDNSSource().Dir+externalDNSCRD)
	b.wait("crd/dnsendpoints.externaldns.k8s.io", "condition=Established")
	return b.keepsRunning(rig.Command{
		Args: slices.Concat([]string{b.externalDNSProgram(), "--kubeconfig=" + b.c.NodeKubeconfig,
			"--metrics-address=127.0.0.1:0"}, releasedFlags, flags),
		Env: slices.Concat(knotProvider, everySecond, []string{"HOME=" + b.TempDir()})})
}
