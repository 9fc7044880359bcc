// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	"cmp"
	"slices"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/upstream"
)

// clusterLoadAssignment is the field number in Cluster; TestLookUpStream checks it against the proto.
const clusterLoadAssignment = 33

// BuildCluster returns the marshalled cluster that fits a description. It is for Fleetgate's own packages.
//
// The version of a resource is the hash of its bytes, so the fields keep the order in which releases have sent them.
// A stored cluster that no setting changes is not decoded: its bytes come first, and the fields that it lacks follow.
func BuildCluster(u upstream.Cluster) (out []byte, err error) {
	m, marshal := upstream.Message{}, marshalPartial
	switch {
	case u.Stored == nil:
		m = newCluster(&u)
	case u.Settings.Any || u.OwnRetry || u.Assignment != nil || u.Alias != "":
		if m, err = upstream.Decode(u.Stored); err != nil {
			return nil, err
		}
		u.Adopt(m)
	case u.Path == upstream.Import || u.TLS != nil:
		m.Cluster, out = &clusterv3.Cluster{}, u.Stored
	default:
		return u.Stored, nil
	}
	if u.Stored == nil || u.Assignment != nil {
		marshal = Marshal
	}
	if err := complete(&m, &u, u.Row()); err != nil {
		return nil, err
	}
	b, err := marshal(m.Cluster)
	if u.Assignment != nil {
		b = appendBytes(b, clusterLoadAssignment, u.Assignment)
	}
	return slices.Concat(out, b), err
}

// clusterMessage is like BuildCluster for a description without Stored, but does not marshal the cluster.
func clusterMessage(u upstream.Cluster) (*clusterv3.Cluster, error) {
	m := newCluster(&u)
	return m.Cluster, complete(&m, &u, u.Row())
}

// newCluster returns the part of a cluster that depends on no TrafficPolicy, Gateway or export.
func newCluster(u *upstream.Cluster) upstream.Message {
	m, row := upstream.Message{Cluster: edsCluster(u.Name, clusterv3.Cluster_LEAST_REQUEST)}, u.Row()
	if u.Protocol.IsHTTP() {
		m.HTTP = httpOptions(u.Protocol, retryPolicy(row.Retry, u.Unhinted))
	}
	switch u.Role {
	case upstream.Mirror:
		m.HTTP = limitMirror(m.Cluster, u.Protocol)
	case upstream.Pool:
		if u.Path == upstream.Direct {
			FollowPicker(m.Cluster)
		}
	case upstream.Stream, upstream.SharedStream:
		m.Cluster = StreamCluster(u.Name)
	case upstream.GlobalFirewall:
		m.TypedDnsResolverConfig = systemResolver
	case upstream.RateLimiter: // A starting proxy does not wait for the lookup.
		m.LbPolicy, m.TypedDnsResolverConfig = clusterv3.Cluster_ROUND_ROBIN, systemResolver
		m.WaitForWarmOnInit = wrapperspb.Bool(false)
	}
	m.ConnectTimeout, m.LoadAssignment = durationpb.New(row.Connect), u.Hostnames
	if u.Budget != nil {
		LimitRetries(m.Cluster, RetryBudget(*u.Budget))
	}
	watchByDefault(m.Cluster, u, row.Signs)
	return m
}

// complete adds the rest of a description to a new or a stored cluster, and packs the HTTP options.
func complete(m *upstream.Message, u *upstream.Cluster, row upstream.Row) error {
	m.Name, m.TransportSocket = cmp.Or(u.Alias, m.Name), cmp.Or(u.TLS, m.TransportSocket)
	if u.SelfSigned {
		m.TransportSocket = selfSigned
	}
	if u.Hostnames != nil || u.Assignment != nil {
		resolveByDNS(m.Cluster)
	}
	if u.Path == upstream.Import && u.Protocol.IsHTTP() {
		m.HTTP = httpOptions(u.Protocol, retryPolicy(row.Retry, false))
		if u.Role != upstream.Pool {
			keepSessions(m.Cluster)
		}
	}
	for _, member := range u.Members {
		addMember(m.Cluster, member)
	}
	setConnections(m, u)
	watch(m, u, row)
	setBalancing(m, u)
	if u.CheckTLS {
		if err := checkOverTLS(m.Cluster, u.Settings.Proxy); err != nil {
			return err
		}
	}
	if m.HTTP == nil {
		return nil
	}
	if u.Settings.Filters != nil {
		m.HTTP.HttpFilters = u.Settings.Filters
	}
	if u.OwnRetry {
		m.HTTP.RetryPolicy = nil
	}
	return setOptions(m.Cluster, m.HTTP)
}

