// SPDX-License-Identifier: Apache-2.0

package compiled_test

import (
	"maps"
	"slices"
	"strings"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func read(r *routev3.Route) *compiled.Match { return new(compiled.Read(must(proto.Marshal(r)))) }

func forwarding(a *routev3.RouteAction) *routev3.Route {
	return &routev3.Route{Action: &routev3.Route_Route{Route: a}}
}

func withBackendFilter(name string, config *anypb.Any) *routev3.Route {
	b := envoy.Weighted("b", 1)
	b.TypedPerFilterConfig = map[string]*anypb.Any{name: config}
	return forwarding(envoy.Forward([]*routev3.WeightedCluster_ClusterWeight{envoy.Weighted("a", 1), b}, 0))
}

func inSlot(config *anypb.Any) *routev3.Route {
	return &routev3.Route{TypedPerFilterConfig: map[string]*anypb.Any{envoy.RouteSlot(0): config}}
}

func TestRead(t *testing.T) {
	for want, route := range map[string]*routev3.Route{
		"":          {Name: envoy.CORSFilter + envoy.RouteSlot(0), Match: envoy.PrefixPath("/" + envoy.CORSFilter)},
		"redirects": {Action: &routev3.Route_Redirect{Redirect: &routev3.RedirectAction{}}},
		"responds":  {Action: envoy.DirectResponse(200)},
		"rewrites":  forwarding(&routev3.RouteAction{RegexRewrite: &matcherv3.RegexMatchAndSubstitute{}}),
		"headers":   {RequestHeadersToRemove: []string{"a"}},
		"cors headers": {RequestHeadersToAdd: []*corev3.HeaderValueOption{{}},
			TypedPerFilterConfig: map[string]*anypb.Any{envoy.CORSFilter: {}}},
		"checks":          inSlot(&anypb.Any{}),
		"checks weighted": withBackendFilter(envoy.RouteSlot(0), &anypb.Any{}),
		"cors weighted":   withBackendFilter(envoy.CORSFilter, &anypb.Any{}),
		"weighted":        withBackendFilter("unknown", &anypb.Any{}),
	} {
		m := read(route)
		facts := map[string]bool{"redirects": m.Redirects, "responds": m.ResponseSize > 0, "rewrites": m.Rewrites,
			"headers": m.ChangesHeaders, "checks": m.HasChecks, "weighted": m.Weighted,
			"cors": m.Configures(envoy.CORSFilter), "invalid": m.Err != nil}
		maps.DeleteFunc(facts, func(_ string, holds bool) bool { return !holds })
		if got := strings.Join(slices.Sorted(maps.Keys(facts)), " "); got != want {
			t.Errorf("%v: got %q, want %q", route, got, want)
		}
		if n := testing.AllocsPerRun(10, func() { compiled.Read(m.Bytes) }); n > 0 {
			t.Errorf("%v: %v allocations", route, n)
		}
	}
}

func TestBytesThatAreNoMessageHaveNoAnswer(t *testing.T) {
	m := compiled.Read([]byte{0x0a, 0xff, 0x01})
	if m.Err == nil || m.Route() == nil || m.Answer500() != nil {
		t.Errorf("the error is %v, and the answer %x", m.Err, m.Answer500())
	}
}

func TestMethods(t *testing.T) {
	is := func(method string, anyCase bool) *rbacv3.Principal {
		h := envoy.MethodIs(method)
		h.GetStringMatch().IgnoreCase = anyCase
		return &rbacv3.Principal{Identifier: &rbacv3.Principal_Header{Header: h}}
	}
	nested := &rbacv3.Principal{Identifier: &rbacv3.Principal_NotId{NotId: &rbacv3.Principal{
		Identifier: &rbacv3.Principal_OrIds{OrIds: &rbacv3.Principal_Set{
			Ids: []*rbacv3.Principal{is("PUT", false), is("DELETE", true)}}}}}}
	route := inSlot(must(envoy.InSlot(&httprbacv3.RBAC{Rules: &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{"p": {
		Principals:  []*rbacv3.Principal{nested},
		Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}}}}}})))
	route.Match = &routev3.RouteMatch{Headers: []*routev3.HeaderMatcher{envoy.MethodIs("POST")}}
	route.Action = &routev3.Route_Route{Route: &routev3.RouteAction{RetryPolicy: envoy.RetryUnanswered}}
	route.Name = string(must(proto.Marshal(envoy.MethodIs("TRACE"))))
	var got []string
	for i, name := range compiled.Methods {
		if read(route).Methods()&(1<<i) != 0 {
			got = append(got, name)
		}
	}
	if want := []string{"GET", "POST", "PUT"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAuthorizationServers(t *testing.T) {
	for kind := range 8 {
		a := envoy.Authorization{Cluster: "auth/8080", Authority: "auth", GRPC: kind&1 != 0, Relayed: kind&2 != 0,
			MaxBody: uint32(kind & 4)}
		config := must(envoy.Authorize(a))
		for _, m := range []*compiled.Match{read(inSlot(config)), read(withBackendFilter(envoy.RouteSlot(0), config))} {
			if !m.Asks("auth/8080") || m.Asks("auth/80") {
				t.Errorf("%+v: it asks its server: %v, and another: %v", a, m.Asks("auth/8080"), m.Asks("auth/80"))
			}
			for _, got := range []bool{m.ForwardsBody(), envoy.ForwardsBody(m.Bytes),
				envoy.ForwardsBody(must(proto.Marshal(config)))} {
				if got != (a.MaxBody > 0) {
					t.Errorf("%+v: it forwards the body: %v", a, got)
				}
			}
		}
	}
}
