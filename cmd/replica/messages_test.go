package replica

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
	"github.com/fleetgate/fleetgate/shard"
)

func TestMessagesOfReleases(t *testing.T) {
	for name, v := range map[string]any{"heartbeat": new(shard.Heartbeat),
		"endpoints": new([]shard.EndpointUpdate)} {
		fixtures.Message(t, name, v, fixtures.JSON)
	}
}
