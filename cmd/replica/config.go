package replica

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/installation"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/loopback"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate"
)

// Config is the configuration of a replica. It is created only by LoadConfig, so its values are already validated.
type Config struct {
	DataDir string // holds the Raft log, the vote and the store
	Pod     string // a name that is stable across restarts

	Advertise      string // host:port at which the other replicas reach the Raft port
	RaftListen     string
	XDSListen      string
	XDSAdvertise   string // host:port at which proxies reach this replica
	AdminListen    string // loopback by default
	AdminAdvertise string
	Peers          []string // Advertise of every replica that bootstraps the group, including this one
	Voters         int      // how many replicas of a StatefulSet vote, 0 = all

	PeerCert, PeerKey, PeerCA    string
	ProxyCert, ProxyKey, ProxyCA string // of the xDS server; ProxyCA issues the certificates of proxies
	ProxyCAKey                   string // key with which this replica issues certificates to proxies
	SealKeyFile                  string
	// namespace that holds the group's keys, and the marker that decides which replica bootstraps the group; "" = both are
	// files
	HomeNamespace string
	KeysDir       string // this replica's copy of those keys; in memory, never on the volume of DataDir

	// of an edge replica: host:port at which the replicas of its group issue certificates, "" = this is not an edge
	// replica
	EdgeOf     string
	VoterIn    string // member cluster whose voter this is, "" = this is not a voter; see remote.Voter
	GroupCA    string // of an edge replica or voter: PEM certificate of the CA of the group's xDS servers
	GroupToken string // of an edge replica or voter: file with this pod's token

	InstalledIn string // of a voter: namespace of the installation in the home cluster, "" = the usual one

	CertificatesListen string // where proxies get their certificates
	FleetImage         string // image of the provisioned Envoys
	FleetXDS           string // host:port at which they reach xDS
	FleetCertificates  string // host:port at which they get their certificates

	ProxyPullSecrets []string // with which nodes pull the image of provisioned Envoys

	GlobalPoliciesFrom string // CLUSTER/NAMESPACE, "" = the namespace of the installation in the home cluster

	RolloutOrder []string // names and globs of member clusters, in the order in which their Envoys get a new release

	ControllerNames []string
	Clusters        []ClusterConfig
	ClustersDir     string // directory of kubeconfigs that register member clusters
	ClustersFrom    []clustersFrom
	AccessPrograms  map[string]string // programs that obtain credentials, by the access provider of a ClusterProfile
	Limits          limits

	RateLimits  translate.RateLimitServices
	rateLimitCA string // the text that RateLimits was given
	dns         dns.Settings

	dnsFollowLeader bool

	ListenAddress    string // address that Envoy's listeners bind
	AccessLog        string // file to which every Envoy logs requests, "" = none
	LogFormat        string // text or json
	LogLevel         slog.Level
	MarkerFile       string // created by the one replica that founds the group; on a file system that all share
	HeartbeatTimeout time.Duration
	TestGateOff      bool // sends changes without waiting for ACKs, to measure the effect of that gate
}

// ClusterConfig is the configuration of a member cluster: an API server, or directories of manifests.
type ClusterConfig registry.ClusterConfig

// setting is one configuration option. It can be set by flag (--name), environment (FLEETGATE_NAME) and file (name:),
// in that order of precedence.
type setting struct {
	name, usage, fallback string
	list, hidden          bool
	set                   func(c *Config, values []string) error
}

func text(at func(*Config) *string) func(*Config, []string) error {
	return func(c *Config, v []string) error { *at(c) = v[0]; return nil }
}

func hostPort(at func(*Config) *string) func(*Config, []string) error {
	return func(c *Config, v []string) error { *at(c) = v[0]; return registry.CheckHostPort(v[0]) }
}

