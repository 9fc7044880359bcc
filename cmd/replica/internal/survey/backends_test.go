// SPDX-License-Identifier: Apache-2.0

package survey

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/record"
)

func toShop(port string) string { return "backendRefs: [{name: shop, port: " + port + "}]" }

// rounds runs enough rounds for all events, and returns them sorted.
func (w *world) rounds(a *eventSender, box *mailbox) []string {
	box.events = nil
	for range 5 {
		w.sendEvents(a)
	}
	return slices.Sorted(slices.Values(box.events))
}

func TestEachUseOfAServiceGetsAnEvent(t *testing.T) {
	w, box, a := newWorld(t), &mailbox{}, &eventSender{}
	w.WritesAnyCluster, w.WrittenCluster = func() bool { return true }, func(string) member.Source { return box }
	ports := route("a", "a.example", toShop("80")) + route("b", "b.example", toShop("81"))
	pods := strings.Replace(service("shop", true), "[{name: a, port: 80}]",
		"[{name: a, port: 80}, {name: b, port: 81}]", 1)
	for _, step := range []struct {
		manifests string
		want      []string
	}{
		{ports + service("shop", false), []string{"HTTPRoute a NoEndpoints", "HTTPRoute b NoEndpoints"}},
		{ports + pods, []string{"HTTPRoute a Resolved", "HTTPRoute b Resolved"}},
		{idleAuth + policy("AccessPolicy", "x", "Gateway/gw", askAuth) + route("login", "l.example", toAuth),
			[]string{"Gateway gw NoEndpoints", "HTTPRoute login NoEndpoints"}},
	} {
		w.put("a", step.manifests)
		if got := w.rounds(a, box); !slices.Equal(got, step.want) {
			t.Errorf("events %q, want %q", got, step.want)
		}
	}
}

func TestAWriterThatTakesOverAClusterSendsAllItsEvents(t *testing.T) {
	const n = maxEventsPerRound + maxEventsPerRound/2
	p, box := newPodless(t, n), &mailbox{}
	p.WrittenCluster = func(string) member.Source { return nil }
	p.rounds(&p.events, box)
	p.WrittenCluster = func(string) member.Source { return box }
	if got := p.rounds(&p.events, box); len(slices.Compact(got)) != n || len(box.events) != n {
		t.Errorf("%d events, want %d different ones", len(box.events), n)
	}
}

func TestFindingsFollowATracingCollector(t *testing.T) {
	w := newWorld(t)
	both := service("shop", false) +
		object(v1, "GRPCRoute", "g", "parentRefs: [{name: wg}], rules: [{"+toShop("80")+"}]")
	for _, policy := range []string{"", tracedBy("shop"), ""} {
		w.put("a", both, policy)
		w.overview()
		if found := len(w.backends.findings) == 1; found != (policy != "") {
			t.Errorf("with the policy %q, the Service has a finding = %v", policy, found)
		}
	}
}

func TestFindingsAboutBackendsReadNoStore(t *testing.T) {
	w := newWorld(t)
	w.Record = func(k record.Key) (*store.Record, error) {
		t.Errorf("%v is read", k)
		return nil, errors.New("the disk fails")
	}
	w.put("a", service("shop", false), service("cart", true),
		route("idle", "i.example", "backendRefs: [{name: shop, port: 80, weight: 0}, {name: cart, port: 80}]"))
	w.expect("with the weight 0")
}

func TestRecoveredBackendsLeaveNothingBehind(t *testing.T) {
	w := newWorld(t)
	routes := route("a", "a.example", toShop("80")) + route("b", "b.example", toAuth)
	for left, services := range slices.Backward([]string{service("shop", true) + service("auth", true),
		service("shop", false) + service("auth", true), service("shop", false) + service("auth", false)}) {
		w.put("a", routes, services)
		w.overview()
		if b := w.backends; len(b.backendsByRoute) != left || len(b.eventFindings) != left {
			t.Errorf("%d empty backends keep %+v", left, b)
		}
	}
}
