package store

import (
	"errors"
	"fmt"

	bolt "go.etcd.io/bbolt"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ErrLevel means that a command uses a feature that the Raft group's format level does not allow yet; see package
// format.
var ErrLevel = errors.New("the group's format level is too low: raise it with fleetgate upgrade finish")

// LevelCommand raises the Raft group's format level; see package format. A command with a lower level has no effect.
type LevelCommand struct {
	Level int
}

// Level returns the group's format level, as of the last applied entry.
func (s *Store) Level() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.level
}

// CheckLevel returns ErrLevel if the command needs a higher format level than the given one. Commands that set the
// level are exempt, because the replica that proposes one first ensures that all replicas can read it.
func (c Command) CheckLevel(level int) error {
	if c.Level != nil || c.Bootstrap != nil || level >= format.Newest {
		return nil
	}
	needs := format.Needs(c)
	if c.Put != nil {
		for _, op := range c.Put.Ops {
			if op.Key.Kind == record.KindEarlier {
				needs = max(needs, levelForEarlierOp(op.Key))
			} else if op.Content != nil {
				needs = max(needs, record.Needs(op.Key.Kind, op.Content.Payload))
			}
		}
	}
	if needs > level {
		return fmt.Errorf("%w (it is %d, the change needs %d)", ErrLevel, level, needs)
	}
	return nil
}

// levelForEarlierOp returns the format level that is needed to replace a record's previous or rolled-back content. The
// argument is the key of that operation, and has the kind record.KindEarlier.
func levelForEarlierOp(k Key) int {
	if replaced, _ := k.Replaces(); replaced.Kind != record.KindRoute {
		return format.EarlierListeners
	}
	return format.Resolving
}

// Needs returns the format level that a reader of the record must support.
func (r *Record) Needs() int {
	needs := format.Needs(r)
	for c := range r.Contents() {
		needs = max(needs, record.Needs(r.Key.Kind, c.Payload))
	}
	return needs
}

// raise raises the format level. The level is stored under the file's format key, which every release checks to
// recognize a store that is too new.
func (st *step) raise(level int) error {
	if level <= st.m.level {
		return nil
	}
	if level > format.Newest {
		return fmt.Errorf("%w: it raises the format level to %d, this build supports up to %d; install the newer "+
			"version here too", ErrUnknownCommand, level, format.Newest)
	}
	st.m.level, st.event.LevelRaised = level, true
	st.digest = append(append(st.digest, metaFormat...), byte(level))
	return st.m.sums.put(st.tx, bucketMeta, metaFormat, []byte{byte(level)})
}

// readLevel returns the format level of a file, or ErrNewer if this build does not support it.
func readLevel(tx *bolt.Tx) (int, error) {
	var v []byte
	if meta := tx.Bucket(bucketMeta); meta != nil {
		v = meta.Get(metaFormat)
	}
	switch {
	case v == nil:
		return format.Oldest, nil
	case len(v) != 1 || v[0] > format.Newest:
		return 0, newerLevelError(v)
	}
	return format.Reported(int(v[0])), nil
}

func newerLevelError(level []byte) error {
	return newer(fmt.Sprintf("it has format level %v, this build supports up to %d", level, format.Newest))
}

func newer(why string) error {
	return fmt.Errorf("%w (%s) and is left untouched; start the version of Fleetgate that wrote it, or a newer one",
		ErrNewer, why)
}