// settings returns all options, in the order in which help lists them.
func settings() []setting {
	return []setting{
		{name: "data-dir", usage: "directory for the Raft log and the store",
			set: text(func(c *Config) *string { return &c.DataDir })},
		{name: "pod", usage: "this replica's name, the same after every restart (default: the host's name)",
			set: text(func(c *Config) *string { return &c.Pod })},
		{name: "advertise", usage: "host:port at which other replicas reach this one",
			set: hostPort(func(c *Config) *string { return &c.Advertise })},
		{name: "raft-listen", usage: "host:port of the Raft port (default: every address, --advertise's port)",
			set: hostPort(func(c *Config) *string { return &c.RaftListen })},
		{name: "peers",
			usage: "host:port of every replica that bootstraps the group; other replicas join through these",
			list:  true, set: setPeers},
		{name: "voters", usage: "how many replicas of the StatefulSet vote: one whose --pod ends in this number or a " +
			"higher one owns shards and serves proxies without a vote (default: all vote)", set: setVoters},
		{name: "xds-listen", usage: "host:port of the xDS port", fallback: ":18000",
			set: hostPort(func(c *Config) *string { return &c.XDSListen })},
		{name: "xds-advertise", usage: "host:port at which proxies reach the xDS port (default: --advertise's host)",
			set: hostPort(func(c *Config) *string { return &c.XDSAdvertise })},
		{name: "admin-listen", usage: "host:port of the admin port: /livez, /readyz, /metrics, /v1/view",
			fallback: "127.0.0.1:9901", set: hostPort(func(c *Config) *string { return &c.AdminListen })},
		{name: "admin-advertise", usage: "host:port at which the admin port is reached (default: --admin-listen)",
			set: hostPort(func(c *Config) *string { return &c.AdminAdvertise })},
		{name: "peer-cert", usage: "PEM certificate for connections between replicas",
			set: text(func(c *Config) *string { return &c.PeerCert })},
		{name: "peer-key", usage: "PEM key of --peer-cert", set: text(func(c *Config) *string { return &c.PeerKey })},
		{name: "peer-ca", usage: "PEM certificate of the CA that signs the replicas' certificates",
			set: text(func(c *Config) *string { return &c.PeerCA })},
		{name: "proxy-cert", usage: "PEM certificate of the xDS server",
			set: text(func(c *Config) *string { return &c.ProxyCert })},
		{name: "proxy-key", usage: "PEM key of --proxy-cert",
			set: text(func(c *Config) *string { return &c.ProxyKey })},
		{name: "proxy-ca", usage: "PEM certificate of the CA that signs the proxies' certificates; it must not " +
			"be the one of --peer-ca",
			set: text(func(c *Config) *string { return &c.ProxyCA })},
		{name: "proxy-ca-key",
			usage: "PEM key of --proxy-ca, with which this replica issues certificates to the pods of fleets",
			set:   text(func(c *Config) *string { return &c.ProxyCAKey })},
		{name: "certificates-listen", usage: "host:port of the port at which pods request certificates",
			fallback: ":18001", set: hostPort(func(c *Config) *string { return &c.CertificatesListen })},
		{name: "home-namespace", usage: "in a pod: namespace that holds the group's keys (Secret " + keys.SecretName +
			") and its marker (ConfigMap " + groupMap + "), each created by the first replica that needs it",
			set: text(func(c *Config) *string { return &c.HomeNamespace })},
		{name: "keys-dir", usage: "with --home-namespace: directory for a copy of these keys; it must be in memory " +
			"(an emptyDir with medium Memory), and not inside --data-dir", fallback: "/run/fleetgate",
			set: text(func(c *Config) *string { return &c.KeysDir })},
		{name: "fleet-image", usage: "image of provisioned Envoys, which contains fleetgate and envoy",
			fallback: "fleetgate", set: text(func(c *Config) *string { return &c.FleetImage })},
		{name: "proxy-image-pull-secret", usage: "name of a Secret, in the namespace of each Gateway, with which " +
			"nodes pull the image of its Envoys, unless its EnvoyFleet sets imagePullSecrets", list: true,
			set: setPullSecrets},
		{name: "global-policies-from", usage: "CLUSTER/NAMESPACE whose AccessPolicies may apply to all clusters " +
			"(default: the namespace of the installation, in the home cluster)", set: setGlobalPoliciesFrom},
		{name: "rollout-order", usage: "member clusters, in the order in which their Envoys get a new image or global " +
			"policy: names, or patterns such as prod-*; all others follow, by name", list: true,
			set: func(c *Config, v []string) error { c.RolloutOrder = v; return fleet.CheckOrder(v) }},
		{name: "fleet-xds", usage: "host:port at which provisioned Envoys reach xDS (default: --xds-advertise)",
			set: hostPort(func(c *Config) *string { return &c.FleetXDS })},
		{name: "fleet-certificates",
			usage: "host:port at which provisioned Envoys request certificates (default: --fleet-xds's host, " +
				"--certificates-listen's port)",
			set: hostPort(func(c *Config) *string { return &c.FleetCertificates })},
		{name: "seal-key-file", usage: "file with the key that seals secrets, the same for every replica",
			set: text(func(c *Config) *string { return &c.SealKeyFile })},
		{name: "edge-of", usage: "run as an edge replica, which serves the proxies of its only --cluster even while the " +
			"group cannot be reached: host:port at which the replicas of the group issue certificates",
			set: hostPort(func(c *Config) *string { return &c.EdgeOf })},
		{name: "voter-in", usage: "run as the voter of this member cluster: a replica of the group that runs in a " +
			"different cluster than the others. fleetgate cluster voter prints its manifests, with all settings",
			set: text(func(c *Config) *string { return &c.VoterIn })},
		{name: "installed-in", usage: "for a voter: namespace of the installation in the home cluster (default " +
			"fleetgate-system)", set: text(func(c *Config) *string { return &c.InstalledIn })},
		{name: "group-ca", usage: "for an edge replica or a voter: PEM certificate of the CA that signs the " +
			"certificates of the group's xDS servers",
			set: text(func(c *Config) *string { return &c.GroupCA })},
		{name: "group-token", usage: "for an edge replica or a voter: file with the token with which it authenticates to " +
			"the group",
			fallback: "/run/fleetgate-group/token", set: text(func(c *Config) *string { return &c.GroupToken })},
		{name: "controller-name", usage: "controllerNames of the GatewayClasses that Fleetgate manages",
			fallback: "fleetgate.io/gatewayclass-controller", list: true,
			set: func(c *Config, v []string) error { c.ControllerNames = v; return nil }},
		{name: "cluster", usage: "a member cluster: name=NAME,kubeconfig=FILE[,context=CONTEXT], or " +
			"name=NAME,in-cluster, or name=NAME,dir=DIR[,dir=DIR],status-dir=DIR; each with [,address=IP] and, " +
			"where Envoys are provisioned, [,xds=HOST:PORT][,certificates=HOST:PORT] instead of --fleet-xds and " +
			"--fleet-certificates; [,namespace=NAMESPACE]..., [,fleets-in=NAMESPACE]... and [,read-only] are those " +
			"of fleetgate cluster add", list: true, set: setClusters},
		{name: "clusters-dir", usage: "directory of kubeconfigs, each of which registers a member cluster while it " +
			"exists; the file name without its extension is the name of the cluster",
			set: func(c *Config, v []string) error { c.ClustersDir = filepath.Clean(v[0]); return nil }},
		{name: "clusters-from", usage: "KIND=CLUSTER/NAMESPACE, where objects of other projects register member " +
			"clusters: cluster Secrets of argocd, remote secrets of istio, kubeconfig Secrets of cluster-api, or " +
			"cluster-profile; CLUSTER is one of --cluster", list: true, set: setClustersFrom},
		{name: "access-program", usage: "NAME=FILE, a program that may be run to obtain the credentials of " +
			"ClusterProfiles with the access provider NAME, and of Argo CD's Secrets with the command NAME or, if NAME " +
			"is awsAuthConfig, with that field (default: none is run)", list: true,
			set: setAccessPrograms},
		{name: "limit", usage: limitsUsage(), list: true, set: setLimits},
		{name: "listen-address", usage: "address to which Envoy's listeners bind; 0.0.0.0 includes IPv6 in pods that " +
			"have it, and :: is both families everywhere", fallback: "0.0.0.0", set: setIP},
		{name: "access-log", usage: "file to which every Envoy logs requests, such as /dev/stdout",
			set: text(func(c *Config) *string { return &c.AccessLog })},
		{name: "rate-limit-service", usage: "[CLUSTER=]grpc://HOST:PORT, or grpcs:// for TLS: where Envoys reach the " +
			"service for global rate limits; without CLUSTER, those of all other clusters", list: true,
			set: func(c *Config, v []string) error { return c.RateLimits.SetAddresses(v) }},
		{name: "rate-limit-ca", usage: "the text of the PEM certificates that Envoys trust for a grpcs:// " +
			"--rate-limit-service (default: those of their system)",
			set: func(c *Config, v []string) error {
				c.rateLimitCA = v[0]
				return c.RateLimits.SetTrust(v[0])
			}},
		{name: "dns-domains", usage: "DOMAIN=CLUSTER[/NAMESPACE[/GATEWAY]], such as example.com=prod-*/infra: the " +
			"Gateways that may publish a domain and the names below it through external-dns; the most specific domain " +
			"decides",
			list: true, set: func(c *Config, v []string) error { return c.dns.SetDomains(v) }},
		{name: "dns-ttl", usage: "TTL of the records for --dns-domains", fallback: "60s",
			set: func(c *Config, v []string) error { return c.dns.SetTTL(v[0]) }},
		{name: "dns-weights", usage: "none, route53 for a weighted record for each Gateway, or route53-latency for a " +
			"latency record for each region", fallback: "none",
			set: func(c *Config, v []string) error { return c.dns.SetWeights(v[0]) }},
		{name: "dns-probes", usage: "report names a published address that does not answer, withdraw also takes it " +
			"out of DNS, and off probes nothing", fallback: "report",
			set: func(c *Config, v []string) error { return c.dns.SetProbes(v[0]) }},
		{name: "dns-name-servers", usage: "HOST[:PORT] of a server that is asked whether records are published, or none " +
			"(default: the name servers of each zone)", list: true,
			set: func(c *Config, v []string) error { return c.dns.SetNameServers(v) }},
		{name: "dns-may-differ", usage: "a domain whose Gateways are meant to have different routes or global policies",
			list: true, set: func(c *Config, v []string) error { return c.dns.SetMayDiffer(v) }},
		{name: "dns-follow-leader", usage: "true publishes through the external-dns in the leader's cluster, and false " +
			"through the one in the home cluster", fallback: "false", set: setDNSFollowLeader},
		{name: "log-format", usage: "text or json", fallback: "json", set: setLogFormat},
		{name: "log-level", usage: "debug, info, warn or error", fallback: "info",
			set: func(c *Config, v []string) error { return c.LogLevel.UnmarshalText([]byte(v[0])) }},
		{name: "marker-file", usage: "file that exactly one replica creates, which then bootstraps the group",
			set: text(func(c *Config) *string { return &c.MarkerFile })},
		{name: "heartbeat-timeout", usage: "Raft's heartbeat timeout", fallback: "1s", set: setHeartbeat},
		{name: "test-gate-off", usage: "send changes without waiting for ACKs (loses requests)", hidden: true,
			fallback: "false", set: setGate},
	}
}

