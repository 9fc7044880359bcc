package remote

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	fixtures.Message(t, "edge-offer", new(recordEdgeRequest), fixtures.JSON)
}
