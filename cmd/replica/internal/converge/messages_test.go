package converge

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	fixtures.Message(t, "reports", new(reportBatch), fixtures.JSON)
}
