package group

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// snapshots presents the store to Raft as a snapshot that is always current. Raft then replays only the entries that
// the store lacks, and sends a copy of the store to a follower that is far behind.
type snapshots struct {
	dir     *directory
	machine *machine
	logs    raft.LogStore
	corrupt func(error) // called when the store cannot be sent because it is damaged
}

// Names of the two snapshots that can be opened.
const (
	current  = "store"    // the current store
	incoming = "incoming" // received from a leader, and not restored yet
)

// spoolPrefix begins the names of the copies that are sent to other replicas.
const spoolPrefix = "snapshot.out-"

// received identifies a snapshot that a leader sent. It keeps the term, because the log that held it is emptied.
type received struct {
	Index, Term uint64
}

// List implements raft.SnapshotStore.
func (s *snapshots) List() ([]*raft.SnapshotMeta, error) {
	index := s.machine.store.Applied()
	if index == 0 {
		return nil, nil
	}
	meta, err := s.meta(index)
	if err != nil {
		return nil, err
	}
	return []*raft.SnapshotMeta{meta}, nil
}

func (s *snapshots) meta(index uint64) (*raft.SnapshotMeta, error) {
	term, err := s.term(index)
	if err != nil {
		return nil, err
	}
	c, ok := s.machine.configAt(index)
	if !ok {
		return nil, fmt.Errorf("%w: the store has applied index %d but lacks the group's configuration: %s",
			ErrDamaged, index, rejoinAdvice)
	}
	return &raft.SnapshotMeta{Version: raft.SnapshotVersionMax, ID: current, Index: index, Term: term,
		Configuration: raft.Configuration{Servers: c.Servers}, ConfigurationIndex: c.Index}, nil
}

// term returns the term of an applied entry, from the log or from the snapshot that contained it.
func (s *snapshots) term(index uint64) (uint64, error) {
	var l raft.Log
	logErr := s.logs.GetLog(index, &l)
	if logErr == nil {
		return l.Term, nil
	}
	if term, ok := s.dir.receivedTerm(index); ok {
		return term, nil
	}
	return 0, fmt.Errorf("%w: neither the log nor a snapshot has the term of index %d (%v): %s", ErrDamaged, index,
		logErr, rejoinAdvice)
}

// received returns the last snapshots that leaders sent, oldest first.
func (d *directory) received() (all []received) {
	if readJSON(d.file(receivedFile), &all) != nil {
		return nil
	}
	return all
}

// receivedTerm returns the term of the last entry of a received snapshot.
func (d *directory) receivedTerm(index uint64) (term uint64, ok bool) {
	for _, r := range d.received() {
		if r.Index == index {
			return r.Term, true
		}
	}
	return 0, false
}

// Open implements raft.SnapshotStore. It copies the current store to a file first, because Raft needs the size before
// the content.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	if id == incoming {
		f, err := os.Open(s.dir.file("snapshot.incoming"))
		if err != nil {
			return nil, nil, err
		}
		info, err := f.Stat()
		if err != nil {
			return nil, nil, errors.Join(err, f.Close())
		}
		return &raft.SnapshotMeta{ID: incoming, Size: info.Size()}, &spool{f}, nil
	}
	f, err := os.CreateTemp(s.dir.path, spoolPrefix+"*")
	if err != nil {
		return nil, nil, fmt.Errorf("spooling a snapshot: %w", err)
	}
	meta, err := s.spool(f)
	if errors.Is(err, store.ErrCorrupt) {
		s.corrupt(err)
	}
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("spooling a snapshot: %w", err), (&spool{f}).Close())
	}
	return meta, &spool{f}, nil
}

func (s *snapshots) spool(f *os.File) (*raft.SnapshotMeta, error) {
	w := bufio.NewWriterSize(f, 1<<20)
	index, err := s.machine.store.WriteSnapshot(w)
	if err = errors.Join(err, w.Flush()); err != nil {
		return nil, err
	}
	meta, err := s.meta(index)
	if err != nil {
		return nil, err
	}
	if meta.Size, err = f.Seek(0, io.SeekCurrent); err != nil {
		return nil, err
	}
	_, err = f.Seek(0, io.SeekStart)
	return meta, err
}

// spool is a file that is removed when it is closed.
type spool struct{ *os.File }

func (s *spool) Close() error { return errors.Join(s.File.Close(), os.Remove(s.Name())) }

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(_ raft.SnapshotVersion, index, term uint64, _ raft.Configuration, _ uint64,
	_ raft.Transport) (raft.SnapshotSink, error) {
	return &incomingSnapshot{s: s, at: received{Index: index, Term: term}}, nil
}

// incomingSnapshot receives a snapshot from a leader. When a replica takes a snapshot itself, nothing is written,
// because the store is that snapshot.
type incomingSnapshot struct {
	s    *snapshots
	at   received
	file *os.File
}

func (a *incomingSnapshot) ID() string {
	if a.file == nil {
		return current
	}
	return incoming
}

func (a *incomingSnapshot) Write(p []byte) (int, error) {
	if a.file == nil {
		f, err := os.Create(a.s.dir.file("snapshot.incoming"))
		if err != nil {
			return 0, err
		}
		a.file = f
	}
	return a.file.Write(p)
}

// Close makes the snapshot and its term durable, because the log is emptied once the store is replaced.
func (a *incomingSnapshot) Close() error {
	if a.file == nil {
		return nil
	}
	all := slices.DeleteFunc(a.s.dir.received(),
		func(r received) bool { return r.Index != a.s.machine.store.Applied() })
	// keep the term of the current store until the new snapshot is restored, which may fail any number of times
	return errors.Join(a.file.Sync(), a.file.Close(), writeJSON(a.s.dir.file(receivedFile), append(all, a.at)))
}

func (a *incomingSnapshot) Cancel() error {
	if a.file == nil {
		return nil
	}
	return errors.Join(a.file.Close(), os.Remove(a.file.Name()))
}
