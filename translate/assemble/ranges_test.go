package assemble

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// sharedTLSPort returns a State whose Gateway passes TLS through for all namespaces.
func sharedTLSPort(w *world, level int) *State {
	k := gatewayKey("infra", "gw")
	g := gatewayRecord(k, "one", passthrough("tls", ""))
	g.Level = level
	s := w.state()
	s.Apply(append(w.service(serviceKey("a", "s1")), w.put(classKey("one"), class("one", ours)), w.put(k, g)))
	return s
}

// listedRoute writes a TLSRoute that allows some single addresses.
func listedRoute(w *world, namespace string, number, hosts, addresses int) Change {
	k, backend := routeKey(namespace, ""), serviceKey("a", "s1")
	k.Name = fmt.Sprint("TLSRoute/r", number)
	route := routeRecord(k, nil, []record.Parent{parentOf(gatewayKey("infra", "gw"))},
		record.Rule{Stream: []record.Share{{Weight: 1, Backend: &backend}}})
	route.Object.Kind, route.Created = "TLSRoute", epoch.Add(time.Duration(number)*time.Second)
	for i := range hosts {
		route.Hostnames = append(route.Hostnames, fmt.Sprintf("h%d.r%d.%s.org", i, number, namespace))
	}
	list := &record.Addresses{}
	for i := range addresses {
		list.Allow = append(list.Allow, netip.PrefixFrom(netip.AddrFrom4([4]byte{byte(i), 1, 2, 3}), 32))
	}
	route.Policies = []record.Attached{{Rules: []int{0}, Guard: &record.Guard{Addresses: list},
		Policy: record.Object{Kind: record.AccessPolicy, Namespace: namespace, Name: "list"}}}
	return w.put(k, route, refsOf(backend)...)
}

// refusedRanges returns the number of ranges in the port's listener by server name, and its weight for the pacing.
func refusedRanges(t *testing.T, s *State) (byName map[string]int, weight int) {
	r, _ := s.Resource("c/infra/gw", resource.Listener, "c/infra/gw/443")
	var l listenerv3.Listener
	if err := proto.Unmarshal(slices.Concat(r.Bytes...), &l); err != nil {
		t.Fatal(err)
	}
	byName = map[string]int{}
	for _, c := range l.FilterChains {
		byName[strings.Join(c.GetFilterChainMatch().GetServerNames(), "")] +=
			len(c.GetFilterChainMatch().GetSourcePrefixRanges())
	}
	return byName, r.Chains
}

func TestLongAddressListsCloseOnlyTheirNamespace(t *testing.T) {
	const everything = 4 // the halves of both families
	for _, level := range []int{0, format.SharedPorts} {
		w := newWorld(t)
		s := sharedTLSPort(w, level)
		routes := []Change{listedRoute(w, "a", 0, 1, 256), listedRoute(w, "a", 1, 1, 256), listedRoute(w, "a", 2, 1, 9),
			listedRoute(w, "b", 3, 1, 256), listedRoute(w, "infra", 4, 2, 256)}
		s.Apply(routes)
		ranges, weight := refusedRanges(t, s)
		for i, c := range routes {
			status, _ := s.RouteStatus(c.Key)
			n, closed := ranges[fmt.Sprintf("h0.r%d.%s.org", i, c.Key.Namespace)], i == 1 && level > 0
			if (n == everything) != closed || (status.Parents[0].Closed != "") != closed ||
				s.ExceedsRanges(c.Key) != (i == 1) {
				t.Errorf("level %d: route %d refuses %d ranges, and says %q", level, i, n, status.Parents[0].Closed)
			}
		}
		if weight < 4*256 {
			t.Errorf("level %d: the listener counts as %d chains", level, weight)
		}
	}
}

// TestRangesStayWithinTheBudget edits routes at random, and compares the State with one that was given all at once.
func TestRangesStayWithinTheBudget(t *testing.T) {
	r, w := rand.New(rand.NewPCG(1, 1)), newWorld(t)
	s := sharedTLSPort(w, format.SharedPorts)
	before := allStatuses(s)
	for range 40 {
		c := listedRoute(w, "a", r.IntN(5), 1+r.IntN(3), pick(r, 0, 10, 100, 200))
		if r.IntN(4) == 0 {
			c = w.remove(c.Key)
		}
		d, after := s.Apply([]Change{c}), allStatuses(s)
		told(t, before, after, d.Status)
		full := w.state()
		full.Apply(w.all())
		sameState(t, s, full)
		ranges, _ := refusedRanges(t, s)
		total := 0
		for _, n := range ranges {
			total += n
		}
		before = after
		if total > maxRangesPerBudget {
			t.Fatalf("one namespace has %d ranges", total)
		}
	}
}
