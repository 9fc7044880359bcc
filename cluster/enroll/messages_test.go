package enroll

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	fixtures.Message(t, "enroll-request", new(request), fixtures.JSON)
	fixtures.Message(t, "enroll-response", new(response), fixtures.JSON)
}