// setConnections applies the settings for connections and their limits.
func setConnections(m *upstream.Message, u *upstream.Cluster) {
	s := &u.Settings
	m.ConnectTimeout = cmp.Or(s.ConnectTimeout, m.ConnectTimeout)
	if s.Keepalive != nil {
		m.UpstreamConnectionOptions, m.UpstreamBindConfig = s.Keepalive, ownKeepalive()
	}
	if s.Any && u.Role == upstream.Server { // Keep the cluster of earlier releases: see backendref.RoleWatchedServer.
		m.UpstreamBindConfig = nil
	}
	if s.Proxy != nil && u.Role != upstream.Stream && u.Role != upstream.SharedStream {
		m.TransportSocket = proxySocket(s.Proxy, m.TransportSocket)
	}
	if s.Limits != nil {
		own := m.CircuitBreakers.Thresholds[0] // Change it in place, to keep its retry budget.
		own.MaxConnections = cmp.Or(s.Limits.MaxConnections, own.MaxConnections)
		own.MaxPendingRequests = cmp.Or(s.Limits.MaxPendingRequests, own.MaxPendingRequests)
		own.MaxRequests = cmp.Or(s.Limits.MaxRequests, own.MaxRequests)
		own.MaxRetries = cmp.Or(s.Limits.MaxRetries, own.MaxRetries)
	}
	if m.HTTP == nil {
		return
	}
	common := m.HTTP.CommonHttpProtocolOptions
	common.IdleTimeout = cmp.Or(s.IdleTimeout, common.IdleTimeout)
	if s.Limits.GetMaxConnections() != nil { // One long stream would keep a spent connection counting toward the limit.
		common.MaxRequestsPerConnection = nil
	}
}

// setBalancing applies the setting for load balancing.
func setBalancing(m *upstream.Message, u *upstream.Cluster) {
	s := &u.Settings
	if s.Balancing != nil && (s.Hash == nil || u.Hashes()) {
		m.LbPolicy, m.LbConfig = s.Balancing.LbPolicy, s.Balancing.LbConfig
	}
	if !u.Hashes() {
		return
	}
	m.HTTP.HashPolicy, m.HTTP.RetryPolicy = s.Hash, proto.CloneOf(m.HTTP.RetryPolicy)
	if m.HTTP.RetryPolicy != nil {
		m.HTTP.RetryPolicy.HostSelectionRetryMaxAttempts = hashedHostAttempts
	}
}

// MarshalPatch marshals the patch that stores one setting of a policy: a Cluster with only the fields that the setting
// changes. It validates the patch by building a cluster with it.
func MarshalPatch(patch *clusterv3.Cluster) ([]byte, error) {
	b, err := marshalPartial(patch)
	if err != nil {
		return nil, err
	}
	trial := upstream.Cluster{Name: "trial", Protocol: upstream.HTTP2, CheckHost: "trial"}
	if trial.Settings, err = upstream.DecodeSettings(b); err == nil {
		_, err = BuildCluster(trial)
	}
	return b, err
}

// PatchOptions makes a patch set the idle timeout, the hash policy or the upstream HTTP filters.
func PatchOptions(patch *clusterv3.Cluster, http *httpv3.HttpProtocolOptions) error {
	options := &anypb.Any{}
	patch.TypedExtensionProtocolOptions = map[string]*anypb.Any{upstream.HTTPOptions: options}
	return anypb.MarshalFrom(options, http, proto.MarshalOptions{Deterministic: true})
}

// marshalPartial marshals without validation, because a patch or a part of a cluster lacks required fields.
func marshalPartial(m proto.Message) ([]byte, error) {
	return proto.MarshalOptions{Deterministic: true}.Marshal(m)
}
