package xds

import (
	_ "embed"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file has the limiter of the bootstrap: see resource.Limiter.

// limiterBuckets is the number of buckets that each class keeps. Above it, the one that was idle longest is forgotten.
const limiterBuckets = 50_000

//go:embed limiter.lua
var hashKeys string

const typeExtensions = "type.googleapis.com/envoy.extensions."

func limiterListener() object {
	const lua = "envoy.filters.http.lua"
	filters := []any{object{"name": lua, "disabled": true, "typed_config": object{
		"@type": typeExtensions + "filters.http.lua.v3.Lua", "default_source_code": object{"inline_string": hashKeys}}}}
	for _, class := range resource.BucketClasses() {
		filters = append(filters, bucketFilter(class))
	}
	filters = append(filters, object{"name": "envoy.filters.http.router",
		"typed_config": object{"@type": typeExtensions + "filters.http.router.v3.Router"}})
	admit := object{"status": 200}
	routes := []any{
		object{"direct_response": admit,
			"match": object{"prefix": "", "headers": []any{object{"name": resource.LimiterHashed}}},
			"typed_per_filter_config": object{lua: object{
				"@type": "type.googleapis.com/envoy.config.route.v3.FilterConfig", "config": object{}}}},
		object{"direct_response": admit, "match": object{"prefix": ""}},
	}
	return ownListener(resource.Limiter, multiplexed, filters, routes)
}

// bucketFilter holds the buckets of one class. One filter for all classes would charge the longest period first.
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
	always := object{"default_value": object{"numerator": 100}}
	return object{"name": class.String(), "typed_config": object{
		"@type":       typeExtensions + "filters.http.local_ratelimit.v3.LocalRateLimit",
		"stat_prefix": class.String(), "filter_enabled": always, "filter_enforced": always,
		// A request that charges no bucket of the class takes one token from this one, which never runs out.
		"token_bucket": bucket(time.Second), "always_consume_default_token_bucket": false,
		"descriptors": []any{object{"entries": []any{object{"key": "key"}}, "token_bucket": bucket(class.Length)}},
		"rate_limits": charges, "max_dynamic_descriptors": limiterBuckets,
		// Envoy's own Retry-After is the time to the next token, not to the next request.
		"response_headers_to_add": []any{object{"header": object{"key": "retry-after",
			"value": "%REQ(" + class.WaitHeader() + ")%"}}},
	}}
}

// limiterStats returns the patterns of the limiter's statistics that would count a client's request or connection
// twice, or count requests that a class has nothing to do with.
func limiterStats() (out []any) {
	for _, prefix := range []string{"http.", "listener.", "cluster."} {
		out = append(out, object{"prefix": prefix + resource.Limiter + "."},
			object{"prefix": prefix + resource.Asker + "."})
	}
	for _, name := range []string{"enabled", "enforced", "ok"} {
		out = append(out, object{"suffix": ".http_local_rate_limit." + name})
	}
	return out
}
