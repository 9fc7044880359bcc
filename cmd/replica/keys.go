package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
)

// Names of the objects that replicas share in the namespace in which they run.
const (
	keysSecret = "fleetgate-keys"
	edgeSecret = "fleetgate-edge-keys" // of edge replicas, which have keys of their own
	groupMap   = "fleetgate-group"
)

// keyFiles are the files that hold a group's keys: two separate authorities, and the key that seals secrets.
var keyFiles = []string{"peers-ca.crt", "peers-ca.key", "proxies-ca.crt", "proxies-ca.key", sealKeyFile}

const sealKeyFile = keyset.SealEntry

// deriveKeyPaths fills in the settings that follow from --home-namespace. The keys that the group shares are in a
// Secret of that namespace. Each replica keeps a copy of them in --keys-dir, with the certificates that it issues to
// itself.
func (c *Config) deriveKeyPaths() {
	if c.HomeNamespace == "" || c.DataDir == "" {
		return
	}
	for name, at := range map[string]*string{
		"peer.crt": &c.PeerCert, "peer.key": &c.PeerKey, "peers-ca.crt": &c.PeerCA, "xds.crt": &c.ProxyCert,
		"xds.key": &c.ProxyKey, "proxies-ca.crt": &c.ProxyCA,
		"proxies-ca.key": &c.ProxyCAKey, sealKeyFile: &c.SealKeyFile,
	} {
		if *at == "" {
			*at = filepath.Join(c.KeysDir, name)
		}
	}
}

// managesKeys reports whether all keys of this replica come from the Secret, so that the group can rotate them.
func (c *Config) managesKeys() bool {
	own := Config{HomeNamespace: c.HomeNamespace, DataDir: c.DataDir, KeysDir: c.KeysDir}
	own.deriveKeyPaths()
	return c.HomeNamespace != "" && c.SealKeyFile == own.SealKeyFile && c.PeerCA == own.PeerCA &&
		c.ProxyCA == own.ProxyCA && c.PeerCert == own.PeerCert && c.ProxyCert == own.ProxyCert
}

// keyProblems returns an error for each key that is on the volume of the data directory. A copy of that volume, whether
// stolen, a snapshot or a backup, must not be enough to open a secret or to impersonate a replica.
func (c *Config) keyProblems() []error {
	var errs []error
	for _, key := range []struct{ name, file string }{
		{"peer-key", c.PeerKey}, {"proxy-key", c.ProxyKey}, {"proxy-ca-key", c.ProxyCAKey},
		{"seal-key-file", c.SealKeyFile},
	} {
		if within, err := filepath.Rel(c.DataDir, key.file); key.file != "" && c.DataDir != "" && err == nil &&
			filepath.IsLocal(within) {
			errs = append(errs, fmt.Errorf("--%s %s is inside --data-dir, so a copy of that directory would include "+
				"the key: keep it elsewhere, such as in a mounted Secret", key.name, key.file))
		}
	}
	return errs
}

// secretName returns the name of the Secret that holds the keys.
func (c *Config) secretName() string {
	if c.EdgeOf != "" {
		return edgeSecret
	}
	return keysSecret
}

// home returns the namespace in which this replica runs.
func (c *Config) home() (*installation.Namespace, error) {
	to, err := kubeclient.InCluster()
	if err != nil {
		return nil, fmt.Errorf("--home-namespace: %w", err)
	}
	return installation.NewNamespace(to, c.Pod, c.HomeNamespace)
}

// obtainKeys makes sure that this replica has the group's keys and its own certificates. The replica that creates the
// Secret generates the keys, and all others copy them. --keys-dir outlives the container but not the pod, so a
// restarted container needs no API server.
func (c *Config) obtainKeys(ctx context.Context, fetch func(context.Context) (map[string][]byte, error)) error {
	if err := os.MkdirAll(c.KeysDir, 0o700); err != nil {
		return fmt.Errorf("--keys-dir: %w: mount an emptyDir with medium Memory there", err)
	}
	if err := c.moveKeysOffVolume(); err != nil {
		return err
	}
	if checkKeys(c.KeysDir) != nil { // they are missing or invalid
		keys, err := fetch(ctx)
		if err == nil {
			err = c.storeKeys(keys)
		}
		if err != nil {
			return err
		}
		if err := checkKeys(c.KeysDir); err != nil {
			return fmt.Errorf(
				"Secret %s/%s: %w: restore it from a backup; if this group is new, delete it, and a new one is created",
				c.HomeNamespace, c.secretName(), err)
		}
	}
	return c.issueOwn()
}

// moveKeysOffVolume moves the keys that earlier versions kept in the data directory to --keys-dir, so that an upgrade
// needs no API server.
func (c *Config) moveKeysOffVolume() error {
	old := filepath.Join(c.DataDir, "keys")
	if _, err := os.Stat(old); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	c.logger(os.Stderr).Warn(
		"the group's keys are moved off the data volume; copies of this volume from before today still hold them",
		"from", old, "to", c.KeysDir)
	if checkKeys(c.KeysDir) != nil && checkKeys(old) == nil {
		for _, name := range keyFiles {
			raw, err := os.ReadFile(filepath.Join(old, name))
			if err == nil {
				err = atomicfile.Write(filepath.Join(c.KeysDir, name), raw, 0o600)
			}
			if err != nil {
				return fmt.Errorf("moving the keys off the data volume: %w", err)
			}
		}
	}
	if err := os.RemoveAll(old); err != nil {
		return fmt.Errorf("moving the keys off the data volume: %w", err)
	}
	return nil
}

