package shard

import "testing"

func TestGuard(t *testing.T) {
	g := Guard{Share: 0.5, Min: 10}
	for name, c := range map[string]struct {
		n    census
		held bool
	}{
		"an emptied cluster with one route":            {census{classes: count{1, 1}, routes: count{1, 1}}, true},
		"classes gone, routes still there":             {census{classes: count{2, 2}, routes: count{100, 0}}, true},
		"one class of two gone":                        {census{classes: count{2, 1}, routes: count{100, 3}}, false},
		"two routes of three deleted on a laptop":      {census{classes: count{1, 0}, routes: count{3, 2}}, false},
		"one small shard lost all, the others nothing": {census{classes: count{1, 0}, routes: count{100, 8}}, false},
		"most routes gone everywhere":                  {census{classes: count{1, 0}, routes: count{100, 51}}, true},
		"half of the routes":                           {census{classes: count{1, 0}, routes: count{100, 50}}, false},
		"a store without classes":                      {census{classes: count{0, 0}, routes: count{3, 3}}, false},
		"two Gateways of three":                        {census{gateways: count{3, 2}}, true},
		"the only policy":                              {census{policies: count{1, 1}}, false},
		"two policies of three":                        {census{policies: count{3, 2}}, true},
	} {
		if why := g.holdReason(c.n); (why != "") != c.held {
			t.Errorf("%s: held %v: %q", name, !c.held, why)
		}
	}
	if why := (Guard{}).holdReason(census{classes: count{1, 1}, routes: count{100, 100}}); why != "" {
		t.Errorf("no guard holds: %s", why)
	}
}
