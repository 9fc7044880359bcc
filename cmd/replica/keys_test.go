package replica

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
)

// newHome returns the configuration of a replica in a pod, and the Secret with the keys of its group.
func newHome(t *testing.T) (c *Config, secret map[string][]byte) {
	t.Helper()
	dir := t.TempDir()
	c = &Config{DataDir: filepath.Join(dir, "data"), KeysDir: filepath.Join(dir, "keys"), Pod: "fleetgate-0",
		HomeNamespace: "fleetgate-system", Advertise: "fleetgate-0.fleetgate:17000"}
	c.deriveKeyPaths()
	secret, err := keys.Generate()
	if err != nil {
		t.Fatal(err)
	}
	return c, secret
}

func TestKeysInsideTheDataDirectoryAreRefused(t *testing.T) {
	c := Config{DataDir: "/data", PeerKey: "/keys/peer.key", ProxyKey: "/data/../keys/xds.key",
		ProxyCAKey: "/data/keys/ca.key", SealKeyFile: "/data/seal.key"}
	var told []string
	for _, err := range c.keyProblems() {
		told = append(told, strings.Fields(err.Error())[0])
	}
	if got := strings.Join(told, " "); got != "--proxy-ca-key --seal-key-file" {
		t.Errorf("refused: %q", got)
	}
}