func setPeers(c *Config, v []string) error {
	c.Peers = v
	var errs []error
	for _, p := range v {
		errs = append(errs, registry.CheckHostPort(p))
	}
	return errors.Join(errs...)
}

func setPullSecrets(c *Config, names []string) error {
	c.ProxyPullSecrets = names
	return fleet.CheckPullSecrets(names)
}

func setIP(c *Config, v []string) error {
	c.ListenAddress = v[0]
	if net.ParseIP(v[0]) == nil {
		return fmt.Errorf("%q is not an IP address", v[0])
	}
	return nil
}

func setLogFormat(c *Config, v []string) error {
	c.LogFormat = v[0]
	if v[0] != "text" && v[0] != "json" {
		return fmt.Errorf("%q is neither text nor json", v[0])
	}
	return nil
}

func setHeartbeat(c *Config, v []string) (err error) {
	if c.HeartbeatTimeout, err = time.ParseDuration(v[0]); err == nil && c.HeartbeatTimeout < 50*time.Millisecond {
		err = fmt.Errorf("%s is below 50ms, which would cause needless elections: use a longer timeout", v[0])
	}
	return err
}

func setGate(c *Config, v []string) (err error) {
	c.TestGateOff, err = strconv.ParseBool(v[0])
	return err
}

// clustersFrom is a place where objects of another project register member clusters.
type clustersFrom struct{ kind, cluster, namespace string }

