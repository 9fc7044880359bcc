package edge

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	fixtures.Message(t, "feed", new(feedMessage), fixtures.CBOR)
	fixtures.Message(t, "follower", new(followerMessage), fixtures.CBOR)
}
