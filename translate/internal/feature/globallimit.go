package feature

import (
	"slices"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/config/ratelimit/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	ratelimitv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ratelimit/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/type/metadata/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

const (
	// globalLimitDomain is the domain that selects Fleetgate's configuration in the rate limit service. That
	// configuration has one entry per period, which allows resource.LimiterTokens tokens for each descriptor value. A
	// route enforces its own limit by charging each request a share of those tokens. Routes could send their limits as
	// overrides instead, but then envoyproxy/ratelimit would keep statistics for each client and never free them.
	globalLimitDomain = "fleetgate"
	// globalLimitTimeout is how long Envoy waits for the external rate limit service. It is long enough for a service
	// on another continent. While the service hangs, each request is delayed by this long.
	globalLimitTimeout = 500 * time.Millisecond
)

// addGlobalLimits adds a final stage that calls the external rate limit service. Requests reach it only after all other
// checks, including each proxy's local enforcement of the same limits. If the service does not answer, or the Gateway
// has none, the request is allowed.
func addGlobalLimits(g *AccessPolicyCompiler) error {
	all, err := rateLimitsOf(g)
	all = slices.DeleteFunc(all, func(l rateLimit) bool { return !l.global })
	var quotas []*routev3.RateLimit
	for _, l := range all {
		cost := &routev3.RateLimit_HitsAddend{Number: wrapperspb.UInt64(uint64(l.tokensPerRequest()))}
		if l.condition != nil {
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
		Domain: globalLimitDomain, RateLimits: quotas, Timeout: durationpb.New(globalLimitTimeout),
		EnableRetryAfterHeader: true,
		RateLimitService: &rlsv3.RateLimitServiceConfig{GrpcService: service,
			TransportApiVersion: corev3.ApiVersion_V3},
	}
	filters := append(g.markerFilters("rateLimits"), ask)
	if !g.ReportOnly {
		g.globalLimitFilters = filters
	}
	g.GlobalLimits, err = envoy.InSlotIf(limitMatchers(all), filters...)
	return err
}

// descriptor returns the action that names a request's counter in the rate limit service. A per-client limit uses a
// hash of the client's identity, so no address, header or claim leaves the proxy. The hash comes from the earlier
// ext_authz call to the proxy's own limiter listener (resource.Limiter).
func (l rateLimit) descriptor() *routev3.RateLimit_Action {
	if !l.keyIsHashed {
		return &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_GenericKey_{
			GenericKey: &routev3.RateLimit_Action_GenericKey{DescriptorKey: l.class.Name, DescriptorValue: l.id}}}
	}
	hash := &metadatav3.MetadataKey{Key: "envoy.filters.http.ext_authz",
		Path: []*metadatav3.MetadataKey_PathSegment{{Segment: &metadatav3.MetadataKey_PathSegment_Key{Key: l.id}}}}
	return &routev3.RateLimit_Action{ActionSpecifier: &routev3.RateLimit_Action_Metadata{
		Metadata: &routev3.RateLimit_Action_MetaData{DescriptorKey: l.class.Name, MetadataKey: hash,
			DefaultValue: l.id}}}
}
