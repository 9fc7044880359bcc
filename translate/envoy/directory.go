package envoy

import (
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	endpointv3 "github.com/envoyproxy/go-control-plane/envoy/config/endpoint/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
)

// DirectoryListener returns a marshalled internal Listener, which has no socket. It handles a request whose host is not
// served by the listener that the client connected to. Its routes come from the RouteConfiguration of the same name. It
// has no access log, because the listener that received the request already logs the request.
func DirectoryListener(name string) ([]byte, error) {
	chain, err := HTTPChain("http", &hcmv3.HttpConnectionManager{
		StatPrefix:     "directory",
		RouteSpecifier: &hcmv3.HttpConnectionManager_Rds{Rds: &hcmv3.Rds{ConfigSource: ads(), RouteConfigName: name}},
		// Without this, Envoy answers 403 to a WebSocket request.
		UpgradeConfigs: []*hcmv3.HttpConnectionManager_UpgradeConfig{{UpgradeType: websocket}},
		HttpFilters: []*hcmv3.HttpFilter{{Name: "envoy.filters.http.router",
			ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: mustAny(&routerv3.Router{})}}},
	})
	if err != nil {
		return nil, err
	}
	return Marshal(&listenerv3.Listener{Name: name, FilterChains: []*listenerv3.FilterChain{chain},
		ListenerSpecifier: &listenerv3.Listener_InternalListener{
			InternalListener: &listenerv3.Listener_InternalListenerConfig{}}})
}

// DirectoryCluster returns the marshalled Cluster that leads to the DirectoryListener of the same name.
func DirectoryCluster(name string) ([]byte, error) {
	at := &corev3.Address{Address: &corev3.Address_EnvoyInternalAddress{
		EnvoyInternalAddress: &corev3.EnvoyInternalAddress{
			AddressNameSpecifier: &corev3.EnvoyInternalAddress_ServerListenerName{ServerListenerName: name}}}}
	only := &endpointv3.LbEndpoint{
		HostIdentifier: &endpointv3.LbEndpoint_Endpoint{Endpoint: &endpointv3.Endpoint{Address: at}}}
	return Marshal(&clusterv3.Cluster{Name: name, LoadAssignment: &endpointv3.ClusterLoadAssignment{
		ClusterName: name, Endpoints: []*endpointv3.LocalityLbEndpoints{{LbEndpoints: []*endpointv3.LbEndpoint{only}}}}})
}

// DirectoryRoute returns a marshalled Route that sends all requests to a DirectoryCluster. The route matches only in an
// Envoy that has the given runtime key set to 100 (percent).
func DirectoryRoute(name, key string) ([]byte, error) {
	match := PrefixPath("/")
	match.RuntimeFraction = &corev3.RuntimeFractionalPercent{RuntimeKey: key, DefaultValue: &typev3.FractionalPercent{}}
	return Marshal(&routev3.Route{Name: "fleetgate/directory", Match: match, Action: &routev3.Route_Route{
		Route: &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: name}}}})
}
