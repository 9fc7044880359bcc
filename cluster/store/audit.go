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

// damage is ErrCorrupt without the advice for a running replica.
type damage string

func (d damage) Error() string      { return string(d) }
func (damage) Is(target error) bool { return target == ErrCorrupt }

// asDamage turns the errors of a damaged page into damage.
func asDamage(err error) error {
	if errors.Is(err, boltfile.ErrDamaged) {
		return damage(err.Error())
	}
	return err
}

// confirmed returns the result of a check of the file at path. A read that fails is damage only if it fails again after
// the volume has taken a write. Otherwise the whole volume may be away for a while, and those of the others with it.
func confirmed(path string, check func() error) error {
	err := check()
	if !errors.Is(err, syscall.EIO) {
		return err
	}
	probe := path + ".probe"
	if errors.Join(atomicfile.Write(probe, []byte{0}, 0o600), os.Remove(probe)) != nil {
		return err
	}
	if err = check(); errors.Is(err, syscall.EIO) {
		return damage(err.Error())
	}
	return err
}

// withAdvice adds the file and the remedy to the result of an audit.
func withAdvice(path string, err error) error {
	switch {
	case errors.Is(err, ErrCorrupt):
		return corrupt(fmt.Sprintf("%s: %v", path, err))
	case err != nil:
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// auditFile audits a file that is not being written.
func auditFile(f io.ReaderAt) error {
	tree, err := boltfile.Read(f)
	if err != nil {
		return asDamage(err)
	}
	if tree.Tx <= 1 { // bbolt has only created the file
		return asDamage(tree.Walk(func(string, uint64) boltfile.Visitor { return nil }))
	}
	tree.Parallel = true // Somebody waits for the result.
	return audit(tree, allBuckets)
}

// audit checks the pages and values of the given buckets, and compares them with the inventory. It returns damage,
// ErrNewer or an error of the system. It does not use bbolt, which must see no damaged page.
func audit(tree boltfile.Tree, buckets [][]byte) error {
	inv, err := auditMeta(tree) // first, because a newer layout would look like damage
	if err != nil {
		return asDamage(err)
	}
	var counts []*sums // one for each Visitor
	var names []string
	err = tree.Walk(func(name string, _ uint64) boltfile.Visitor {
		names = append(names, name)
		if !includes(buckets, name) {
			return nil
		}
		at, count := position([]byte(name)), new(sums)
		counts = append(counts, count)
		return func(k, v []byte) error {
			count[at] += hashEntry(at, k, v)
			if at != 0 && !intact(v) {
				return damage(fmt.Sprintf("%q in bucket %q does not match its checksum", k, name))
			}
			return nil
		}
	})
	if err := cmp.Or(err, auditNames(names, inv != nil)); err != nil || inv == nil {
		return asDamage(err)
	}
	for _, name := range buckets {
		at, found := position(name), uint64(0)
		for _, count := range counts {
			found += count[at]
		}
		if at >= len(inv.Sums) || found != inv.Sums[at] {
			return damage(fmt.Sprintf("bucket %q does not hold what was written to it", name))
		}
	}
	return nil
}

func includes(buckets [][]byte, name string) bool {
	return slices.ContainsFunc(buckets, func(b []byte) bool { return string(b) == name })
}

// auditNames checks which buckets exist. A file without a binding inventory may lack those that the first release did
// not have.
func auditNames(names []string, all bool) error {
	for _, name := range names {
		if !includes(allBuckets, name) {
			return damage(fmt.Sprintf("the store has an unknown bucket %q", name))
		}
	}
	for _, b := range allBuckets {
		later := bytes.Equal(b, bucketMembers) || bytes.Equal(b, bucketHistory)
		if !slices.Contains(names, string(b)) && (all || !later) {
			return damage(fmt.Sprintf("the store has no bucket %q", b))
		}
	}
	return nil
}

// auditMeta checks the bucket meta, and returns the inventory if it is binding.
func auditMeta(tree boltfile.Tree) (*inventory, error) {
	values, sequence, err := metaOf(tree)
	if err != nil {
		return nil, err
	}
	level, stored := values[string(metaFormat)], values[string(metaInventory)]
	if len(level) != 1 {
		return nil, damage("the file is not a store of Fleetgate, or has lost its format level")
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
		return nil, damage("the inventory belongs to another transaction")
	case level[0] <= format.Newest:
	case stored == nil || binding && inv.Level != int(level[0]): // every newer release writes an inventory
		return nil, damage(fmt.Sprintf("the format level has become %d", level[0]))
	default:
		return nil, newerLevel(level)
	}
	if !binding {
		return nil, auditMetaKeys(values)
	}
	return &inv, nil
}

// auditMetaKeys checks the bucket meta of a file without a binding inventory. With one, the sum covers these values,
// and also those that a later release has added.
func auditMetaKeys(values map[string][]byte) error {
	for k, v := range values {
		switch k {
		case string(metaFormat), string(metaInventory), string(metaConfig):
		case string(metaState):
			if !intact(v) {
				return damage("the applied index does not match its checksum")
			}
		default:
			return damage(fmt.Sprintf("bucket %q has an unknown key %q", bucketMeta, k))
		}
	}
	return nil
}

// metaOf returns the values and the sequence of the bucket meta.
func metaOf(tree boltfile.Tree) (values map[string][]byte, sequence uint64, err error) {
	values = map[string][]byte{}
	tree.Parallel = false // The Visitors of several parts would share the map.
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
