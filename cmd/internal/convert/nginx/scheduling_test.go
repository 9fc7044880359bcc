// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"strings"
	"testing"
)

// edited returns a plain installation with pairs of texts replaced.
func edited(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(withData("")) }

func TestTheEnvoysRunWhereNginxRan(t *testing.T) {
	pod := func(fields string) string { return edited("{containers", "{"+fields+", containers") }
	expect(t, map[string]expectation{
		"a StatefulSet": {edited("Deployment", "StatefulSet", "LoadBalancer", "NodePort"), "type: NodePort", ""},
		"a DaemonSet":   {edited("Deployment", "DaemonSet"), "kind: DaemonSet", "replicas:"},
		"replicas":      {edited("{template", "{replicas: 5, template"), "replicas: 5", ""},
		"no replicas":   {edited("{template", "{replicas: 0, template"), "two Envoys", "replicas: 0"},
		"host ports":    {pod("hostNetwork: true"), "replicas: 1", ""},
		"a native sidecar": {edited("containers: [", "initContainers: [{name: vpn, restartPolicy: Always}], containers: ["),
			lostVerdict + "  containers", ""},
		"a sidecar": {edited("containers: [", "containers: [{name: vpn}, "), lostVerdict + "  containers", ""},
		"nodes":     {pod("nodeSelector: {pool: outer}"), "pool: outer", ""},
		"taints":    {pod("tolerations: [{key: outer, operator: Exists}]"), "key: outer", ""},
		"a required spread": {pod("topologySpreadConstraints: [{whenUnsatisfiable: DoNotSchedule}]"),
			lostVerdict + "  topologySpreadConstraints", ""},
		"an autoscaler": {withData("") + "---\n{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: " +
			"{namespace: edge, name: a}, spec: {maxReplicas: 7, scaleTargetRef: {kind: Deployment, name: nginx}}}\n",
			"maxReplicas: 7", lostVerdict},
	})
}
