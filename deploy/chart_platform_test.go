// SPDX-License-Identifier: Apache-2.0

package deploy_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/registration"
)

const (
	everything = "--set=xdsService.enabled=true,rateLimits.enabled=true,firewall.enabled=true," +
		"monitoring.podMonitors.enabled=true,monitoring.podMonitors.edge=true," +
		"monitoring.prometheusRule.enabled=true,monitoring.dashboards.enabled=true"
	safeToEvict = "cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes"
)

func needsHelm(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("needs helm, which make tools fetches")
	}
	t.Parallel()
}

// decoded returns the objects of a manifest that have one of the given kinds.
func decoded[T any](t *testing.T, manifest []byte, kinds ...string) (all []T) {
	t.Helper()
	for document := range bytes.SplitSeq(manifest, []byte("\n---\n")) {
		var is metav1.TypeMeta
		if err := yaml.Unmarshal(document, &is); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(kinds, is.Kind) {
			all = append(all, *new(T))
			if err := yaml.Unmarshal(document, &all[len(all)-1]); err != nil {
				t.Fatal(err)
			}
		}
	}
	return all
}

// copyOfChart copies the chart, and returns the directory and the files in it.
func copyOfChart(t *testing.T) (dir string, files []string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.CopyFS(dir, os.DirFS("chart")); err != nil {
		t.Fatal(err)
	}
	if err := fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			files = append(files, path)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return dir, files
}

// TestDamagedChartIsAnError removes each file of the chart, and cuts it after a line that is drawn from a seed. It also
// fails for a file that no template reads. The chart cannot check the files that Helm itself reads, but damage to them
// must drop no object.
func TestDamagedChartIsAnError(t *testing.T) {
	needsHelm(t)
	seed := rand.Uint64()
	random := rand.New(rand.NewPCG(seed, 0))
	dir, files := copyOfChart(t)
	template := func() *exec.Cmd { return helm(t, "template", dir, everything, "--set=spreadVotersBy=zone") }
	count := func(manifest []byte) int { return bytes.Count(manifest, []byte("\nkind: ")) }
	want := count(output(t, template()))
	for _, file := range files {
		path := filepath.Join(dir, file)
		whole, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		check := func(damage string, err error) {
			if err != nil {
				t.Fatal(err)
			}
			out, err := template().CombinedOutput()
			ok := err != nil && (strings.HasSuffix(file, ".tpl") || bytes.Contains(out, []byte(file)))
			if file == "Chart.yaml" || strings.HasPrefix(file, "values.") {
				ok = err != nil || count(out) == want
			}
			if !ok {
				t.Errorf("seed %d: %s is %s: %v\n%.300s", seed, file, damage, err, out)
			}
		}
		lines := slices.Collect(bytes.Lines(bytes.TrimSpace(whole)))
		kept := random.IntN(len(lines))
		check("missing", os.Remove(path))
		check(fmt.Sprint("cut after line ", kept), os.WriteFile(path, slices.Concat(lines[:kept]...), 0o600))
		if file == "install.yaml" {
			check("a link as text", os.WriteFile(path, []byte("../install.yaml"), 0o600))
		}
		if err := os.WriteFile(path, whole, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, ".helmignore"), []byte("install.yaml\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := template().CombinedOutput(); err == nil || !bytes.Contains(out, []byte("templates/install.yaml")) {
		t.Errorf(".helmignore has install.yaml: %v\n%.300s", err, out)
	}
}

func TestChartOfACheckoutOnWindows(t *testing.T) {
	needsHelm(t)
	dir, files := copyOfChart(t)
	want := objects(t, output(t, helm(t, "template", dir, everything)))
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(dir, file))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, file), bytes.ReplaceAll(text, []byte("\n"), []byte("\r\n")), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if diff := cmp.Diff(want, objects(t, output(t, helm(t, "template", dir, everything)))); diff != "" {
		t.Errorf("the ends of the lines change the objects:\n%.2000s", diff)
	}
}

