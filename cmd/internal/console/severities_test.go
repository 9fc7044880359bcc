// SPDX-License-Identifier: Apache-2.0

package console

import (
	"encoding/json"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
)

func TestConditionsOfEarlierReleasesGetSeverities(t *testing.T) {
	for want, c := range map[string]api.Condition{
		"Error":   {Type: "ResolvedRefs", Status: "False", Reason: "BackendNotFound"},
		"Warning": {Type: "Programmed", Status: "False", Reason: "Expired"},
		"Notice":  {Type: "OverlappingTLSConfig", Status: "True"},
		"None":    {Type: "Conflicted", Status: "False"},
	} {
		sent := api.View{Index: 1<<63 + 1, Gateways: []api.Gateway{{Conditions: []api.Condition{c}}}}
		answer, err := json.Marshal(sent)
		var got api.View
		if err == nil {
			err = json.Unmarshal(WithSeverities(answer), &got)
		}
		if err != nil || got.Index != sent.Index || got.Gateways[0].Conditions[0].Grade != want {
			t.Errorf("want the severity %s, got %+v: %v", want, got, err)
		}
	}
}

func TestClustersAndCertificatesOfEarlierReleasesGetSeverities(t *testing.T) {
	for _, c := range []struct {
		sent any
		want string
	}{
		{api.ClusterSummary{State: "Synced"}, ""},
		{api.ClusterSummary{State: "Paused"}, "Warning"},
		{api.ClusterSummary{State: "Disconnected"}, "Error"},
		{api.Certificate{}, ""},
		{api.Certificate{Problem: "CertificateExpiresSoon"}, "Warning"},
		{api.Certificate{Problem: "CertificateExpired"}, "Error"},
	} {
		answer, err := json.Marshal(c.sent)
		var got struct{ Severity string }
		if err == nil {
			err = json.Unmarshal(WithSeverities(answer), &got)
		}
		if err != nil || got.Severity != c.want {
			t.Errorf("%s: got %q, want %q: %v", answer, got.Severity, c.want, err)
		}
	}
}
