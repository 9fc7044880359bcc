package keys

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Parts lists the components of a replica that a Keyring needs in order to apply changed keys.
type Parts struct {
	Store          *store.Store
	Pipeline       *serving.Pipeline
	Peers, Proxies *pki.Source
}

// A Keyring holds the keys that a replica uses. They come from the Secret in the replica's own cluster, or from the
// files that its flags name.
type Keyring struct {
	Key *seal.Key // Key encrypts and decrypts secrets. A rotation updates it in place.
	// Parts must be set before any background task of the Keyring runs. Open cannot take them as an argument, because
	// opening the store requires the Key that Open reads.
	Parts

	cfg        *Config
	set        atomic.Pointer[keyset.Set]    // set is nil in edge replicas.
	lastReport atomic.Pointer[keyset.Report] // lastReport has only Version and Problem set.
	setChanged group.Signal                  // setChanged fires when set is replaced.

	mu          sync.Mutex              // mu is held while the keys are replaced, and guards the fields below.
	home        *installation.Namespace // home is nil outside of Kubernetes.
	publishedCA []byte                  // the last content written to the ConfigMap installation.AuthorityMap
}

// Open reads the keys that a replica of the group starts with.
func Open(cfg *Config) (k *Keyring, err error) {
	k = &Keyring{cfg: cfg}
	if cfg.Namespace != "" {
		if k.home, err = cfg.Home(); err != nil {
			return nil, err
		}
	}
	var set *keyset.Set
	if cfg.Managed {
		set, err = Read(cfg.Dir)
	} else {
		set, err = cfg.readKeysFromFlagFiles()
	}
	if err != nil {
		return nil, err
	}
	// Copy the ring into a separate seal.Key: a rotation changes k.Key, but must not change set.Ring.
	k.Key = set.Ring.Split()[0]
	k.Key.Replace(set.Ring)
	k.set.Store(set)
	k.lastReport.Store(&keyset.Report{Problem: "it is starting"})
	return k, nil
}

// OpenOwn returns the Keyring of an edge replica, which has its own seal key. That key never changes while the replica
// runs, so the only background task to run on this Keyring is RenewOwn.
func OpenOwn(cfg *Config) (*Keyring, error) {
	key, err := seal.Load(cfg.SealKeyFile)
	return &Keyring{Key: key, cfg: cfg}, err
}

// Fingerprints returns the fingerprints of the keys with which this replica decrypts secrets.
func (k *Keyring) Fingerprints() (fingerprints []string) {
	for _, key := range k.Key.Split() {
		fingerprints = append(fingerprints, key.Fingerprint())
	}
	return fingerprints
}

// Checker returns a check for the records of db. The check fails for a sealed record that this replica's key cannot
// decrypt.
func (k *Keyring) Checker(db *store.Store) func(*store.Record) error {
	return func(rec *store.Record) error {
		if rec.Key.Kind != record.KindSecret {
			return nil
		}
		var s record.Secret
		if err := record.Unmarshal(rec.Cur.Payload, &s); err != nil || len(s.Sealed) == 0 {
			return nil // Ignore an undecodable record: the store sets it aside, and it does not affect other records.
		}
		if _, err := k.Key.Open(s.Sealed, translate.SecretContext(rec.Key)); err != nil && !k.awaitsResealing(db) {
			return fmt.Errorf("sealed record %s: %w; give this replica the seal key of its group (--seal-key-file). "+
				"If it has that key, its volume is older, and is replaced once the other replicas have a "+
				"leader", rec.Key, err)
		}
		return nil
	}
}

// awaitsResealing reports whether db has yet to apply the log entries that re-encrypted its secrets in the last seal
// key rotation. This can happen to a replica that joined after the rotation, and stopped while it was still replaying
// older log entries. Its store then holds values that are encrypted with a key that no longer exists.
func (k *Keyring) awaitsResealing(db *store.Store) bool {
	set := k.set.Load()
	return set != nil && db.Applied() < set.Resealed
}