// TestPodsFitAPlatform checks each pod against the rules of cluster-autoscaler, of Istio, and of admission policies
// that require a name label.
func TestPodsFitAPlatform(t *testing.T) {
	needsHelm(t)
	voter, errVoter := registration.Voter{Cluster: "eu"}.Manifests()
	edge, errEdge := registration.Edge{Cluster: "eu"}.Manifests()
	if errVoter != nil || errEdge != nil {
		t.Fatal(errVoter, errEdge)
	}
	all := fmt.Appendf(output(t, render(t, "{}", everything)), "\n---\n%s\n---\n%s", voter, edge)
	workloads := decoded[appsv1.Deployment](t, all, "Deployment", "StatefulSet")
	if len(workloads) != 6 {
		t.Errorf("got %d workloads, want 6", len(workloads))
	}
	for _, w := range workloads {
		pod := w.Spec.Template
		if pod.Labels["app.kubernetes.io/name"] == "" || pod.Labels["sidecar.istio.io/inject"] != "false" ||
			pod.Labels["istio.io/dataplane-mode"] != "none" || len(w.Spec.Selector.MatchLabels) != 1 {
			t.Errorf("%s has the labels %v and the selector %v", w.Name, pod.Labels, w.Spec.Selector.MatchLabels)
		}
		for _, v := range pod.Spec.Volumes {
			local := v.HostPath != nil || v.EmptyDir != nil && v.EmptyDir.Medium != corev1.StorageMediumMemory
			if local && !slices.Contains(strings.Split(pod.Annotations[safeToEvict], ","), v.Name) {
				t.Errorf("the volume %s of %s keeps its node from being removed", v.Name, w.Name)
			}
		}
	}
	meshed := output(t, render(t, `commonLabels: {sidecar.istio.io/inject: "true"}`, everything))
	for _, w := range decoded[appsv1.Deployment](t, meshed, "Deployment", "StatefulSet") {
		if w.Spec.Template.Labels["sidecar.istio.io/inject"] != "true" {
			t.Errorf("%s ignores the user's label", w.Name)
		}
	}
}

// TestServicesOnAKS: AKS Automatic refuses two Services that have the same selector and a common port.
func TestServicesOnAKS(t *testing.T) {
	needsHelm(t)
	chart := output(t, render(t, "{}", everything, "--values=examples/platforms/aks-values.yaml"))
	replica := decoded[appsv1.StatefulSet](t, chart, "StatefulSet")[0].Spec.Template.Labels
	taken := map[string]string{}
	for _, s := range decoded[corev1.Service](t, chart, "Service") {
		for _, port := range s.Spec.Ports {
			key := fmt.Sprint(s.Spec.Selector, port.Port)
			if taken[key] != "" {
				t.Errorf("%s repeats %s of %s", s.Name, key, taken[key])
			}
			taken[key] = s.Name
		}
		both := maps.Clone(replica)
		maps.Copy(both, s.Spec.Selector)
		if s.Name == "fleetgate-elsewhere" && !maps.Equal(both, replica) {
			t.Errorf("%s does not select the replicas", s.Name)
		}
	}
}

