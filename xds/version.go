package xds

import (
	"fmt"

	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// nodeBuildField is the protobuf field number of Node.user_agent_build_version.
const nodeBuildField = 8

// versionOf returns the Envoy version in a marshalled Node, or "" if there is none. It does not decode the list of
// extensions, which makes up most of a Node.
func versionOf(node string) (version string) {
	_ = fields(node, func(n protowire.Number, build string) error {
		if n != nodeBuildField {
			return nil
		}
		var v typev3.SemanticVersion
		if text, _, err := parsePair(build); err == nil && text != "" && proto.Unmarshal([]byte(text), &v) == nil {
			version = fmt.Sprintf("%d.%d.%d", v.MajorNumber, v.MinorNumber, v.Patch)
		}
		return nil
	})
	return version
}

// explained returns the message of a proxy's rejection (NACK). If the proxy's Envoy is too old, that is the likely
// cause, so the result begins by saying so.
func (s *stream) explained(message string) string {
	if err := resource.CheckEnvoy(s.envoy); err != nil {
		return err.Error() + ": " + message
	}
	return message
}
