// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/loadtest/fixtures"
	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/kubelet"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

const lastRelease = "942debe7" // v0.6.0

// upgrade is an installation that began with an earlier release.
type upgrade struct {
	campaign
	release build.Release
	earlier string // name of its image
	dir     string // has today's install.yaml, and that of the release in the folder previous
	yards   []yard
	changes int // routes that whileRoutesChange has created in each cluster
}

// imageInManifests matches the name of the image of replicas, and of their Envoys.
var imageInManifests = regexp.MustCompile(`(?m)(image: |--fleet-image=|FLEET_IMAGE, value: )fleetgate\b`)

// startsForEarlier starts clusters with a channel of the Gateway API, and with the image of a release.
func startsForEarlier(t *testing.T, commit, channel string, clusters int) *upgrade {
	t.Helper()
	u := &upgrade{earlier: "fleetgate:" + commit, dir: t.TempDir()}
	b := startClusters(t, clusters, func(o *rig.Options) (err error) {
		o.Channel = channel
		if o.CRDs, err = build.CRDs(t.Context(), channel); err != nil {
			return err
		}
		u.release, err = build.Earlier(t.Context(), commit, o.Images["fleetgate"], os.Stderr)
		o.Images[u.earlier] = u.release.Image
		return err
	})
	u.campaign = campaign{b, map[string]*requests{}}
	t.Cleanup(u.explainsFailure)
	return u
}

// installsEarlier starts clusters with a channel of the Gateway API, and installs a release in the first with its own
// manifests. With the channel "none", the clusters get the CRDs of that release.
func installsEarlier(t *testing.T, commit, channel string, clusters int) *upgrade {
	t.Helper()
	u := startsForEarlier(t, commit, channel, clusters)
	old, errOld := os.ReadFile(filepath.Join(u.release.Source, "deploy/install.yaml"))
	today, errToday := os.ReadFile(deploy + "install.yaml")
	previous := filepath.Join(u.dir, "previous/install.yaml")
	if err := errors.Join(errOld, errToday, os.Mkdir(filepath.Dir(previous), 0o755),
		os.WriteFile(previous, imageInManifests.ReplaceAll(old, []byte("${1}"+u.earlier)), 0o644),
		os.WriteFile(filepath.Join(u.dir, "install.yaml"), today, 0o644)); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(string(old), "name: httproutes.gateway.networking.k8s.io") {
		u.getsCRDs(u.c)
	}
	u.kubectl("apply", "--server-side", "-f", previous)
	u.kubectl("-n", install.Namespace, "rollout", "status", "statefulset/fleetgate", patience)
	return u
}

// getsCRDs gives a cluster the CRDs of the earlier release, except those that it has from its channel.
func (u *upgrade) getsCRDs(in rig.Cluster) {
	pattern := "*.yaml"
	if u.r.State().Channel != "none" {
		pattern = "fleetgate.io_*.yaml"
	}
	files, err := filepath.Glob(filepath.Join(u.release.Source, "deploy/crds", pattern))
	u.must(err)
	bench{u.T, u.r, in}.kubectl("apply", "--server-side", "-f", strings.Join(files, ","))
}

func (u *upgrade) explainsFailure() {
	if !u.Failed() {
		return
	}
	for _, args := range [][]string{{"get", "pods", "-A", "-o", "wide"},
		{"-n", install.Namespace, "logs", "-l", "app.kubernetes.io/name", "--prefix", "--tail=40"}} {
		for _, c := range u.r.State().Clusters { // the context of the test has ended
			out, _ := exec.Command(filepath.Join(u.r.State().Binaries, "kubectl"),
				append([]string{"--kubeconfig", c.Kubeconfig, "--request-timeout=30s"}, args...)...).CombinedOutput()
			u.Logf("%s:\n%s", c.Name, out)
		}
	}
}

// follows runs the commands below a heading of the page on upgrades.
func (u *upgrade) follows(heading string) error {
	commands, err := readme.Section(deploy+"docs/upgrade.md", heading)
	for i := 0; i < len(commands) && err == nil; i++ {
		err = u.shell(u.r.State().Images["fleetgate"], commands[i].Line)
	}
	return err
}

func (u *upgrade) must(err error) {
	u.Helper()
	if err != nil {
		u.Fatal(err)
	}
}

