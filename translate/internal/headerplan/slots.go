package headerplan

import (
	"errors"
	"slices"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file reads checks from the configuration of Envoy's filter slots, and adds header removals to it.

// removalFilterName is the name of the filter that PrependRemoval adds.
const removalFilterName = "forged"

// ExternalAuthCheck returns the Check for a slot configuration that envoy.Authorize has built.
func ExternalAuthCheck(slot compiled.Slot) Check {
	out := Check{Name: "an ExternalAuth filter", KeepsClientValue: true}
	for _, ask := range compiled.All[authzv3.ExtAuthz](slot.Default) {
		for _, p := range ask.GetAllowedHeaders().GetPatterns() {
			out.Reads = append(out.Reads, record.HeaderRead{Field: FieldExternalAuth, Header: p.GetExact()})
		}
		out.SetsAnyHeader = ask.GetGrpcService() != nil
		for _, p := range ask.GetHttpService().GetAuthorizationResponse().GetAllowedUpstreamHeaders().GetPatterns() {
			if p.GetExact() == "" {
				out.SetsAnyHeader = true
			} else {
				out.Sets = append(out.Sets, p.GetExact())
			}
		}
	}
	return out
}

// Fingerprint returns a string that identifies the access checks in a filter slot: the concatenated configurations of
// its filters. It ignores the header removals that PrependRemoval has added.
func Fingerprint(slot *anypb.Any) (out string) {
	for _, f := range compiled.ReadSlot(slot).Default {
		if f.Name != removalFilterName {
			out += string(f.TypedConfig.GetValue())
		}
	}
	return out
}

func removedHeaders(all *headermutationv3.Mutations) (out []string) {
	for _, m := range all.GetRequestMutations() {
		if m.GetRemove() != "" {
			out = append(out, m.GetRemove())
		}
	}
	return out
}

// RemovedInSlot returns the request headers that a slot removes before it runs any other filter. It recognizes only
// slots that envoy.RemoveInSlot or PrependRemoval has built.
func RemovedInSlot(slot *anypb.Any) []string {
	all := compiled.ReadSlot(slot).Default
	if len(all) == 0 || len(all) > 1 && all[0].Name != removalFilterName {
		return nil
	}
	return removedHeaders(compiled.As[headermutationv3.HeaderMutation](all[0].TypedConfig).GetMutations())
}

func headersConfig(r *routev3.Route) *headermutationv3.HeaderMutationPerRoute {
	return compiled.As[headermutationv3.HeaderMutationPerRoute](r.TypedPerFilterConfig[envoy.HeadersFilter])
}

// RemovedInRoute returns the headers that a route removes before its checks. It also works after PostponeRemovals.
func RemovedInRoute(r *routev3.Route) []string {
	if names := removedHeaders(headersConfig(r).GetMutations()); names != nil {
		return names
	}
	slot := r.TypedPerFilterConfig[removalSlot(r)]
	if all := compiled.ReadSlot(slot).Default; len(all) == 0 || all[0].Name != removalFilterName {
		return nil
	}
	return RemovedInSlot(slot)
}

// removalSlot returns the name of the filter slot for a route's header removals. That is the first slot, unless the
// route has no access checks. Such a route uses the last slot, because package restrict takes a configured first slot
// to mean that the route restricts access.
func removalSlot(r *routev3.Route) string {
	if r.TypedPerFilterConfig[envoy.RouteSlot(0)] == nil {
		return envoy.RouteSlot(envoy.RouteSlots)
	}
	return envoy.RouteSlot(0)
}

// PostponeRemovals makes a route remove its forgeable headers only after the given access checks of its listener have
// run. Headers that those checks set are no longer removed.
//
// The compiler puts the removals into envoy.HeadersFilter, which is cheaper than a route slot but runs before the
// listener's checks have finished. PostponeRemovals moves the removals into a route slot.
func PostponeRemovals(r *routev3.Route, listener []Check) error {
	config := headersConfig(r)
	if removedHeaders(config.GetMutations()) == nil {
		return nil
	}
	name := removalSlot(r)
	slot, err := PrependRemoval(r.TypedPerFilterConfig[name], ExceptSetBy(removedHeaders(config.Mutations), listener))
	if err != nil {
		return err
	}
	config.Mutations.RequestMutations = nil
	rest, err := envoy.Any(config)
	if err != nil {
		return err
	}
	if slot != nil {
		r.TypedPerFilterConfig[name] = slot
	}
	r.TypedPerFilterConfig[envoy.HeadersFilter] = rest
	return nil
}

// PrependRemoval returns a copy of a slot's configuration that first removes the named request headers, so that the
// removal needs no slot of its own. slot may be nil.
func PrependRemoval(slot *anypb.Any, names []string) (*anypb.Any, error) {
	if len(names) == 0 {
		return slot, nil
	}
	removal, err := envoy.RemoveInSlot(names)
	if err != nil {
		return nil, err
	}
	first := compiled.ReadSlot(removal).Default[0].TypedConfig
	config := compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{}}
	if slot != nil {
		config.Matcher = compiled.ReadSlot(slot).Matcher
	}
	if config.Matcher == nil {
		return nil, errors.New("the configuration of a filter slot cannot be read")
	}
	if config.Matcher.OnNoMatch == nil {
		config.Matcher.OnNoMatch = &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
			Action: &xdscorev3.TypedExtensionConfig{Name: removalFilterName}}}
	}
	actions := []*xdsmatcherv3.Matcher_OnMatch{config.Matcher.OnNoMatch}
	for _, m := range config.Matcher.GetMatcherList().GetMatchers() {
		actions = append(actions, m.OnMatch)
	}
	for _, a := range actions {
		var run compositev3.ExecuteFilterAction
		filters := slices.Insert(compiled.FiltersOf(a), 0,
			&corev3.TypedExtensionConfig{Name: removalFilterName, TypedConfig: first})
		run.FilterChain = &compositev3.FilterChainConfiguration{TypedConfig: filters}
		if a.GetAction().TypedConfig, err = envoy.Any(&run); err != nil {
			return nil, err
		}
	}
	return envoy.Any(&config)
}
