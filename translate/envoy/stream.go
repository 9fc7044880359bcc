package envoy

import (
	"bytes"
	"math"
	"slices"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	accesslogv3 "github.com/envoyproxy/go-control-plane/envoy/config/accesslog/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	tcpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/tcp_proxy/v3"
	udpproxyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/udp/udp_proxy/v3"
	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// streamFormat is the default text format for connections. It contains what is known without parsing their content.
const streamFormat = "[%START_TIME%] \"%REQUESTED_SERVER_NAME%\" %DOWNSTREAM_REMOTE_ADDRESS% %RESPONSE_FLAGS% " +
	"%BYTES_RECEIVED% %BYTES_SENT% %DURATION%ms -> %UPSTREAM_HOST%\n"

// StreamCluster returns the cluster to which a chain forwards its streams. The backends are localities of its load
// assignment, with their weights. A changed route therefore does not change the chain, and no connection is cut.
func StreamCluster(name string) *clusterv3.Cluster {
	c := edsCluster(name, clusterv3.Cluster_ROUND_ROBIN)
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{
		LocalityConfigSpecifier: &clusterv3.Cluster_CommonLbConfig_LocalityWeightedLbConfig_{
			LocalityWeightedLbConfig: &clusterv3.Cluster_CommonLbConfig_LocalityWeightedLbConfig{},
		}}
	return c
}

// StreamPart is the share of one backend in a stream cluster.
type StreamPart struct {
	Name       string // distinguishes the parts of one cluster
	Weight     uint32 // above 0
	Assignment []byte // marshalled ClusterLoadAssignment of the backend; without endpoints, its share is refused
}

// Field numbers of the messages that StreamAssignment splices; TestStreamAssignment checks them against the protos.
const (
	assignmentName, assignmentEndpoints = 1, 2
	localityLocality, localityWeight    = 1, 3
	localityMetadata                    = 9
	localityZone                        = 2
	wrapperValue                        = 1
)

// StreamAssignment returns the load assignment of a stream cluster, spliced from those of its backends.
func StreamAssignment(name string, parts []StreamPart) []byte {
	return spliceAssignment(name, parts, refusingGroup)
}

// ConnectionAssignment is like StreamAssignment, for a chain with RetryConnections. That chain would send the share of
// refusingGroup to the other backends, so the share goes to resource.Refuser. If no backend has endpoints, the
// connections still fail at refusingGroup, so that logs and metrics show them as failures.
func ConnectionAssignment(name string, parts []StreamPart) []byte {
	hasEndpoints := func(p StreamPart) bool { _, ok := endpointGroup(p.Assignment); return ok }
	if !slices.ContainsFunc(parts, hasEndpoints) {
		return StreamAssignment(name, parts)
	}
	return spliceAssignment(name, parts, closingGroup)
}

func spliceAssignment(name string, parts []StreamPart, refusing []byte) []byte {
	out := appendBytes(nil, assignmentName, name)
	refused := uint32(0) // weight of all refused parts: Envoy accepts an address only once
	for _, p := range parts {
		if group, ok := endpointGroup(p.Assignment); ok {
			if len(parts) > 1 && bytes.HasSuffix(p.Assignment, degradedLast) {
				group = withoutDegraded(group)
			}
			out = appendBytes(out, assignmentEndpoints, locality(p.Name, group, p.Weight))
		} else {
			refused += p.Weight
		}
	}
	if refused > 0 {
		out = appendBytes(out, assignmentEndpoints, locality("refused", refusing, refused))
	}
	if len(parts) == 1 && bytes.HasSuffix(parts[0].Assignment, degradedLast) {
		out = append(out, degradedLast...)
	}
	return out
}

// withoutDegraded returns a marshalled endpoint group without its degraded endpoints. Envoy accepts an address only
// once, and another part may depend on the same east-west Gateway.
func withoutDegraded(group []byte) []byte {
	all := decodeGroup(group)
	all.LbEndpoints = slices.DeleteFunc(all.LbEndpoints, func(e *endpointv3.LbEndpoint) bool {
		return e.HealthStatus == corev3.HealthStatus_DEGRADED
	})
	return mustMarshal(all)
}

// locality adds a name and a weight to a group of endpoints.
func locality(name string, group []byte, weight uint32) []byte {
	b := appendBytes(nil, localityLocality, appendBytes(nil, localityZone, name))
	b = append(b, group...)
	b = appendBytes(b, localityMetadata, partMetadata(name))
	return appendBytes(b, localityWeight, protowire.AppendVarint(protowire.AppendTag(nil, wrapperValue,
		protowire.VarintType), uint64(weight)))
}

// partMetadata returns the marshalled metadata by which addMember recognizes a group of endpoints.
func partMetadata(name string) []byte {
	return mustMarshal(&corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{socketMatch: partOf(name)}})
}

// endpointGroup returns the LocalityLbEndpoints of a load assignment, which has at most one.
func endpointGroup(assignment []byte) ([]byte, bool) {
	for rest := assignment; len(rest) > 0; {
		number, kind, n := protowire.ConsumeTag(rest)
		if n < 0 {
			return nil, false
		}
		size := protowire.ConsumeFieldValue(number, kind, rest[n:])
		if size < 0 {
			return nil, false
		}
		if number == assignmentEndpoints && kind == protowire.BytesType {
			group, m := protowire.ConsumeBytes(rest[n:])
			return group, m >= 0 && len(group) > 0
		}
		rest = rest[n+size:]
	}
	return nil, false
}

