// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/kube/install"
)

// TestMeasureZones gives the values for GKE to the real scheduler. The nodes are only objects, so no replica starts.
func TestMeasureZones(t *testing.T) {
	if !measuring {
		t.Skip("needs a cluster of its own: make measure runs it")
	}
	b := start(t)
	const release = `helm upgrade --install fleetgate deploy/chart -n fleetgate-system --create-namespace \
		--values deploy/examples/platforms/gke-values.yaml --set placement.nodeSelector.pool=zonal \
		--set 'placement.tolerations[0].operator=Exists' `
	b.applies(`{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: premium-rwo},
  provisioner: kubernetes.io/no-provisioner, volumeBindingMode: WaitForFirstConsumer}`)
	b.addsNode("a1")
	b.addsNode("a2")
	b.addsNode("b1")
	b.enters(0, release+"--set nonVoters=1")
	b.until("the voter without a zone is named", func() bool {
		out, _ := b.shell(readmePrelude + operatorPrelude + "fleetgate --context " + b.c.Name + " check -o json")
		return strings.Contains(out, "no node takes the pod fleetgate-") && b.zonesOf(3) == "ab"
	})
	b.addsNode("c1")
	b.until("three voters are in three zones", func() bool { return b.zonesOf(3) == "abc" })

	b.enters(0, release+"--set replicas=5")
	b.until("five voters have nodes", func() bool { return len(b.zonesOf(5)) == 5 })
	five := b.zonesOf(5)
	if !slices.Contains([]string{"aabbc", "aabcc", "abbcc"}, five) {
		t.Errorf("five voters are in the zones %s", five)
	}
	b.addsNode("d1") // A rule that balances zones would now keep two voters of a zone from their volumes.
	b.kubectl("-n", install.Namespace, "delete", "pods", "--all", "--force", "--wait=false")
	b.until("the voters are back at their volumes", func() bool { return b.zonesOf(5) == five })
}

// addsNode adds a node with five volumes. The first letter of its name is their zone.
func (b bench) addsNode(name string) {
	const room = `{cpu: "8", memory: 8Gi, pods: "10"}`
	manifests := fmt.Sprintf(`{apiVersion: v1, kind: Node, status: {capacity: %s}, metadata: {name: %s,
  labels: {pool: zonal, kubernetes.io/hostname: %[2]s, topology.kubernetes.io/zone: %.1[2]s}}}`, room, name)
	for i := range 5 {
		manifests += fmt.Sprintf(`
---
{apiVersion: v1, kind: PersistentVolume, metadata: {name: %s-%d}, spec: {storageClassName: premium-rwo,
  accessModes: [ReadWriteOnce], capacity: {storage: 10Gi}, local: {path: /unused}, nodeAffinity: {required: {
    nodeSelectorTerms: [{matchExpressions: [{key: topology.kubernetes.io/zone, operator: In, values: [%.1[1]s]}]}]}}}}`,
			name, i)
	}
	b.applies(manifests)
}

// zonesOf returns the sorted zones of the first n replicas, skipping the replicas that have no node.
func (b bench) zonesOf(n int) string {
	var zones []byte
	for i := range n {
		if node := b.kubectl("-n", install.Namespace, "get", fmt.Sprint("pod/fleetgate-", i), "--ignore-not-found", "-o",
			"jsonpath={.spec.nodeName}"); node != "" {
			zones = append(zones, node[0])
		}
	}
	slices.Sort(zones)
	return string(zones)
}
