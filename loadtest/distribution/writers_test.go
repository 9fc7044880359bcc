// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/local"
)

// delegated returns the writer of the only cluster, once that is not the leader.
func (w *watched) delegated(g *local.Group) (writer string) {
	w.view(g, "a writer that does not lead", api.Query{Only: api.NoObjects}, func(v api.View) bool {
		writer = v.Clusters[0].Writer
		if writer != v.Leader {
			return writer != "" && slices.Contains(running(g), replicaOf(g, writer))
		}
		i := slices.IndexFunc(v.Replicas, func(r api.Replica) bool { return r.Role == "Follower" })
		if i >= 0 { // The next view tells whether it has worked.
			resp, err := http.Post("http://"+replicaOf(g, v.Leader).Admin+"/v1/replicas/transfer", "application/json",
				strings.NewReader(`{"replica": "`+v.Replicas[i].ID+`"}`))
			if err == nil {
				_ = resp.Body.Close()
			}
		}
		return false
	})
	return writer
}

// get decodes what the API server has at a path, and reports whether that has worked.
func (w *watched) get(path string, into any) bool {
	var body []byte
	return w.Do("GET", path, "", "", &body) == nil && json.Unmarshal(body, into) == nil
}

// TestAnotherReplicaWritesForTheLeader: statuses and fleets reach a real API server, also after the writer is killed.
func TestAnotherReplicaWritesForTheLeader(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	w := newWatched(t, 1, 1)
	delete(w.clusters[0].(map[string]any), "read-only")
	w.settings = map[string]any{"fleet-image": "fleetgate.invalid/envoy", "fleet-xds": "fleetgate.invalid:18000",
		"fleet-certificates": "fleetgate.invalid:18001"}
	g := w.start("", 4)
	for round := range 2 {
		writer, name := w.delegated(g), fmt.Sprint("gateway-", round)
		w.Apply(apiserver.GatewayPath("default", "gateways", name), `{apiVersion: gateway.networking.k8s.io/v1,
  kind: Gateway, metadata: {name: `+name+`},
  spec: {gatewayClassName: envoy, listeners: [{name: http, protocol: HTTP, port: 80}]}}`)
		w.WaitFor("the Service of "+name, func() bool {
			return w.Do("PATCH", "/api/v1/namespaces/default/services/"+name+"-envoy/status",
				"application/merge-patch+json", `{"status": {"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}}}`, nil) == nil
		})
		w.WaitFor("the address of "+name, func() bool { // It comes from the committed state of its fleet.
			var gateway gatewayv1.Gateway
			return w.get(apiserver.GatewayPath("default", "gateways", name), &gateway) && len(gateway.Status.Addresses) > 0
		})
		w.view(g, "the written status", api.Query{Only: api.Gateways, Name: name, Fresh: true}, func(v api.View) bool {
			return len(v.Gateways) == 1 && len(v.Gateways[0].Addresses) > 0 && v.Gateways[0].Newest == 1 &&
				v.Gateways[0].Unread == "" && v.Unread(v.Clusters[0]) == ""
		})
		if round == 0 {
			replicaOf(g, writer).Kill()
		}
	}
}
