package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// A group that lost a majority of its logs can never elect a leader again. An operator then chooses one replica to
// continue alone: it becomes the only voter, and the others join it as new replicas. That replica may itself be
// damaged; see rescue.
//
// The request is a file in the replica's directory, so that anyone with write access can request a recovery, whether or
// not the process is running. The replica stops with ErrRecover as soon as it sees the request, and carries it out at
// its next start. The generation of the group keeps former members from mixing with the recovered group: every
// connection rejects a member of an older generation, and that member sets its state aside once it finds the newer one.

const recoveryFile = "recover"

// RequestRecovery makes the replica whose Config.Dir is dir continue alone; see Recovery for the consequences.
func RequestRecovery(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("requesting a recovery: %w", err)
	}
	if err := atomicfile.Write(recoveryPath(dir), nil, 0o600); err != nil {
		return fmt.Errorf("requesting a recovery: %w", err)
	}
	return nil
}

func recoveryPath(dir string) string { return (&directory{path: dir}).file(recoveryFile) }

// requestLifetime is how long a recovery request is valid. If an old copy of the disk is restored, a request in it must
// not be carried out again: the other replicas would discard everything newer.
const requestLifetime = 15 * time.Minute

func recoveryRequested(dir string) bool {
	request, err := os.Stat(recoveryPath(dir))
	return err == nil && time.Since(request.ModTime()) < requestLifetime
}

// ErrRecover is the error with which a replica stops to recover the group. It should be started again at once.
var ErrRecover = errors.New("this replica restarts to recover the group, as requested")

// Recovery describes what a recovery on one replica would do.
type Recovery struct {
	Pod     string   // of the replica that continues alone
	Index   uint64   // newest entry of its log; 0 = nothing survived, and a new group is bootstrapped
	Silent  []string // peers that do not answer
	Members []string // peers that answer, and join as new replicas
	Ahead   []string // peers that may have committed entries which this replica lacks

	LosesHistory bool // the history of changes is damaged, and is dropped
}

// PlanRecovery asks all replicas, and returns an error if a recovery would do harm.
func PlanRecovery(ctx context.Context, c Config) (Recovery, error) {
	c, err := c.withDefaults()
	if err != nil {
		return Recovery{}, err
	}
	answers, silent := survey(ctx, c, append(c.others(), c.Advertise))
	return planRecovery(c, answers, silent)
}

func planRecovery(c Config, answers []hello, silent map[string]string) (Recovery, error) {
	r := Recovery{Pod: c.Pod}
	var self hello
	if i := slices.IndexFunc(answers, func(h hello) bool { return peer.HostPort(h.Address) == c.Advertise }); i >= 0 {
		self = answers[i]
	}
	r.Index, r.LosesHistory = self.keeps().Index, self.Damage != nil && self.Damage.LacksHistory
	if err := c.checkRecovery(self, answers); err != nil {
		return r, err
	}
	for _, h := range answers {
		further := self.keeps().olderThan(h.Last) && h.Last.Index > r.Index
		if h.ID != self.ID && h.Generation >= self.Generation && (further || h.mayOutdo(self)) {
			r.Ahead = append(r.Ahead, peer.PodOf(h.ID))
		}
		if h.ID != self.ID {
			r.Members = append(r.Members, peer.PodOf(h.ID))
		}
	}
	for peer := range silent {
		if peer == c.Advertise {
			return r, fmt.Errorf("this replica does not answer at %s (%s): start it first", peer, silent[peer])
		}
		r.Silent = append(r.Silent, peer)
	}
	slices.Sort(r.Ahead)
	slices.Sort(r.Members)
	slices.Sort(r.Silent)
	return r, nil
}

// noUsableStore says what to do if no recovery can help.
const noUsableStore = "no replica that answers has a usable store: stop all replicas, move their data directories " +
	"away, start them, and run `fleetgate restore` if there is a backup"

// liveLeader returns the host and port of the leader that the answers name, or "" if there is none. Raft gives up a
// silent leader within two timeouts, so a replica that names one for longer is stuck, and is not believed.
func (c Config) liveLeader(answers []hello) string {
	led := withLeader(answers)
	if len(led) == 0 || led[0].Quiet > 2*c.MaxHeartbeat {
		return ""
	}
	return peer.HostPort(led[0].Leader)
}

