// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"fmt"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_filter_state/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// countInWorker adds the shortcut of a question to the limiter. It has buckets of its own, and leaves only refusals to
// the limiter. counted is the result of selectRequests.
func countInWorker(g *Guard, limits []limit, ask *authzv3.ExtAuthz, counted condition) {
	keys := &setstatev3.Config{}
	var each []string
	for i, class := range resource.BucketClasses() {
		for _, l := range limits {
			if l.class == class {
				each = append(each, l.shortcutSettings(i, keys))
			}
		}
	}
	s := newShortcut("", "limits", each)
	if len(keys.OnRequestHeaders) > 0 {
		g.run(keys)
	}
	g.spare(s, ask, counted)
	request := ask.GetHttpService().AuthorizationRequest
	request.HeadersToAdd = append(request.HeadersToAdd,
		&corev3.HeaderValue{Key: resource.LimiterRefused, Value: s.result()})
}

// shortcutSettings returns what the script needs of a limit whose class has a rank. It adds what differs between
// requests to a filter, so that the same formats name a bucket as for the limiter.
func (l limit) shortcutSettings(rank int, keys *setstatev3.Config) string {
	out := fmt.Sprintf("id=%s class=%s rank=%d requests=%d seconds=%.0f", l.id, l.class, rank, l.requests,
		l.class.Length.Seconds())
	if l.client != "" {
		key := filterState(l.id, l.keyFormat())
		key.GetFormatString().OmitEmptyValues = true // as in a header
		out, keys.OnRequestHeaders = out+" keyed=true", append(keys.OnRequestHeaders, key)
	}
	if l.when != nil {
		out += " flag=" + l.flag().key()
	}
	if l.global && l.hashed {
		out += " global=true"
	}
	return out
}
