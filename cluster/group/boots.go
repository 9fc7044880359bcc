package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// A volume may be rolled back to an older state: somebody restores a snapshot of it, or the disk lied about a flush.
// Its replica has then lost entries that it acknowledged and votes that it granted, and must not vote as if it still
// had them.
//
// Each start of a replica therefore gets a random boot ID, which is persisted on the replica's own disk and on those of
// its peers. Before two replicas exchange a vote, each sends the other its boot IDs. A replica that lacks the newest
// boot ID that a peer has recorded for it was rolled back, and replaces its state; see MarkDamaged. A peer that
// recorded none of the lost boot IDs cannot detect the rollback. Comparing state hashes then reveals the loss.

// keptBoots is the number of boot IDs that a replica keeps. A peer that missed more starts takes the replica for rolled
// back, which costs a copy of the state.
const keptBoots = 256

var errRolledBack = errors.New(
	"the volume holds an older state than this replica had before, for example because a volume snapshot was restored")

// boots holds the boot IDs of this disk, and the newest one that it has recorded for each peer.
type boots struct {
	file string

	mu   sync.Mutex
	Own  []string          `json:"own"`  // oldest first
	Seen map[string]string `json:"seen"` // newest boot ID by replica ID
}

// openBoots loads the boot IDs of a disk and adds one for this start.
func openBoots(file string) (*boots, error) {
	b := &boots{file: file}
	if err := readJSON(file, b); err != nil {
		return nil, err
	}
	if b.Seen == nil {
		b.Seen = map[string]string{}
	}
	b.Own = append(b.Own, uuid.NewString()[:18])
	b.Own = b.Own[max(0, len(b.Own)-keptBoots):]
	return b, b.save()
}

func (b *boots) save() error { return writeJSON(b.file, b) }

// own returns the boot IDs of this disk.
func (b *boots) own() []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.Own)
}

// rolledBack reports whether a peer was rolled back: whether its boot IDs lack the newest one recorded for it. If it
// was not, rolledBack records its latest boot ID.
func (b *boots) rolledBack(peer string, starts []string) (bool, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	newest := starts[len(starts)-1]
	switch seen := b.Seen[peer]; {
	case seen == newest:
		return false, nil
	case seen != "" && !slices.Contains(starts, seen):
		return true, nil
	}
	b.Seen[peer] = newest
	return false, b.save()
}

const callIntroduce = "group/introduce"

// introducedPeers are the peers that have accepted this replica's boot IDs since it started.
type introducedPeers struct {
	mu    sync.Mutex
	known map[string]bool
}

func (a *introducedPeers) has(id string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.known[id]
}

func (a *introducedPeers) add(id string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known == nil {
		a.known = map[string]bool{}
	}
	a.known[id] = true
}

// introduce sends a peer the boot IDs of this disk. Until the peer has accepted them, no vote is exchanged with it.
func (g *Group) introduce(id, address string) error {
	if g.introduced.has(id) {
		return nil
	}
	ctx, cancel := context.WithTimeout(g.ctx, 2*time.Second)
	defer cancel()
	body, err := json.Marshal(g.boots.own())
	if err != nil {
		return err
	}
	out, err := g.calls.Call(ctx, peer.HostPort(address), id, callIntroduce, body)
	if err != nil {
		return err
	}
	var wentBack bool
	if err := json.Unmarshal(out, &wentBack); err != nil {
		return fmt.Errorf("decoding the answer of %s: %w", id, err)
	}
	if wentBack {
		g.ReplaceState(fmt.Errorf("%w: %s has recorded a later start of this replica", errRolledBack, id))
		return errRolledBack
	}
	g.introduced.add(id)
	return nil
}

// introduceToAll sends the boot IDs of this disk to all reachable members, so that they can detect a rollback.
func (g *Group) introduceToAll() {
	var wait sync.WaitGroup
	for _, s := range g.servers() {
		if string(s.ID) != g.id {
			wait.Go(func() { g.introduceTo(string(s.ID), string(s.Address)) })
		}
	}
	wait.Wait()
}

func (g *Group) introduceTo(id, address string) {
	if err := g.introduce(id, address); err != nil {
		g.log.Debug("a peer did not confirm this start", "peer", id, "err", err)
	}
}

// handleIntroduce answers introduce, and introduces this replica in return: the peer may have been down when this
// replica started.
func (g *Group) handleIntroduce(_ context.Context, from string, body []byte) ([]byte, error) {
	var starts []string
	if err := json.Unmarshal(body, &starts); err != nil {
		return nil, fmt.Errorf("decoding the starts of %s: %w", from, err)
	}
	if len(starts) == 0 {
		return nil, fmt.Errorf("the request of %s lists no starts", from)
	}
	wentBack, err := g.boots.rolledBack(from, starts)
	if err != nil {
		return nil, fmt.Errorf("recording a start of %s: %w", from, err)
	}
	members, _ := g.machine.configAt(g.cfg.Store.Applied()) // Raft may not have started yet
	if i := slices.IndexFunc(members.Servers, func(s raft.Server) bool { return string(s.ID) == from }); i >= 0 &&
		!wentBack {
		g.notifier.started(raft.ServerID(from))
		g.work.Go(func() { g.introduceTo(from, string(members.Servers[i].Address)) })
	}
	return json.Marshal(wentBack)
}
