package sim

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"sync"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// journal collects the faults and the violations of a history.
type journal struct {
	mu     sync.Mutex
	faults []string
	broken []string
}

func (j *journal) note(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.faults = append(j.faults, fmt.Sprintf(format, args...))
}

// violation records that an invariant does not hold. Only the first ones matter: the rest follow from them.
func (j *journal) violation(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.broken) < 10 {
		j.broken = append(j.broken, fmt.Sprintf(format, args...))
	}
}

// era is the lifetime of one group: from its first entry until all of its volumes are lost. It holds the data that all
// replicas must agree on.
type era struct {
	number int

	mu      sync.Mutex
	last    uint64 // the newest entry that any replica has applied
	entries map[uint64]outcome
	hashes  map[uint64]string
	shards  map[uint64]store.Shard
	epoch   uint64
	members map[string]store.Cluster // member clusters
	leaders map[uint64]string        // by term
	votes   map[vote]string          // the candidate that received each vote
	history history
}

// vote identifies the vote of one replica in one term.
type vote struct {
	term uint64
	from string
}

// outcome is an applied entry with its result.
type outcome struct {
	digest [32]byte
	code   string
	by     string
}

func newEra(n int) *era {
	return &era{number: n, entries: map[uint64]outcome{}, hashes: map[uint64]string{}, shards: map[uint64]store.Shard{},
		members: map[string]store.Cluster{}, leaders: map[uint64]string{}, votes: map[vote]string{}}
}

// newest returns the index of the newest entry that any replica has applied.
func (e *era) newest() uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.last
}

// applied checks a batch: at the same index, any two replicas must apply the same entry, return the same result, and
// have the same state afterwards.
func (e *era) applied(m *machine, before uint64, entries []store.Entry, results []store.Result) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for i, entry := range entries {
		if entry.Index <= before {
			continue
		}
		now := outcome{sha256.Sum256(entry.Data), results[i].Code, m.pod}
		if known, ok := e.entries[entry.Index]; !ok {
			e.entries[entry.Index] = now
		} else if known.digest != now.digest || known.code != now.code {
			m.w.journal.violation("entry %d: %s applied %x (%q), %s applied %x (%q)",
				entry.Index, known.by, known.digest[:4], known.code, m.pod, now.digest[:4], now.code)
		}
		if entry.Index > e.last {
			e.last = entry.Index
			e.checkCommand(m, entry, results[i])
		}
	}
	index, hash := m.StateHash()
	if known, ok := e.hashes[index]; ok && known != hash {
		m.w.journal.violation("at index %d the state of %s differs: %s, others have %s", index, m.pod, hash, known)
	}
	e.hashes[index] = hash
}

// checkRegistration checks that a change of a member cluster was based on its newest version, and that no other cluster
// has its identity.
func (e *era) checkRegistration(m *machine, index uint64, c *store.ClusterCommand) {
	next := c.Cluster
	if old := e.members[next.Name]; old.Modified != c.Expect || old.Modified > 0 && old.UID != next.UID {
		m.w.journal.violation("entry %d: member cluster %+v was changed to %+v as of %d", index, old, next, c.Expect)
	}
	next.Modified = index
	e.members[next.Name] = next
	for name, other := range e.members {
		if name != next.Name && other.UID == next.UID {
			m.w.journal.violation("entry %d: %s and %s are the same cluster", index, name, next.Name)
		}
	}
}

// checkCommand checks an accepted command against the shard table as of that index.
func (e *era) checkCommand(m *machine, entry store.Entry, res store.Result) {
	if entry.Data == nil || res.Code != "" {
		return
	}
	cmd, err := store.DecodeCommand(entry.Data)
	if err != nil {
		m.w.journal.violation("entry %d: %v", entry.Index, err)
		return
	}
	if p := cmd.Put; p != nil {
		if shard := e.shards[p.Shard]; shard.Epoch != p.Epoch || shard.Owner != p.Proposer {
			m.w.journal.violation("entry %d: %s wrote under epoch %d of shard %d, which %q owns under epoch %d",
				entry.Index, p.Proposer, p.Epoch, p.Shard, shard.Owner, shard.Epoch)
		}
	}
	if t := cmd.Table; t != nil {
		e.applyTable(m, entry.Index, t)
	}
	if c := cmd.Cluster; c != nil {
		e.checkRegistration(m, entry.Index, c)
	}
	if m.w.accepted != nil {
		m.w.accepted(m, entry.Index, cmd)
	}
}

// applyTable applies a change of the shard table, and checks it: a new owner needs an epoch that was never used before,
// and no two shards may overlap.
func (e *era) applyTable(m *machine, index uint64, t *store.TableCommand) {
	for _, id := range t.Delete {
		delete(e.shards, id)
	}
	highest := e.epoch
	for _, r := range t.Shards {
		old := e.shards[r.ID]
		if old.Owner != r.Owner && r.Epoch <= e.epoch {
			m.w.journal.violation("entry %d: shard %d goes to %q under epoch %d, but epoch %d was assigned before",
				index, r.ID, r.Owner, r.Epoch, e.epoch)
		}
		highest = max(highest, r.Epoch)
		e.shards[r.ID] = r
	}
	e.epoch = highest
	for _, a := range e.shards {
		for _, b := range e.shards {
			if a.ID < b.ID && a.Cluster == b.Cluster && (b.To == 0 || a.From < b.To) && (a.To == 0 || b.From < a.To) {
				m.w.journal.violation("entry %d: shards %d and %d overlap", index, a.ID, b.ID)
			}
		}
	}
}

// elections is a log handler that watches Raft's messages about elections. It checks that each term has at most one
// leader, and that no replica votes for two candidates in the same term.
type elections struct {
	slog.Handler
	era     *era
	journal *journal
	on      string
}

// Enabled implements slog.Handler.
func (e *elections) Enabled(context.Context, slog.Level) bool { return true }

// WithAttrs implements slog.Handler.
func (e *elections) WithAttrs(attrs []slog.Attr) slog.Handler {
	out := *e
	out.Handler = e.Handler.WithAttrs(attrs)
	for _, a := range attrs {
		if a.Key == "on" {
			out.on = a.Value.String()
		}
	}
	return &out
}

// Handle implements slog.Handler.
func (e *elections) Handle(ctx context.Context, r slog.Record) error {
	var v vote
	if r.Message == "raft: vote granted" || r.Message == "raft: election won" {
		r.Attrs(func(a slog.Attr) bool {
			switch a.Key {
			case "term":
				v.term = a.Value.Uint64()
			case "from":
				v.from = a.Value.String()
			}
			return true
		})
		e.era.elect(e.journal, v, e.on)
	}
	if !e.Handler.Enabled(ctx, r.Level) {
		return nil
	}
	return e.Handler.Handle(ctx, r)
}

// elect records a vote for a candidate. A vote without a voter means that the candidate won the election.
func (e *era) elect(j *journal, v vote, candidate string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if v.from == "" {
		if other := e.leaders[v.term]; other != "" && other != candidate {
			j.violation("%s and %s were both elected in term %d", other, candidate, v.term)
		}
		e.leaders[v.term] = candidate
		return
	}
	if other := e.votes[v]; other != "" && other != candidate {
		j.violation("%s voted for %s and %s in term %d", v.from, other, candidate, v.term)
	}
	e.votes[v] = candidate
}
