package group

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/bits"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/google/uuid"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// formatVersion is the version of the directory's layout.
const formatVersion = 1

// Files of a directory.
const (
	incarnationFile = "incarnation"
	membershipFile  = "group.json"
	bootsFile       = "boots.json"
	receivedFile    = "received.json"
)

// rejoinAdvice ends the errors about a damaged directory, which may hold the last copy of the state.
const rejoinAdvice = "keep the data directory: the replica repairs itself, or `fleetgate status` says what to do"

// server identifies a member.
type server struct {
	ID      string `json:"id"`
	Address string `json:"address"` // host:port#incarnation
}

// membership is what a replica persists about its group, in the file group.json.
type membership struct {
	Version   int      `json:"version"`
	Pod       string   `json:"pod,omitempty"` // the replica that this disk belongs to
	ClusterID string   `json:"clusterID,omitempty"`
	Candidate string   `json:"candidate,omitempty"` // the ID that this replica proposed to a Marker
	Initial   []server `json:"initial,omitempty"`   // first voters of the group, known to those that bootstrapped it
	Joined    bool     `json:"joined"`              // this disk holds the state of a member, which may vote

	// Generation increases with every recovery: milliseconds since 1970, 0 for a group that was never recovered.
	Generation uint64 `json:"generation,omitempty"`
}

// name identifies the group and its generation in connections between replicas, "" for a replica without a group.
func (m membership) name() string {
	if m.ClusterID == "" || m.Generation == 0 {
		return m.ClusterID
	}
	return fmt.Sprintf("%s/%d", m.ClusterID, m.Generation)
}

// directory is a replica's data directory, locked while it is open.
type directory struct {
	path string
	lock *os.File
}

func openDirectory(path string) (*directory, error) {
	if err := os.MkdirAll(path, 0o700); err != nil {
		return nil, fmt.Errorf("creating the data directory: %w: choose one that this user may write", err)
	}
	lock, err := os.OpenFile(filepath.Join(path, "lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("locking the data directory: %w: choose one that this user may write", err)
	}
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		_ = lock.Close()
		return nil, fmt.Errorf("%s: %w: stop that process, or choose another data directory", path, ErrInUse)
	}
	d := &directory{path: path, lock: lock}
	if err := d.sweep(); err != nil {
		return nil, errors.Join(err, d.close())
	}
	return d, nil
}

// sweep removes copies of the store that were being sent or received when this replica was killed.
func (d *directory) sweep() error {
	all, err := os.ReadDir(d.path)
	if err != nil {
		return fmt.Errorf("looking for unfinished snapshots: %w", err)
	}
	for _, e := range all {
		if !strings.HasPrefix(e.Name(), "snapshot.") {
			continue
		}
		if err := os.Remove(d.file(e.Name())); err != nil {
			return fmt.Errorf("removing an unfinished snapshot: %w", err)
		}
	}
	return nil
}

func (d *directory) close() error { return d.lock.Close() }

// probe writes one byte to the disk. It uses the lock file, so it needs no descriptor and, after the first time, no
// space.
func (d *directory) probe() error {
	if _, err := d.lock.WriteAt([]byte{'\n'}, 0); err != nil {
		return err
	}
	return d.lock.Sync()
}

func (d *directory) file(name string) string { return filepath.Join(d.path, name) }

// incarnation returns the first eight hex digits of a UUID that lives as long as this disk.
func (d *directory) incarnation() (string, error) {
	id, err := d.readIncarnation()
	if err == nil && id == "" {
		id = uuid.NewString()
		err = atomicfile.Write(d.file(incarnationFile), []byte(id), 0o600)
	}
	if err != nil {
		return "", fmt.Errorf("reading the incarnation of the data directory: %w", err)
	}
	return id[:8], nil
}

// readIncarnation returns the whole UUID, "" if the disk has none yet.
func (d *directory) readIncarnation() (string, error) {
	file := d.file(incarnationFile)
	raw, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	id, err := uuid.Parse(strings.TrimSpace(string(raw)))
	if err != nil {
		return "", fmt.Errorf("%w: %s: %v: %s", ErrDamaged, file, err, rejoinAdvice)
	}
	return id.String(), nil
}

// storedMembership is the content of membershipFile.
type storedMembership struct {
	membership
	// Incarnation repeats incarnationFile, which has no room for a checksum. Earlier releases do not write it.
	Incarnation string `json:"incarnation,omitempty"`
}

func (d *directory) membership() (membership, error) {
	m, err := d.storedMembership()
	return m.membership, err
}

func (d *directory) storedMembership() (storedMembership, error) {
	m := storedMembership{membership: membership{Version: formatVersion}}
	err := readJSON(d.file(membershipFile), &m)
	// A newer format may compute its checksum differently, so a mismatch counts only if one bit explains the version.
	flipped := bits.OnesCount(uint(m.Version^formatVersion)) == 1 //nolint:gosec // only the bits matter
	if m.Version > formatVersion && (err == nil || errors.Is(err, errChecksum) && !flipped) {
		return m, fmt.Errorf("%s: %w: it has format %d, this build supports up to %d: run the newer version here",
			d.path, ErrNewer, m.Version, formatVersion)
	}
	if err != nil {
		return m, fmt.Errorf("reading the group membership: %w", err)
	}
	return m, nil
}

func (d *directory) save(m membership) error {
	incarnation, err := d.readIncarnation()
	if err == nil {
		err = writeJSON(d.file(membershipFile), storedMembership{m, incarnation})
	}
	if err != nil {
		return fmt.Errorf("writing the group membership: %w", err)
	}
	return nil
}

// addChecksum rewrites the membership if an earlier release wrote it. After a failure, the next start tries again.
func (d *directory) addChecksum() {
	if m, err := d.storedMembership(); err == nil && m.ClusterID != "" && m.Incarnation == "" {
		_ = d.save(m.membership)
	}
}

// check reads the small files, and changes nothing. It may return ErrNewer or ErrDamaged.
func (d *directory) check() error {
	m, err := d.storedMembership()
	if err != nil {
		return err
	}
	incarnation, err := d.readIncarnation()
	if err != nil {
		return err
	}
	if m.Incarnation != "" && m.Incarnation != incarnation {
		return fmt.Errorf("%w: %s is not the one that %s names: %s", ErrDamaged, d.file(incarnationFile),
			membershipFile, rejoinAdvice)
	}
	return cmp.Or(readJSON(d.file(bootsFile), new(boots)), readJSON(d.file(receivedFile), new([]received)))
}
