package group

import (
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// configuration is the Raft configuration as the store keeps it, which makes the store a complete snapshot.
type configuration struct {
	Index   uint64        `json:"index"`
	Servers []raft.Server `json:"servers"`
}

// machine adapts the store to raft.FSM.
type machine struct {
	store     StateMachine
	differs   func(index uint64) // called when a check finds another state hash than the leader's
	committed func()             // called when entries are committed, before they are applied
	restored  atomic.Uint64      // the store's index at the start, or after the last snapshot; see skipStored
	watchdog

	mu      sync.Mutex
	broken  error           // set once the store has failed; nothing is applied after that
	configs []configuration // the newest few, oldest first
}

// keptConfigs is the number of configurations that are kept in memory. It can be small, because a snapshot is taken at
// an index close to the newest.
const keptConfigs = 16

func newMachine(s StateMachine, w watchdog) (*machine, error) {
	m := &machine{store: s, watchdog: w, committed: func() {}}
	return m, m.reload()
}

// reload reads the index and the configuration from the store.
func (m *machine) reload() error {
	m.restored.Store(m.store.Applied())
	raw, err := m.store.Config()
	if err != nil {
		return fmt.Errorf("reading the group's configuration from the store: %w", err)
	}
	if raw == nil {
		return nil
	}
	var c configuration
	if err := json.Unmarshal(raw, &c); err != nil {
		return fmt.Errorf("%w: decoding the group's configuration in the store: %v", ErrDamaged, err)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.configs = []configuration{c}
	return nil
}

// configAt returns the configuration that was in effect at an index.
func (m *machine) configAt(index uint64) (configuration, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := len(m.configs) - 1; i >= 0; i-- {
		if m.configs[i].Index <= index {
			return m.configs[i], true
		}
	}
	return configuration{}, false
}

// Apply implements raft.FSM.
func (m *machine) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. Small entries share a transaction.
func (m *machine) ApplyBatch(logs []*raft.Log) []any {
	out := make([]any, len(logs))
	results, err := m.apply(logs)
	for i := range out {
		if err != nil {
			out[i] = err
		} else {
			out[i] = results[i]
		}
	}
	return out
}

func (m *machine) apply(logs []*raft.Log) ([]store.Result, error) {
	m.committed()
	m.mu.Lock()
	broken := m.broken
	m.mu.Unlock()
	if broken != nil {
		return nil, broken
	}
	entries := make([]store.Entry, len(logs))
	var configs []configuration
	for i, l := range logs {
		entries[i] = store.Entry{Index: l.Index, Term: l.Term}
		if l.Type != raft.LogConfiguration {
			entries[i].Data = l.Data
			continue
		}
		c := configuration{Index: l.Index, Servers: raft.DecodeConfiguration(l.Data).Servers}
		raw, err := json.Marshal(c)
		if err != nil {
			return nil, m.fail(err)
		}
		entries[i].Config = raw
		configs = append(configs, c)
	}
	// Record the configurations before the store has them: a snapshot may be taken as soon as they are in the file.
	m.mu.Lock()
	m.configs = append(m.configs, configs...)
	m.configs = m.configs[max(0, len(m.configs)-keptConfigs):]
	m.mu.Unlock()
	results, err := m.applyInParts(entries)
	if i := slices.IndexFunc(results, func(r store.Result) bool { return r.Code == store.CodeDiverged }); i >= 0 {
		m.differs(logs[i].Index)
	}
	if err != nil && slices.ContainsFunc(entries, func(e store.Entry) bool { return !store.IsIntact(e.Data) }) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err) // The log is at fault, not the store.
	}
	if err != nil {
		return nil, m.fail(fmt.Errorf("the store rejected committed entries %d to %d: %w", logs[0].Index,
			logs[len(logs)-1].Index, err))
	}
	return results, nil
}

// maxTransaction is the size in bytes at which a transaction takes no more entries. A busy machine may need longer than
// the watchdog's limit for one of Raft's batches.
const maxTransaction = 512 << 10

// applyInParts applies entries in transactions of limited size.
func (m *machine) applyInParts(entries []store.Entry) ([]store.Result, error) {
	var results []store.Result
	for len(entries) > 0 {
		n, size := 0, 0
		for n < len(entries) && size < maxTransaction {
			size += len(entries[n].Data)
			n++
		}
		if lazy, ok := m.store.(interface{ Prepare([]store.Entry) }); ok { // That takes CPU, which is no hanging disk.
			lazy.Prepare(entries[:n])
		}
		done := m.watch("applying to the store")
		part, err := m.store.Apply(entries[:n])
		done()
		if err != nil {
			return results, err
		}
		results, entries = append(results, part...), entries[n:]
	}
	return results, nil
}

func (m *machine) fail(err error) error {
	m.mu.Lock()
	first := m.broken == nil
	if first {
		m.broken = err
	}
	m.mu.Unlock()
	if first {
		m.reportFailure(err)
	}
	return err
}

// Snapshot implements raft.FSM. There is nothing to write, because the store is durable after every batch.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) { return nothing{}, nil }

// Restore implements raft.FSM.
func (m *machine) Restore(r io.ReadCloser) error {
	if err := m.store.Restore(r); err != nil {
		return fmt.Errorf("restoring the store from the leader's snapshot: %w", err)
	}
	return m.reload()
}

type nothing struct{}

func (nothing) Persist(raft.SnapshotSink) error { return nil }
func (nothing) Release()                        {}
