package assemble

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// demanding draws routes that strain the budgets of their namespaces, with policies that need each other's headers.
type demanding struct {
	*world
	r *rand.Rand
}

func (d demanding) policy(namespace string) record.Attached {
	a := accessPolicy(namespace, "p", 1)
	a.Guard.Steps = 1
	a.Guard.Headers = pick(d.r, &record.GuardHeaders{Reads: []record.HeaderRead{{Field: "rules", Header: "x-a"}}},
		&record.GuardHeaders{Removes: []string{"x-a"}}, &record.GuardHeaders{Sets: []string{"x-a"}})
	return a
}

func (d demanding) gateway() Change {
	k := gatewayKey("infra", "gw")
	g := gatewayRecord(k, "one", httpListener("http", "", 80))
	g.Level = pick(d.r, format.RequestBudgets-1, format.Newest, format.Newest)
	g.Policies = []record.Attached{d.policy("infra")}[d.r.IntN(2):]
	return d.update(k, g)
}

func (d demanding) route(k record.Key) Change {
	backend := serviceKey("a", "s1")
	var matches []string
	for i := range pick(d.r, 1, 1, 100, 140, 260) {
		matches = append(matches, fmt.Sprint("regex /.*", i))
	}
	route := routeRecord(k, []string{"a.example", "b.example", "c.example"}[d.r.IntN(3):],
		[]record.Parent{parentOf(gatewayKey("infra", "gw"))}, rule(d.t, k, 0, backend, matches...))
	route.Created = epoch.Add(time.Duration(d.r.IntN(3)) * time.Second)
	if d.r.IntN(3) > 0 {
		route.Policies = []record.Attached{d.policy(k.Namespace)}
		route.Access = route.Policies[0].Guard.Digest
		slot, err := proto.Marshal(&routev3.Route{TypedPerFilterConfig: map[string]*anypb.Any{envoy.RouteSlot(0): {}}})
		if err != nil {
			d.t.Fatal(err)
		}
		for i, m := range route.Rules[0].Matches {
			route.Rules[0].Matches[i].Bytes = slices.Concat(m.Bytes, slot)
		}
	}
	return d.update(k, route, refsOf(backend)...)
}

func (d demanding) edit() Change {
	k := routeKey(pick(d.r, "a", "a", "b"), pick(d.r, "r1", "r2", "r3"))
	switch d.r.IntN(6) {
	case 0:
		return d.gateway()
	case 1:
		return d.remove(k)
	}
	return d.route(k)
}

// TestBudgetsAndHeadersFollowChanges compares a State after random edits with one that was given all records at once.
func TestBudgetsAndHeadersFollowChanges(t *testing.T) {
	t.Parallel()
	seen := map[string]int{"scans": 0, "too many copies": 0, "never reaches": 0, "takes precedence": 0}
	for seed := range uint64(8) {
		d := demanding{newWorld(t), rand.New(rand.NewPCG(seed, 0))}
		d.put(classKey("one"), class("one", ours))
		d.service(serviceKey("a", "s1"))
		d.gateway()
		for _, namespace := range []string{"a", "b"} {
			a := accessPolicy(namespace, "p", 1)
			d.put(a.Key("c"), record.Policy{Object: a.Policy})
		}
		s := d.state()
		s.Apply(d.all())
		for step := range 16 {
			before := allStatuses(s)
			announced := s.Apply([]Change{d.edit()}).Status
			after := allStatuses(s)
			told(t, before, after, announced)
			if step%4 == 3 {
				full := d.state()
				full.Apply(shuffled(d.r, d.all()))
				sameState(t, s, full)
				sound(t, s)
			}
			if t.Failed() {
				t.Fatalf("seed %d, step %d", seed, step)
			}
			for text := range seen {
				seen[text] += strings.Count(fmt.Sprint(after), text)
			}
		}
	}
	for text, n := range seen {
		if n == 0 {
			t.Errorf("no status says %q", text)
		}
	}
}
