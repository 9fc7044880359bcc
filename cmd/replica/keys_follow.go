package replica

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// A replica uses the keys that the Secret of its own cluster holds, or the files that its flags name, and follows
// their changes. keys_rotate.go changes the Secrets.

// keyring holds the keys that a replica of the group uses.
type keyring struct {
	set     atomic.Pointer[keyset.Set]    // nil in edge replicas
	state   atomic.Pointer[keyset.Report] // Version and Problem
	changed group.Signal                  // fires when set is replaced

	mu        sync.Mutex              // held while the keys are replaced; guards the fields below
	home      *installation.Namespace // nil = the keys are in files that the operator manages
	published []byte                  // the content of the ConfigMap installation.AuthorityMap
}

// keysInterval is how often a replica looks for changed keys. In a rotation the leader also sends them.
const keysInterval = 5 * time.Second

// openKeys reads the keys that this replica starts with.
func (r *replica) openKeys() (err error) {
	if r.cfg.EdgeOf != "" {
		r.key, err = seal.Load(r.cfg.SealKeyFile)
		return err
	}
	var set *keyset.Set
	if r.cfg.HomeNamespace != "" {
		if r.keys.home, err = r.cfg.home(); err != nil {
			return err
		}
	}
	if r.cfg.managesKeys() {
		set, err = readKeys(r.cfg.KeysDir)
	} else {
		set, err = r.cfg.keysOfFlags()
	}
	if err != nil {
		return err
	}
	r.key = set.Ring.Split()[0] // a ring of its own, because sets are immutable
	r.key.Replace(set.Ring)
	r.keys.set.Store(set)
	r.keys.state.Store(&keyset.Report{Problem: "it is starting"})
	return nil
}

// keysOfFlags reads the keys from the files that the flags name.
func (c *Config) keysOfFlags() (*keyset.Set, error) {
	ring, err := seal.Load(c.SealKeyFile)
	if err != nil {
		return nil, err
	}
	peers, err := os.ReadFile(c.PeerCA)
	if err != nil {
		return nil, fmt.Errorf("--peer-ca: %w", err)
	}
	proxies, err := os.ReadFile(c.ProxyCA)
	if err != nil {
		return nil, fmt.Errorf("--proxy-ca: %w", err)
	}
	return keyset.OfFiles(ring, peers, proxies)
}

// followKeys keeps the keys of this replica up to date until ctx is done.
func (r *replica) followKeys(ctx context.Context) error {
	follow := func() { _ = r.refreshKeys(ctx, nil) } // it logs and reports its errors
	follow()
	loop.Every(ctx, keysInterval, follow)
	return nil
}

// refreshKeys makes this replica use the keys of its Secret or files. If offered is not nil and follows the keys in the
// Secret, it first replaces them.
func (r *replica) refreshKeys(ctx context.Context, offered *keyset.Set) error {
	r.keys.mu.Lock()
	defer r.keys.mu.Unlock()
	set, err := r.currentKeys(ctx, offered)
	if err == nil && set.Version != r.keys.set.Load().Version {
		err = r.useKeys(set)
	}
	if err == nil {
		err = errors.Join(r.peers.Problem(), r.proxies.Problem())
	}
	err = errors.Join(err, r.publishAuthority(ctx))
	state := keyset.Report{Version: r.keys.set.Load().Version}
	if err != nil {
		state.Problem = err.Error()
	}
	if before := r.keys.state.Swap(&state); err != nil && before.Problem != state.Problem && ctx.Err() == nil {
		r.log.Warn("cannot follow changes of the keys, retrying", "err", err)
	}
	return err
}

