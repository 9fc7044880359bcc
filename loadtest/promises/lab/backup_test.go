// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
)

// backsUpAndRestores follows the manual: backup, loss of the namespace with its volumes and keys, restore. Routes and
// pods change after the backup. No Envoy or edge replica is replaced, and the history and a rollback are restored.
func (d desk) backsUpAndRestores() {
	d.backsUpDaily()
	d.losesAndRestores()
	bench{d.T, d.r, d.r.Cluster(1)}.kubectl("delete", "httproute/rolled") // It would be a finding in later steps.
}

// TestMeasureRestore restores a backup with a cluster whose Secret is lost too.
func TestMeasureRestore(t *testing.T) {
	if !measuring {
		t.Skip("needs two clusters: make measure runs it; TestOperations is its small form")
	}
	d := newDesk(t)
	defer d.end()
	other := d.r.Cluster(1)
	bench{t, d.r, other}.kubectl("apply", "--server-side", "-f", deploy+"crds")
	d.declares(other)
	d.serves(other)
	d.losesAndRestores()
	restored := func() bool {
		return strings.Contains(d.person("cluster", "show", other.Name), "the backup of Secret")
	}
	if !restored() {
		t.Error("the cluster is not shown as restored")
	}
	d.declares(other)
	d.until("the Secret registers the cluster again", func() bool { return !restored() })
}

// desk is a campaign with a working directory for the manual's commands.
type desk struct {
	campaign
	dir string
}

func newDesk(t *testing.T) desk {
	d := desk{campaign{startClusters(t, 2), map[string]*requests{}}, t.TempDir()}
	manifests, err := filepath.Abs(deploy)
	if err == nil {
		err = os.Symlink(manifests, filepath.Join(d.dir, "deploy"))
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.explains)
	d.starts(3)
	d.serves(d.c)
	return d
}

func (d desk) losesAndRestores() {
	home, away := yardOf(d.bench), yardOf(bench{d.T, d.r, d.r.Cluster(1)})
	d.rollsBack(away)
	d.follows("## Take a backup")
	d.refuses("this one is in use")
	var later []*probe
	for _, y := range []yard{home, away} { // the backup knows neither this route nor these pods
		y.replacesPods(func() {
			y.serves("later")
			y.allLive("later")
			d.flow(rate)
		})
		p := y.probe("later.example")
		defer p.end()
		later = append(later, p)
	}
	for _, y := range []yard{home, away} {
		d.until("no Envoy is still stopping", func() bool {
			return y.kubectl("get", "pods", "-l", ofFleet, "-o", "jsonpath={..deletionTimestamp}") == ""
		})
	}
	proxies, address := home.proxyPods()+away.proxyPods(), d.balancer()

	d.kubectl("delete", "namespace", install.Namespace, patience)
	d.kubectl("create", "namespace", install.Namespace)
	d.kubectl("-n", install.Namespace, "create", "secret", "generic", "fleetgate-keys", "--from-literal=seal.key=other")
	d.refuses("has other keys")
	d.kubectl("delete", "namespace", install.Namespace, patience)
	begin := time.Now()
	d.follows("## Restore on Kubernetes")
	d.Logf("| installed and restored | %v |", time.Since(begin).Round(time.Second))
	if now := d.balancer(); now != address {
		d.Fatalf("the load balancer has address %s instead of %s", now, address)
	}

	home.serves("after")
	away.serves("after")
	d.Logf("| new routes are served in both clusters | %v |", time.Since(begin).Round(time.Second))
	d.flow(3 * rate)
	if r, body, err := away.curl(d.Context(), away.address, "rolled.example"); !isWelcome(r, body, err) {
		d.Errorf("the rollback is lost: %.100q, %v", body, err)
	}
	if out := d.person("history", "httproute/rolled"); !strings.Contains(out, "INC-311") {
		d.Errorf("the history is lost:\n%s", out)
	}
	d.until("the history says who has restored the backup", func() bool {
		return regexp.MustCompile(`fleetgate-cli\)? +restored a backup`).MatchString(d.person("history", "--actions"))
	})
	if now := home.proxyPods() + away.proxyPods(); now != proxies {
		d.Errorf("Envoys or edge replicas were replaced or restarted:\n%s\nbecame\n%s", proxies, now)
	}
	for _, p := range later {
		p.mu.Lock()
		if p.all == 0 || p.right != p.all {
			d.Errorf("a route that is newer than the backup answered %v", p.codes)
		}
		p.mu.Unlock()
	}
}

