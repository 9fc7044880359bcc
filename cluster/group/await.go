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

// ErrAlone means that a damaged replica has no peer from which to fetch the state. Its text says how to recover.
var ErrAlone = errors.New("there is no other replica to fetch the state from: stop this one, move its data " +
	"directory away, run `fleetgate restore` if there is a backup, and start it. Without a backup it compiles its " +
	"clusters again, and loses the history, the rollbacks and the registrations of clusters")

// AwaitReplacement marks this replica's state as damaged when the state cannot even be opened. It then waits until a
// restart can make progress: the store has been replaced, the group no longer needs this state, or an operator has
// requested a recovery. The next start must call SetAside.
//
// While it waits, the replica tells its peers which parts of its state are still usable. If no part is usable and there
// is no other voter to fetch a state from, AwaitReplacement returns an error that wraps both the reason argument and
// ErrAlone.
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
	tell, stop := c.serveHellos(self)
	defer stop()
	defer c.Waiting(nil)
	backoff, due := retry.Backoff{First: time.Second, Longest: time.Minute}, time.Now()
	borrows := func(answers []hello) bool { // Attempts back off, because each makes a peer copy its store.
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
		// This replica cannot read its own generation, so assume the newest one among its peers.
		if _, err := d.membership(); err != nil {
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

// describeDamaged builds the status message (hello) that a damaged replica sends to its peers while its Group is not
// open.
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
		h.Damage = c.examineDisk(d, logs)
		if logs == nil {
			return
		}
		last, _ := logs.LastIndex()
		if entry := intactEntry(logs, last); entry != nil {
			h.Last = position{entry.Term, entry.Index}
		}
	})
	return h
}

// serveHellos opens the peer port of a damaged replica and serves only hello calls, which ask for the replica's status.
// The argument is the initial status. The first returned function replaces that status, and the second closes the port.
//
// A replica that does not know its Raft group does not listen, because new replicas would mistake it for another new
// replica and bootstrap a second group.
func (c Config) serveHellos(first hello) (tell func(hello), stop func()) {
	var answer atomic.Pointer[hello]
	tell = func(h hello) { answer.Store(&h) }
	tell(first)
	if first.fresh() {
		return tell, func() {}
	}
	// With an empty group name, the port rejects Raft connections and the calls that only members may make.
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

// withAssumedVoters returns this replica's status message (hello) with the configured peers filled in as the voters. If
// a peer's response lists the real voters, the message is returned unchanged.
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
