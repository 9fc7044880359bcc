// Package keys obtains, reloads and rotates the keys of a group. Every replica has a Keyring. A member of the group
// also has a Rotator, which drives rotations while the replica leads. An edge replica has an Edge instead.
package keys

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/retry"
	"github.com/fleetgate/fleetgate/cluster/seal"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
)

// Names of the Secrets that hold the keys, in the namespace in which the replicas run.
const (
	SecretName     = "fleetgate-keys"
	EdgeSecretName = "fleetgate-edge-keys" // Edge replicas have keys of their own.
)

// keyFileNames names the files that hold a group's keys: the peer CA, the proxy CA, and the key that encrypts (seals)
// secrets.
var keyFileNames = []string{"peers-ca.crt", "peers-ca.key", "proxies-ca.crt", "proxies-ca.key", keyset.SealEntry}

// Config says where a replica finds its keys.
type Config struct {
	// These are the files that the replica reads.
	SealKeyFile, PeerCA, ProxyCA, ProxyCAKey string

	// Namespace and Secret name the Secret with the keys. Outside of Kubernetes, Namespace is empty, and the fields
	// from Secret to Request are unused.
	Namespace, Secret string
	Home              func() (*installation.Namespace, error) // Home connects to Namespace.
	Dir               string                                  // Dir holds a copy of the Secret.
	DataDir           string                                  // DataDir is where earlier releases kept that copy.
	Managed           bool                                    // Managed means that all key files are read from Dir.
	// Request returns the keys with which a missing Secret is created. If Request is nil, new keys are generated.
	Request func(context.Context) (map[string][]byte, error)

	// These are the names in the certificates that the replica issues to itself.
	Pod, Advertise, AdminAdvertise string

	Log *slog.Logger
}

// Obtain makes sure that --keys-dir holds the Raft group's keys and this replica's own certificates. It calls fetch
// only if the keys there are missing or invalid. The replica that creates the Kubernetes Secret generates the keys, and
// the other replicas copy them. The directory lasts as long as the pod, so a restarted container needs no API server.
func (c *Config) Obtain(ctx context.Context, fetch func(context.Context) (map[string][]byte, error)) error {
	if err := os.MkdirAll(c.Dir, 0o700); err != nil {
		return fmt.Errorf("--keys-dir: %w: mount an emptyDir with medium Memory there", err)
	}
	if err := c.moveKeysOffVolume(); err != nil {
		return err
	}
	if checkKeys(c.Dir) != nil { // The keys are missing or invalid.
		keys, err := fetch(ctx)
		if err == nil {
			err = c.writeKeyFiles(keys)
		}
		if err != nil {
			return err
		}
		if err := checkKeys(c.Dir); err != nil {
			return fmt.Errorf(
				"Secret %s/%s: %w: restore it from a backup; if this group is new, delete it, and a new one is created",
				c.Namespace, c.Secret, err)
		}
	}
	return c.issueReplicaCerts()
}

