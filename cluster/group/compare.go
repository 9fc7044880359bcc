package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// Replicas that applied the same entries have the same state. If two states differ, because a bit flipped or because a
// volume was rolled back unnoticed, the majority is right, no matter which replica leads. The other replicas set their
// state aside and fetch the majority's.

var errDiverged = errors.New("this replica's state differs from that of the majority")

const (
	callHash     = "group/hash"
	callContents = "group/contents" // earlier releases refuse it, and so count as not knowing their hash
)

// comparison compares one kind of hash between the replicas.
type comparison struct {
	*Group
	call    string
	what    string                    // the name of the hash
	hashAt  func(index uint64) string // "" = it is not known
	pending chan uint64               // see soon
}

// comparisonsOf returns the comparisons of a replica. The state hash covers the changes that it has applied. The hash
// of the contents also reveals values that were lost later, while an earlier release kept no inventory of them.
func comparisonsOf(g *Group) []*comparison {
	all := []*comparison{{g, callHash, "state hash", g.cfg.Store.HashAt, make(chan uint64, 1)}}
	if s, ok := g.cfg.Store.(checkedStore); ok {
		all = append(all, &comparison{g, callContents, "hash of the contents", s.ContentsAt, make(chan uint64, 1)})
	}
	return all
}

// compared is the state hash of a replica at an index.
type compared struct {
	Index uint64 `json:"index"`
	Hash  string `json:"hash"`
}

// compareSoon schedules all comparisons of the states at an index.
func (g *Group) compareSoon(index uint64) {
	for _, c := range g.comparisons {
		c.soon(index)
	}
}

// soon schedules a comparison of the states at an index.
func (c *comparison) soon(index uint64) {
	select {
	case c.pending <- index:
	default: // a comparison is pending already, and a difference persists
	}
}

// run runs the comparisons that soon schedules.
func (c *comparison) run(ctx context.Context) {
	for {
		select {
		case index := <-c.pending:
			c.compare(ctx, index)
		case <-ctx.Done():
			return
		}
	}
}

// compareFor bounds a comparison. If no majority agrees in time, the next difference starts another one.
const compareFor = 15 * time.Second

// compare asks all voters for their state hash at an index until a majority agrees on one.
func (c *comparison) compare(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, compareFor)
	defer cancel()
	mine := c.hashAt(index)
	if mine == "" || c.damage() != nil { // A damaged replica and the others would keep asking each other.
		return
	}
	for ; ctx.Err() == nil; pause(ctx, time.Second) {
		hashes, voters := c.hashes(ctx, compared{index, mine})
		switch hash := agreed(hashes, voters); {
		case hash == "":
			continue
		case hash != mine:
			c.ReplaceState(fmt.Errorf("%w: the majority's %s at index %d is %s, this replica's is %s",
				errDiverged, c.what, index, hash, mine))
		case len(slices.Compact(slices.Sorted(slices.Values(hashes)))) > 1:
			c.log.Error("the state of a replica differs from that of the majority: it fetches the majority's", "index",
				index, "hashes", hashes)
		}
		return
	}
}

// agreed returns the hash that a majority of the voters has, "" if there is none.
func agreed(hashes []string, voters int) string {
	count := map[string]int{}
	for _, h := range hashes {
		if count[h]++; count[h] >= majority(voters) {
			return h
		}
	}
	return ""
}

// hashes returns the state hashes of the voters that know theirs, and the number of voters.
func (c *comparison) hashes(ctx context.Context, mine compared) (known []string, voters int) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	body, err := json.Marshal(mine)
	if err != nil {
		return nil, 0
	}
	var mu sync.Mutex
	add := func(hash string) {
		mu.Lock()
		defer mu.Unlock()
		known = append(known, hash)
	}
	var wait sync.WaitGroup
	for _, s := range c.servers() {
		if s.Suffrage != raft.Voter {
			continue
		}
		voters++
		if string(s.ID) == c.id {
			add(mine.Hash)
			continue
		}
		wait.Go(func() {
			out, err := c.calls.Call(ctx, peer.HostPort(string(s.Address)), string(s.ID), c.call, body)
			var theirs string
			if err == nil && json.Unmarshal(out, &theirs) == nil && theirs != "" {
				add(theirs)
			}
		})
	}
	wait.Wait()
	return known, voters
}

// handle answers hashes. If the states differ, this replica starts a comparison as well, because the caller may be
// right.
func (c *comparison) handle(_ context.Context, _ string, body []byte) ([]byte, error) {
	var theirs compared
	if err := json.Unmarshal(body, &theirs); err != nil {
		return nil, fmt.Errorf("state hash: %w", err)
	}
	mine := c.hashAt(theirs.Index)
	if mine != "" && mine != theirs.Hash {
		c.soon(theirs.Index)
	}
	return json.Marshal(mine)
}
