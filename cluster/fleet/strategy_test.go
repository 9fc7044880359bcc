// SPDX-License-Identifier: Apache-2.0

package fleet

import (
	"fmt"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// setParameters replaces all parameters of the Gateway.
func (m *memory) setParameters(t *testing.T, fields string) {
	g := m.gateways["n/g"]
	g.Parameters = parse(t, "{"+fields+"}", v1alpha1.EnvoyFleetSpec{})
	m.set(g)
}

// podOf adds a ready pod with the present template of a workload.
func (m *memory) podOf(workload, name string) {
	template := at(m.objects[workload], "spec", "template")
	m.pod(name, "True", at(template, "metadata"))
	m.objects["Pod/"+name]["spec"] = template["spec"]
}

func (m *memory) unschedulablePodOf(workload, name string) {
	m.podOf(workload, name)
	m.status("Pod/"+name,
		map[string]any{"conditions": []any{map[string]any{"type": "PodScheduled", "status": "False"}}})
}

func (m *memory) missDeadline(t *testing.T, id string) {
	m.status(id, parse(t, "conditions: [{reason: ProgressDeadlineExceeded, message: late}]", map[string]any{}))
}

const onHosts = "hostPorts: [{port: 80, hostPort: 80}]"

func TestARolloutWithHostPortsStopsOneAvailablePod(t *testing.T) {
	m, p := fleetWith(t, "parameters: {pod: {"+onHosts+"}}")
	for _, step := range []struct {
		name                                     string
		replicas, pods, updated, available, want int
	}{
		{"enough nodes", 2, 2, 2, 2, 1},
		{"one node", 2, 2, 2, 1, 2},
		{"three nodes", 5, 5, 5, 3, 3},
		{"new pods that fail stop no further pod", 5, 6, 4, 2, 3},
		{"fewer replicas stop no further pod", 3, 6, 4, 2, 1},
		{"old pods that crash free their ports", 3, 4, 2, 0, 3},
	} {
		m.setParameters(t, fmt.Sprintf("replicas: %d, pod: {%s}", step.replicas, onHosts))
		m.status(deploymentID, map[string]any{"replicas": int64(step.pods), "updatedReplicas": int64(step.updated),
			"availableReplicas": int64(step.available)})
		m.round(p)
		got := at(m.objects[deploymentID], "spec", "strategy", "rollingUpdate")["maxUnavailable"]
		if again := m.round(p); number(got) != float64(step.want) || len(again) > 0 {
			t.Errorf("%s: maxUnavailable is %v, want %d; then %q", step.name, got, step.want, again)
		}
	}
}

func TestAStalledRolloutKeepsNoWithdrawnPrivilege(t *testing.T) {
	for _, kind := range []string{v1alpha1.KindDeployment, v1alpha1.KindDaemonSet} {
		for _, privilege := range []string{onHosts, "serviceAccountName: cloud"} {
			for _, how := range []string{"valid", "invalid", "another class"} {
				t.Run(kind+"/"+privilege+"/"+how, func(t *testing.T) { withdrawFromStalled(t, kind, privilege, how) })
			}
		}
	}
}

func withdrawFromStalled(t *testing.T, kind, privilege, how string) {
	m, p := fleetWith(t, "parameters: {kind: "+kind+", pod: {"+privilege+"}}")
	id := kind + "/g-envoy"
	m.podOf(id, "old")
	m.setParameters(t, "kind: "+kind)
	switch how {
	case "invalid":
		m.decision["n/g"] = Restrict
	case "another class":
		m.set(parse(t, "class: other", m.gateways["n/g"]))
	}
	m.round(p)
	holds(t, m.objects[id], "!hostPort", "!cloud", "!100%")
	m.unschedulablePodOf(id, "new")
	if kind == v1alpha1.KindDeployment {
		m.round(p)
		holds(t, m.objects[id], "!100%") // The cluster may be adding a node.
		m.missDeadline(t, id)
	}
	m.round(p)
	holds(t, m.objects[id], `"maxUnavailable":"100%"`)
	if got := m.round(p); len(got) > 0 {
		t.Errorf("applied again: %q", got)
	}
	delete(m.objects, "Pod/old")
	m.set(parse(t, "class: envoy", m.gateways["n/g"]))
	m.round(p)
	holds(t, m.objects[id], "!100%")
}

func TestAPodThatWaitsForHostPortsIsNoStall(t *testing.T) {
	m, p := fleetWith(t, "parameters: {pod: {serviceAccountName: cloud, "+onHosts+"}}")
	m.podOf(deploymentID, "old")
	m.setParameters(t, "pod: {"+onHosts+"}")
	m.round(p)
	m.unschedulablePodOf(deploymentID, "new")
	m.round(p)
	holds(t, m.objects[deploymentID], "!100%")
	m.missDeadline(t, deploymentID)
	m.round(p)
	holds(t, m.objects[deploymentID], "100%")
}

func TestAnAccountFromAMutatingPolicyIsNotWithdrawn(t *testing.T) {
	m, p := fleetWith(t, "{}")
	m.podOf(deploymentID, "old")
	m.objects["Pod/old"]["spec"] = map[string]any{"serviceAccountName": "injected"}
	m.missDeadline(t, deploymentID)
	m.round(p)
	holds(t, m.objects[deploymentID], "!100%")
}

func TestAMistypedAccountStopsNoPod(t *testing.T) {
	m, p := fleetWith(t, "parameters: {pod: {serviceAccountName: cloud}}")
	const id = "Deployment/g-envoy"
	m.podOf(id, "old")
	m.setParameters(t, "pod: {serviceAccountName: missing}")
	m.round(p)
	m.missDeadline(t, id)
	m.round(p)
	holds(t, m.objects[id], "missing", "!100%")
	m.setParameters(t, "") // The earlier failure does not count for this rollout.
	m.round(p)
	holds(t, m.objects[id], "!missing", "!100%")
}
