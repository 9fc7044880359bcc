// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/loadtest/kube/install"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

var kyverno = neighbour{name: "kyverno", module: "github.com/kyverno/kyverno", pkg: "cmd/kyverno",
	repository: "reg.kyverno.io/kyverno/kyverno"}

// usualPolicies are files below the folder test of Kyverno's module. The last one changes pods and their controllers.
var usualPolicies = []string{"best_practices/require_labels.yaml", "best_practices/disallow_latest_tag.yaml",
	"best_practices/add_safe_to_evict.yaml"}

// limitsPolicy requires a memory limit, which Fleetgate's pods have only if the operator sets one.
const limitsPolicy = "best_practices/require_pod_requests_limits.yaml"

// TestMeasureKyverno follows the manual while Kyverno's admission controller enforces the restricted Pod Security
// Standard and its usual best practices.
func TestMeasureKyverno(t *testing.T) {
	if !measuring {
		t.Skip("builds Kyverno: make measure runs it")
	}
	t.Run("installation", func(t *testing.T) {
		p := startKyverno(t, *neighbourRelease, 2)
		p.step("the policies are enforced", platform.enforcesUsualPolicies)
		p.step("Fleetgate is installed", platform.installsWithClass)
		p.tries("a Gateway serves HTTPS", func(p platform) { _, checkHTTPS := p.servesApplication(); checkHTTPS() })
		var workloads []unstructured.Unstructured
		p.step("the other workloads are admitted", func(p platform) {
			workloads = p.otherWorkloads()
			p.refusesOnly(workloads)
		})
		p.tries("nothing is rewritten at rest", platform.comesToRest)
		p.step("memory limits are required", func(p platform) {
			p.enforces(limitsPolicy)
			p.refusesCarelessPod("require-pod-requests-limits")
			p.refusesOnly(workloads, "fleetgate-ratelimit", "fleetgate-valkey", "fleetgate-edge", "fleetgate-c2")
		})
		p.tries("a Gateway says that it needs a limit and starts with one", platform.getsMemoryLimit)
	})
	t.Run("upgrade", func(t *testing.T) {
		p := startKyverno(t, lastRelease, 1)
		p.step("Fleetgate is installed", platform.installsWithClass)
		p.step("Envoys that are older than the policies lose no request", func(p platform) {
			y, checkHTTPS := p.servesApplication()
			p.enforcesUsualPolicies()
			p.upgradesUnderLoad(y, func() {})
			checkHTTPS()
		})
	})
}

// startKyverno starts the sample application, which would violate the policies, and installs Kyverno from its manifest.
func startKyverno(t *testing.T, commit string, clusters int) platform {
	p := startPlatform(t, kyverno, commit, clusters, func(*rig.Options) {})
	p.step("Kyverno is installed", func(p platform) {
		p.kubectl("apply", "-f", examples+"app.yaml")
		p.kubectl("apply", "--server-side", "-f", p.source+"/config/install-latest-testing.yaml")
		// Only the admission controller is built. Its init container cleans up after earlier versions.
		p.kubectl("-n", "kyverno", "delete", "deployments", "-l", "app.kubernetes.io/component!=admission-controller")
		p.kubectl("-n", "kyverno", "patch", "deployment/kyverno-admission-controller", "--type=json", "-p",
			`[{"op": "remove", "path": "/spec/template/spec/initContainers"}]`)
		p.kubectl("-n", "kyverno", "rollout", "status", "deployment/kyverno-admission-controller", patience)
		p.wait("deployment/nginx-app", "condition=Available")
	})
	return p
}

func (p platform) installsWithClass() {
	p.installs("--set xdsService.enabled=true")
	p.followsSection(section{page: "install.md", heading: "## Create a GatewayClass",
		replace: []string{"deploy/", p.first.deploy + "/"}})
}

func (p platform) enforces(policy string) {
	p.Helper()
	p.applies(p.text(filepath.Join(p.source, "test", policy), "Action: Audit", "Action: Enforce"))
}