// checkKeys returns an error if the group's keys in a directory are missing or invalid.
func checkKeys(dir string) error {
	_, err := readKeys(dir)
	return err
}

// readKeys reads the copy of the Secret in a directory.
func readKeys(dir string) (*keyset.Set, error) {
	entries := map[string][]byte{}
	for _, name := range append(slices.Clip(keyFiles), keyset.StateEntry) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			entries[name] = text
		} else if name != keyset.StateEntry || !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return keyset.Parse(entries)
}

// fetchKeys returns the group's keys from the Secret, which it creates if necessary. It retries until the API server
// answers.
func (c *Config) fetchKeys(ctx context.Context) (map[string][]byte, error) {
	home, err := c.home()
	if err != nil {
		return nil, err
	}
	obtain := makeKeys
	if c.VoterIn != "" {
		obtain = func() (map[string][]byte, error) { return c.requestKeys(ctx) }
	}
	log := c.logger(os.Stderr)
	backoff := retry.Backoff{First: time.Second / 4, Longest: 10 * time.Second}
	for {
		keys, err := home.Secret(ctx, c.secretName(), obtain)
		if err == nil {
			return keys, nil
		}
		pause := backoff.Next()
		log.Warn("cannot read the keys, retrying", "in", pause.String(), "err", err)
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
	}
}

// makeKeys generates the keys of a new group.
func makeKeys() (out map[string][]byte, err error) {
	dir, err := os.MkdirTemp("", "fleetgate-keys-")
	if err != nil {
		return nil, fmt.Errorf("generating keys: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if _, err := pki.NewAuthorities(dir); err != nil {
		return nil, err
	}
	if err := seal.Create(filepath.Join(dir, sealKeyFile)); err != nil {
		return nil, err
	}
	out = map[string][]byte{}
	for _, name := range keyFiles {
		if out[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, fmt.Errorf("generating keys: %w", err)
		}
	}
	return out, nil
}

func (c *Config) storeKeys(keys map[string][]byte) error {
	for _, name := range keyFiles {
		if len(keys[name]) == 0 {
			return fmt.Errorf("Secret %s/%s has no key %s: restore it from a backup; if this group is new, delete "+
				"it, and a new one is created", c.HomeNamespace, c.secretName(), name)
		}
		if err := atomicfile.Write(filepath.Join(c.KeysDir, name), keys[name], 0o600); err != nil {
			return fmt.Errorf("storing the keys: %w", err)
		}
	}
	file := filepath.Join(c.KeysDir, keyset.StateEntry)
	if state, ok := keys[keyset.StateEntry]; ok {
		return atomicfile.Write(file, state, 0o600)
	}
	return os.RemoveAll(file)
}

// issueOwn issues this replica's own certificates.
func (c *Config) issueOwn() error {
	certs, err := pki.OpenAuthorities(c.KeysDir)
	if err != nil {
		return err
	}
	host, _, err := net.SplitHostPort(c.Advertise)
	if err != nil {
		return fmt.Errorf("--advertise: %w", err)
	}
	admin, _, _ := net.SplitHostPort(c.AdminAdvertise) // a name inside the cluster, even if peers use another one
	hosts := slices.DeleteFunc([]string{admin, host}, func(h string) bool { return h == "" })
	return certs.IssueReplica(c.KeysDir, c.Pod, slices.Compact(hosts)...)
}

// renewOwn reissues this replica's certificates every day, long before they expire. Connections stay open, and the next
// handshake uses the new certificates.
func (r *replica) renewOwn(ctx context.Context) error {
	loop.Every(ctx, 24*time.Hour, func() {
		r.keys.mu.Lock()
		defer r.keys.mu.Unlock()
		if err := r.cfg.issueOwn(); err != nil {
			r.log.Error("renewing this replica's certificates failed", "err", err)
		}
	})
	return nil
}

// marker returns the marker that lets only one replica bootstrap the group, or nil if the replicas agree among
// themselves.
func (c *Config) marker() (group.Marker, error) {
	switch {
	case c.MarkerFile != "":
		return group.FileMarker(c.MarkerFile), nil
	case c.HomeNamespace != "" && c.VoterIn == "":
		home, err := c.home()
		if err != nil {
			return nil, err
		}
		return installation.Marker{Namespace: home, Name: groupMap}, nil
	}
	return nil, nil
}

// GroupConfig returns the group's settings for a process that is not a replica itself.
func (c Config) GroupConfig() (group.Config, error) {
	r := replica{cfg: c, log: c.logger(io.Discard)}
	if err := r.loadCertificates(); err != nil {
		return group.Config{}, err
	}
	return r.groupConfig(), nil
}

// howToRecover returns the command that recovers the group on a replica.
func (c Config) howToRecover(pod string) string {
	if c.HomeNamespace != "" {
		return fmt.Sprintf("kubectl -n %s exec -it %s -- fleetgate recover", c.HomeNamespace, pod)
	}
	return "run `fleetgate recover` with the settings of " + pod
}
