package feature

import (
	"slices"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/config/ratelimit/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/type/metadata/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

const (
	// quotaDomain names the configuration of the rate limit service. It has one entry for each period, which allows
	// resource.LimiterTokens for each value, and routes send a request's cost. They could send their limits instead,
	// but then envoyproxy/ratelimit would keep statistics for each client, and never free them.
	quotaDomain = "fleetgate"
	// quotaTimeout allows for a service on another continent. It is the delay of each request while the service hangs.
	quotaTimeout = 500 * time.Millisecond
)

// addGlobalLimits asks the rate limit service about requests that have passed all else, including the same limits for
// each proxy. If the service does not answer, or the Gateway has none, the request passes.
func addGlobalLimits(g *Guard) error {
	all, err := limitsOf(g)
	all = slices.DeleteFunc(all, func(l limit) bool { return !l.global })
	var quotas []*routev3.RateLimit
	for _, l := range all {
		cost := &routev3.RateLimit_HitsAddend{Number: wrapperspb.UInt64(uint64(l.cost()))}
		if l.when != nil {
			cost = &routev3.RateLimit_HitsAddend{Format: l.costFormat()}
		}
		quotas = append(quotas,
			&routev3.RateLimit{Actions: []*routev3.RateLimit_Action{l.descriptor()}, HitsAddend: cost})
	}
	if len(quotas) == 0 {
		return err
	}
	service := &corev3.GrpcService{TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{
		EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{ClusterName: envoy.RateLimitCluster}}}
	ask := &ratelimitv3.RateLimit{
		Domain: quotaDomain, RateLimits: quotas, Timeout: durationpb.New(quotaTimeout), EnableRetryAfterHeader: true,
		RateLimitService: &rlsv3.RateLimitServiceConfig{GrpcService: service,
			TransportApiVersion: corev3.ApiVersion_V3},
	}
	if !g.Reports {
		g.quota = []proto.Message{ask}
	}
	g.Quota, err = envoy.InSlotIf(selections(all), ask)
	return err
}

// descriptor names the counter of a request. For a client, that is the hash with which the limiter has answered, so
// no address, header or claim leaves the proxy.
func (l limit) descriptor() *routev3.RateLimit_Action {
	if !l.hashed {
		return &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_GenericKey_{
			GenericKey: &routev3.RateLimit_Action_GenericKey{DescriptorKey: l.class.Name, DescriptorValue: l.id}}}
	}
	hash := &metadatav3.MetadataKey{Key: "envoy.filters.http.ext_authz",
		Path: []*metadatav3.MetadataKey_PathSegment{{Segment: &metadatav3.MetadataKey_PathSegment_Key{Key: l.id}}}}
	return &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_Metadata{
		Metadata: &routev3.RateLimit_Action_MetaData{DescriptorKey: l.class.Name, MetadataKey: hash,
			DefaultValue: l.id}}}
}
