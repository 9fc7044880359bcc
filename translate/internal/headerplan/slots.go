package headerplan

import (
	"slices"

	xdscorev3 "github.com/cncf/xds/go/xds/core/v3"
	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file reads checks from the configuration of Envoy's slots, and writes removals into it.

// removalName names the filter that RemoveFirst adds.
const removalName = "forged"

// filtersOf returns the filters that a slot runs for requests without a case of their own.
func filtersOf(slot *anypb.Any) []*corev3.TypedExtensionConfig {
	var config compositev3.CompositePerRoute
	var action compositev3.ExecuteFilterAction
	if slot.UnmarshalTo(&config) != nil ||
		config.Matcher.GetOnNoMatch().GetAction().GetTypedConfig().UnmarshalTo(&action) != nil {
		return nil
	}
	return action.GetFilterChain().GetTypedConfig()
}

// Unpack reads the first filter of a slot that has the type of into, and reports whether there is one.
func Unpack(slot *anypb.Any, into proto.Message) bool {
	return slices.ContainsFunc(filtersOf(slot),
		func(f *corev3.TypedExtensionConfig) bool { return f.TypedConfig.UnmarshalTo(into) == nil })
}

// OfAuthorization returns the check of a result of envoy.Authorize.
func OfAuthorization(slot *anypb.Any) Check {
	out := Check{Name: "an ExternalAuth filter", Optional: true}
	for _, f := range filtersOf(slot) {
		var ask authzv3.ExtAuthz
		if f.TypedConfig.UnmarshalTo(&ask) != nil {
			continue
		}
		for _, p := range ask.GetAllowedHeaders().GetPatterns() {
			out.Reads = append(out.Reads, record.HeaderRead{Field: FieldServer, Header: p.GetExact()})
		}
		out.Opaque = ask.GetGrpcService() != nil
		for _, p := range ask.GetHttpService().GetAuthorizationResponse().GetAllowedUpstreamHeaders().GetPatterns() {
			if p.GetExact() == "" {
				out.Opaque = true
			} else {
				out.Sets = append(out.Sets, p.GetExact())
			}
		}
	}
	return out
}

// Identify returns a text that differs for slots with other checks, but not with other removals before them.
func Identify(slot *anypb.Any) (out string) {
	for _, f := range filtersOf(slot) {
		if f.Name != removalName {
			out += string(f.TypedConfig.GetValue())
		}
	}
	return out
}

func removedBy(all *headermutationv3.Mutations) (out []string) {
	for _, m := range all.GetRequestMutations() {
		if m.GetRemove() != "" {
			out = append(out, m.GetRemove())
		}
	}
	return out
}

// RemovedInSlot returns the headers that a result of envoy.RemoveInSlot or RemoveFirst begins by removing.
func RemovedInSlot(slot *anypb.Any) []string {
	var removal headermutationv3.HeaderMutation
	if all := filtersOf(slot); len(all) == 0 || len(all) > 1 && all[0].Name != removalName ||
		all[0].TypedConfig.UnmarshalTo(&removal) != nil {
		return nil
	}
	return removedBy(removal.Mutations)
}

// RemovedInRoute returns the headers that a route removes before its checks, also after Postpone.
func RemovedInRoute(r *routev3.Route) []string {
	var config headermutationv3.HeaderMutationPerRoute
	if r.TypedPerFilterConfig[envoy.HeadersFilter].UnmarshalTo(&config) == nil && removedBy(config.Mutations) != nil {
		return removedBy(config.Mutations)
	}
	slot := r.TypedPerFilterConfig[removalSlot(r)]
	if all := filtersOf(slot); len(all) == 0 || all[0].Name != removalName {
		return nil
	}
	return RemovedInSlot(slot)
}

// removalSlot returns the slot for the removals of a route. Without checks it is the last, because a route counts as
// restricted if it has the first.
func removalSlot(r *routev3.Route) string {
	if r.TypedPerFilterConfig[envoy.RouteSlot(0)] == nil {
		return envoy.RouteSlot(envoy.RouteSlots)
	}
	return envoy.RouteSlot(0)
}

// Postpone moves the removals of a route behind the checks of its listener, and spares what these set. A compiled route
// has them in envoy.HeadersFilter, which is cheaper, but runs among the slots of the listener.
func Postpone(r *routev3.Route, listener []Check) error {
	var config headermutationv3.HeaderMutationPerRoute
	if r.TypedPerFilterConfig[envoy.HeadersFilter].UnmarshalTo(&config) != nil || removedBy(config.Mutations) == nil {
		return nil
	}
	name := removalSlot(r)
	slot, err := RemoveFirst(r.TypedPerFilterConfig[name], Spare(removedBy(config.Mutations), listener))
	if err != nil {
		return err
	}
	config.Mutations.RequestMutations = nil
	rest, err := envoy.Any(&config)
	if err != nil {
		return err
	}
	if slot != nil {
		r.TypedPerFilterConfig[name] = slot
	}
	r.TypedPerFilterConfig[envoy.HeadersFilter] = rest
	return nil
}

// RemoveFirst returns the configuration of a slot, which may be nil, so that it begins by removing request headers. The
// removal thus takes no slot of its own.
func RemoveFirst(slot *anypb.Any, names []string) (*anypb.Any, error) {
	if len(names) == 0 {
		return slot, nil
	}
	removal, err := envoy.RemoveInSlot(names)
	if err != nil {
		return nil, err
	}
	first := filtersOf(removal)[0].TypedConfig
	config := compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{}}
	if slot != nil {
		if err := slot.UnmarshalTo(&config); err != nil {
			return nil, err
		}
	}
	if config.Matcher.OnNoMatch == nil {
		config.Matcher.OnNoMatch = &xdsmatcherv3.Matcher_OnMatch{OnMatch: &xdsmatcherv3.Matcher_OnMatch_Action{
			Action: &xdscorev3.TypedExtensionConfig{Name: removalName}}}
	}
	actions := []*xdsmatcherv3.Matcher_OnMatch{config.Matcher.OnNoMatch}
	for _, m := range config.Matcher.GetMatcherList().GetMatchers() {
		actions = append(actions, m.OnMatch)
	}
	for _, a := range actions {
		var run compositev3.ExecuteFilterAction
		_ = a.GetAction().TypedConfig.UnmarshalTo(&run) // Any other action has no filters.
		filters := slices.Insert(run.GetFilterChain().GetTypedConfig(), 0,
			&corev3.TypedExtensionConfig{Name: removalName, TypedConfig: first})
		run.FilterChain = &compositev3.FilterChainConfiguration{TypedConfig: filters}
		if a.GetAction().TypedConfig, err = envoy.Any(&run); err != nil {
			return nil, err
		}
	}
	return envoy.Any(&config)
}