// refusingGroup is a group whose only endpoint can never accept: connections to port 0 are refused, datagrams to it are
// dropped. Without it, Envoy would distribute the share of a missing backend among the others.
var refusingGroup = mustMarshal(LoadAssignment("x", []Endpoint{refusingEndpoint}).Endpoints[0])

// closingGroup is a group whose only endpoint accepts each connection, and then closes it. A cluster that looks up its
// endpoints in DNS cannot have an internal listener among them. So the endpoint of refusingGroup names the listener as
// its proxy, to which Envoy connects in place of the endpoint.
var closingGroup = func() []byte {
	refuser := &corev3.Address{Address: &corev3.Address_EnvoyInternalAddress{
		EnvoyInternalAddress: &corev3.EnvoyInternalAddress{
			AddressNameSpecifier: &corev3.EnvoyInternalAddress_ServerListenerName{ServerListenerName: resource.Refuser}}}}
	group := LoadAssignment("x", []Endpoint{refusingEndpoint}).Endpoints[0]
	group.LbEndpoints[0].Metadata = &corev3.Metadata{TypedFilterMetadata: map[string]*anypb.Any{
		"envoy.http11_proxy_transport_socket.proxy_address": mustAny(refuser)}}
	return mustMarshal(group)
}()

var refusingEndpoint = Endpoint{Address: "127.0.0.1", Port: 0}

// StreamChain returns a filter chain that forwards connections with one of the server names (none = all) to a cluster.
// If tls is not nil, the chain terminates TLS first.
func StreamChain(name string, serverNames []string, tls *tlsv3.DownstreamTlsContext, cluster string,
	accessLog AccessLog) (*listenerv3.FilterChain, error) {
	logs, err := streamLogs(accessLog)
	if err != nil {
		return nil, err
	}
	chain, err := proxyChain(name, cluster, logs)
	if err != nil {
		return nil, err
	}
	if len(serverNames) > 0 {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: serverNames}
	}
	if tls == nil {
		return chain, nil
	}
	packed, err := Any(tls)
	if err != nil {
		return nil, err
	}
	terminate(chain, packed)
	return chain, nil
}

func proxyChain(name, cluster string, logs []*accesslogv3.AccessLog) (*listenerv3.FilterChain, error) {
	proxy, err := Any(&tcpproxyv3.TcpProxy{
		StatPrefix:       "stream",
		ClusterSpecifier: &tcpproxyv3.TcpProxy_Cluster{Cluster: cluster},
		AccessLog:        logs,
		// By default Envoy closes connections that are silent for an hour, which database pools, MQTT and SSH often
		// are. Keepalive detects dead peers.
		IdleTimeout: durationpb.New(0),
	})
	if err != nil {
		return nil, err
	}
	return &listenerv3.FilterChain{Name: name, Filters: []*listenerv3.Filter{{
		Name:       "envoy.filters.network.tcp_proxy",
		ConfigType: &listenerv3.Filter_TypedConfig{TypedConfig: proxy},
	}}}, nil
}

// DatagramListener returns a listener that forwards the datagrams of a UDP port to a cluster, those of one client to
// one endpoint. Its bytes are constant.
func DatagramListener(name, address string, port int32, cluster string) (*listenerv3.Listener, error) {
	route, err := Any(&udpproxyv3.Route{Cluster: cluster})
	if err != nil {
		return nil, err
	}
	proxy, err := Any(&udpproxyv3.UdpProxyConfig{
		StatPrefix: "datagrams",
		RouteSpecifier: &udpproxyv3.UdpProxyConfig_Matcher{Matcher: &xdsmatcherv3.Matcher{
			OnNoMatch: &xdsmatcherv3.Matcher_OnMatch{
				OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{Action: &xdscorev3.TypedExtensionConfig{Name: "route",
					TypedConfig: route}},
			}}},
	})
	if err != nil {
		return nil, err
	}
	at := listenAt(address, port)
	at.GetSocketAddress().Protocol = corev3.SocketAddress_UDP
	return &listenerv3.Listener{
		Name:              name,
		Address:           at,
		EnableReusePort:   wrapperspb.Bool(true),
		UdpListenerConfig: &listenerv3.UdpListenerConfig{},
		ListenerFilters: []*listenerv3.ListenerFilter{{
			Name:       "envoy.filters.udp_listener.udp_proxy",
			ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: proxy},
		}},
	}, nil
}

// AllowLargeDatagrams makes a DatagramListener forward datagrams of any size in both directions. By default, Envoy
// drops those above 1,500 bytes.
func AllowLargeDatagrams(l *listenerv3.Listener) {
	socket := &corev3.UdpSocketConfig{MaxRxDatagramSize: wrapperspb.UInt64(math.MaxUint16)}
	l.UdpListenerConfig.DownstreamSocketConfig = socket
	proxy := l.ListenerFilters[0].GetTypedConfig() // Protobuf merges concatenated messages.
	proxy.Value = appendBytes(proxy.Value, udpProxyUpstreamSocket, mustMarshal(socket))
}

// udpProxyUpstreamSocket is the field number of upstream_socket_config in UdpProxyConfig.
const udpProxyUpstreamSocket = 6
