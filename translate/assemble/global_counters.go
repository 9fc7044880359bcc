// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"slices"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// countedFilters returns the filters of an enforced global policy in a form that makes Envoy count the requests that
// reach the policy, and the requests that pass it. The difference is what the policy refuses, for whatever reason.
//
// The first and the last RBAC filter that enforce anything do the counting, which costs a request nothing. Only a
// policy that begins or ends with a rate limit needs another filter there. The counters' names contain no version,
// because Envoy keeps a counter for as long as its listener.
func countedFilters(p *record.GlobalPolicy) [][]byte {
	filters := slices.Clone(p.Filters)
	first, last := slices.IndexFunc(filters, mayRefuse), len(filters)-1
	if first < 0 {
		return filters
	}
	if rbacOf(filters[last]).GetRules() == nil {
		filters, last = append(filters, allowAllFilter), last+1
	}
	if rbacOf(filters[first]) == nil {
		filters, last = slices.Insert(filters, first, allowAllFilter), last+1
	}
	positions := map[int]string{first: ".first.", last: ".last."}
	if first == last {
		positions[first] = ".only."
	}
	for at, position := range positions {
		f := rbacOf(filters[at])
		f.RulesStatPrefix = counterName(p) + position
		filters[at] = marshalRBAC(f)
	}
	return filters
}

// counterName returns the statistics prefix of a global policy.
func counterName(p *record.GlobalPolicy) string {
	return resource.GlobalPrefix + p.Attached.Policy.Namespace + "/" + p.Attached.Policy.Name
}

// mayRefuse reports whether a filter is anything but an RBAC filter with only shadow rules.
func mayRefuse(filter []byte) bool {
	f := rbacOf(filter)
	return f == nil || f.Rules != nil
}

// rbacOf decodes the marshalled Any of an RBAC filter. It returns nil for any other filter.
func rbacOf(filter []byte) *httprbacv3.RBAC {
	return compiled.As[httprbacv3.RBAC](compiled.Filter(filter))
}

// marshalRBAC returns the marshalled Any of an RBAC filter.
func marshalRBAC(f *httprbacv3.RBAC) []byte {
	packed, err := envoy.Any(f)
	if err != nil {
		panic(err) // The filter is constant or was just decoded, so an error is a bug in this package.
	}
	b, _ := proto.Marshal(packed) // This cannot fail: an Any has only a type name and bytes.
	return b
}

// allowAllFilter is an RBAC filter without deny policies, which only counts requests.
var allowAllFilter = marshalRBAC(&httprbacv3.RBAC{Rules: &rbacv3.RBAC{Action: rbacv3.RBAC_DENY}})
