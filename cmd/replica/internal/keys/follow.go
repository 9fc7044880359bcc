package keys

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// PollInterval is how often a replica checks for changed keys. During a rotation, the leader also sends new keys
// directly.
const PollInterval = 5 * time.Second

// Follow keeps the keys of this replica up to date until ctx is done.
func (k *Keyring) Follow(ctx context.Context) error {
	follow := func() { _ = k.refresh(ctx, nil) } // refresh logs and reports its own errors.
	follow()
	loop.Every(ctx, PollInterval, follow)
	return nil
}

// refresh reloads this replica's keys from its Secret or files. The argument offered is a newer key set from a
// rotation, or nil. If that key set may replace the keys in the Secret, refresh first writes it to the Secret.
func (k *Keyring) refresh(ctx context.Context, offered *keyset.Set) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	set, err := k.loadKeys(ctx, offered)
	if err == nil && set.Version != k.set.Load().Version {
		err = k.switchKeys(set)
	}
	if err == nil {
		err = errors.Join(k.Peers.Problem(), k.Proxies.Problem())
	}
	err = errors.Join(err, k.publishPeerCA(ctx))
	state := keyset.Report{Version: k.set.Load().Version}
	if err != nil {
		state.Problem = err.Error()
	}
	if before := k.lastReport.Swap(&state); err != nil && before.Problem != state.Problem && ctx.Err() == nil {
		k.cfg.Log.Warn("cannot follow changes of the keys, retrying", "err", err)
	}
	return err
}

// loadKeys returns the keys in this replica's Secret or files. If offered is not nil and may replace the keys in the
// Secret, it writes offered to the Secret and returns it.
func (k *Keyring) loadKeys(ctx context.Context, offered *keyset.Set) (set *keyset.Set, err error) {
	if !k.cfg.Managed {
		if set, err = k.cfg.readKeysFromFlagFiles(); err == nil && set.Version != k.set.Load().Version {
			err = k.checkRingDecryptsStore(set.Ring)
		}
		return set, err
	}
	err = k.home.ChangeSecret(ctx, SecretName, func(entries map[string][]byte) (map[string][]byte, error) {
		if set, err = keyset.Parse(entries); err != nil {
			return nil, fmt.Errorf("Secret %s/%s: %w: restore it from a backup", k.cfg.Namespace, SecretName, err)
		}
		if offered == nil || !offered.CanReplace(set) {
			return nil, nil
		}
		set = offered
		return set.Entries, nil
	})
	return set, err
}

// switchKeys makes this replica use a new key set. It disconnects only the proxies whose certificates come from a CA
// that the new set lacks.
func (k *Keyring) switchKeys(set *keyset.Set) error {
	if set.Entries != nil {
		if err := k.cfg.writeKeyFiles(set.Entries); err != nil {
			return err
		}
		if err := k.cfg.issueReplicaCerts(); err != nil {
			return err
		}
	}
	traffic, err := serving.TrafficAuthority(set.Ring)
	if err != nil {
		return err
	}
	k.Key.Replace(set.Ring)
	k.Pipeline.UseAuthority(traffic)
	k.Pipeline.Server().Disconnect(func(ca *x509.Certificate) bool {
		return !set.Has(keyset.Proxies, pki.Fingerprint(ca))
	})
	k.set.Store(set)
	k.setChanged.Fire()
	k.cfg.Log.Info("the keys have changed", "rotating", set.Key, "phase", set.Phase, "serial", set.Serial)
	return nil
}

// publishPeerCA writes the certificates of the peer CA, which signs the replicas' certificates, to a ConfigMap. Users
// and Prometheus read them there to verify the replicas. The caller holds k.mu.
func (k *Keyring) publishPeerCA(ctx context.Context) error {
	if k.home == nil {
		return nil
	}
	authority, err := os.ReadFile(k.cfg.PeerCA)
	if err != nil || bytes.Equal(authority, k.publishedCA) {
		return err
	}
	if err := k.home.Publish(ctx, installation.AuthorityMap,
		map[string]string{installation.AuthorityKey: string(authority)}); err != nil {
		return err
	}
	k.publishedCA = authority
	return nil
}

// proxyReconnectInterval is how often proxies must reconnect while they have a certificate from the old CA.
// Reconnecting interrupts no traffic, and resends no xDS resource.
const proxyReconnectInterval = 15 * time.Second

// ReconnectProxies periodically disconnects proxies during a rotation of the proxy CA, so that they reconnect with
// their new certificates.
func (k *Keyring) ReconnectProxies(ctx context.Context) error {
	loop.Every(ctx, proxyReconnectInterval, func() {
		if set := k.set.Load(); set.InPhase(keyset.Proxies, keyset.Reissue) {
			k.Pipeline.Server().Disconnect(func(ca *x509.Certificate) bool { return !isNewProxyCA(set, ca) })
		}
	})
	return nil
}

// isNewProxyCA reports whether ca is the new proxy CA of a rotation. It may be called only while the replicas still use
// the old CA, because it expects the new CA to be second in the key set.
func isNewProxyCA(set *keyset.Set, ca *x509.Certificate) bool {
	return ca != nil && pki.Fingerprint(ca) == set.Keys[keyset.Proxies][1].Fingerprint
}

// WithFleetBundle calls f with the CA bundle that Envoy pods should trust, and lets it run until ctx is done. Whenever
// the bundle changes, it cancels f and calls it again.
func (k *Keyring) WithFleetBundle(ctx context.Context, f func(context.Context, []byte)) {
	for ctx.Err() == nil {
		changed := k.setChanged.Wait()
		bundle := k.set.Load().FleetBundle()
		turn, end := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() {
			contain.Keep(turn, k.cfg.Log, "using the authorities of fleets", func(ctx context.Context) { f(ctx, bundle) })
		})
		for ctx.Err() == nil && bytes.Equal(bundle, k.set.Load().FleetBundle()) {
			select {
			case <-ctx.Done():
			case <-changed:
				changed = k.setChanged.Wait()
			}
		}
		end()
		running.Wait()
	}
}

// RenewOwn reissues this replica's certificates every day, long before they expire. Connections stay open, and the next
// handshake uses the new certificates.
func (k *Keyring) RenewOwn(ctx context.Context) error {
	loop.Every(ctx, 24*time.Hour, func() {
		k.mu.Lock()
		defer k.mu.Unlock()
		if err := k.cfg.issueReplicaCerts(); err != nil {
			k.cfg.Log.Error("renewing this replica's certificates failed", "err", err)
		}
	})
	return nil
}
