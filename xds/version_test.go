package xds

import (
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	discoveryv3 "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/xds/resource"
)

func TestRejectionOfAnOldEnvoyNamesItsVersion(t *testing.T) {
	for _, c := range []struct {
		version *typev3.SemanticVersion
		want    string
	}{
		{&typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 39, Patch: 1},
			"Envoy 1.39.1 is too old (Fleetgate needs 1.40 or newer): no such filter"},
		{&typev3.SemanticVersion{MajorNumber: 1, MinorNumber: 40}, "no such filter"},
		{&typev3.SemanticVersion{MajorNumber: 2}, "no such filter"},
		{nil, "no such filter"},
	} {
		wire, _ := proto.Marshal(&discoveryv3.DeltaDiscoveryRequest{Node: &corev3.Node{Id: "a",
			UserAgentVersionType: &corev3.Node_UserAgentBuildVersion{
				UserAgentBuildVersion: &corev3.BuildVersion{Version: c.version}}}})
		r, err := parseRequest(string(wire))
		got := (&stream{envoy: r.envoy}).explained("no such filter")
		if err != nil || got != c.want || resource.BlamesEnvoy(got) != (got != "no such filter") {
			t.Errorf("%v: got %q, %v, want %q", c.version, got, err, c.want)
		}
	}
}
