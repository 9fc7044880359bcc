package group

import (
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/fixtures"
)

func TestMessagesOfReleases(t *testing.T) {
	for name, v := range map[string]any{"hello": new(hello), "join": new(server),
		"invitation": new(invitation), "hash": new(compared), "membership": new(membership),
		"configuration": new(configuration), "push": new(push),
		// These two travel as gob, which matches fields by name as JSON does.
		"call": new(CallRequest), "answer": new(CallAnswer)} {
		fixtures.Message(t, name, v, fixtures.JSON)
	}
}
