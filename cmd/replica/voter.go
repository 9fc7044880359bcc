package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/remote"
)

func setVoters(c *Config, v []string) (err error) {
	if c.Voters, err = strconv.Atoi(v[0]); err != nil || c.Voters < 1 {
		return fmt.Errorf("%q is not a number above 0", v[0])
	}
	return nil
}

// hasNoVote reports whether this replica is beyond the first --voters of its StatefulSet.
func (c *Config) hasNoVote() bool {
	ordinal, err := strconv.Atoi(c.Pod[strings.LastIndexByte(c.Pod, '-')+1:])
	return c.Voters > 0 && err == nil && ordinal >= c.Voters
}

// voterProblems returns an error for each setting that a voter lacks.
func (c *Config) voterProblems() []error {
	if c.VoterIn == "" {
		return nil
	}
	var errs []error
	for name, value := range map[string]string{"group-ca": c.GroupCA, "home-namespace": c.HomeNamespace} {
		if value == "" {
			errs = append(errs, fmt.Errorf("--%s is missing: a voter needs it", name))
		}
	}
	if c.EdgeOf != "" {
		errs = append(errs, errors.New("--voter-in and --edge-of: a replica is either a voter or an edge replica"))
	}
	if len(c.Clusters) > 0 {
		errs = append(errs, errors.New("--voter-in: a voter knows all clusters from its group: remove --cluster"))
	}
	return errs
}

// addressFile holds the address at which replicas in other clusters reach this one. If it is empty, they use
// --advertise. The file is in --keys-dir, so that a restarted container needs no API server.
const addressFile = "address"

// readAddress replaces the advertised addresses of this replica with the one in addressFile.
func (c *Config) readAddress() error {
	if c.HomeNamespace == "" {
		return nil
	}
	address, err := os.ReadFile(filepath.Join(c.KeysDir, addressFile))
	if err != nil || len(address) == 0 {
		return err
	}
	inside, _, _ := net.SplitHostPort(c.Advertise)
	outside, _, _ := net.SplitHostPort(string(address))
	for i, p := range c.Peers {
		if p == c.Advertise {
			c.Peers[i] = string(address)
		}
	}
	if host, port, _ := net.SplitHostPort(c.XDSAdvertise); host == inside {
		c.XDSAdvertise = net.JoinHostPort(outside, port)
	}
	c.Advertise = string(address)
	return nil
}

// shared lists the optional settings that must be the same on all replicas of a group.
var shared = []string{"access-log", "access-program", "clusters-from", "controller-name", "heartbeat-timeout", "limit",
	"listen-address", "log-format", "log-level", "proxy-image-pull-secret", "rate-limit-ca", "rate-limit-service",
	"rollout-order", "dns-domains", "dns-ttl", "dns-weights", "dns-probes", "dns-name-servers", "dns-may-differ",
	"dns-follow-leader", "global-policies-from"}

// sharedSettings returns the environment variables of this replica that contain shared settings.
func sharedSettings(getenv func(string) (string, bool)) map[string]string {
	out := map[string]string{}
	for _, name := range shared {
		if value, ok := getenv(envName(name)); ok {
			out[envName(name)] = value
		}
	}
	return out
}

// locate determines the address at which other clusters reach this replica.
func (c *Config) locate(ctx context.Context, log *slog.Logger) error {
	if c.HomeNamespace == "" || c.EdgeOf != "" {
		return nil
	}
	if err := c.readAddress(); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if found, err := c.address(log).Locate(ctx); !found {
		return err
	}
	return c.readAddress()
}

func (c *Config) address(log *slog.Logger) remote.Address {
	return remote.Address{File: filepath.Join(c.KeysDir, addressFile), Pod: c.Pod, Voter: c.VoterIn != "",
		Home: c.home, Log: log}
}

func (c *Config) voter() remote.Voter {
	return remote.Voter{Cluster: c.VoterIn, Peers: c.Peers, GroupCA: c.GroupCA, GroupToken: c.GroupToken,
		Reach: c.reach()}
}

// installedIn returns the namespace of the installation in the home cluster. A voter runs in another cluster, and
// always in registration.Namespace.
func (c *Config) installedIn() string {
	if c.VoterIn != "" {
		return cmp.Or(c.InstalledIn, registration.Namespace)
	}
	return cmp.Or(c.HomeNamespace, registration.Namespace)
}

// voterSettings returns the environment variables that a voter gets from this replica.
func (c *Config) voterSettings(getenv func(string) (string, bool)) map[string]string {
	settings := sharedSettings(getenv)
	if namespace := c.installedIn(); namespace != registration.Namespace {
		settings[envName("installed-in")] = namespace
	}
	return settings
}

// atHome reports whether this replica runs in the cluster where Fleetgate was installed.
func (c *Config) atHome() bool { return c.HomeNamespace != "" && c.EdgeOf == "" && c.VoterIn == "" }
