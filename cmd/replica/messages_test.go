package replica

import (
	"log/slog"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/loadtest/fixtures"
	"github.com/fleetgate/fleetgate/shard"
)

func TestMessagesOfReleases(t *testing.T) {
	for name, v := range map[string]any{"heartbeat": new(shard.Heartbeat),
		"endpoints": new([]shard.EndpointUpdate)} {
		fixtures.Message(t, name, v, fixtures.JSON)
	}
}

// handled records the names of the calls that have a handler.
type handled struct{ plain, actions []string }

func (h *handled) Handle(name string, _ group.Handler)       { h.plain = append(h.plain, name) }
func (h *handled) HandleAction(name string, _ group.Handler) { h.actions = append(h.actions, name) }

// Replicas of the previous release call these names. An action also has a dry run.
func TestCallsOfReleasesAreAnswered(t *testing.T) {
	var h handled
	newReplica(Config{}, slog.Default()).handle(&h, &session.Session{}, &keys.Rotator{}, nil)
	for _, name := range []string{"beat", "current-endpoints", "edge", "endpoints", "fleet-indexes", "keys",
		"list-keys", "liveness", "reports", "view"} {
		if !slices.Contains(h.plain, name) {
			t.Errorf("the call %s has no handler", name)
		}
	}
	for _, name := range []string{"check-cluster", "edge-cluster", "finish-upgrade", "log-level", "losses-cluster",
		"pause-cluster", "register-cluster", "release", "remove-cluster", "resume-cluster", "rotate-cluster",
		"rotate-key", "transfer-leadership", "voter-cluster"} {
		if !slices.Contains(h.actions, name) {
			t.Errorf("the action %s has no handler", name)
		}
	}
}
