package replica

import (
	"fmt"
	"io"
	"log/slog"
	"path/filepath"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// groupMap is the ConfigMap that lets only one replica bootstrap the group.
const groupMap = "fleetgate-group"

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
		"proxies-ca.key": &c.ProxyCAKey, keyset.SealEntry: &c.SealKeyFile,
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

// home returns the namespace in which this replica runs.
func (c *Config) home() (*installation.Namespace, error) {
	to, err := kubeclient.InCluster()
	if err != nil {
		return nil, fmt.Errorf("--home-namespace: %w", err)
	}
	return installation.NewNamespace(to, c.Pod, c.HomeNamespace)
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

// keys returns the settings that concern keys.
func (c *Config) keys(log *slog.Logger) *keys.Config {
	out := &keys.Config{SealKeyFile: c.SealKeyFile, PeerCA: c.PeerCA, ProxyCA: c.ProxyCA, ProxyCAKey: c.ProxyCAKey,
		Namespace: c.HomeNamespace, Secret: keys.SecretName, Home: c.home, Dir: c.KeysDir, DataDir: c.DataDir,
		Managed: c.managesKeys(), Pod: c.Pod, Advertise: c.Advertise, AdminAdvertise: c.AdminAdvertise, Log: log}
	if c.EdgeOf != "" {
		out.Secret = keys.EdgeSecretName
	}
	if c.VoterIn != "" {
		out.Request = c.voter().RequestKeys
	}
	return out
}

// pemWarnings returns a message for each flag whose PEM has a block that is ignored.
func (c *Config) pemWarnings() (out []string) {
	for _, file := range []string{c.PeerCert, c.PeerCA, c.ProxyCert, c.ProxyCA, c.GroupCA} {
		if warning := problems.OfPEMFile(file); warning != "" {
			out = append(out, warning)
		}
	}
	if warning := pemfile.Read([]byte(c.rateLimitCA)).Warning(); warning != "" {
		out = append(out, "--rate-limit-ca: "+warning)
	}
	return out
}
