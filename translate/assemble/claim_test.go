package assemble

import (
	"slices"
	"strings"
	"testing"
	"time"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

func TestClaims(t *testing.T) {
	claim := func(m *routev3.RouteMatch) compiled.Claim {
		b, err := envoy.Marshal(&routev3.Route{Name: "any", Match: m, Action: envoy.DirectResponse(200)})
		if err != nil {
			t.Fatal(err)
		}
		return new(compiled.Read(b)).Claim()
	}
	header := func(name string) *routev3.HeaderMatcher {
		present := &routev3.HeaderMatcher_PresentMatch{PresentMatch: true}
		return &routev3.HeaderMatcher{Name: name, HeaderMatchSpecifier: present}
	}
	ab, ba, c := envoy.PrefixPath("/x"), envoy.PrefixPath("/x"), envoy.PrefixPath("/x")
	ab.Headers = []*routev3.HeaderMatcher{header("a"), header("b")}
	ba.Headers = []*routev3.HeaderMatcher{header("b"), header("a")}
	c.Headers = []*routev3.HeaderMatcher{header("a"), header("c")}
	if claim(ab) != claim(ba) || claim(ab) == claim(c) {
		t.Error("the order of headers makes a difference, or their names make none")
	}
	part := envoy.PrefixPath("/x")
	part.RuntimeFraction = envoy.PerMillion(1)
	if got, whole := claim(part), claim(envoy.PrefixPath("/x")); !got.Part || whole.Part || got.Sum != whole.Sum {
		t.Errorf("a share of the requests: %+v, all of them: %+v", got, whole)
	}
}

// TestOverruledRouteNamesTheOther: a route whose requests go to an older route must report that in its status, from
// when the older route appears until it disappears.
func TestOverruledRouteNamesTheOther(t *testing.T) {
	w := newWorld(t)
	g, b := gatewayKey("infra", "gw"), serviceKey("a", "s")
	s := New(testConfig)
	changes := append(w.service(b), w.put(classKey("one"), class("one", ours)),
		w.put(g, gatewayRecord(g, "one", httpListener("http", "", 80))))
	older, younger := routeKey("b", "older"), routeKey("a", "younger")
	route := func(created int, path string) Change {
		k := younger
		if created == 0 {
			k = older
		}
		r := routeRecord(k, []string{"www.example.com"}, []record.Parent{parentOf(g)}, rule(t, k, 0, b, "prefix "+path))
		r.Created = epoch.Add(time.Duration(created) * time.Hour)
		return w.put(k, r, refsOf(b)...)
	}
	s.Apply(append(changes, route(1, "/")))
	for _, step := range []struct {
		change Change
		loses  bool
	}{{route(0, "/"), true}, {route(0, "/other"), false}, {route(0, "/"), true}, {w.remove(older), false}} {
		told := slices.Contains(s.Apply([]Change{step.change}).Status, younger)
		status, _ := s.RouteStatus(younger)
		p := status.Parents[0]
		if names := strings.Contains(p.Overruled, "HTTPRoute b/older at"); !told || names != step.loses ||
			p.Attached == step.loses {
			t.Errorf("loses: %t, told: %t, says: %q, attached: %t", step.loses, told, p.Overruled, p.Attached)
		}
	}
}
