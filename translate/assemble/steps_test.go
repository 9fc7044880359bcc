// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"bytes"
	"errors"
	"slices"
	"testing"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/record"
)

// undecodable returns a route whose fields have sound boundaries, and whose action cannot be decoded.
func undecodable(t *testing.T) []byte {
	b, err := envoy.Marshal(&routev3.Route{Name: "r", Match: envoy.PrefixPath("/"), Action: &routev3.Route_Route{
		Route: &routev3.RouteAction{ClusterSpecifier: &routev3.RouteAction_Cluster{Cluster: "text"}}}})
	if err != nil {
		t.Fatal(err)
	}
	return bytes.Replace(b, []byte("text"), []byte("\xff\xff\xff\xff"), 1)
}

func want500(t *testing.T, b []byte) {
	t.Helper()
	want := &routev3.Route{Name: "r", Match: envoy.PrefixPath("/"), Action: envoy.DirectResponse(500)}
	if got := compiled.Decode(b); !proto.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Decoding the route would fail, which the test would notice.
func TestAPlainRouteIsNotDecoded(t *testing.T) {
	w := newWorld(t)
	g, k, b := gatewayKey("infra", "gw"), routeKey("a", "r"), serviceKey("a", "s")
	plain := rule(t, k, 0, b, "prefix /")
	plain.Matches[0].Bytes = undecodable(t)
	s := w.state()
	s.Apply(append(w.service(b), w.put(classKey("one"), class("one", ours)),
		w.put(g, gatewayRecord(g, "one", httpListener("http", "", 80))),
		w.put(k, routeRecord(k, []string{"a.example"}, []record.Parent{parentOf(g)}, plain), refsOf(b)...)))

	a := s.routes[k].attachments.to(g)
	m := a.bindings[0].configs[0].members[k]
	if got, stored := m.items[0][0].bytes, m.route.Rules[0].Matches[0].Bytes; &got[0] != &stored[0] {
		t.Errorf("the match is served as %q, and not with the bytes of its record", got)
	}
	if n := testing.AllocsPerRun(100, m.readMatches); n > 0 {
		t.Errorf("reading the facts takes %v allocations", n)
	}
	meeting := s.meetingOf(m.route, m.live.Refs, a)
	notices := slices.Concat(meeting.droppedHeaders(), meeting.limitedSettings(), meeting.serviceNotices(),
		problemsOf(meeting.headersOfPolicies()))
	if err := meeting.matches[0][0].Err; err != nil || len(notices) > 0 {
		t.Errorf("the status has decoded the match: %v, %v", err, notices)
	}
}

func TestAnErrorInAStepAnswers500(t *testing.T) {
	always := func(draft) bool { return true }
	renames := step{always, func(_ draft, r *routev3.Route) (bool, error) {
		r.Name = "changed"
		return true, nil
	}}
	fails := step{always, func(draft, *routev3.Route) (bool, error) { return false, errors.New("injected") }}
	spoils := step{always, func(_ draft, r *routev3.Route) (bool, error) {
		r.Name = "\xff"
		return true, nil
	}}
	sound := bytes.Replace(undecodable(t), []byte("\xff\xff\xff\xff"), []byte("text"), 1)
	for name, c := range map[string]struct {
		route []byte
		steps []step
	}{
		"a step fails between two others": {sound, []step{renames, fails, renames}},
		"the route cannot be decoded":     {undecodable(t), []step{renames}},
		"the result cannot be marshalled": {sound, []step{spoils}},
	} {
		t.Run(name, func(t *testing.T) { want500(t, draft{Match: compiled.Read(c.route)}.run(c.steps...).Bytes) })
	}
}

func TestStepsShareOneDecodedRoute(t *testing.T) {
	seen := map[*routev3.Route]bool{}
	appends := func(text string) step {
		return step{func(draft) bool { return true }, func(_ draft, r *routev3.Route) (bool, error) {
			r.Name, seen[r] = r.Name+text, true
			return true, nil
		}}
	}
	got := draft{Match: compiled.Read(statusRoute("r", 404))}.run(appends("1"), appends("2"))
	if name := got.Route().Name; name != "r12" || len(seen) != 1 {
		t.Errorf("the name is %q after %d decodings", name, len(seen))
	}
}
