package peer

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	fixtures.Message(t, "handshake", new(handshakeRequest), fixtures.JSON)
}