// moveKeysOffVolume moves the keys from the data directory, where earlier releases kept them, to --keys-dir. An
// upgraded replica can therefore start without asking the API server for them.
func (c *Config) moveKeysOffVolume() error {
	old := filepath.Join(c.DataDir, "keys")
	if _, err := os.Stat(old); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	c.Log.Warn(
		"the group's keys are moved off the data volume; copies of this volume from before today still hold them",
		"from", old, "to", c.Dir)
	if checkKeys(c.Dir) != nil && checkKeys(old) == nil {
		for _, name := range keyFileNames {
			raw, err := os.ReadFile(filepath.Join(old, name))
			if err == nil {
				err = atomicfile.Write(filepath.Join(c.Dir, name), raw, 0o600)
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
	_, err := Read(dir)
	return err
}

// Read reads the group's keys from a directory that has one file for each entry of the Secret.
func Read(dir string) (*keyset.Set, error) {
	entries := map[string][]byte{}
	for _, name := range append(slices.Clip(keyFileNames), keyset.StateEntry) {
		text, err := os.ReadFile(filepath.Join(dir, name))
		if err == nil {
			entries[name] = text
		} else if name != keyset.StateEntry || !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return keyset.Parse(entries)
}

// Fetch returns the group's keys from the Secret, which it creates if necessary. It retries until the API server
// answers.
func (c *Config) Fetch(ctx context.Context) (map[string][]byte, error) {
	home, err := c.Home()
	if err != nil {
		return nil, err
	}
	obtain := Generate
	if c.Request != nil {
		obtain = func() (map[string][]byte, error) { return c.Request(ctx) }
	}
	backoff := retry.Backoff{First: time.Second / 4, Longest: 10 * time.Second}
	for {
		keys, err := home.Secret(ctx, c.Secret, obtain)
		if err == nil {
			return keys, nil
		}
		pause := backoff.Next()
		c.Log.Warn("cannot read the keys, retrying", "in", pause.String(), "err", err)
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(pause):
		}
	}
}

// Generate generates the keys of a new group.
func Generate() (out map[string][]byte, err error) {
	dir, err := os.MkdirTemp("", "fleetgate-keys-")
	if err != nil {
		return nil, fmt.Errorf("generating keys: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if _, err := pki.NewAuthorities(dir); err != nil {
		return nil, err
	}
	if err := seal.Create(filepath.Join(dir, keyset.SealEntry)); err != nil {
		return nil, err
	}
	out = map[string][]byte{}
	for _, name := range keyFileNames {
		if out[name], err = os.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, fmt.Errorf("generating keys: %w", err)
		}
	}
	return out, nil
}

func (c *Config) writeKeyFiles(keys map[string][]byte) error {
	for _, name := range keyFileNames {
		if len(keys[name]) == 0 {
			return fmt.Errorf("Secret %s/%s has no key %s: restore it from a backup; if this group is new, delete "+
				"it, and a new one is created", c.Namespace, c.Secret, name)
		}
		if err := atomicfile.Write(filepath.Join(c.Dir, name), keys[name], 0o600); err != nil {
			return fmt.Errorf("storing the keys: %w", err)
		}
	}
	file := filepath.Join(c.Dir, keyset.StateEntry)
	if state, ok := keys[keyset.StateEntry]; ok {
		return atomicfile.Write(file, state, 0o600)
	}
	return os.RemoveAll(file)
}

// issueReplicaCerts issues this replica's own certificates.
func (c *Config) issueReplicaCerts() error {
	certs, err := pki.OpenAuthorities(c.Dir)
	if err != nil {
		return err
	}
	host, _, err := net.SplitHostPort(c.Advertise)
	if err != nil {
		return fmt.Errorf("--advertise: %w", err)
	}
	// Also name the admin host in the certificate. Clients inside the cluster use that host even if other replicas use
	// another name.
	admin, _, _ := net.SplitHostPort(c.AdminAdvertise)
	hosts := slices.DeleteFunc([]string{admin, host}, func(h string) bool { return h == "" })
	return certs.IssueReplica(c.Dir, c.Pod, slices.Compact(hosts)...)
}

// readKeysFromFlagFiles reads the keys from the files that the flags name.
func (c *Config) readKeysFromFlagFiles() (*keyset.Set, error) {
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
	return keyset.FromFiles(ring, peers, proxies)
}

// Shared returns all entries of the Secret with the group's keys. Outside of Kubernetes it returns nil, because the
// admin port does not authenticate callers there, and so must not hand out keys. The CLI then reads the key files
// itself, with its user's permissions.
func (c *Config) Shared(ctx context.Context) (map[string][]byte, error) {
	if c.Namespace == "" {
		return nil, nil
	}
	home, err := c.Home()
	if err != nil {
		return nil, err
	}
	return home.SecretData(ctx, c.Secret)
}

// ProxyAuthority returns the newest proxy CA that a pod trusts, for signing the pod's certificate. trusted holds the
// fingerprints of the CAs that the pod trusts. It reads the CA files on every call, since a rotation changes them.
func (c *Config) ProxyAuthority(trusted []string) (*pki.Authority, error) {
	return pki.OpenNewest(c.ProxyCA, c.ProxyCAKey, func(f string) bool { return slices.Contains(trusted, f) })
}
