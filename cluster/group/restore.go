package group

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// A group that has lost all its disks can continue from a backup of the store. RequestRestore puts the backup next to a
// replica's empty store, and Restore moves it into place at the replica's next start. Raft sees the backup as a
// snapshot in which this replica is the only voter. So the log continues after the backup's index, and the peers join
// as new replicas. As after a recovery, the group keeps its ID and gets a new generation.

// ErrHasState means that a backup was not restored, because it would replace the state of an existing group.
var ErrHasState = errors.New("a backup is restored only into a new installation, and this one is in use")

func restoreDir(storeDir string) string { return storeDir + ".restore" }

// RequestRestore makes the replica whose Config.StoreDir is storeDir restore a backup at its next start. file is the
// backup's store file, which must have passed store.Inspect.
func RequestRestore(storeDir string, file io.Reader) error {
	unfinished := restoreDir(storeDir) + ".new"
	defer func() { _ = os.RemoveAll(unfinished) }()
	if err := errors.Join(os.RemoveAll(unfinished), os.MkdirAll(unfinished, 0o700)); err != nil {
		return fmt.Errorf("requesting a restore: %w", err)
	}
	err := atomicfile.Stream(filepath.Join(unfinished, store.FileName), 0o600, func(w io.Writer) error {
		_, err := io.Copy(w, file)
		return err
	})
	if err != nil {
		return err
	}
	if err := store.MarkOutdated(unfinished); err != nil {
		return err
	}
	return atomicfile.Rename(unfinished, restoreDir(storeDir))
}

// CheckRestore returns an error unless a backup may be restored on the running replica with the given Config. All peers
// must answer, and none may have any state. Only the first replica in Config.Peers accepts a backup, so that two
// backups cannot be restored at once.
func CheckRestore(ctx context.Context, c Config) error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	answers, silent := survey(ctx, c, c.Peers)
	if err := checkNoState(answers); err != nil {
		return err
	}
	if c.Advertise != c.Peers[0] {
		return fmt.Errorf("only the first replica, %s, accepts a backup", c.Peers[0])
	}
	if missing := unanswered(c.Peers, answers); len(missing) > 0 {
		return fmt.Errorf("cannot restore: these replicas do not answer: %s (%s)",
			strings.Join(missing, ", "), reasons(silent))
	}
	return nil
}

func checkNoState(answers []hello) error {
	for _, h := range answers {
		if last := max(h.Applied, h.Last.Index); last > 0 || h.Damage != nil {
			return fmt.Errorf("%w: %s has the state of group %s, up to index %d", ErrHasState, peer.PodOf(h.ID),
				h.ClusterID, last)
		}
	}
	return nil
}

// Restore carries out a requested restore. Call it before opening the store. If this replica or another one has any
// state by now, Restore drops the request and returns ErrHasState.
func Restore(ctx context.Context, c Config) error {
	if _, err := os.Stat(restoreDir(c.StoreDir)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	dir, err := openDirectory(c.Dir)
	if err != nil {
		return err
	}
	defer func() { _ = dir.close() }()
	own, err := CheckStore(c.StoreDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("restoring a backup: %w", err)
	}
	answers, _ := survey(ctx, c, c.others())
	if err := checkNoState(append(answers, hello{ID: c.Pod + "-00000000", ClusterID: own.Group,
		Applied: own.Index})); err != nil {
		return errors.Join(fmt.Errorf("%w; the request is dropped, and the next start continues without the backup",
			err), os.RemoveAll(restoreDir(c.StoreDir)))
	}
	if err := installStoreAsOnlyVoter(c, dir, restoreDir(c.StoreDir), nextGeneration(nil)); err != nil {
		return fmt.Errorf("restoring a backup: %w", err)
	}
	c.Logger.Warn("a backup is restored with this replica as the only voter; the other replicas join it")
	return nil
}

// restoredTerm is the Raft term of a restored store. It can start at 1, because no replica has an earlier log.
const restoredTerm = 1

// installStoreAsOnlyVoter installs the store in the given source directory as this replica's store, and makes the
// replica the only voter of the given generation. It moves the store last, so after a crash the next start repeats all
// steps.
func installStoreAsOnlyVoter(c Config, dir *directory, from string, generation uint64) error {
	incarnation, err := dir.incarnation()
	if err != nil {
		return err
	}
	db, err := store.Open(from, store.Options{Logger: c.Logger})
	if errors.Is(err, store.ErrCorrupt) {
		return fmt.Errorf("its copy in %s is damaged: remove that directory, and try again", from)
	}
	if err != nil {
		return err
	}
	group, index := db.ClusterID(), db.Applied()
	alone, err := json.Marshal(configuration{Index: index, Servers: []raft.Server{{Suffrage: raft.Voter,
		ID: raft.ServerID(c.Pod + "-" + incarnation), Address: raft.ServerAddress(c.Advertise + "#" + incarnation)}}})
	if err == nil {
		err = db.SetConfig(alone)
	}
	if err := errors.Join(err, db.Close()); err != nil {
		return err
	}
	if err := errors.Join(writeJSON(dir.file(receivedFile), []received{{Index: index, Term: restoredTerm}}),
		dir.save(membership{Version: formatVersion, Pod: c.Pod, ClusterID: group, Joined: true,
			Generation: generation}), os.RemoveAll(c.StoreDir)); err != nil {
		return err
	}
	return atomicfile.Rename(from, c.StoreDir)
}
