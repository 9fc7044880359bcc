// SPDX-License-Identifier: Apache-2.0

package httpfilter

import (
	"math/rand/v2"
	"slices"
	"testing"

	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
)

func TestTheOrderOfAddingMakesNoDifference(t *testing.T) {
	var want []string
	for _, f := range Table {
		want = append(want, f.Name)
	}
	r := rand.New(rand.NewPCG(1, 1))
	for range 50 {
		m, order := &hcmv3.HttpConnectionManager{}, r.Perm(int(HidesQueries)+1)
		for _, when := range order {
			Add(m, Condition(when), nil)
		}
		var got []string
		for _, f := range m.HttpFilters {
			got = append(got, f.Name)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the conditions %v give the filters %q", order, got)
		}
	}
}

func TestAFilterPrecedesUnknownOnes(t *testing.T) {
	m := &hcmv3.HttpConnectionManager{HttpFilters: []*hcmv3.HttpFilter{{Name: "of another program"}}}
	if f := Insert(m, Picker, nil); m.HttpFilters[0] != f {
		t.Errorf("the filters are %v", m.HttpFilters)
	}
}

// A request that changed its route after the checks of a route would never meet the checks of its final route.
func TestNoFilterChangesTheRouteAfterItsChecks(t *testing.T) {
	first := slices.IndexFunc(Table, func(f Filter) bool { return f.Has(OfRoutes | Checks) })
	for _, f := range Table[first:] {
		if f.Has(ChangesRoute) {
			t.Errorf("%s follows %s", f.Name, Table[first].Name)
		}
	}
}

// Package compiled keeps a set of filters in 64 bits, one of which stands for unknown filters.
func TestTheTableHasFewDistinctRows(t *testing.T) {
	if len(positions) != len(Table) || len(Table) > 63 {
		t.Errorf("the table has %d rows with %d names", len(Table), len(positions))
	}
}