// shell runs a line with the command line of an image, and answers its questions with yes.
func (u *upgrade) shell(of kubelet.Image, line string) error {
	_, err := u.output(of, line)
	return err
}

// output is like shell, and returns what the line prints.
func (u *upgrade) output(of kubelet.Image, line string) (string, error) {
	file := filepath.Join(u.dir, rand.Text())
	script := fmt.Sprintf("cd %s; PATH=%s:$PATH; yes | timeout %.0f %s > %s 2>&1", u.dir,
		filepath.Dir(filepath.Join(of.Root, build.ProgramInImage)), bound.Seconds(),
		strings.ReplaceAll(line, "--context home", "--context "+u.c.Name), file)
	code, err := u.r.Run(u.Context(), rig.Command{Args: []string{"sh", "-c", script}, Env: u.r.State().Environment()})
	out, _ := os.ReadFile(file)
	u.Logf("$ %s\n%s", line, applied.ReplaceAll(out, nil))
	if err == nil && code != 0 {
		err = fmt.Errorf("%s: exit code %d", line, code)
	}
	return string(out), err
}

// speaksWith checks that the command line of an image reads from the replicas, and prints their errors as sentences.
func (u *upgrade) speaksWith(of kubelet.Image) {
	u.Helper()
	for line, want := range map[string]string{"history httproute/undone": "rolled back", "route list": "undone",
		"cluster rotate north": `: there is no registered member cluster "north"`} {
		if out, _ := u.output(of, "fleetgate --context home "+line); !strings.Contains(out, want) {
			u.Errorf("fleetgate %s does not say %q:\n%s", line, want, out)
		}
	}
}

var applied = regexp.MustCompile(`.* serverside-applied\n`)

// hasCertificate creates a TLS Secret with the issuer in ca.crt, as cert-manager does.
func (b bench) hasCertificate(name string) {
	dir := b.TempDir()
	authority, err := pki.NewAuthority(dir, "test")
	if err != nil {
		b.Fatal(err)
	}
	cert, key, err := authority.Issue(dir, name, []string{name + ".example"}, nil, false, true)
	if err != nil {
		b.Fatal(err)
	}
	b.kubectl("create", "secret", "generic", name, "--type=kubernetes.io/tls", "--from-file=tls.crt="+cert,
		"--from-file=tls.key="+key, "--from-file=ca.crt="+authority.CertFile())
}

// records copies the volumes of a replica and an edge replica, if fixtures are being recorded.
func (u *upgrade) records(folder string) {
	if fixtures.Recording() == "" {
		return
	}
	to := filepath.Join(fixtures.Recording(), folder)
	u.packsVolume("fleetgate-0", "fleetgate-keys", filepath.Join(to, "replica.tar.gz"))
	for _, y := range u.yards[1:] {
		y.packsVolume("fleetgate-edge-0", "fleetgate-edge-keys", filepath.Join(to, "edge.tar.gz"))
	}
}

// packsVolume writes the volume of a pod and its seal key to an archive, as a crash would leave them.
func (b bench) packsVolume(pod, secret, archive string) {
	var keys corev1.Secret
	dir := b.TempDir()
	volume := b.kubectl("-n", install.Namespace, "get", "pvc/data-"+pod, "-o", "jsonpath={.spec.volumeName}")
	path := b.kubectl("get", "pv", volume, "-o", "jsonpath={.spec.hostPath.path}")
	err := errors.Join(json.Unmarshal([]byte(b.kubectl("-n", install.Namespace, "get", "secret", secret, "-o", "json")),
		&keys), os.Mkdir(filepath.Join(dir, "keys"), 0o700), os.MkdirAll(filepath.Dir(archive), 0o755))
	b.signal("STOP", pod)
	err = errors.Join(err, os.CopyFS(filepath.Join(dir, "data"), os.DirFS(path)))
	b.signal("CONT", pod)
	if err := errors.Join(err, os.WriteFile(filepath.Join(dir, "keys/seal.key"), keys.Data["seal.key"], 0o600),
		exec.Command("tar", "-czf", archive, "-C", dir, "--exclude=data/keys", "data", "keys").Run()); err != nil {
		b.Fatal(err)
	}
}
