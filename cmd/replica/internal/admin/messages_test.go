package admin

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	fixtures.Message(t, "view-request", new(viewRequest), fixtures.JSON)
}
