// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"fmt"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_filter_state/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// addLimitFastPath adds a Lua filter that usually makes the ext_authz call to the limiter unnecessary. The script keeps
// its own token buckets, and the limiter is called only to produce the response for a denied request. counted is the
// condition that any of the limits applies to a request, or nil if one always applies.
func addLimitFastPath(g *AccessPolicyCompiler, limits []rateLimit, ask *authzv3.ExtAuthz, counted condition) {
	keys := &setstatev3.Config{}
	var each []string
	for i, class := range resource.BucketClasses() {
		for _, l := range limits {
			if l.class == class {
				each = append(each, l.fastPathSettings(i, keys))
			}
		}
	}
	s := newFastPath("", "limits", each)
	if len(keys.OnRequestHeaders) > 0 {
		g.addFilters(keys)
	}
	g.addFastPath(s, ask, counted)
	request := ask.GetHttpService().AuthorizationRequest
	request.HeadersToAdd = append(request.HeadersToAdd,
		&corev3.HeaderValue{Key: resource.LimiterRefused, Value: s.resultFormat()})
}

// fastPathSettings returns the line that describes a rate limit in the settings of the Lua fast path. rank is the index
// of the limit's class in resource.BucketClasses.
//
// For a per-client limit, it also adds an entry to the given set_filter_state filter. That entry passes the name of the
// request's token bucket to the Lua script. The name comes from bucketKeyFormat, so the script and the limiter listener
// name buckets alike.
func (l rateLimit) fastPathSettings(rank int, keys *setstatev3.Config) string {
	out := fmt.Sprintf("id=%s class=%s rank=%d requests=%d seconds=%.0f", l.id, l.class, rank, l.requests,
		l.class.Length.Seconds())
	if l.clientFormat != "" {
		key := filterStateValue(l.id, l.bucketKeyFormat())
		key.GetFormatString().OmitEmptyValues = true // Envoy also omits empty values when it formats a header.
		out, keys.OnRequestHeaders = out+" keyed=true", append(keys.OnRequestHeaders, key)
	}
	if l.condition != nil {
		out += " flag=" + l.costFlag().metadataKey()
	}
	if l.global && l.keyIsHashed {
		out += " global=true"
	}
	return out
}
