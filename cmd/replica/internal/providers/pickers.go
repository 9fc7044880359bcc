// SPDX-License-Identifier: Apache-2.0

package providers

import (
	"fmt"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var pickerMessages = map[traffic.ProviderCause]string{
	traffic.PickerUnreachable: "an Envoy of Gateway %s/%s cannot talk to this endpoint picker, so no request of its " +
		"pool is picked: check its pods, its targetPort, its NetworkPolicies, and its appProtocol or BackendTLSPolicy",
	traffic.NotPicked: "at an Envoy of Gateway %s/%s, this endpoint picker has picked no recent request, because it " +
		"does not answer or names no reachable endpoint of the pool: check the port in endpointPickerRef, the pool " +
		"that the picker watches, and its log",
}

// failingPickers returns at most one finding for each picker that fails at an Envoy of a fleet. The finding is an error
// even if the pool fails open, since nothing else shows the failure. Agents are untrusted, so only the fleet's own
// pickers are named.
func (m *Monitor) failingPickers(fleet string, reports []traffic.ProviderFailure) map[string]api.Finding {
	out, gateway := map[string]api.Finding{}, api.Ref{Kind: "Gateway"}
	gateway.Cluster, gateway.Namespace, gateway.Name = record.SplitName(fleet)
	for _, r := range reports {
		message := pickerMessages[r.Cause]
		if message == "" || !r.Count.AllFail() {
			continue
		}
		cluster := r.PickerCluster(gateway.Cluster)
		if _, served := m.State().Resource(fleet, resource.Cluster, cluster); !served ||
			out[cluster].Reason == string(traffic.PickerUnreachable) {
			continue
		}
		picker := api.Ref{Cluster: gateway.Cluster, Kind: "Service"}
		picker.Namespace, _, picker.Name, _, _ = record.BackendLabels(cluster)
		out[cluster] = api.Finding{Severity: api.SeverityError, Reason: string(r.Cause), Subject: picker, Graph: &gateway,
			Message: fmt.Sprintf(message, gateway.Namespace, gateway.Name)}
	}
	return out
}
