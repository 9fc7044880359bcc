package keys

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// resealCompletion records that resealing has finished for one key set: as of the log index, all stored values are
// sealed with that set's active key.
type resealCompletion struct {
	version keyset.Version
	index   uint64
}

func (r *Rotator) resetProgress() {
	r.resealed.Store(nil)
	r.stepErr.Store(nil)
}

func (r *Rotator) setStepError(err error) {
	if err == nil {
		r.stepErr.Store(nil)
		return
	}
	r.stepErr.Store(&err)
}

// resealedAt returns the log index at which resealing finished for a key set, or 0 if it has not finished.
func (r *Rotator) resealedAt(v keyset.Version) uint64 {
	if done := r.resealed.Load(); done != nil && done.version == v {
		return done.index
	}
	return 0
}

// resealAll re-encrypts all stored values with the seal key that all replicas now use. It needs only the store, so it
// works even if member clusters are paused or unreachable.
//
// Compilers cache values that they have encrypted with the old key, and may propose those values at any time. resealAll
// therefore restarts the compilers, which also makes the store reject their proposals in flight. The secrets are
// re-encrypted before the restart, so that the new compilers find nothing to change, and add no entries to the change
// history.
func (r *Rotator) resealAll(ctx context.Context, set *keyset.Set) error {
	for restarted := false; ; restarted = true {
		stale, err := r.keyring.computeResealedValues(set.Ring)
		if err != nil {
			return err
		}
		if restarted && stale.isEmpty() {
			r.resealed.Store(&resealCompletion{set.Version, r.keyring.Store.Applied()})
			return nil
		}
		for _, c := range stale.commands() {
			if _, err := r.commit(ctx, c); err != nil {
				return fmt.Errorf("resealing: %w", err)
			}
		}
		if !restarted {
			if err := r.restartCompilers(ctx); err != nil {
				return fmt.Errorf("restarting the compilers: %w", err)
			}
		}
	}
}

// resealedValues holds the resealed replacements for stored values that are sealed with an old key.
type resealedValues struct {
	secrets  []store.Rewrite
	clusters []store.Cluster
}

func (s resealedValues) isEmpty() bool { return len(s.secrets)+len(s.clusters) == 0 }

// reseal decrypts a value with any key of the ring, and encrypts it again with the ring's first key. ok is false if the
// value is already encrypted with the first key, or if decrypting or encrypting fails.
func reseal(ring *seal.Key, old, additional []byte) (sealed, plain []byte, ok bool) {
	plain, err := ring.Open(old, additional)
	if err != nil {
		return nil, nil, false
	}
	if _, err := ring.Split()[0].Open(old, additional); err == nil {
		return nil, nil, false
	}
	sealed, err = ring.Seal(plain, additional)
	return sealed, plain, err == nil
}

// resealSecret reseals the payload of a secret's record. The result matches the payload that a compiler would produce
// with the ring's first key.
func resealSecret(ring *seal.Key, k store.Key, payload []byte) (out []byte, changed bool) {
	var s record.Secret
	if record.UnmarshalWhole(payload, &s) != nil {
		return payload, false
	}
	sealed, plain, ok := reseal(ring, s.Sealed, translate.SecretContext(k))
	if !ok {
		return payload, false
	}
	s.Sealed, s.Version = sealed, ring.Version(plain)
	out, _ = record.Marshal(s) // The value was just decoded, so it encodes.
	return out, true
}

// maxResealBatchBytes limits the size of a log entry with resealed secrets. No further secret is added once the entry
// has reached this size.
const maxResealBatchBytes = 256 << 10

// commands returns the commands that store the resealed values. The commands skip a value that has changed in the
// meantime.
func (s resealedValues) commands() (out []store.Command) {
	for _, c := range s.clusters {
		out = append(out, store.Command{Cluster: &store.ClusterCommand{Cluster: c, Expect: c.Modified}})
	}
	for rest := s.secrets; len(rest) > 0; {
		n := 0
		for size := 0; n < len(rest) && size < maxResealBatchBytes; n++ {
			size += len(rest[n].Cur) + len(rest[n].Prev)
		}
		out, rest = append(out, store.Command{Rewrite: &store.RewriteCommand{Records: rest[:n]}}), rest[n:]
	}
	return out
}

// restartCompilers restarts all compilers by giving every shard a new epoch.
func (r *Rotator) restartCompilers(ctx context.Context) error {
	version, shards := r.keyring.Store.Table()
	epoch := r.keyring.Store.Epoch()
	for i := range shards {
		epoch++
		shards[i].Epoch = epoch
	}
	res, err := r.commit(ctx, store.Command{Table: &store.TableCommand{Expect: version, Shards: shards}})
	if err == nil && res.Code != "" {
		err = errors.New(res.Message)
	}
	return err
}

// commit proposes a command, and waits until this replica has applied it.
func (r *Rotator) commit(ctx context.Context, c store.Command) (store.Result, error) {
	res, err := r.group.Propose(ctx, c)
	if err == nil {
		err = r.keyring.Store.WaitApplied(ctx, res.Index)
	}
	return res, err
}

// computeResealedValues returns replacements for the stored values that are sealed with a key other than the ring's
// first. It does not store them. The change history needs no resealing: it keeps no sealed values, and a rollback
// restores only routes.
func (k *Keyring) computeResealedValues(ring *seal.Key) (out resealedValues, err error) {
	for _, c := range k.Store.Clusters() {
		if sealed, _, ok := reseal(ring, c.Access, registry.AccessContext(c.Name)); ok {
			c.Access = sealed
			out.clusters = append(out.clusters, c)
		}
	}
	secrets, err := k.Store.List(record.KindSecret, "")
	for _, rec := range secrets {
		cur, curChanged := resealSecret(ring, rec.Key, rec.Cur.Payload)
		prev, prevChanged := resealSecret(ring, rec.Key, cmp.Or(rec.Prev, &store.Content{}).Payload)
		if curChanged || prevChanged {
			out.secrets = append(out.secrets, store.Rewrite{Key: rec.Key, Expect: rec.Modified, Cur: cur, Prev: prev})
		}
	}
	return out, err
}

// checkRingDecryptsStore returns an error if stored values are still encrypted with a key that this replica has now,
// but that the given ring lacks. The ring comes from the seal key file.
func (k *Keyring) checkRingDecryptsStore(ring *seal.Key) error {
	for _, key := range k.Key.Split() {
		if slices.ContainsFunc(ring.Split(), func(o *seal.Key) bool { return o.Fingerprint() == key.Fingerprint() }) {
			continue
		}
		stale, err := k.computeResealedValues(ring.Split()[0].With(key))
		if err != nil {
			return err
		}
		if !stale.isEmpty() {
			return fmt.Errorf("%s lacks seal key %s, with which values are still sealed: add it again, below the new key",
				k.cfg.SealKeyFile, key.Fingerprint())
		}
	}
	return nil
}