func setClustersFrom(c *Config, values []string) error {
	c.ClustersFrom = nil
	kinds := slices.Sorted(maps.Keys(installation.Conventions))
	var errs []error
	for _, v := range values {
		kind, place, _ := strings.Cut(v, "=")
		cluster, namespace, _ := strings.Cut(place, "/")
		if !slices.Contains(kinds, kind) || cluster == "" || namespace == "" {
			errs = append(errs, fmt.Errorf("%q: use KIND=CLUSTER/NAMESPACE, where KIND is one of %s", v,
				strings.Join(kinds, ", ")))
		}
		c.ClustersFrom = append(c.ClustersFrom, clustersFrom{kind, cluster, namespace})
	}
	return errors.Join(errs...)
}

func setAccessPrograms(c *Config, values []string) error {
	c.AccessPrograms = map[string]string{}
	var errs []error
	for _, v := range values {
		name, file, _ := strings.Cut(v, "=")
		if name == "" || !filepath.IsAbs(file) {
			errs = append(errs, fmt.Errorf("%q: use NAME=FILE with the absolute path of the program", v))
		}
		c.AccessPrograms[name] = file
	}
	return errors.Join(errs...)
}

// setClusters parses values such as name=a,dir=b,dir=c, one for each cluster.
func setClusters(c *Config, values []string) error {
	c.Clusters = nil
	var errs []error
	for _, v := range values {
		var m ClusterConfig
		var namespaces, fleetsIn []string
		readOnly := false
		for _, pair := range strings.Split(v, ",") {
			key, value, _ := strings.Cut(pair, "=")
			switch key {
			case "name":
				m.Name = value
			case "dir":
				m.Dirs = append(m.Dirs, value)
			case "status-dir":
				m.StatusDir = value
			case "kubeconfig":
				m.Kubeconfig = value
			case "context":
				m.Context = value
			case "in-cluster":
				m.InCluster = value != "false"
			case "address":
				m.Addresses = append(m.Addresses, value)
			case "xds":
				m.XDS = value
				errs = append(errs, registry.CheckHostPort(value))
			case "certificates":
				m.Certificates = value
				errs = append(errs, registry.CheckHostPort(value))
			case "namespace":
				namespaces = append(namespaces, value)
			case "fleets-in":
				fleetsIn = append(fleetsIn, value)
			case "read-only":
				readOnly = value != "false"
			default:
				errs = append(errs, fmt.Errorf("%q: use name=, kubeconfig=, context=, in-cluster, dir=, status-dir=, "+
					"address=, xds=, certificates=, namespace=, fleets-in= or read-only, not %q", v, pair))
			}
		}
		var err error
		m.Scope, err = scope.New(namespaces, fleetsIn, readOnly)
		errs = append(errs, err)
		c.Clusters = append(c.Clusters, m)
	}
	return errors.Join(errs...)
}