// currentKeys returns the keys that this replica should use. See refreshKeys.
func (r *replica) currentKeys(ctx context.Context, offered *keyset.Set) (set *keyset.Set, err error) {
	if !r.cfg.managesKeys() {
		if set, err = r.cfg.keysOfFlags(); err == nil && set.Version != r.keys.set.Load().Version {
			err = r.checkRing(set.Ring)
		}
		return set, err
	}
	err = r.keys.home.ChangeSecret(ctx, keysSecret, func(entries map[string][]byte) (map[string][]byte, error) {
		if set, err = keyset.Parse(entries); err != nil {
			return nil, fmt.Errorf("Secret %s/%s: %w: restore it from a backup", r.cfg.HomeNamespace, keysSecret, err)
		}
		if offered == nil || !offered.Follows(set) {
			return nil, nil
		}
		set = offered
		return set.Entries, nil
	})
	return set, err
}

// useKeys switches to other keys. Open connections stay, except those of proxies whose authority was dropped.
func (r *replica) useKeys(set *keyset.Set) error {
	if set.Entries != nil {
		if err := r.cfg.storeKeys(set.Entries); err != nil {
			return err
		}
		if err := r.cfg.issueOwn(); err != nil {
			return err
		}
	}
	traffic, err := serving.TrafficAuthority(set.Ring)
	if err != nil {
		return err
	}
	r.key.Replace(set.Ring)
	r.pipe.UseAuthority(traffic)
	r.xds.Disconnect(func(ca *x509.Certificate) bool { return !set.Has(keyset.Proxies, pki.Fingerprint(ca)) })
	r.keys.set.Store(set)
	r.keys.changed.Fire()
	r.log.Info("the keys have changed", "rotating", set.Key, "phase", set.Phase, "serial", set.Serial)
	return nil
}

// publishAuthority writes the CA certificate of the replicas to a ConfigMap, where users and scrapers find it. The
// caller holds keys.mu.
func (r *replica) publishAuthority(ctx context.Context) error {
	if r.keys.home == nil {
		return nil
	}
	authority, err := os.ReadFile(r.cfg.PeerCA)
	if err != nil || bytes.Equal(authority, r.keys.published) {
		return err
	}
	if err := r.keys.home.Publish(ctx, installation.AuthorityMap,
		map[string]string{installation.AuthorityKey: string(authority)}); err != nil {
		return err
	}
	r.keys.published = authority
	return nil
}

// reconnectInterval is how often proxies must reconnect while they have a certificate of the old authority. A
// reconnection interrupts no traffic, and sends no resource again.
const reconnectInterval = 15 * time.Second

// reconnectProxies lets proxies show their new certificates while their authority is rotated.
func (r *replica) reconnectProxies(ctx context.Context) error {
	loop.Every(ctx, reconnectInterval, func() {
		if set := r.keys.set.Load(); set.Is(keyset.Proxies, keyset.Reissue) {
			r.xds.Disconnect(func(ca *x509.Certificate) bool { return !isSuccessor(set, ca) })
		}
	})
	return nil
}

// isSuccessor reports whether an authority is the new one of the proxies, which is not in use yet.
func isSuccessor(set *keyset.Set, ca *x509.Certificate) bool {
	return ca != nil && pki.Fingerprint(ca) == set.Keys[keyset.Proxies][1].Fingerprint
}

// withFleetBundle runs f until ctx is done, and runs it again whenever the authorities that fleets trust change.
func (r *replica) withFleetBundle(ctx context.Context, f func(context.Context, []byte)) {
	for ctx.Err() == nil {
		changed := r.keys.changed.Wait()
		bundle := r.keys.set.Load().FleetBundle()
		turn, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() {
			contain.Keep(turn, r.log, "using the authorities of fleets", func(ctx context.Context) { f(ctx, bundle) })
		})
		for ctx.Err() == nil && bytes.Equal(bundle, r.keys.set.Load().FleetBundle()) {
			select {
			case <-ctx.Done():
			case <-changed:
				changed = r.keys.changed.Wait()
			}
		}
		end()
		running.Wait()
	}
}

// awaitsResealing reports whether this replica has yet to apply the entries of the log that resealed the store. One
// that joined after a rotation may have stopped before them, at values whose key no longer exists.
func (r *replica) awaitsResealing() bool {
	set := r.keys.set.Load()
	return set != nil && r.db.Applied() < set.Resealed
}
