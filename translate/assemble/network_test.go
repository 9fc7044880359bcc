// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestNetworksReachTheStatusOfExports: an export's status depends on records of other clusters, and follows each.
func TestNetworksReachTheStatusOfExports(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 3))
	w, s, endpoints := sharedService(t)
	imported, reasons := w.last[serviceKey("a", "ServiceImport:s1")], map[string]bool{}
	for range 300 {
		before, k := allStatuses(s), pick(r, endpoints...)
		change := pick(r, imported, imported, Change{Key: imported.Key})
		switch r.IntN(3) {
		case 0:
			change = randomNetwork(r, w)
		case 1:
			change = w.update(k, assignmentOf(t, backendKey(k), pick(r, "10.2.0.1", "10.1.0.2")))
		}
		d := s.Apply([]Change{change})
		told(t, before, allStatuses(s), d.Status)
		status, _ := s.ExportStatus(record.Key{Cluster: "d", Namespace: "a", Kind: record.KindExport, Name: "s1"})
		reasons[status.Conditions[1].Reason] = true
	}
	if !reasons["Unreachable"] || !reasons["Exported"] {
		t.Errorf("the export had only the reasons %v", reasons)
	}
}

// BenchmarkPodRanges changes one cluster's endpoints of a Service with 100 pods in each of 30 clusters, which an
// HTTPRoute and a TCPRoute import directly.
func BenchmarkPodRanges(b *testing.B) {
	for _, nodes := range []int{0, 2000} {
		b.Run(fmt.Sprint(nodes, " ranges"), func(b *testing.B) {
			w, s, _ := sharedService(b)
			var ranges []string
			for i := range nodes {
				ranges = append(ranges, fmt.Sprintf("11.%d.%d.0/24", i/128, i%128*2))
			}
			s.Apply([]Change{w.put(record.Key{Kind: record.KindCluster, Name: "c"}, record.ClusterLabels{PodRanges: ranges})})
			var versions [2]Change
			for i := range 30 {
				member := serviceKey("a", "s1")
				member.Cluster = fmt.Sprint("other-", i)
				for version := range versions {
					var pods []envoy.Endpoint
					for pod := range 100 {
						pods = append(pods, envoy.Endpoint{Address: fmt.Sprintf("10.%d.%d.%d", i, version, pod), Port: 80})
					}
					assignment, err := envoy.Marshal(envoy.LoadAssignment(record.ClusterName(member), pods))
					if err != nil {
						b.Fatal(err)
					}
					versions[version] = w.put(endpointsKey(member), record.Endpoints{Bytes: assignment})
				}
				export := record.Key{Cluster: member.Cluster, Namespace: "a", Kind: record.KindExport, Name: "s1"}
				s.Apply(append(w.service(member), versions[1],
					w.put(export, record.Export{Ports: []record.ExportedPort{{Port: 80, Protocol: "TCP", Backend: &member}}})))
			}
			for i := 0; b.Loop(); i++ {
				if len(s.Apply([]Change{versions[i%2]}).Fleets) != 1 {
					b.Fatal("the change does not reach the Gateway")
				}
			}
		})
	}
}