func (p platform) enforcesUsualPolicies() {
	p.enters(0, "helm install policies "+p.source+"/charts/kyverno-policies -n kyverno "+
		"--set podSecurityStandard=restricted,validationFailureAction=Enforce,kyvernoVersion=v1.19.1")
	p.kubectl("apply", "-f", "testdata/kyverno.yaml")
	p.refusesCarelessPod("require-run-as-nonroot", "restrict-seccomp-strict", "disallow-privileged-containers",
		"drop-all-capabilities", "require-probes", "require-ro-rootfs")
	for _, policy := range usualPolicies {
		p.enforces(policy)
	}
	p.refusesCarelessPod("require-labels", "disallow-latest-tag")
}

// refusesCarelessPod waits until each of the policies has refused a pod. Kyverno has a webhook for each kind of policy,
// and the API server reports whichever refuses first.
func (p platform) refusesCarelessPod(policies ...string) {
	p.Helper()
	said := ""
	defer func() {
		if p.Failed() {
			p.Log(said)
		}
	}()
	p.until(fmt.Sprint(policies, " refuse a pod"), func() bool {
		said, _ = p.try("run", "careless", "--image=nginx:latest", "--privileged", "--dry-run=server")
		policies = slices.DeleteFunc(policies, func(name string) bool { return strings.Contains(said, name) })
		return len(policies) == 0
	})
}

// otherWorkloads returns the workloads of the chart with all its components, plus the edge replicas and a voter. The
// replicas and the firewall get a memory limit from the chart's values.
func (p platform) otherWorkloads() (workloads []unstructured.Unstructured) {
	member := bench{p.T, p.r, p.r.Cluster(1)}
	member.kubectl("apply", "--server-side", "-f", p.first.deploy+"/crds")
	p.declares(member.c)
	p.awaitsSuccess("Synced", "cluster", "show", member.c.Name)
	// The command prints a voter only after the replicas have restarted with addresses of their own.
	voter, err := registration.Voter{Cluster: member.c.Name, Image: p.first.image}.Manifests()
	p.must(err)
	manifests := strings.Join([]string{
		p.enters(0, "helm template fleetgate "+p.first.deploy+"/chart --set image="+p.first.image+
			",nonVoters=1,rateLimits.enabled=true,firewall.enabled=true,resources.limits.memory=1Gi"+
			",firewall.resources.limits.memory=1Gi,firewall.resources.requests.memory=1Gi,firewall.resources.requests.cpu=1"+
			" 2>/dev/null"),
		p.operates("cluster", "edge", member.c.Name),
		voter,
	}, "\n---\n")
	for manifest := range strings.SplitSeq(manifests, "\n---\n") {
		var object unstructured.Unstructured
		p.must(yaml.Unmarshal([]byte(manifest), &object.Object))
		if _, has, _ := unstructured.NestedMap(object.Object, "spec", "template", "spec"); has {
			workloads = append(workloads, object)
		}
	}
	if len(workloads) < 6 {
		p.Fatalf("the manifests have %d workloads, want at least 6", len(workloads))
	}
	return workloads
}

// refusesOnly asks the API server whether it would create a copy of each workload. It must refuse just the named ones.
func (p platform) refusesOnly(workloads []unstructured.Unstructured, names ...string) {
	p.Helper()
	file := filepath.Join(p.TempDir(), "workload.json")
	for _, original := range workloads {
		workload := original.DeepCopy()
		workload.SetName("copy-of-" + original.GetName())
		workload.SetNamespace(install.Namespace)
		manifest, err := workload.MarshalJSON()
		p.must(err)
		p.must(os.WriteFile(file, manifest, 0o600))
		out, err := p.try("create", "--dry-run=server", "-f", file)
		p.Log(out)
		if want := slices.Contains(names, original.GetName()); (err != nil) != want {
			p.Errorf("%s is refused: %t, want %t", original.GetName(), err != nil, want)
		}
	}
}

func (p platform) getsMemoryLimit() {
	p.applies(`apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: limited}
spec: {kind: DaemonSet}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: limited}
spec:
  gatewayClassName: fleetgate
  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: limited}}
  listeners: [{name: http, protocol: HTTP, port: 80}]`)
	p.gatewaySays("limited", "Programmed=False", "require-pod-requests-limits")
	p.kubectl("patch", "envoyfleet/limited", "--type=merge", "-p",
		`{"spec": {"resources": {"requests": {"cpu": "100m", "memory": "256Mi"}, "limits": {"memory": "1Gi"}}}}`)
	p.gatewaySays("limited", "Programmed=True")
}