// envName returns the environment variable of a setting.
func envName(name string) string {
	return "FLEETGATE_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
}

// AddFlags defines a flag for every setting and returns the flags' values.
func AddFlags(fs *pflag.FlagSet) map[string]*[]string {
	values := map[string]*[]string{}
	for _, s := range settings() {
		v := new([]string)
		usage := s.usage
		if s.fallback != "" {
			usage += " (default " + s.fallback + ")"
		}
		fs.StringArrayVar(v, s.name, nil, usage)
		if s.hidden {
			_ = fs.MarkHidden(s.name)
		}
		values[s.name] = v
	}
	return values
}

// LoadConfig merges flags, environment and file, fills in defaults and reports all errors at once.
func LoadConfig(flags map[string]*[]string, getenv func(string) (string, bool), file string) (Config, error) {
	c := Config{Limits: defaultLimits()}
	var errs []error
	known := settings()
	fromFile, err := readConfigFile(file, known)
	errs = append(errs, err)
	for _, s := range known {
		values, origin := choose(s, flags, getenv, fromFile)
		if len(values) == 0 {
			continue
		}
		if len(values) > 1 && !s.list {
			errs = append(errs, fmt.Errorf("%s: given %d times: set it once", origin, len(values)))
		}
		if err := s.set(&c, values); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", origin, err))
		}
	}
	c.derive()
	errs = append(errs, c.problems()...)
	if err := errors.Join(errs...); err != nil {
		return c, fmt.Errorf("configuration:\n%w\n(see fleetgate serve --help)", err)
	}
	return c, nil
}

