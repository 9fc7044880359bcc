package group

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

const callLevel = "group/level"

// ErrHeldBack means that the format level was not raised, because a member does not support it or does not answer.
var ErrHeldBack = errors.New("not all replicas are known to support the format level")

// level returns the group's format level, or format.Oldest if the state machine has no Level method.
func (g *Group) level() int {
	if s, ok := g.cfg.Store.(interface{ Level() int }); ok {
		return s.Level()
	}
	return format.Oldest
}

// bootstrapCommand returns the first command of a new Raft group. The group starts at the highest format level that its
// leader supports, because a new installation never has to roll back to an earlier release.
func (g *Group) bootstrapCommand() store.Command {
	c := &store.BootstrapCommand{ClusterID: g.membership().ClusterID}
	if g.cfg.Supports > format.Oldest {
		c.Level = g.cfg.Supports
	}
	return store.Command{Bootstrap: c}
}

func (g *Group) handleLevel(context.Context, string, []byte) ([]byte, error) {
	return []byte(strconv.Itoa(g.cfg.Supports)), nil
}

// RaiseLevel raises the Raft group's format level to the highest level that this replica supports. It first checks that
// every member, including non-voters, supports that level, because a member that was just downgraded could not apply
// the log entry that raises the level. Only the leader is sure to know all members, so other replicas return
// ErrNoLeader.
func (g *Group) RaiseLevel(ctx context.Context) error {
	if !g.IsLeader() {
		return ErrNoLeader
	}
	if g.level() >= g.cfg.Supports {
		return nil
	}
	var behind []string
	for _, m := range g.Members() {
		answer, err := g.Call(WithDryRun(ctx, false), m.ID, callLevel, nil) // Releases without levels reject the call.
		if err != nil || format.Parse(string(answer)) < g.cfg.Supports {
			behind = append(behind, m.ID)
		}
	}
	if len(behind) > 0 {
		return fmt.Errorf("%w %d: upgrade, start or remove %s", ErrHeldBack, g.cfg.Supports, strings.Join(behind, ", "))
	}
	raw, err := store.EncodeCommand(store.Command{Level: &store.LevelCommand{Level: g.cfg.Supports}})
	if err == nil && !IsDryRun(ctx) {
		_, err = g.applyHere(ctx, raw)
	}
	return err
}
