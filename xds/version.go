package xds

import (
	"fmt"

	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// nodeBuild is the field user_agent_build_version of a Node.
const nodeBuild = 8

// versionOf returns the version of Envoy in a marshalled Node, "" = it has none. It skips the list of extensions,
// which is most of a Node.
func versionOf(node string) (version string) {
	_ = fields(node, func(n protowire.Number, build string) error {
		if n != nodeBuild {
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

// explained returns the message of a rejection. It begins with the proxy's version if that is the likely cause.
func (s *stream) explained(message string) string {
	if err := resource.CheckEnvoy(s.envoy); err != nil {
		return err.Error() + ": " + message
	}
	return message
}