// TestRuleThatSpreadsVoters checks the scheduling constraints. TestMeasureZones checks what the scheduler does with
// them.
func TestRuleThatSpreadsVoters(t *testing.T) {
	needsHelm(t)
	const zone, all = corev1.LabelTopologyZone, "app.kubernetes.io/name=fleetgate"
	for _, c := range []struct{ platform, values, want string }{
		{"eks", "{}", zone + " 1 3 " + all},
		{"gke", "{replicas: 5}", zone + " 2 5 " + all},
		{"aks", "{nonVoters: 4}", zone + " 1 3 " + all + ",apps.kubernetes.io/pod-index in (0,1,2)"},
		{"metal", "{replicas: 7}", corev1.LabelHostname + " 3 7 " + all},
		{"eks", "{replicas: 1}", ""},
		{"metal", "placement: {topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname, maxSkew: 4, " +
			"minDomains: 2, whenUnsatisfiable: DoNotSchedule, labelSelector: {matchLabels: {a: b}}}]}",
			corev1.LabelHostname + " 4 2 a=b"},
	} {
		chart := output(t, render(t, c.values, "--values=examples/platforms/"+c.platform+"-values.yaml"))
		got, pod := "", decoded[appsv1.StatefulSet](t, chart, "StatefulSet")[0].Spec.Template.Spec
		for _, r := range pod.TopologySpreadConstraints {
			if r.WhenUnsatisfiable == corev1.DoNotSchedule {
				got += fmt.Sprintf("%s %d %d %s", r.TopologyKey, r.MaxSkew, *r.MinDomains,
					metav1.FormatLabelSelector(r.LabelSelector))
			}
		}
		if got != c.want {
			t.Errorf("%s with %s has the rules %q, want %q", c.platform, c.values, got, c.want)
		}
	}
}

// earlierChart returns the directory deploy of a commit.
func (o operator) earlierChart(commit string) string {
	dir := o.TempDir()
	output(o.T, exec.Command("git", "-C", "..", "archive", "-o", filepath.Join(dir, "deploy.tar"), commit, "deploy"))
	output(o.T, exec.Command("tar", "-C", dir, "-xf", filepath.Join(dir, "deploy.tar")))
	return filepath.Join(dir, "deploy")
}

// runsOn records that a replica runs on a new node in a zone.
func (o operator) runsOn(pod, node, zone string) {
	create := o.command("kubectl create -n zonal -f -")
	create.Stdin = strings.NewReader(fmt.Sprintf(`
{apiVersion: v1, kind: Node, metadata: {name: %[2]s, labels: {topology.kubernetes.io/zone: %[3]s}}}
---
{apiVersion: v1, kind: Pod, metadata: {name: %[1]s},
  spec: {nodeName: %[2]s, serviceAccountName: fleetgate, containers: [{name: a, image: a}]}}`, pod, node, zone))
	output(o.T, create)
}

// upgradesLastRelease starts with v0.6.0 on AKS, where two voters have come to share a zone.
func (o operator) upgradesLastRelease() {
	const (
		upgrade = "helm upgrade fleetgate chart -n zonal "
		newFile = upgrade + "--reset-then-reuse-values --values examples/platforms/aks-values.yaml"
		values  = "helm get values fleetgate -n zonal"
		pod     = "kubectl -n zonal get statefulset/fleetgate -o jsonpath={.spec.template."
	)
	earlier := o.earlierChart("942debe7")
	o.run("helm install fleetgate " + earlier + "/chart -n zonal --create-namespace --values " + earlier +
		`/examples/platforms/aks-values.yaml --set-string podLabels.sidecar\.istio\.io/inject=true`)
	o.runsOn("fleetgate-0", "a1", "a")
	o.runsOn("fleetgate-1", "b1", "b")
	o.runsOn("fleetgate-2", "a2", "a")
	before := o.run(values)

	o.run(upgrade + "--reuse-values")
	o.prints(values, before)
	o.prints(pod+`metadata.labels.sidecar\.istio\.io/inject}`, "true")

	o.fails(newFile, "fleetgate-0, fleetgate-2 share topology.kubernetes.io/zone=a")
	o.fails(newFile+" --set spreadVotersBy=rack", "has no label rack")
	o.run("kubectl label node/a2 --overwrite topology.kubernetes.io/zone=c")
	o.run(newFile)
	o.prints(pod+"spec.topologySpreadConstraints[*].whenUnsatisfiable}", "DoNotSchedule")
	o.prints("kubectl -n zonal get service/fleetgate-elsewhere -o jsonpath={.spec.selector}",
		`{"app.kubernetes.io/name":"fleetgate"}`) // which the pods of v0.6.0 match
	o.run("helm uninstall fleetgate -n zonal")
	o.run("kubectl delete " + crd + " " + binding)
}
