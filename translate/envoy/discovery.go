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

// Envoy accepts a listener only as a whole, and decodes, validates and hashes all its filter chains on every change.
// The connection manager makes up nine tenths of a chain's size. So a port with thousands of chains refers to the
// managers by name instead of inlining them, and Envoy fetches each manager once, as an extension config (ECDS).
// Fetching whole filter chains separately (FCDS) would be even cheaper, but can crash Envoy 1.40.

const managerTypeURL = "type.googleapis.com/" +
	"envoy.extensions.filters.network.http_connection_manager.v3.HttpConnectionManager"

// These are the field numbers of HttpConnectionManager.rds and Listener.filter_chains.
const managerRDSField, listenerChainsField = 3, 3

// ManagerSettings returns a marshalled connection manager without its route specifier.
func ManagerSettings(m *hcmv3.HttpConnectionManager) ([]byte, error) {
	if _, err := Marshal(m); err != nil {
		return nil, err
	}
	settings := proto.CloneOf(m)
	settings.RouteSpecifier = nil
	return proto.MarshalOptions{Deterministic: true}.Marshal(settings)
}

// ManagerExtension returns a marshalled TypedExtensionConfig that holds a connection manager for the named
// RouteConfiguration. settings is a result of ManagerSettings. The result is split into pieces to be concatenated, and
// settings is one of them, so that many extensions can share its memory.
func ManagerExtension(name string, settings []byte, routeConfig string) ([][]byte, error) {
	rds, err := Marshal(&hcmv3.Rds{ConfigSource: ads(), RouteConfigName: routeConfig})
	routes := appendBytes(nil, managerRDSField, rds)
	size := len(settings) + len(routes)
	packed := appendLength(appendBytes(nil, anyURL, managerTypeURL), anyValue, size)
	head := appendLength(appendBytes(nil, extensionName, name), extensionConfig, len(packed)+size)
	return [][]byte{append(head, packed...), settings, routes}, err
}

// appendLength appends the tag and the length of a protobuf field. The caller appends the content.
func appendLength(b []byte, field protowire.Number, length int) []byte {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	return protowire.AppendVarint(b, uint64(length)) //nolint:gosec // a length is not negative
}

// DiscoveredChain is like HTTPSChain, but refers to its connection manager by name. The manager is a ManagerExtension.
func DiscoveredChain(name string, serverNames, secrets []string, clients *Clients,
	manager string) (*listenerv3.FilterChain, error) {
	source := &corev3.ExtensionConfigSource{ConfigSource: ads(), TypeUrls: []string{managerTypeURL}}
	// Disable the timeout. If the manager arrives after the listener is in service, Envoy 1.40 never requests the
	// manager's routes, and crashes if the listener has been replaced in the meantime.
	source.ConfigSource.InitialFetchTimeout = durationpb.New(0)
	chain := &listenerv3.FilterChain{Name: name, Filters: []*listenerv3.Filter{
		{Name: manager, ConfigType: &listenerv3.Filter_ConfigDiscovery{ConfigDiscovery: source}}}}
	return secure(chain, serverNames, secrets, clients)
}

// TrialChain returns a dummy filter chain that makes Envoy validate a connection manager's settings together with the
// listener. The chain inlines the manager, has no routes, and matches no real server name. If the settings are invalid,
// Envoy thus rejects the whole listener and keeps the previous version. Without the chain, Envoy would accept the
// listener before fetching the real managers (ECDS), and would serve the listener even after rejecting those managers.
func TrialChain(m *hcmv3.HttpConnectionManager) (*listenerv3.FilterChain, error) {
	m.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{}}
	chain, err := HTTPChain("#settings", m)
	if err == nil {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{ServerNames: []string{"_settings.invalid"}}
	}
	return chain, err
}

// Supersede adds the transport protocol to a chain's match. The chain is then more specific than an older chain with an
// otherwise equal match, and gets all new connections. The older chain can stay in the listener, so its connections are
// not drained.
func Supersede(chain *listenerv3.FilterChain) {
	if chain.FilterChainMatch == nil {
		chain.FilterChainMatch = &listenerv3.FilterChainMatch{}
	}
	chain.FilterChainMatch.TransportProtocol = "raw_buffer" // Envoy matches this after the server name.
	switch chain.GetTransportSocket().GetName() {
	case tlsSocket:
		chain.FilterChainMatch.TransportProtocol = "tls"
	case quicTransportSocketName:
		chain.FilterChainMatch.TransportProtocol = "quic"
	}
	chain.Name += "#scoped"
}

// AppendChain appends a filter chain to a marshalled part of a Listener.
func AppendChain(b []byte, chain *listenerv3.FilterChain) ([]byte, error) {
	made, err := Marshal(chain)
	return appendBytes(b, listenerChainsField, made), err
}

// AroundChains marshals a Listener that has no filter chains, and splits the bytes at the position where marshalled
// chains must be inserted.
func AroundChains(l *listenerv3.Listener) (head, tail []byte, err error) {
	b, err := Marshal(l)
	for tail = b; len(tail) > 0; {
		field, _, size := protowire.ConsumeField(tail)
		if size < 0 || field > listenerChainsField {
			break
		}
		tail = tail[size:]
	}
	return slices.Clip(b[:len(b)-len(tail)]), tail, err
}
