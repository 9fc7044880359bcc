package xds

import (
	_ "embed"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file builds the bootstrap's rate limiter listener: see resource.Limiter.

// maxBucketsPerClass is the maximum number of token buckets in each resource.BucketClass. Beyond that, Envoy evicts the
// least recently used bucket.
const maxBucketsPerClass = 50_000

//go:embed limiter.lua
var hashKeysScript string

const (
	extensionTypePrefix = "type.googleapis.com/envoy.extensions."
	filterConfigTypeURL = "type.googleapis.com/envoy.config.route.v3.FilterConfig"
)

func limiterListener(c BootstrapConfig) object {
	const lua = "envoy.filters.http.lua"
	filters := []any{object{"name": lua, "disabled": true, "typed_config": object{
		"@type":               extensionTypePrefix + "filters.http.lua.v3.Lua",
		"default_source_code": object{"inline_string": resource.LuaSHA256 + hashKeysScript}}}}
	for _, class := range resource.BucketClasses() {
		filters = append(filters, bucketFilter(class))
	}
	filters = append(filters, object{"name": "envoy.filters.http.router",
		"typed_config": object{"@type": extensionTypePrefix + "filters.http.router.v3.Router"}})
	admit := object{"status": 200}
	var routes []any
	if c.Agent != "" {
		routes = fastPathDenialRoutes()
	}
	routes = append(routes,
		object{"direct_response": admit,
			"match":                   object{"prefix": "", "headers": []any{object{"name": resource.LimiterHashed}}},
			"typed_per_filter_config": object{lua: object{"@type": filterConfigTypeURL, "config": object{}}}},
		object{"direct_response": admit, "match": object{"prefix": ""}})
	return internalListener(resource.Limiter, multiplexed, filters, routes)
}

// fastPathDenialRoutes returns the limiter's routes for requests that the Lua fast path has already decided to deny.
// Their resource.LimiterRefused header names a bucket class. Each route runs only the filter of that class, with an
// empty bucket, so that the response and the statistics are the same as for any other denied request.
func fastPathDenialRoutes() (routes []any) {
	for _, class := range resource.BucketClasses() {
		filters := object{}
		for _, other := range resource.BucketClasses() {
			filters[other.String()] = object{"@type": filterConfigTypeURL, "disabled": true}
		}
		filters[class.String()] = localRateLimitConfig(class, object{"max_tokens": 0, "fill_interval": "86400s"})
		named := object{"name": resource.LimiterRefused, "string_match": object{"exact": class.String()}}
		routes = append(routes, object{"match": object{"prefix": "", "headers": []any{named}},
			"direct_response": object{"status": 429}, "typed_per_filter_config": filters})
	}
	return routes
}

// localRateLimitConfig returns the local rate limit configuration for a class, with only a default bucket.
func localRateLimitConfig(class resource.BucketClass, bucket object) object {
	always := object{"default_value": object{"numerator": 100}}
	return object{
		"@type":       extensionTypePrefix + "filters.http.local_ratelimit.v3.LocalRateLimit",
		"stat_prefix": class.String(), "filter_enabled": always, "filter_enforced": always, "token_bucket": bucket,
		// Set Retry-After from the value that the caller has computed. Envoy's own value is the time until the next
		// token, but a request needs many tokens.
		"response_headers_to_add": []any{object{"header": object{"key": "retry-after",
			"value": "%REQ(" + class.WaitHeader() + ")%"}}},
	}
}

// bucketFilter returns the local rate limit filter that holds the token buckets of one class. Each class has its own
// filter to control the order of charging: within one filter, Envoy would charge the longest period first.
func bucketFilter(class resource.BucketClass) object {
	bucket := func(period time.Duration) object {
		return object{"max_tokens": resource.LimiterTokens, "tokens_per_fill": resource.LimiterTokens,
			"fill_interval": fmt.Sprintf("%.0fs", period.Seconds())}
	}
	var charges []any
	for i := range resource.LimiterCharges {
		charges = append(charges, object{"hits_addend": object{"format": "%REQ(" + class.CostHeader(i) + ")%"},
			"actions": []any{object{"request_headers": object{"header_name": class.KeyHeader(i),
				"descriptor_key": "key"}}}})
	}
	// A request that charges no bucket of this class takes one token from the filter's default bucket, which is too
	// large to run out.
	config := localRateLimitConfig(class, bucket(time.Second))
	config["always_consume_default_token_bucket"] = false
	config["descriptors"] = []any{object{"entries": []any{object{"key": "key"}}, "token_bucket": bucket(class.Length)}}
	config["rate_limits"], config["max_dynamic_descriptors"] = charges, maxBucketsPerClass
	return object{"name": class.String(), "typed_config": config}
}

// limiterStats returns patterns for the statistics of the bootstrap's internal listeners that Envoy should not keep.
// These statistics would count a client's request or connection twice, or count a request under a bucket class that it
// does not use.
func limiterStats() (out []any) {
	for _, prefix := range []string{"http.", "listener.", "cluster."} {
		out = append(out, object{"prefix": prefix + resource.Limiter}, object{"prefix": prefix + resource.Asker})
	}
	out = append(out, object{"prefix": "listener." + resource.Refuser})
	for _, name := range []string{"enabled", "enforced", "ok"} {
		out = append(out, object{"suffix": ".http_local_rate_limit." + name})
	}
	return out
}
