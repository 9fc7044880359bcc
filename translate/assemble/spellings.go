// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"maps"
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/headerplan"
	"github.com/fleetgate/fleetgate/translate/internal/modelname"
	"github.com/fleetgate/fleetgate/translate/internal/spelling"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A virtual host removes the other spellings of the request headers that its listener or any of its routes sets or
// checks: see package spelling. So one expression serves all routes, and a request that misses a match because of its
// spelling cannot pass the header to another route's backend. A host without such headers has no expression.

// spellingRemoval returns the marshalled field of a VirtualHost that removes these spellings, or nil if there are none.
func (h *host) spellingRemoval() []byte {
	if len(h.items) == 0 {
		return nil
	}
	distinct := map[string]struct{}{}
	for _, it := range h.items {
		for _, name := range it.route.headers {
			distinct[name] = struct{}{}
		}
	}
	names := spelling.Ambiguous(slices.AppendSeq(h.guard.usedHeaders(), maps.Keys(distinct)))
	if len(names) == 0 {
		return nil
	}
	// Neither call can fail, because the names are ASCII.
	config, _ := envoy.Any(&headermutationv3.HeaderMutationPerRoute{Mutations: spelling.Removal(names)})
	out, _ := proto.Marshal(&routev3.VirtualHost{TypedPerFilterConfig: map[string]*anypb.Any{envoy.HeadersFilter: config}})
	return out
}

// globalSpellingRemoval returns the marshalled filters that remove other spellings of the headers that global policies
// check.
func globalSpellingRemoval(policies []*record.GlobalPolicy) [][]byte {
	var names []string
	for _, p := range policies {
		names = appendUsedHeaders(names, headerUsageOf(&p.Attached))
	}
	names = spelling.Ambiguous(names)
	if len(names) == 0 {
		return nil
	}
	// Neither call can fail, because the names are ASCII.
	config, _ := envoy.Any(&headermutationv3.HeaderMutation{Mutations: spelling.Removal(names)})
	out, _ := proto.Marshal(config)
	return [][]byte{out}
}

// usedHeaders returns the request headers that a listener sets or checks. g may be nil.
func (g *listenerFilters) usedHeaders() []string {
	if g == nil {
		return nil
	}
	names := appendUsedHeaders(slices.Concat(g.owners[0].stripHeaders, g.owners[1].stripHeaders), g.checks...)
	if g.policies.modelBody > 0 {
		names = append(names, modelname.RemovedHeaders...)
	}
	return names
}

// appendUsedHeaders appends the headers that some checks set or read. It skips checks in Report mode, which change no
// request, and credentials that are not forwarded, which no backend can rely on.
func appendUsedHeaders(names []string, checks ...headerplan.Check) []string {
	for _, c := range checks {
		if c.ReportOnly {
			continue
		}
		names = append(names, c.Sets...)
		for _, read := range c.Reads {
			if !slices.Contains(c.Removes, read.Header) {
				names = append(names, read.Header)
			}
		}
	}
	return names
}

// appendNamedHeaders appends the request headers that an Envoy route matches on or changes.
func appendNamedHeaders(names []string, route *routev3.Route) []string {
	for _, h := range route.GetMatch().GetHeaders() {
		names = append(names, h.Name)
	}
	added := route.RequestHeadersToAdd
	names = slices.Concat(names, route.RequestHeadersToRemove, headerplan.RemovedInRoute(route))
	for _, c := range route.GetRoute().GetWeightedClusters().GetClusters() {
		added, names = append(added, c.RequestHeadersToAdd...), append(names, c.RequestHeadersToRemove...)
	}
	for _, h := range added {
		names = append(names, h.GetHeader().GetKey())
	}
	return names
}