// checkRecovery returns an error if a recovery on a replica is needless, or would lose more than is necessary.
func (c Config) checkRecovery(self hello, answers []hello) error {
	if leader := c.liveLeader(answers); leader != "" {
		return fmt.Errorf("the group has a leader, %s: there is nothing to recover", leader)
	}
	if self.Leader != "" {
		return errors.New("this replica is stuck, and still names a former leader: restart it, or stop it and " +
			"recover the group on another replica")
	}
	for _, h := range answers {
		if h.isRepairing(answers) {
			return fmt.Errorf("%s is repairing its store, and may have newer state: try again in a moment. If this "+
				"lasts, see its log, or stop it to recover without it", peer.PodOf(h.ID))
		}
	}
	switch best := bestCopy(append([]hello{self}, answers...)); {
	case best.ID != self.ID && !self.mayOutdo(best):
		return fmt.Errorf("%s has newer state (index %d, this replica has %d): recover the group there",
			peer.PodOf(best.ID), best.keeps().Index, self.keeps().Index)
	case self.isDamaged() && self.keeps().Index == 0:
		return errors.New(noUsableStore)
	}
	return nil
}

// recover carries out a requested recovery before Raft starts.
func (g *Group) recover(ctx context.Context, logs raft.LogStore, stable raft.StableStore) error {
	if !recoveryRequested(g.cfg.Dir) {
		return nil
	}
	answers, _ := survey(ctx, g.cfg, g.cfg.others())
	if leader := g.cfg.liveLeader(answers); leader != "" {
		g.log.Error("the recovery request is ignored: the group has a leader", "leader", leader)
		return os.Remove(recoveryPath(g.cfg.Dir))
	}
	m, err := g.recovered(ctx, answers)
	if err != nil {
		return err
	}
	last, err := logs.LastIndex()
	if err != nil {
		return err
	}
	if last = max(last, g.cfg.Store.Applied()); last > 0 {
		if err := g.becomeOnlyVoter(logs, stable, last); err != nil {
			return fmt.Errorf("recovering the group: %w", err)
		}
		m.Joined = true
	} else {
		m.Initial = []server{{g.id, g.addr}}
	}
	m.Pod = g.cfg.Pod // The operator has chosen this volume for this replica.
	if err := g.saveMembership(m); err != nil {
		return err
	}
	g.log.Warn("the group was recovered with this replica as its only voter; the others join it", "group", m.ClusterID,
		"generation", m.Generation, "index", last)
	return os.Remove(recoveryPath(g.cfg.Dir))
}

// recovered returns the membership of this replica after the recovery. It keeps the group's ID, which the marker and
// the other replicas know.
func (g *Group) recovered(ctx context.Context, answers []hello) (membership, error) {
	m := membership{Version: formatVersion, ClusterID: g.membership().ClusterID, Generation: nextGeneration(answers)}
	for _, h := range answers {
		m.ClusterID = cmp.Or(m.ClusterID, h.ClusterID)
	}
	if m.ClusterID == "" {
		m.ClusterID = cmp.Or(g.cfg.ClusterID, newClusterID())
		if g.cfg.Marker != nil {
			won, existing, err := g.cfg.Marker.Create(ctx, m.ClusterID)
			if err != nil {
				return m, fmt.Errorf("recovering the group: %w", err)
			}
			if !won {
				m.ClusterID, _, _ = strings.Cut(existing, "/")
			}
		}
	}
	return m, nil
}

// becomeOnlyVoter appends a configuration to the log in which only this replica votes. The next election, which the
// replica wins alone, commits this entry and everything before it. That is intended: the last entries may include an
// acknowledged one.
func (g *Group) becomeOnlyVoter(logs raft.LogStore, stable raft.StableStore, last uint64) error {
	term, err := lastTerm(logs, stable)
	if err != nil {
		return err
	}
	if err := stable.SetUint64(keyCurrentTerm, term+1); err != nil {
		return err
	}
	alone := raft.Configuration{Servers: []raft.Server{{Suffrage: raft.Voter, ID: raft.ServerID(g.id),
		Address: raft.ServerAddress(g.addr)}}}
	return logs.StoreLog(&raft.Log{Index: last + 1, Term: term + 1, Type: raft.LogConfiguration,
		Data: raft.EncodeConfiguration(alone), AppendedAt: time.Now()})
}

// keyCurrentTerm is the key under which Raft persists its current term.
var keyCurrentTerm = []byte("CurrentTerm")

// lastTerm returns the newest term that this disk knows.
func lastTerm(logs raft.LogStore, stable raft.StableStore) (uint64, error) {
	term, err := stable.GetUint64(keyCurrentTerm)
	if err != nil {
		return 0, err
	}
	last, err := logs.LastIndex()
	if err != nil || last == 0 {
		return term, err
	}
	var l raft.Log
	if err := logs.GetLog(last, &l); err != nil {
		return 0, err
	}
	return max(term, l.Term), nil
}

// AwaitRecovery waits until the replica that c describes has a leader again.
func AwaitRecovery(ctx context.Context, c Config) error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	for ; ctx.Err() == nil; pause(ctx, time.Second/2) {
		answers, _ := survey(ctx, c, []string{c.Advertise})
		answers = slices.DeleteFunc(answers, func(h hello) bool { return peer.HostPort(h.Address) != c.Advertise })
		if c.liveLeader(answers) != "" {
			return nil
		}
	}
	return ctx.Err()
}
