package envoy

import (
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
)

// Envoy takes a listener only whole, and decodes, validates and hashes all its filter chains for each change. A
// connection manager is nine tenths of a chain, so a port with thousands of chains names the managers instead of
// containing them, and Envoy fetches each one once (ECDS). Fetching whole chains (FCDS) would be cheaper still, but can
// crash Envoy 1.40.

const managerType = "type.googleapis.com/" +
	"envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"

// Field numbers of HttpConnectionManager and Listener.
const managerRDS, listenerChains = 3, 3

// ManagerSettings returns a marshalled connection manager without the name of its routes.
func ManagerSettings(m *hcmv3.HttpConnectionManager) ([]byte, error) {
	if _, err := Marshal(m); err != nil {
		return nil, err
	}
	settings := proto.CloneOf(m)
	settings.RouteSpecifier = nil
	return proto.MarshalOptions{Deterministic: true}.Marshal(settings)
}

// ManagerExtension returns the pieces of a marshalled TypedExtensionConfig with a connection manager that routes by a
// RouteConfiguration. One piece is settings, from ManagerSettings, which all extensions can share.
func ManagerExtension(name string, settings []byte, routeConfig string) ([][]byte, error) {
	rds, err := Marshal(&hcmv3.Rds{ConfigSource: ads(), RouteConfigName: routeConfig})
	routes := appendBytes(nil, managerRDS, rds)
	size := len(settings) + len(routes)
	packed := appendLength(appendBytes(nil, anyURL, managerType), anyValue, size)
	head := appendLength(appendBytes(nil, extensionName, name), extensionConfig, len(packed)+size)
	return [][]byte{append(head, packed...), settings, routes}, err
}

// appendLength appends the beginning of a field whose content follows.
func appendLength(b []byte, field protowire.Number, length int) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	return protowire.AppendVarint(b, uint64(length)) //nolint:gosec // a length is not negative
}

// DiscoveredChain is like HTTPSChain, but names its connection manager, which is a ManagerExtension.
func DiscoveredChain(name string, serverNames, secrets []string, clients *Clients,
	manager string) (*listenerv3.FilterChain, error) {
	source := &corev3.ExtensionConfigSource{ConfigSource: ads(), TypeUrls: []string{managerType}}
	// No timeout: if the manager arrives after the listener is in service, Envoy 1.40 never requests its routes, and
	// crashes if that listener has been replaced since.
	source.ConfigSource.InitialFetchTimeout = durationpb.New(0)
	chain := &listenerv3.FilterChain{Name: name, Filters: []*listenerv3.Filter{
		{Name: manager, ConfigType: &listenerv3.Filter_ConfigDiscovery{ConfigDiscovery: source}}}}
	return secure(chain, serverNames, secrets, clients)
}

// TrialChain returns a chain that contains a connection manager, but has no routes and takes no real server name. If
// Envoy rejects the settings of managers that it fetches, it has already accepted their listener, and puts it into
// service without them. With this chain in it, it rejects the listener, and keeps the one that it has.
func TrialChain(m *hcmv3.HttpConnectionManager) (*listenerv3.FilterChain, error) {
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{}}
	chain, err := HTTPChain("#settings", m)
	if err == nil {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: []string{"_settings.invalid"}}
	}
	return chain, err
}

// Supersede makes a chain take the new connections of a chain that is otherwise selected alike. That chain stays in the
// listener, so its connections are not drained.
func Supersede(chain *listenerv3.FilterChain) {
	if chain.FilterChainMatch == nil {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{}
	}
	chain.FilterChainMatch.TransportProtocol = "raw_buffer" // Envoy looks at it after the server name
	switch chain.GetTransportSocket().GetName() {
	case tlsSocket:
		chain.FilterChainMatch.TransportProtocol = "tls"
	case quicSocket:
		chain.FilterChainMatch.TransportProtocol = "quic"
	}
	chain.Name += "#scoped"
}

// AppendChain appends a filter chain to a marshalled part of a Listener.
func AppendChain(b []byte, chain *listenerv3.FilterChain) ([]byte, error) {
	made, err := Marshal(chain)
	return appendBytes(b, listenerChains, made), err
}

// AroundChains marshals a Listener without filter chains, and returns the parts before and after their place.
func AroundChains(l *listenerv3.Listener) (head, tail []byte, err error) {
	b, err := Marshal(l)
	for tail = b; len(tail) > 0; {
		field, _, size := protowire.ConsumeField(tail)
		if size < 0 || field > listenerChains {
			break
		}
		tail = tail[size:]
	}
	return slices.Clip(b[:len(b)-len(tail)]), tail, err
}
