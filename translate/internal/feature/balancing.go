package feature

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httpv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/upstreams/http/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// maglevTableSize is the number of entries in the lookup table of Envoy's Maglev load balancer, and must be prime. At
// this size, the traffic shares of up to 160 endpoints differ by at most 1%. The size is not configurable, because
// Envoy rebuilds the table whenever the endpoints change, and a larger table takes longer.
const maglevTableSize = 16381

func compileLoadBalancing(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	in := spec.LoadBalancing
	if in == nil {
		return nil
	}
	f.addDescription("", in.Type)
	var slow *clusterv3.Cluster_SlowStartConfig
	if in.SlowStart != "" {
		slow = &clusterv3.Cluster_SlowStartConfig{
			SlowStartWindow: durationpb.New(f.parseDuration("slowStart", in.SlowStart, 0, time.Second, time.Hour))}
	}
	out := &clusterv3.Cluster{}
	switch {
	case in.Type == "LeastRequest":
		out.LbPolicy, out.LbConfig = clusterv3.Cluster_LEAST_REQUEST, &clusterv3.Cluster_LeastRequestLbConfig_{
			LeastRequestLbConfig: &clusterv3.Cluster_LeastRequestLbConfig{SlowStartConfig: slow}}
	case in.Type == "RoundRobin":
		out.LbPolicy, out.LbConfig = clusterv3.Cluster_ROUND_ROBIN, &clusterv3.Cluster_RoundRobinLbConfig_{
			RoundRobinLbConfig: &clusterv3.Cluster_RoundRobinLbConfig{SlowStartConfig: slow}}
	case in.Type == "Random":
		out.LbPolicy = clusterv3.Cluster_RANDOM
	case in.Type == "ConsistentHash" && in.By != nil:
		out.LbPolicy, out.LbConfig = clusterv3.Cluster_MAGLEV, &clusterv3.Cluster_MaglevLbConfig_{
			MaglevLbConfig: &clusterv3.Cluster_MaglevLbConfig{TableSize: wrapperspb.UInt64(maglevTableSize)}}
		f.recordError(envoy.PatchOptions(out, &httpv3.HttpProtocolOptions{
			HashPolicy: []*routev3.RouteAction_HashPolicy{hashPolicy(in.By, f)}}))
	default:
		f.fail("type %q is not supported: use LeastRequest, RoundRobin, Random, or ConsistentHash with by", in.Type)
	}
	return out
}

func hashPolicy(in *v1alpha1.HashKey, f *fieldParser) *routev3.RouteAction_HashPolicy {
	f.addDescription("by "+in.Type, in.Name)
	out := &routev3.RouteAction_HashPolicy{}
	switch in.Type {
	case "Header":
		out.PolicySpecifier = &routev3.RouteAction_HashPolicy_Header_{
			Header: &routev3.RouteAction_HashPolicy_Header{HeaderName: in.Name}}
	case "Cookie":
		cookie := &routev3.RouteAction_HashPolicy_Cookie{Name: in.Name, Path: "/"}
		if in.Lifetime != "" {
			cookie.Ttl = durationpb.New(f.parseDuration("lifetime", in.Lifetime, 0, 0, 9600*time.Hour))
		}
		out.PolicySpecifier = &routev3.RouteAction_HashPolicy_Cookie_{Cookie: cookie}
	case "QueryParameter":
		out.PolicySpecifier = &routev3.RouteAction_HashPolicy_QueryParameter_{
			QueryParameter: &routev3.RouteAction_HashPolicy_QueryParameter{Name: in.Name}}
	case "Address":
		out.PolicySpecifier = &routev3.RouteAction_HashPolicy_ConnectionProperties_{
			ConnectionProperties: &routev3.RouteAction_HashPolicy_ConnectionProperties{SourceIp: true}}
	default:
		f.fail("by.type %q is not supported: use Header, Cookie, QueryParameter or Address", in.Type)
	}
	return out
}
