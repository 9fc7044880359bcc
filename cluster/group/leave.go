package group

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// Leave gives up this replica's vote before the replica stops and does not return soon. It returns once the group no
// longer counts the vote. If replicas stopped earlier than that, two of three that leave at the same time would leave
// the third without a quorum.
func (g *Group) Leave(ctx context.Context) error {
	g.leaving.Store(true)
	for ; ctx.Err() == nil; pause(ctx, g.cfg.Heartbeat/4) {
		if err := g.TransferLeadership(ctx); err != nil {
			g.log.Debug("leaving the group: leadership is not handed over yet", "err", err)
		}
		leader, at := g.Leader()
		if leader == "" || leader == g.id {
			continue
		}
		if _, err := g.calls.Call(ctx, at, leader, callLeave, nil); err != nil {
			g.log.Debug("leaving the group: the leader does not answer", "err", err)
			continue
		}
		if h, err := g.requestHello(ctx, at); err == nil && h.Leader != "" && !slices.Contains(h.Voters, g.id) &&
			(!g.cfg.NoVote || !slices.Contains(h.Members, g.cfg.Advertise)) {
			return nil
		}
	}
	return fmt.Errorf(
		"leaving the group: %w: it still counts this replica; if the replica does not return, run: fleetgate "+
			"replica remove %s",
		ctx.Err(), g.id)
}

const (
	callLeave  = "group/leave"
	callRemove = "group/remove"
)

// handleLeave makes the leader check its members, because one of them is leaving.
func (g *Group) handleLeave(context.Context, string, []byte) ([]byte, error) {
	g.departing.Store(true)
	g.memberChange.Fire()
	time.AfterFunc(time.Minute, func() { g.departing.Store(false) })
	return nil, nil
}

// Remove removes a stopped replica, given by its ID or its pod, from the group. It needs no running replica on this
// machine, only the settings of one.
func Remove(ctx context.Context, c Config, name string) error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	for {
		try, cancel := context.WithTimeout(ctx, removeTimeout)
		err := c.remove(try, name)
		hangs := try.Err() != nil && ctx.Err() == nil
		cancel()
		if !hangs {
			return err
		}
	}
}

// removeTimeout is how long a leader may take to remove a replica. A leader that takes longer is assumed to hang, and
// may be the very replica that is to be removed. In the meantime, the others elect another leader.
const removeTimeout = 10 * time.Second

func (c Config) remove(ctx context.Context, name string) error {
	answers, silent := survey(ctx, c, append(c.others(), c.Advertise))
	known := withLeader(answers)
	if len(known) == 0 {
		return fmt.Errorf("%w (%s)", ErrNoLeader, reasons(silent))
	}
	at := newest(known)[0]
	group := membership{ClusterID: at.ClusterID, Generation: at.Generation}.name()
	client := c.client(group)
	defer client.Disconnect()
	_, err := client.Call(ctx, peer.HostPort(at.Leader), "", callName(ctx, callRemove), []byte(name))
	return err
}

// handleRemove answers Remove.
func (g *Group) handleRemove(ctx context.Context, _ string, body []byte) ([]byte, error) {
	if !g.IsLeader() {
		return nil, ErrNoLeader
	}
	ids, err := removable(g.memberStatuses(ctx, g.cfg.Store.Applied()), string(body))
	if err != nil {
		return nil, err
	}
	if IsDryRun(ctx) {
		return json.Marshal(ids)
	}
	for _, id := range ids {
		g.log.Warn("removing a replica on request", "replica", id)
		if err := g.remove(id); err != nil {
			return nil, fmt.Errorf("removing %s: %w", id, asSentinel(err))
		}
	}
	return json.Marshal(ids)
}

// removable returns the IDs of the stopped members that name refers to, or an error that says why they must stay.
func removable(all []memberStatus, name string) (ids []string, err error) {
	var known []string
	for _, s := range all {
		known = append(known, s.server.ID)
		if s.server.ID != name && peer.PodOf(s.server.ID) != name {
			continue
		}
		if s.alive {
			return nil, fmt.Errorf("%s is running: stop it for good first, or it joins again", s.server.ID)
		}
		if !dispensableMember(all, s) {
			return nil, fmt.Errorf(
				"without %s the group would have no majority of living voters: start the others first",
				s.server.ID)
		}
		ids = append(ids, s.server.ID)
	}
	if len(ids) == 0 {
		return nil, fmt.Errorf("%q is not a member of the group; its members are %s", name, strings.Join(known, ", "))
	}
	return ids, nil
}
