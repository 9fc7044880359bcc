package xds

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/fleetgate/fleetgate/translate/format"
)

// levelHeader is the gRPC header in which a proxy reports its format level. The value can be taken on trust, because a
// proxy that lies harms only itself.
const levelHeader = "fleetgate-level"

// levelOf returns the format level that a proxy reports, or 0 if it reports none.
func levelOf(g grpc.ServerStream) int {
	values := metadata.ValueFromIncomingContext(g.Context(), levelHeader)
	if len(values) == 0 {
		return 0
	}
	return format.Parse(values[0])
}
