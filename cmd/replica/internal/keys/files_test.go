package keys

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
)

// newHome returns the configuration of a replica in a pod, and the Secret with the keys of its group.
func newHome(t *testing.T) (c *Config, secret map[string][]byte) {
	dir := filepath.Join(t.TempDir(), "keys")
	return &Config{Dir: dir, DataDir: t.TempDir(), Pod: "fleetgate-0", Advertise: "fleetgate-0.fleetgate:17000",
		Namespace: "fleetgate-system", Secret: SecretName, SealKeyFile: filepath.Join(dir, keyset.SealEntry),
		ProxyCA: filepath.Join(dir, "proxies-ca.crt"), ProxyCAKey: filepath.Join(dir, "proxies-ca.key"),
		Log: slog.New(slog.DiscardHandler)}, orPanic(Generate())
}

func noAPIServer(context.Context) (map[string][]byte, error) {
	return nil, errors.New("there is no API server")
}

// TestDamagedKeyFileIsFetchedAgain: a node that lost power left an empty file. Every start then failed until someone
// deleted the file, on a volume that cannot be reached from any shell.
func TestDamagedKeyFileIsFetchedAgain(t *testing.T) {
	c, secret := newHome(t)
	fetches := 0
	fetch := func(context.Context) (map[string][]byte, error) { fetches++; return secret, nil }
	if err := c.Obtain(t.Context(), fetch); err != nil {
		t.Fatal(err)
	}
	if err := c.Obtain(t.Context(), noAPIServer); err != nil {
		t.Errorf("a restarted container fetches keys that it already has: %v", err)
	}
	for _, name := range keyFileNames {
		if err := os.Truncate(filepath.Join(c.Dir, name), 0); err != nil {
			t.Fatal(err)
		}
		if err := c.Obtain(t.Context(), fetch); err != nil {
			t.Errorf("%s is empty: %v", name, err)
		}
	}
	if want := 1 + len(keyFileNames); fetches != want {
		t.Errorf("the keys were fetched %d times, want %d", fetches, want)
	}
}

// TestDamagedSecretIsReported: the Secret is the only source of the keys, so the error must say that it is damaged.
func TestDamagedSecretIsReported(t *testing.T) {
	c, secret := newHome(t)
	secret["proxies-ca.key"] = []byte("x")
	err := c.Obtain(t.Context(), func(context.Context) (map[string][]byte, error) { return secret, nil })
	if err == nil || !strings.Contains(err.Error(), "Secret fleetgate-system/fleetgate-keys") {
		t.Errorf("%v", err)
	}
}

// TestKeysLeaveTheDataVolume: earlier versions kept the keys on the same volume as the records that they decrypt.
func TestKeysLeaveTheDataVolume(t *testing.T) {
	c, secret := newHome(t)
	old := filepath.Join(c.DataDir, "keys")
	for _, name := range keyFileNames {
		replicatest.WriteFile(t, filepath.Join(old, name), string(secret[name]))
	}
	if err := c.Obtain(t.Context(), noAPIServer); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(old); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the keys are still on the volume: %v", err)
	}
	if b, err := os.ReadFile(c.SealKeyFile); err != nil || string(b) != string(secret[keyset.SealEntry]) {
		t.Errorf("the seal key has changed: %v", err)
	}
}
