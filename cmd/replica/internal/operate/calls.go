package operate

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/remote"
)

// FinishUpgradeCall asks the leader to raise the format level.
const FinishUpgradeCall call.Call[api.FinishRequest, api.Format] = "finish-upgrade"

const (
	transferLeadershipCall call.Call[api.TransferRequest, admin.None]       = "transfer-leadership"
	releaseDeletionsCall   call.Call[api.ReleaseRequest, api.ReleaseAnswer] = "release"
)

// Group is the subset of *group.Group that Calls uses.
type Group interface {
	ID() string
	Members() []group.Member
	TransferLeadershipTo(ctx context.Context, id string) error
	RaiseLevel(context.Context) error
}

// Calls handles the requests that an Operator, on this replica or another one, has forwarded over RPC.
type Calls struct {
	Group     Group
	Store     *store.Store
	Registry  *registry.Registry
	Registrar *remote.Registrar
	// Release applies the deletions that this replica has held back for confirmation, and returns their number.
	Release func(context.Context, api.ReleaseRequest) int
	// CheckRemoval returns an error if clients may still be sent to a member cluster. It may be nil.
	CheckRemoval func(cluster string) error
	// Format returns the group's format level, and the components that do not support the target level yet.
	Format func() api.Format
	Log    *slog.Logger
}

// Handle registers the handlers.
func (c *Calls) Handle(m call.Mux) {
	FinishUpgradeCall.HandleAction(m, c.finishUpgrade)
	transferLeadershipCall.HandleAction(m, c.transferLeadership)
	releaseDeletionsCall.HandleAction(m, func(ctx context.Context, q api.ReleaseRequest) (api.ReleaseAnswer, error) {
		return api.ReleaseAnswer{Released: c.Release(ctx, q)}, nil
	})
	c.registerClusterHandlers(m)
}

// transferLeadership hands leadership to another replica. It runs on the leader.
func (c *Calls) transferLeadership(ctx context.Context, q api.TransferRequest) (none admin.None, err error) {
	drained := func(rep store.Replica) bool { return rep.ID == q.Replica && rep.Drained }
	switch {
	case q.Replica == c.Group.ID():
		return none, nil
	case slices.ContainsFunc(c.Store.Replicas(), drained):
		return none, fmt.Errorf("replica %s is drained, and would hand leadership on: run fleetgate replica "+
			"drain %[1]s --undo first", q.Replica)
	case !slices.ContainsFunc(c.Group.Members(), func(m group.Member) bool { return m.ID == q.Replica && m.Voter }):
		return none, fmt.Errorf("no replica %q has a vote: see fleetgate replica list", q.Replica)
	}
	return none, c.Group.TransferLeadershipTo(ctx, q.Replica)
}

// finishUpgrade finishes an upgrade by raising the format level. It runs on the leader.
func (c *Calls) finishUpgrade(ctx context.Context, q api.FinishRequest) (api.Format, error) {
	f := c.Format()
	if f.Level >= f.Target {
		return f, nil
	}
	var holding []string
	for _, l := range f.Behind {
		if !q.Force || l.Kind == api.LaggingReplica {
			holding = append(holding, l.String())
		}
	}
	if len(holding) > 0 {
		return f, fmt.Errorf("format level %d is held back by %s", f.Target, strings.Join(holding, "; "))
	}
	if err := c.Group.RaiseLevel(ctx); err != nil {
		return f, err
	}
	if group.IsDryRun(ctx) {
		f.Level = f.Target
		return f, nil
	}
	f.Level = c.Store.Level()
	c.Log.Info("the upgrade is finished: earlier releases can no longer join this group", "level", f.Level)
	return f, nil
}
