// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestARouteThatMayNotBePublishedIsAFinding(t *testing.T) {
	w := newWorld(t)
	w.DNSRefusal = func(route record.Key) (reason, message string) {
		if _, exists := w.served.RouteStatus(route); exists && route.Cluster == "b" {
			return "NotAllowed", "ask the operator"
		}
		return "", ""
	}
	w.put("a", web)
	w.put("b", web)
	w.expect("with a refused route", "Warning HTTPRoute web NotAllowed")
	w.put("b")
	w.expect("without that route")
}

func TestSharesOfClustersFollowADrain(t *testing.T) {
	const export = "\n---\n{apiVersion: multicluster.x-k8s.io/v1beta1, kind: ServiceExport, " +
		"metadata: {name: web, namespace: default}}\n"
	imported := strings.Replace(web, toWeb,
		"backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: web, port: 80}]", 1)
	w := newWorld(t)
	for _, cluster := range []string{"a", "b", "c"} {
		w.put(cluster, imported, export)
	}
	route := api.Ref{Cluster: "a", Kind: "HTTPRoute", Namespace: "default", Name: "web"}
	for percent, want := range map[int]string{0: "a:100 b:0 c:0 ", 20: "a:80 b:10 c:10 ", 80: "b:40 c:40 a:20 ",
		100: "b:50 c:50 a:0 "} {
		w.Observe(w.served.SetDrains([]record.Drain{{Cluster: "a", Percent: percent}}))
		g, err := w.Graph(t.Context(), api.GraphQuery(route))
		if err != nil || len(g.Backends) != 1 {
			t.Fatal(g, err)
		}
		got := ""
		for _, c := range g.Backends[0].Clusters {
			got += fmt.Sprintf("%s:%.4g ", c.Name, c.Percent)
		}
		if got != want {
			t.Errorf("with a drain by %d%%, the shares are %s, want %s", percent, got, want)
		}
		notes := w.shareNotes(api.Explanation{Cluster: "a", Namespace: "default", Gateway: "gw", RouteRef: &route,
			Outcomes: []explain.Outcome{{Action: explain.Forward, Backend: &g.Backends[0].Backend}}})
		if len(notes) != 1 || strings.Contains(notes[0], "% to cluster a") != (percent < 100) {
			t.Errorf("with a drain by %d%%, explain notes %q", percent, notes)
		}
	}
}