// run runs a command line of the manual.
func (d desk) run(line string, env ...string) (string, int) {
	d.Helper()
	out, err := os.Create(filepath.Join(d.dir, "output"))
	if err != nil {
		d.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	programs := filepath.Join(d.r.State().Images["fleetgate"].Root, "usr/local/bin")
	script := "PATH=" + programs + ":$PATH; " + strings.ReplaceAll(line, "--context home", "--context "+d.c.Name)
	code, err := d.r.Run(d.Context(), rig.Command{Args: []string{"sh", "-c", script}, Dir: d.dir,
		Env: append(d.r.State().Environment(), env...), Stdout: out, Stderr: out})
	if err != nil {
		d.Fatal(err)
	}
	said, _ := os.ReadFile(out.Name())
	return string(said), code
}

// follows runs the commands of a section of the manual.
func (d desk) follows(heading string, env ...string) {
	d.Helper()
	commands, err := readme.Section(deploy+"docs/backup.md", heading)
	if err != nil {
		d.Fatal(err)
	}
	for _, c := range commands {
		if out, code := d.run(c.Line, env...); code != 0 {
			d.Fatalf("%s: exit code %d\n%s", c.Line, code, out)
		}
	}
}

func (d desk) refuses(why string) {
	d.Helper()
	out, code := d.run("fleetgate --context home restore fleetgate.backup --passphrase-file passphrase --yes")
	if code != 1 || !strings.Contains(out, why) {
		d.Fatalf("the restore ends with exit code %d, want 1 and %q:\n%s", code, why, out)
	}
}

// backsUpDaily runs the CronJob once. A user who may only read gets no backup.
func (d desk) backsUpDaily() {
	id, err := age.GenerateX25519Identity()
	if err != nil {
		d.Fatal(err)
	}
	d.follows("## Take one every day", "PUBLIC_KEY="+id.Recipient().String())
	said := ""
	defer func() { d.Log(said) }()
	d.until("the job has taken a backup", func() bool { // it starts another pod if one fails
		said, _ = d.try("-n", "fleetgate-backup", "logs", "-l", "job-name=first")
		return strings.Contains(said, "The backup is in /backups/")
	})
	d.kubectl("create", "clusterrolebinding", "viewer", "--clusterrole=fleetgate-view",
		"--serviceaccount=default:default")
	out, code := d.run(`kubectl --context home create token default > token &&
		kubectl --context home config view --minify --flatten > viewer &&
		kubectl --kubeconfig viewer config set-credentials viewer --token "$(cat token)" &&
		kubectl --kubeconfig viewer config set-context --current --user viewer &&
		kubectl --context home -n fleetgate-system create role reach --verb=get,list,create \
			--resource=configmaps,pods,pods/portforward &&
		kubectl --context home -n fleetgate-system create rolebinding reach --role=reach \
			--serviceaccount=default:default`)
	if code != 0 {
		d.Fatal(out)
	}
	d.until("a viewer is refused for want of the right to take backups", func() bool {
		said, code = d.run("fleetgate --kubeconfig viewer backup refused --recipient " + id.Recipient().String())
		if code == 0 {
			d.Fatal("a viewer has taken a backup")
		}
		return code == 1 && strings.Contains(said, "may not post /v1/backup")
	})
}

func (b bench) balancer() string {
	const ingress = "jsonpath={.status.loadBalancer.ingress[0].ip}"
	b.kubectl("-n", install.Namespace, "wait", "service/fleetgate-elsewhere", "--for="+ingress, patience)
	return b.kubectl("-n", install.Namespace, "get", "service/fleetgate-elsewhere", "-o", ingress)
}

// declares registers a cluster by a Secret.
func (b bench) declares(c rig.Cluster) {
	b.kubectl("-n", install.Namespace, "create", "secret", "generic", c.Name,
		"--from-file=kubeconfig="+c.NodeKubeconfig)
	b.kubectl("-n", install.Namespace, "annotate", "secret", c.Name, "fleetgate.io/xds="+b.balancer()+":18000")
	b.kubectl("-n", install.Namespace, "label", "secret", c.Name, "fleetgate.io/cluster="+c.Name)
}

// rollsBack breaks a route, and rolls it back.
func (d desk) rollsBack(y yard) {
	y.serves("rolled")
	y.kubectl("patch", "httproute/rolled", "--type=json", "-p",
		`[{"op":"replace","path":"/spec/rules/0/backendRefs/0/name","value":"missing"}]`)
	y.eventually("the broken route", y.address, "rolled.example", func(r *http.Response, _ string, err error) bool {
		return err == nil && r.StatusCode == http.StatusInternalServerError
	})
	d.person("rollback", "httproute/rolled", "-n", "default", "--cluster", y.c.Name, "--reason", "INC-311")
	y.eventually("the rollback", y.address, "rolled.example", isWelcome)
}

// explains logs the state of the installation if the test has failed.
func (d desk) explains() {
	if !d.Failed() {
		return
	}
	k := install.Kubectl{Rig: d.r, Cluster: d.c, Progress: os.Stderr}
	_ = k.Do(context.Background(), "get", "pods", "-A")
	_ = k.Do(context.Background(), "-n", install.Namespace, "logs", "-l", "app.kubernetes.io/name=fleetgate",
		"--prefix", "--tail=30")
}

// replacesPods moves the example's Service to new pods, and deletes the old ones after drain has returned.
func (y yard) replacesPods(drain func()) {
	y.applies(`{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "next"}, "spec": {
		"selector": {"matchLabels": {"app": "next"}}, "template": {"metadata": {"labels": {"app": "next"}}, "spec": {
		"containers": [{"name": "nginx", "image": "nginx",
			"readinessProbe": {"httpGet": {"port": 80}, "periodSeconds": 1, "timeoutSeconds": 30}}]}}}}`)
	y.wait("deployment/next", "condition=Available")
	y.kubectl("set", "selector", "service/nginx-service", "app=next")
	y.until("the Service has only the new pod", func() bool {
		pods := y.kubectl("get", "endpointslices", "-l", "kubernetes.io/service-name=nginx-service", "-o",
			"jsonpath={..targetRef.name}")
		return strings.Contains(pods, "next-") && !strings.Contains(pods, "nginx-app-")
	})
	drain()
	y.kubectl("delete", "deployment/nginx-app", "--cascade=foreground", patience)
}

// proxyPods returns the UIDs and the restart counts of the cluster's Envoys and edge replicas.
func (y yard) proxyPods() (out string) {
	for _, label := range []string{ofFleet, "app.kubernetes.io/name=fleetgate-edge"} {
		out += y.kubectl("get", "pods", "-A", "-l", label, "-o", `jsonpath={range .items[*]}`+
			`{.metadata.name} {.metadata.uid} {.status.containerStatuses[*].restartCount};{end}`)
	}
	return out
}
