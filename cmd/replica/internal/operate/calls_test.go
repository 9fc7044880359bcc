package operate

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

// fakeGroup is led by a, has the voter b and the nonvoter c, and records what it is asked to do.
type fakeGroup struct{ did []string }

func (*fakeGroup) ID() string { return "a" }

func (*fakeGroup) Members() []group.Member {
	return []group.Member{{ID: "a", Voter: true}, {ID: "b", Voter: true}, {ID: "c"}}
}

func (g *fakeGroup) TransferLeadershipTo(_ context.Context, id string) error {
	g.did = append(g.did, "transfer to "+id)
	return nil
}

func (g *fakeGroup) RaiseLevel(context.Context) error {
	g.did = append(g.did, "raise")
	return nil
}

func TestLeadershipMovesOnlyToAnotherVoter(t *testing.T) {
	g := &fakeGroup{}
	c := &Calls{Group: g, Store: replicatest.NewCommitted(t).DB}
	for id, refused := range map[string]bool{"a": false, "b": false, "c": true, "unknown": true} {
		if _, err := c.transferLeadership(t.Context(), api.TransferRequest{Replica: id}); (err != nil) != refused {
			t.Errorf("to %s: got %v, want refused = %v", id, err, refused)
		}
	}
	if want := []string{"transfer to b"}; !slices.Equal(g.did, want) {
		t.Errorf("the group did %q, want %q", g.did, want)
	}
}

func TestForceLeavesNoReplicaBehind(t *testing.T) {
	db := replicatest.NewCommitted(t).DB
	for _, c := range []struct {
		behind        api.Laggard
		force, raises bool
	}{
		{api.Laggard{Kind: api.LaggingProxies}, false, false},
		{api.Laggard{Kind: api.LaggingProxies}, true, true},
		{api.Laggard{Kind: api.LaggingReplica}, true, false},
	} {
		g := &fakeGroup{}
		calls := &Calls{Group: g, Store: db, Log: slog.New(slog.DiscardHandler),
			Format: func() api.Format { return api.Format{Level: 1, Target: 2, Behind: []api.Laggard{c.behind}} }}
		_, err := calls.finishUpgrade(t.Context(), api.FinishRequest{Force: c.force})
		if (err == nil) != c.raises || slices.Contains(g.did, "raise") != c.raises {
			t.Errorf("%+v: got %v, and the group did %q", c, err, g.did)
		}
	}
}
