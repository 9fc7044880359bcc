package filterkind

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	routerv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/router/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// unanswered returns the fields that a row must set, but does not.
func unanswered(k Kind) (out []string) {
	member, slot := k.Source == RouteFilter, k.Slot == RouteSlot
	// A row needs all fields but these, which depend on its other answers.
	needed := map[string]bool{"EnvoyConfigType": slot, "Headers": slot, "IsSet": member, "Compile": member}
	for field, value := range reflect.ValueOf(k).Fields() {
		if need, listed := needed[field.Name]; value.IsZero() && (need || !listed) {
			out = append(out, field.Name)
		}
	}
	if slot && k.Headers != nil && (k.Headers.HeadersSetBySpec == nil || k.Headers.CheckFromSlot == nil) {
		out = append(out, "Headers")
	}
	return out
}

func TestRowsAnswerEveryQuestion(t *testing.T) {
	for i, k := range table {
		if open := unanswered(k); open != nil {
			t.Errorf("the row of %s does not set %v", k.Name, open)
		}
		if k.Slot != RouteSlot && (k.Headers != nil || k.EnvoyConfigType != nil) {
			t.Errorf("%s takes no route slot, so nothing reads its Headers or EnvoyConfigType", k.Name)
		}
		for _, earlier := range table[:i] {
			if k.EnvoyConfigType != nil && reflect.TypeOf(k.EnvoyConfigType) == reflect.TypeOf(earlier.EnvoyConfigType) {
				t.Errorf("the slots of %s and %s cannot be told apart", k.Name, earlier.Name)
			}
			if k.Source == RouteFilter && earlier.Source == RouteFilter && k.MayRestrict() && !earlier.MayRestrict() {
				t.Errorf("move the row of %s before the row of %s", k.Name, earlier.Name)
			}
		}
	}
	got := unanswered(Kind{Name: "new", Source: RouteFilter, Slot: RouteSlot, Headers: &Headers{}})
	want := []string{"Access", "AllowedRoutes", "AllowedPositions", "EnvoyConfigType", "IsSet", "Compile", "Headers"}
	if !slices.Equal(got, want) {
		t.Errorf("an incomplete row lacks %v, want %v", got, want)
	}
}

// TestTableAgreesWithRouteTypes reads the Go types, which have the experimental filters too. Each filter has a field
// with its name, and a rule and a backendRef have the same type of filter.
func TestTableAgreesWithRouteTypes(t *testing.T) {
	for route, filter := range map[RouteKinds]reflect.Type{HTTPRoute: reflect.TypeFor[gatewayv1.HTTPRouteFilter](),
		GRPCRoute: reflect.TypeFor[gatewayv1.GRPCRouteFilter]()} {
		var want []string
		for field := range filter.Fields() {
			if field.Name != "Type" && field.Name != "ExtensionRef" {
				want = append(want, field.Name)
			}
		}
		slices.Sort(want)
		for _, place := range []Positions{Rule, BackendRef} {
			var got []string
			for _, k := range table {
				if k.Source == GatewayAPI && k.CheckAllowed(route, place) == nil {
					got = append(got, k.Name)
				}
			}
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Errorf("%s has %v, but in place %d the table allows %v", filter, want, place, got)
			}
		}
	}
}

func TestEveryMemberOfRouteFilterHasARow(t *testing.T) {
	for field := range reflect.TypeFor[v1alpha1.RouteFilterSpec]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		s := Spec{HTTPRouteFilter: extensionRef(v1alpha1.KindRouteFilter)}
		if err := json.Unmarshal([]byte(`{"`+name+`": {}}`), &s.RouteFilter); err != nil {
			t.Fatal(err)
		}
		if got := s.Kind().Name; got != name {
			t.Errorf("%s has the row %q: give it its own", name, got)
		}
	}
}

func extensionRef(kind gatewayv1.Kind) *gatewayv1.HTTPRouteFilter {
	return &gatewayv1.HTTPRouteFilter{Type: gatewayv1.HTTPRouteFilterExtensionRef,
		ExtensionRef: &gatewayv1.LocalObjectReference{Group: v1alpha1.Group, Kind: kind, Name: "f"}}
}

func TestUnknownFiltersFailClosed(t *testing.T) {
	slot, err := envoy.InSlot(&routerv3.Router{})
	if err != nil {
		t.Fatal(err)
	}
	own := extensionRef(v1alpha1.KindRouteFilter)
	for name, k := range map[string]Kind{
		"a new type":             Spec{HTTPRouteFilter: &gatewayv1.HTTPRouteFilter{Type: "New"}}.Kind(),
		"a member as a type":     Spec{HTTPRouteFilter: &gatewayv1.HTTPRouteFilter{Type: "cors"}}.Kind(),
		"another kind of object": Spec{HTTPRouteFilter: extensionRef("Other")}.Kind(),
		"a missing RouteFilter":  Spec{HTTPRouteFilter: own}.Kind(),
		"a new member":           Spec{own, &v1alpha1.RouteFilterSpec{}}.Kind(),
		"a new filter in a slot": KindInSlot(slot),
	} {
		if k.Known() || !k.MayRestrict() || k.CheckAllowed(HTTPRoute, Rule) == nil {
			t.Errorf("%s has the row %+v", name, k)
		}
	}
	if c := CheckInSlot(slot); c.SetsAnyHeader || c.Sets != nil {
		t.Errorf("an unknown filter vouches for headers: %+v", c)
	}
}