// choose returns a setting's values and their origin: the flag, else the environment variable, else the file, else the
// default.
func choose(s setting, flags map[string]*[]string, getenv func(string) (string, bool),
	file map[string][]string) ([]string, string) {
	if v := flags[s.name]; v != nil && len(*v) > 0 {
		if s.list && s.name != "cluster" {
			return split(*v), "--" + s.name
		}
		return *v, "--" + s.name
	}
	if v, ok := getenv(envName(s.name)); ok && v != "" {
		sep := ","
		if s.name == "cluster" {
			sep = ";"
		}
		if !s.list {
			return []string{v}, envName(s.name)
		}
		return strings.Split(v, sep), envName(s.name)
	}
	if v := file[s.name]; len(v) > 0 {
		return v, "file, " + s.name
	}
	if s.fallback != "" {
		return []string{s.fallback}, "--" + s.name
	}
	return nil, ""
}

func split(values []string) []string {
	var out []string
	for _, v := range values {
		out = append(out, strings.Split(v, ",")...)
	}
	return out
}

// readConfigFile returns the file's settings as flag values, by the name of the flag.
func readConfigFile(file string, known []setting) (map[string][]string, error) {
	if file == "" {
		return nil, nil
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, fmt.Errorf("reading the configuration file: %w", err)
	}
	var raw map[string]any
	if err := yaml.UnmarshalStrict(b, &raw); err != nil {
		return nil, fmt.Errorf("configuration file %s: %w", file, err)
	}
	out := map[string][]string{}
	var errs []error
	for key, value := range raw {
		i := slices.IndexFunc(known, func(s setting) bool { return s.name == key })
		if i < 0 {
			errs = append(errs, fmt.Errorf("configuration file %s: there is no setting %q", file, key))
			continue
		}
		if out[key], err = fileValues(value); err != nil {
			errs = append(errs, fmt.Errorf("configuration file %s: %s: %w", file, key, err))
		}
	}
	sort.Slice(errs, func(i, j int) bool { return errs[i].Error() < errs[j].Error() })
	return out, errors.Join(errs...)
}

func fileValues(value any) ([]string, error) {
	switch v := value.(type) {
	case string:
		return []string{v}, nil
	case bool, float64:
		return []string{fmt.Sprint(v)}, nil
	case []any:
		var out []string
		for _, item := range v {
			one, err := fileValues(item)
			if err != nil {
				return nil, err
			}
			out = append(out, one...)
		}
		return out, nil
	case map[string]any: // a cluster
		return clusterValue(v)
	default:
		return nil, fmt.Errorf("the value must be a string, a number or a list, not %v", value)
	}
}

// clusterValue converts {name: a, dir: [b, c]} to the form of the flag, so that there is only one parser.
func clusterValue(m map[string]any) ([]string, error) {
	keys := make([]string, 0, len(m))
	for k := range m {
		keys = append(keys, k)
	}
	sort.Strings(keys)
	var pairs []string
	for _, k := range keys {
		values, err := fileValues(m[k])
		if err != nil {
			return nil, err
		}
		for _, v := range values {
			pairs = append(pairs, k+"="+v)
		}
	}
	return []string{strings.Join(pairs, ",")}, nil
}

// derive fills in the settings whose defaults depend on other settings.
func (c *Config) derive() {
	if c.Pod == "" {
		c.Pod, _ = os.Hostname()
	}
	host, port, _ := net.SplitHostPort(c.Advertise)
	if c.RaftListen == "" {
		c.RaftListen = ":" + port
	}
	if c.XDSAdvertise == "" {
		_, port, _ := net.SplitHostPort(c.XDSListen)
		c.XDSAdvertise = net.JoinHostPort(host, port)
	}
	if c.AdminAdvertise == "" {
		c.AdminAdvertise = c.AdminListen
	}
	if c.FleetXDS == "" {
		c.FleetXDS = c.XDSAdvertise
	}
	if c.FleetCertificates == "" {
		c.FleetCertificates = c.reach().CertificatesBeside(c.FleetXDS)
	}
	for i := range c.Clusters {
		m := &c.Clusters[i]
		m.XDS, m.Certificates = c.reach().At(m.XDS, m.Certificates)
	}
	c.deriveKeyPaths()
	if len(c.Peers) == 0 && c.Advertise != "" {
		c.Peers = []string{c.Advertise}
	}
	_ = c.readAddress() // stored by a running replica; a replica that starts calls locate later
}

