package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"syscall"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/internal/boltfile"
	"github.com/fleetgate/fleetgate/translate/format"
)

// damageError describes corruption in the store's file. It matches ErrCorrupt in errors.Is. Unlike the errors from the
// function corrupt, its text has no advice on how to recover a running replica.
type damageError string

func (d damageError) Error() string      { return string(d) }
func (damageError) Is(target error) bool { return target == ErrCorrupt }

// asDamageError converts boltfile.ErrDamaged to a damageError, and returns other errors unchanged.
func asDamageError(err error) error {
	if errors.Is(err, boltfile.ErrDamaged) {
		return damageError(err.Error())
	}
	return err
}

// checkRetryingEIO runs the given check of the file at path. After an I/O error (EIO), it makes a test write to the
// same volume and repeats the check. It reports damage only if the write succeeds and the check fails with EIO again.
//
// If the write fails, the file may be intact: the whole volume may be temporarily unavailable, possibly along with the
// volumes of the other replicas.
func checkRetryingEIO(path string, check func() error) error {
	err := check()
	if !errors.Is(err, syscall.EIO) {
		return err
	}
	probe := path + ".probe"
	if errors.Join(atomicfile.Write(probe, []byte{0}, 0o600), os.Remove(probe)) != nil {
		return err
	}
	if err = check(); errors.Is(err, syscall.EIO) {
		return damageError(err.Error())
	}
	return err
}

// wrapAuditError adds the file's path to an audit error, and recovery advice if the file is corrupt.
func wrapAuditError(path string, err error) error {
	switch {
	case errors.Is(err, ErrCorrupt):
		return corrupt(fmt.Sprintf("%s: %v", path, err))
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// auditFile checks all buckets of a store file for damage. The file must not be written in the meantime.
func auditFile(f io.ReaderAt) error {
	tree, err := boltfile.Read(f)
	if err != nil {
		return asDamageError(err)
	}
	if tree.Tx <= 1 { // bbolt has created the file, but nothing has been written to it.
		return asDamageError(tree.Walk(func(string, uint64) boltfile.Visitor { return nil }))
	}
	tree.Parallel = true // Use several cores, because the caller is blocked until the audit ends.
	return audit(tree, allBuckets)
}

// audit checks the given buckets for damage. Their pages must be well formed, each value must match its own checksum,
// and each bucket must match its checksum in the inventory. audit returns a damageError, ErrNewer or a system error. It
// parses the file without bbolt, because bbolt must never read a damaged page.
func audit(tree boltfile.Tree, buckets [][]byte) error {
	inv, err := auditMeta(tree) // Check the meta bucket first: a newer release's file would otherwise look damaged.
	if err != nil {
		return asDamageError(err)
	}
	var counts []*sums // one for each Visitor
	var names []string
	err = tree.Walk(func(name string, _ uint64) boltfile.Visitor {
		names = append(names, name)
		if !includes(buckets, name) {
			return nil
		}
		at, count := bucketIndex([]byte(name)), new(sums)
		counts = append(counts, count)
		return func(k, v []byte) error {
			count[at] += hashEntry(at, k, v)
			if at != 0 && !intact(v) {
				return damageError(fmt.Sprintf("%q in bucket %q does not match its checksum", k, name))
			}
			return nil
		}
	})
	if err := cmp.Or(err, auditBucketNames(names, inv != nil)); err != nil || inv == nil {
		return asDamageError(err)
	}
	for _, name := range buckets {
		at, found := bucketIndex(name), uint64(0)
		for _, count := range counts {
			found += count[at]
		}
		if at >= len(inv.Sums) || found != inv.Sums[at] {
			return damageError(fmt.Sprintf("bucket %q does not hold what was written to it", name))
		}
	}
	return nil
}

func includes(buckets [][]byte, name string) bool {
	return slices.ContainsFunc(buckets, func(b []byte) bool { return string(b) == name })
}

// auditBucketNames checks that exactly the expected buckets exist. If requireAll is false, the buckets that were added
// after the first release may be missing, because an earlier release may have written the file.
func auditBucketNames(names []string, requireAll bool) error {
	for _, name := range names {
		if !includes(allBuckets, name) {
			return damageError(fmt.Sprintf("the store has an unknown bucket %q", name))
		}
	}
	for _, b := range allBuckets {
		later := bytes.Equal(b, bucketMembers) || bytes.Equal(b, bucketHistory)
		if !slices.Contains(names, string(b)) && (requireAll || !later) {
			return damageError(fmt.Sprintf("the store has no bucket %q", b))
		}
	}
	return nil
}

// auditMeta checks the meta bucket. It returns the inventory of bucket checksums if the file's newest transaction wrote
// that inventory, and nil otherwise.
func auditMeta(tree boltfile.Tree) (*inventory, error) {
	values, sequence, err := metaOf(tree)
	if err != nil {
		return nil, err
	}
	level, stored := values[string(metaFormat)], values[string(metaInventoryKey)]
	if len(level) != 1 {
		return nil, damageError("the file is not a store of Fleetgate, or has lost its format level")
	}
	var inv inventory
	if stored != nil || sequence != 0 {
		if inv, err = decodeInventory(stored); err != nil {
			return nil, err
		}
	}
	binding := inv.Tx == tree.Tx
	switch {
	case inv.Tx != sequence:
		return nil, damageError("the inventory belongs to another transaction")
	case level[0] <= format.Newest:
	case stored == nil || binding && inv.Level != int(level[0]): // Every newer release writes an inventory.
		return nil, damageError(fmt.Sprintf("the format level has become %d", level[0]))
	default:
		return nil, newerLevelError(level)
	}
	if !binding {
		return nil, auditMetaKeys(values)
	}
	return &inv, nil
}

// auditMetaKeys checks that the meta bucket has only known keys, and that the applied index matches its checksum. It is
// only for files without a current inventory of bucket checksums. A current inventory already covers all meta values,
// including any that a later release has added.
func auditMetaKeys(values map[string][]byte) error {
	for k, v := range values {
		switch k {
		case string(metaFormat), string(metaInventoryKey), string(metaConfig):
		case string(metaState):
			if !intact(v) {
				return damageError("the applied index does not match its checksum")
			}
		default:
			return damageError(fmt.Sprintf("bucket %q has an unknown key %q", bucketMeta, k))
		}
	}
	return nil
}

// metaOf returns the values and the sequence number of the meta bucket.
func metaOf(tree boltfile.Tree) (values map[string][]byte, sequence uint64, err error) {
	values = map[string][]byte{}
	tree.Parallel = false // Parallel Visitors would race on the map.
	err = tree.Walk(func(name string, n uint64) boltfile.Visitor {
		if name != string(bucketMeta) {
			return nil
		}
		sequence = n
		return func(k, v []byte) error {
			values[string(k)] = bytes.Clone(v)
			return nil
		}
	})
	return values, sequence, err
}
