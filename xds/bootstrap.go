package xds

import (
	"encoding/json"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// BootstrapConfig is what an Envoy must know before it connects to a replica.
type BootstrapConfig struct {
	ProxyID      string // node.id, for people who read logs: the certificate decides the identity
	FleetCluster string // node.cluster, likewise
	// XDSAddresses are the host:port addresses of the replicas. They are the endpoints of one cluster, balanced round
	// robin, so that Envoy replaces a broken connection with one to another replica.
	XDSAddresses []string
	// AdminPath is a Unix socket for the admin interface. If it is empty, AdminPort on 127.0.0.1 is used; if that is 0,
	// there is no admin interface.
	AdminPath string
	AdminPort int
	// CertFile, KeyFile and CAFile are PEM files. Without a CertFile the connection is plaintext, which replicas accept
	// only in tests.
	CertFile, KeyFile, CAFile string
	// SecretsDir is set if the three files are replaced while Envoy runs. It holds the files that SecretFiles returns,
	// and something in it must be renamed whenever the three have changed (a symbolic link in their path, for example).
	// If it is empty, Envoy reads the three files only once.
	SecretsDir string
	// Collector is the host:port of the OTLP collector for access logs, "" = none, and CollectorCluster the name of its
	// cluster. The author of a Gateway may have chosen the address, so NameServer resolves it like that of a backend.
	Collector, CollectorCluster string
	// Agent is the Unix socket of the program that checks credentials for this Envoy, "" = none, and AgentCluster the
	// name of its cluster.
	Agent, AgentCluster string
	// RE2Program is the size of the largest compiled regular expression that this Envoy accepts; 0 = the constant
	// RE2Program.
	RE2Program int
	// ServerName is the DNS name that the replicas' certificates must contain. It is also sent as SNI.
	ServerName string
	// Memory is the number of bytes above which the process is killed. If it is 0, the limit is unknown, and Envoy does
	// not shed load to save memory.
	Memory int64
	// NameServer is the UDP port on 127.0.0.1 of the DNS server that resolves the names of backends; 0 = the system's
	// servers.
	NameServer int
	// Connections is the maximum number of concurrent client connections; 0 = DefaultConnections.
	Connections int
	// Families are those of Envoy's host. With IPv6, listeners for all addresses accept both families.
	Families Families
	// Zone and Node say where in its cluster Envoy runs, "" = unknown. It prefers the endpoints that are meant for
	// them.
	Zone, Node string
	// Crashes are those of the Envoys that ran before this one, which it reports to the replicas; nil = none.
	Crashes *Crashes
	// SameKernel says that Envoy runs beside the caller, so that it can use all that the caller's kernel supports.
	SameKernel bool
}

// DefaultConnections is the value in Envoy's guide for edge proxies. An idle connection takes about 30 KiB, or 60 KiB
// with TLS.
const DefaultConnections = 50_000

// object is a JSON object of a bootstrap. The bootstrap is written by hand, not through the protos, because it is
// small, and people read it.
type object = map[string]any

const (
	typeHTTPOptions = "type.googleapis.com/envoy.extensions.upstreams.http.v3.HttpProtocolOptions"
	typeInternal    = "type.googleapis.com/envoy.extensions.bootstrap.internal_listener.v3.InternalListener"
	typeUpstreamTLS = "type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.UpstreamTlsContext"
)

// RE2Program is the size of the largest RE2 program that our Envoys accept. Envoy's own default of 100 rejects ordinary
// long expressions; translate limits expressions to well below this value.
const RE2Program = 32768

// Bootstrap returns the bootstrap file (JSON, and thus also YAML) of an Envoy that gets all of its configuration over
// delta ADS. Envoy waits without a timeout for its first LDS and CDS responses: if it starts while no replica answers,
// it stays unready, instead of becoming ready without any configuration.
func Bootstrap(c BootstrapConfig) ([]byte, error) {
	cluster, err := xdsCluster(c)
	if err != nil {
		return nil, fmt.Errorf("bootstrap of proxy %q: %w", c.ProxyID, err)
	}
	if c.RE2Program == 0 {
		c.RE2Program = RE2Program
	}
	clusters, listeners := []any{cluster}, []any{limiterListener(c), askerListener(), refuserListener()}
	if c.Collector != "" {
		collector, err := grpcCluster(c.CollectorCluster, []string{c.Collector},
			object{"interval": "30s", "timeout": "5s"})
		if err != nil {
			return nil, fmt.Errorf("bootstrap of proxy %q: collector: %w", c.ProxyID, err)
		}
		// Unlike the xDS stream, a report is not sent again to another address. So use one family, as backends do.
		collector["dns_lookup_family"] = "V4_PREFERRED"
		clusters = append(clusters, collector)
	}
	if c.Agent != "" {
		clusters = append(clusters, agentCluster(c))
	}
	own := []any{ownCluster(resource.Limiter, multiplexed), ownCluster(resource.Asker, exclusive)}
	out := object{
		"layered_runtime": object{"layers": []any{object{"name": "fleetgate",
			"static_layer": object{"re2.max_program_size.error_level": c.RE2Program, resource.DirectoryKey: 100,
				countPendingRequests: true}}}},
		"bootstrap_extensions": []any{object{"name": "envoy.bootstrap.internal_listener",
			"typed_config": object{"@type": typeInternal}}},
		"node":                  object{"id": c.ProxyID, "cluster": c.FleetCluster},
		"dynamic_resources":     dynamicResources(c),
		"static_resources":      object{"clusters": append(clusters, own...), "listeners": listeners},
		"stats_config":          statsConfig(),
		"deferred_stat_options": object{"enable_deferred_creation_stats": true},
	}
	out["cluster_manager"] = object{"enable_deferred_cluster_creation": true, // in each worker, at its first use
		"upstream_bind_config": object{"socket_options": kernelOf(c).silenceOptions()}}
	out["stats_eviction_interval"] = "3600s" // removes the metrics of routes that were idle for a whole interval
	out["overload_manager"] = overloadManager(c)
	if c.Agent != "" { // its program restarts it, and watches its main thread
		out["watchdogs"] = object{"worker_watchdog": object{"kill_timeout": "300s"}}
	}
	if c.NameServer != 0 {
		out["typed_dns_resolver_config"] = nameServers(c.Families, socket("127.0.0.1", c.NameServer))
	} else if c.Families.onlyIPv6() {
		out["typed_dns_resolver_config"] = nameServers(c.Families)
	}
	if admin := adminAddress(c); admin != nil {
		out["admin"] = object{"address": admin}
	}
	return json.MarshalIndent(out, "", "  ")
}

// nameServers returns a DNS resolver that asks the given servers, or those of the system if none is given.
func nameServers(f Families, addresses ...any) object {
	config := object{
		"@type": "type.googleapis.com/envoy.extensions.network.dns_resolver.cares.v3.CaresDnsResolverConfig"}
	if len(addresses) > 0 {
		config["resolvers"] = addresses
	}
	if f.onlyIPv6() { // clusters prefer IPv4 if a name has such an address
		config["filter_unroutable_families"] = true
	}
	return object{"name": "envoy.network.dns_resolver.cares", "typed_config": config}
}

func dynamicResources(c BootstrapConfig) object {
	headers := []any{object{"key": levelHeader, "value": strconv.Itoa(format.Newest)},
		object{"key": DirectoryHeader, "value": "true"}}
	if c.Agent != "" {
		headers = append(headers, object{"key": agentHeader, "value": "true"})
	}
	if c.Families.IPv6 {
		headers = append(headers, object{"key": ipv6Header, "value": "true"})
	}
	if kernelOf(c).canLimitUnsent() {
		headers = append(headers, object{"key": unsentHeader, "value": "true"})
	}
	if c.Zone != "" {
		headers = append(headers, object{"key": zoneHeader, "value": c.Zone})
	}
	if c.Node != "" {
		headers = append(headers, object{"key": nodeHeader, "value": c.Node})
	}
	if c.Crashes != nil {
		headers = append(headers, c.Crashes.header())
	}
	source := object{"ads": object{}, "resource_api_version": "V3", "initial_fetch_timeout": "0s"}
	return object{
		"lds_config": source,
		"cds_config": source,
		"ads_config": object{
			"api_type": "DELTA_GRPC", "transport_api_version": "V3", "set_node_on_first_message_only": true,
			"grpc_services": []any{object{"envoy_grpc": object{
				"cluster_name": "xds",
				// With the default backoff of up to 30 s, a proxy would wait that long although a replica is healthy.
				"retry_policy": object{"retry_back_off": object{"base_interval": "0.2s", "max_interval": "2s"}},
			}, "initial_metadata": headers}},
		},
	}
}

// overloadManager protects Envoy from overload by clients. Connections above the limit are closed at once. If the
// memory limit is known, Envoy sheds load in two steps. First it releases free memory, disables keep-alive, and ends
// the requests that hold the most memory or have been idle longest. It ends both kinds, because Envoy does not count
// all that a request holds, such as the copy of an HTTP/1 body. Only then does it answer 503, and accept no
// connections.
func overloadManager(c BootstrapConfig) object {
	if c.Connections == 0 {
		c.Connections = DefaultConnections
	}
	const (
		connections = "envoy.resource_monitors.global_downstream_max_connections"
		heap        = "envoy.resource_monitors.fixed_heap"
	)
	monitor := func(name, kind string, config object) object {
		config["@type"] = "type.googleapis.com/envoy.extensions.resource_monitors." + kind
		return object{"name": name, "typed_config": config}
	}
	monitors := []any{monitor(connections, "downstream_connections.v3.DownstreamConnectionsConfig",
		object{"max_active_downstream_connections": c.Connections})}
	if c.Memory == 0 {
		return object{"resource_monitors": monitors}
	}
	// The rest is for stacks, code and memory that the allocator cannot return, which are not part of the heap.
	limit := object{"max_heap_size_bytes": c.Memory / 5 * 4}
	monitors = append(monitors, monitor(heap, "fixed_heap.v3.FixedHeapConfig", limit))
	above := func(value float64) []any { return []any{object{"name": heap, "threshold": object{"value": value}}} }
	between := func(from, to float64) []any {
		return []any{object{"name": heap, "scaled": object{"scaling_threshold": from, "saturation_threshold": to}}}
	}
	idle := object{
		"@type": "type.googleapis.com/envoy.config.overload.v3.ScaleTimersOverloadActionConfig",
		"timer_scale_factors": []any{object{"timer": "HTTP_DOWNSTREAM_CONNECTION_IDLE", "min_timeout": "10s"},
			object{"timer": "HTTP_DOWNSTREAM_STREAM_IDLE", "min_timeout": "2s"}},
	}
	return object{
		"refresh_interval": "0.25s", "resource_monitors": monitors,
		"buffer_factory_config": object{"minimum_account_to_track_power_of_two": 17},
		"actions": []any{
			object{"name": "envoy.overload_actions.shrink_heap", "triggers": above(0.82)},
			object{"name": "envoy.overload_actions.reduce_timeouts", "triggers": between(0.82, 0.88),
				"typed_config": idle},
			object{"name": "envoy.overload_actions.reset_high_memory_stream", "triggers": between(0.82, 0.88)},
			object{"name": "envoy.overload_actions.disable_http_keepalive", "triggers": above(0.86)},
			object{"name": "envoy.overload_actions.stop_accepting_requests", "triggers": above(0.95)},
		},
		"loadshed_points": []any{object{"name": "envoy.load_shed_points.tcp_listener_accept", "triggers": above(0.95)}},
	}
}

// statsConfig excludes the statistics about a cluster's internals. They are about half of its statistics, and nobody
// reads them for a single Service. Those about requests, connections and members remain. It also excludes those about
// fetching each tenant's connection manager, routes, certificate and endpoints, whose names have a slash.
//
// No prefix ends with a dot: Envoy would test it at every look-up of a statistic, and not only at the first.
func statsConfig() object {
	patterns := append(limiterStats(), object{"prefix": "extension_config_discovery"},
		object{"prefix": "http..rbac." + strings.TrimSuffix(resource.FlagPrefix, ".")},
		object{"safe_regex": object{"regex": `(?:sds|http\.\w+\.rds)\..*/.*|` +
			`cluster\..*/.*\.(?:update_\w+|version|version_text|init_fetch_timeout|warming_state)`}})
	for _, part := range []string{".circuit_breakers.", ".lb_", ".assignment_", ".upstream_flow_control_",
		".upstream_cx_http", ".upstream_internal_", ".retry_or_shadow_", ".bind_errors", ".original_dst_",
		".max_host_weight", "_success_rate", "_failure_percentage", "_gateway_failure", ".ejections_detected_"} {
		patterns = append(patterns, object{"contains": part})
	}
	// Each worker has five histograms for each cluster that it uses. They grow as needed, so they can begin small.
	small := object{"match": object{"prefix": "cluster."}, "bins": 8}
	return object{"stats_matcher": object{"exclusion_list": object{"patterns": patterns}},
		"histogram_bucket_settings": []any{small}}
}

func adminAddress(c BootstrapConfig) object {
	switch {
	case c.AdminPath != "":
		return object{"pipe": object{"path": c.AdminPath, "mode": 0o600}}
	case c.AdminPort != 0:
		return socket("127.0.0.1", c.AdminPort)
	default:
		return nil
	}
}

func socket(host string, port int) object {
	return object{"socket_address": object{"address": host, "port_value": port}}
}

func xdsCluster(c BootstrapConfig) (object, error) {
	// Only a ping shows that a replica has stopped, or that its node is lost. Replicas allow one in 5 s.
	out, err := grpcCluster("xds", c.XDSAddresses,
		object{"interval": "5.1s", "interval_jitter": object{"value": 2}, "timeout": "4s"})
	if err != nil {
		return nil, err
	}
	out["typed_dns_resolver_config"] = nameServers(c.Families) // the system's servers: an operator chose these names
	// Envoy's default is to use only IPv6 if a name has such an address.
	out["dns_lookup_family"] = "V4_PREFERRED"
	if c.Families.IPv4 == c.Families.IPv6 { // either may work, and Envoy tries one address after the other
		out["dns_lookup_family"] = "ALL"
	}
	if c.CertFile != "" {
		out["transport_socket"] = tlsSocket(c)
	}
	return out, nil
}

// agentCluster has no limit of requests: all tenants share the cluster, and the agent bounds the work of each.
func agentCluster(c BootstrapConfig) object {
	const unlimited = 1 << 30
	endpoint := object{"endpoint": object{"address": object{"pipe": object{"path": c.Agent}}}}
	return object{
		"name": c.AgentCluster, "type": "STATIC", "connect_timeout": "5s",
		"load_assignment": object{"cluster_name": c.AgentCluster,
			"endpoints": []any{object{"lb_endpoints": []any{endpoint}}}},
		"circuit_breakers": object{"thresholds": []any{
			object{"max_requests": unlimited, "max_pending_requests": unlimited}}},
		"typed_extension_protocol_options": object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": object{
			"@type": typeHTTPOptions, "explicit_http_config": object{"http2_protocol_options": object{}}}},
	}
}