// problems returns an error for each setting that is missing or conflicts with others.
func (c *Config) problems() []error {
	var errs []error
	for _, need := range []struct{ name, value string }{
		{"data-dir", c.DataDir}, {"pod", c.Pod}, {"advertise", c.Advertise}, {"peer-cert", c.PeerCert},
		{"peer-key", c.PeerKey}, {"peer-ca", c.PeerCA},
		{"proxy-cert", c.ProxyCert}, {"proxy-key", c.ProxyKey}, {"proxy-ca", c.ProxyCA},
		{"seal-key-file", c.SealKeyFile},
	} {
		if need.value == "" {
			errs = append(errs, fmt.Errorf("--%s is missing (or %s, or %s: in the file)", need.name, envName(need.name),
				need.name))
		}
	}
	if c.PeerCA != "" && c.PeerCA == c.ProxyCA {
		errs = append(errs, errors.New("--peer-ca and --proxy-ca are the same file, so a proxy's certificate would "+
			"be accepted at the Raft port: use two authorities"))
	}
	if c.HomeNamespace == "" && !loopback.IsHost(c.AdminListen) {
		errs = append(errs, fmt.Errorf("--admin-listen %s: without --home-namespace the admin port has no "+
			"authentication, and it shows the names and addresses of all clusters: listen on 127.0.0.1", c.AdminListen))
	}
	if c.dns.Enabled() && c.HomeNamespace == "" {
		errs = append(errs, errors.New("--dns-domains: DNSEndpoints are written to the namespace of the installation: "+
			"run the replica in a pod, with --home-namespace"))
	}
	for _, from := range c.ClustersFrom {
		if c.registry().Cluster(from.cluster) == nil && c.VoterIn == "" { // a voter reads it from the store
			errs = append(errs, fmt.Errorf("--clusters-from %s=%s/%s: there is no --cluster %s with an API server",
				from.kind, from.cluster, from.namespace, from.cluster))
		}
	}
	return slices.Concat(errs, c.keyProblems(), clusterProblems(c.Clusters), c.edgeProblems(),
		c.voterProblems())
}

func clusterProblems(clusters []ClusterConfig) []error {
	var errs []error
	seen := map[string]bool{}
	for _, m := range clusters {
		switch {
		case m.Name == "":
			errs = append(errs, errors.New("--cluster: name= is missing: set one that never changes"))
		case seen[m.Name]:
			errs = append(errs, fmt.Errorf("--cluster %s: the name is used twice: choose another", m.Name))
		}
		seen[m.Name] = true
		errs = append(errs, reachProblems(m)...)
	}
	return errs
}

// reachProblems returns an error unless exactly one source of the cluster's objects is configured.
func reachProblems(m ClusterConfig) []error {
	ways := 0
	for _, given := range []bool{m.Kubeconfig != "", m.InCluster, len(m.Dirs) > 0} {
		if given {
			ways++
		}
	}
	switch {
	case ways != 1:
		return []error{fmt.Errorf("--cluster %s: set exactly one of kubeconfig=, in-cluster and dir=", m.Name)}
	case m.Context != "" && m.Kubeconfig == "":
		return []error{fmt.Errorf("--cluster %s: context= requires kubeconfig=", m.Name)}
	case len(m.Dirs) > 0 && m.StatusDir == "":
		return []error{fmt.Errorf("--cluster %s: dir= requires status-dir=, the directory for status", m.Name)}
	case len(m.Dirs) > 0 && !m.Scope.Whole():
		return []error{fmt.Errorf("--cluster %s: namespace=, fleets-in= and read-only restrict permissions in an "+
			"API server: remove them, or use kubeconfig= instead of dir=", m.Name)}
	case len(m.Dirs) == 0 && m.StatusDir != "":
		return []error{fmt.Errorf("--cluster %s: status-dir= requires dir=, because an API server stores status itself",
			m.Name)}
	}
	return nil
}

// logger writes to w in the configured format.
func (c Config) logger(w io.Writer) *slog.Logger { return c.loggerAt(w, c.LogLevel) }

func (c Config) loggerAt(w io.Writer, level slog.Leveler) *slog.Logger {
	w = escape.Writer(w)
	opts := &slog.HandlerOptions{Level: level}
	if c.LogFormat == "text" {
		return slog.New(slog.NewTextHandler(w, opts))
	}
	return slog.New(slog.NewJSONHandler(w, opts))
}
