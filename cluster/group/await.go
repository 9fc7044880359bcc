// SPDX-License-Identifier: Apache-2.0

package group

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	wal "github.com/hashicorp/raft-wal"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// ErrAlone means that a damaged replica has no others, and says what to do.
var ErrAlone = errors.New("there is no other replica to fetch the state from: stop this one, move its data " +
	"directory away, run `fleetgate restore` if there is a backup, and start it. Without a backup it compiles its " +
	"clusters again, and loses the history, the rollbacks and the registrations of clusters")

// AwaitReplacement marks a state that cannot even be opened, and waits until another start can continue: the store was
// replaced, or the group can do without this state, or an operator has requested a recovery. That start must call
// SetAside. Meanwhile the replica tells the others what remains of its state. If nothing does, and there are no other
// voters to fetch a state from, AwaitReplacement returns reason and ErrAlone.
func AwaitReplacement(ctx context.Context, c Config, reason error) error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	if len(c.others()) == 0 {
		if s, _, err := store.Rescue(c.StoreDir, ""); err != nil || s.Index == 0 {
			return fmt.Errorf("%w; %w", reason, ErrAlone)
		}
	}
	if err := MarkDamaged(c.Dir, reason); err != nil {
		return errors.Join(reason, err)
	}
	d, err := openDirectory(c.Dir)
	if err != nil {
		return errors.Join(reason, err)
	}
	defer func() { _ = d.close() }()
	self := c.describeDamaged(d)
	tell, stop := c.answerHellos(self)
	defer stop()
	defer c.Waiting(nil)
	backoff, due := retry.Backoff{First: time.Second, Longest: time.Minute}, time.Now()
	borrows := func(answers []hello) bool { // Each attempt costs a lender a copy of its store.
		if time.Now().Before(due) || len(self.lenders(answers)) == 0 {
			return false
		}
		defer func() { due = time.Now().Add(backoff.Next()) }()
		return c.replaceStore(ctx, d, self, answers)
	}
	for ; ; pause(ctx, time.Second) {
		answers, silent := survey(ctx, c, c.others())
		switch {
		case dispensable(c.Pod, answers), recoveryRequested(c.Dir), borrows(answers):
			return nil
		case len(silent) == 0 && votesAlone(c.Pod, answers) && self.keeps().Index == 0:
			return fmt.Errorf("%w; %w", reason, ErrAlone)
		case ctx.Err() != nil:
			return errors.Join(reason, ctx.Err())
		}
		if _, err := d.membership(); err != nil { // It most likely belongs to the generation of the others.
			self.Generation = newest(append(answers, self))[0].Generation
		}
		if now := diagnose(withAssumedVoters(self, c.Peers, answers), answers, c.Recovery); now != self.Trouble {
			self.Trouble = now
			c.Logger.Error("this replica's state is damaged, and cannot be replaced yet", "why", now.Text,
				"reason", reason, "silent", reasons(silent))
			c.Waiting(fmt.Errorf("its state is damaged: %s", now.Text))
		}
		tell(self)
	}
}

// describeDamaged returns the hello of a damaged replica that has not opened its group.
func (c Config) describeDamaged(d *directory) hello {
	incarnation, _ := d.readIncarnation()
	incarnation = cmp.Or(incarnation, "00000000")[:8]
	h := hello{ID: c.Pod + "-" + incarnation, Address: c.Advertise + "#" + incarnation, NoVote: c.NoVote}
	if m, err := d.membership(); err == nil && m.ClusterID != "" {
		h.ClusterID, h.Generation = m.ClusterID, m.Generation
	} else if s, _, err := store.Rescue(c.StoreDir, ""); err == nil {
		h.ClusterID = s.Group
	}
	c.withLog(d, func(logs *wal.WAL) {
		h.Damage = c.examine(d, logs)
		if logs == nil {
			return
		}
		last, _ := logs.LastIndex()
		if entry := soundEntry(logs, last); entry != nil {
			h.Last = position{entry.Term, entry.Index}
		}
	})
	return h
}

// answerHellos opens the peer port of a damaged replica for hellos alone. tell changes the answer. A replica that does
// not know its group stays silent, since new replicas would take it for one of them and bootstrap another group.
func (c Config) answerHellos(first hello) (tell func(hello), stop func()) {
	var answer atomic.Pointer[hello]
	tell = func(h hello) { answer.Store(&h) }
	tell(first)
	if first.fresh() {
		return tell, func() {}
	}
	// Without a group, the port rejects Raft's connections and the calls between members.
	port, err := peer.Listen(peer.Self{ID: c.Pod + "-00000000", Address: first.Address, Certs: c.Certs,
		Cluster: func() string { return "" }, Network: c.Network, Log: slog.New(slog.DiscardHandler)}, c.Listen)
	if err != nil {
		c.Logger.Warn("this damaged replica cannot answer the other replicas", "err", err)
		return tell, func() {}
	}
	calls := peer.NewCaller(port)
	calls.Handle(peer.CallHello, func(context.Context, string, []byte) ([]byte, error) {
		return json.Marshal(answer.Load())
	})
	return tell, func() {
		_ = port.Close()
		calls.Close()
	}
}

// withAssumedVoters takes the listed peers for the voters, unless a replica can still tell who they are.
func withAssumedVoters(self hello, peers []string, answers []hello) hello {
	if slices.ContainsFunc(answers, func(h hello) bool { return len(h.Voters) > 0 }) {
		return self
	}
	for _, h := range append(answers, self) {
		if h.fresh() && h.Damage == nil {
			h.ID = peer.PodOf(h.ID) + "-lost"
		}
		self.Voters = append(self.Voters, h.ID)
	}
	for _, address := range unanswered(peers, append(answers, self)) {
		self.Voters = append(self.Voters, address+"-silent")
	}
	return self
}