// grpcCluster returns a cluster of gRPC servers, which are pinged as keepalive says.
func grpcCluster(name string, addresses []string, keepalive object) (object, error) {
	endpoints, static, err := grpcEndpoints(addresses)
	if err != nil {
		return nil, err
	}
	kind := "STRICT_DNS"
	if static {
		kind = "STATIC"
	}
	return object{
		"name": name, "type": kind, "connect_timeout": "1s", "lb_policy": "ROUND_ROBIN",
		"load_assignment": object{"cluster_name": name, "endpoints": []any{object{"lb_endpoints": endpoints}}},
		"typed_extension_protocol_options": object{"envoy.extensions.upstreams.http.v3.HttpProtocolOptions": object{
			"@type": typeHTTPOptions,
			"explicit_http_config": object{"http2_protocol_options": object{
				"connection_keepalive": keepalive,
			}},
		}},
	}, nil
}

// grpcEndpoints returns the endpoints for host:port addresses, and reports whether all of them are IP addresses.
func grpcEndpoints(addresses []string) (endpoints []any, static bool, err error) {
	if len(addresses) == 0 {
		return nil, false, fmt.Errorf("no address: give at least one host:port")
	}
	static = true
	for _, a := range addresses {
		host, text, err := net.SplitHostPort(a)
		if err != nil {
			return nil, false, fmt.Errorf("address %q: %w: write it as host:port", a, err)
		}
		port, err := strconv.ParseUint(text, 10, 16)
		if err != nil || port == 0 {
			return nil, false, fmt.Errorf("address %q: port %q is not a number from 1 to 65535", a, text)
		}
		static = static && net.ParseIP(host) != nil
		endpoints = append(endpoints, object{"endpoint": object{"address": socket(host, int(port))}})
	}
	return endpoints, static, nil
}

func tlsSocket(c BootstrapConfig) object {
	validation := object{}
	if c.ServerName != "" {
		validation["match_typed_subject_alt_names"] = []any{object{"san_type": "DNS",
			"matcher": object{"exact": c.ServerName}}}
	}
	common := object{
		"tls_params":     object{"tls_minimum_protocol_version": "TLSv1_3", "tls_maximum_protocol_version": "TLSv1_3"},
		"alpn_protocols": []any{"h2"},
	}
	if c.SecretsDir != "" {
		common["tls_certificate_sds_secret_configs"] = []any{fileSecret(c.SecretsDir, identitySecret)}
		common["combined_validation_context"] = object{"default_validation_context": validation,
			"validation_context_sds_secret_config": fileSecret(c.SecretsDir, trustSecret)}
	} else {
		validation["trusted_ca"] = object{"filename": c.CAFile}
		common["tls_certificates"], common["validation_context"] = []any{c.certificate()}, validation
	}
	context := object{"@type": typeUpstreamTLS, "common_tls_context": common}
	if c.ServerName != "" {
		context["sni"] = c.ServerName
	}
	return object{"name": "envoy.transport_sockets.tls", "typed_config": context}
}
