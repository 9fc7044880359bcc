package serving

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

const testFleet = replicatest.Cluster + "/default/gw"

// takeAll applies the next n events as if all had been waiting.
func takeAll(t *testing.T, p *Pipeline, n int) {
	t.Helper()
	var events []store.Event
	for len(events) < n {
		events = append(events, p.takeQueuedEvents(<-p.events)...)
	}
	if err := p.serveEvents(events...); err != nil {
		t.Fatal(err)
	}
}

// TestWaitingEventsAreOneStep: 5 or 50 entries are assembled once, with the result of applying them one by one.
func TestWaitingEventsAreOneStep(t *testing.T) {
	for _, n := range []int{5, 50} {
		c := replicatest.NewCommitted(t)
		merged, single, steps := newPipeline(t, c), newPipeline(t, c), 0
		merged.markStatusStale = func([]record.Key) { steps++ }
		for i := range n {
			c.Put(replicatest.GatewayWith("80", fmt.Sprint(8000+i)))
			take(t, single)
		}
		takeAll(t, merged, n)
		same := slices.EqualFunc(merged.state.Resources(testFleet), single.state.Resources(testFleet),
			func(a, b resource.Resource) bool { return a.Name == b.Name && a.Version == b.Version })
		if steps != 1 || !same || merged.ServedIndex() != c.DB.Applied() ||
			merged.lastChangeIndex[testFleet] != c.DB.Applied() {
			t.Errorf("%d entries: %d steps up to %d, fleets %v, same resources: %t", n, steps, merged.ServedIndex(),
				merged.lastChangeIndex, same)
		}
	}
}

func TestEventsThatEndAStep(t *testing.T) {
	global := store.Key{Kind: record.KindGlobal}
	endpoints := func(name string) store.Event {
		return store.Event{Put: &store.PutCommand{Ops: []store.Op{{Key: store.Key{Kind: record.KindEndpoints, Name: name}}}}}
	}
	for name, c := range map[string]struct {
		events []store.Event
		want   int
	}{
		"none":                     {[]store.Event{{}, endpoints("a"), endpoints("b")}, 3},
		"a snapshot":               {[]store.Event{{Reset: true}, {}}, 1},
		"a snapshot that follows":  {[]store.Event{{}, {}, {Reset: true}}, 2},
		"a complete cluster":       {[]store.Event{{}, {Completed: "c"}, {}}, 2},
		"a removed cluster":        {[]store.Event{{}, {Removed: "c"}, {}}, 2},
		"another table":            {[]store.Event{{}, {TableMoved: true}, {}}, 2},
		"the same endpoints again": {[]store.Event{endpoints("a"), {}, endpoints("a")}, 2},
		"a global policy":          {[]store.Event{{Changes: []store.Change{{Key: global}}}, {}}, 1},
		"many changes":             {[]store.Event{{}, {Changes: make([]store.Change, maxStepChanges)}, {}}, 2},
	} {
		if got := batchLength(c.events); got != c.want {
			t.Errorf("%s: %d events are applied together, want %d", name, got, c.want)
		}
	}
}

// reporting returns a pipeline whose server sends the reports of its proxies to a channel.
func reporting(t *testing.T, c *replicatest.Store) (*Pipeline, <-chan xds.Report) {
	p, reports := newPipeline(t, c), make(chan xds.Report, 100)
	p.server = xds.New(xds.Config{Report: func(r xds.Report) { reports <- r },
		Identify: replicatest.Identify})
	return p, reports
}

// tcpGateway has no route configurations, so a proxy that asks only for listeners has everything.
func tcpGateway(ports ...string) string {
	return strings.ReplaceAll(replicatest.GatewayWith(ports...), "protocol: HTTP", "protocol: TCP") + `---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: db, namespace: default}
spec:
  parentRefs: [{name: gw}]
  rules: [{backendRefs: [{name: db, port: 80}]}]
`
}

// TestStepIsNotAckedInPart: until a proxy has answered a step, it has none of the step's entries.
func TestStepIsNotAckedInPart(t *testing.T) {
	c := replicatest.NewCommitted(t)
	p, reports := reporting(t, c)
	c.Put(tcpGateway("8080"))
	take(t, p)
	before, next := c.DB.Applied(), replicatest.WatchListeners(t, p.server)
	next()
	for (<-reports).Acked != before {
	}
	for _, port := range []string{"8081", "8082", "8083"} {
		c.Put(tcpGateway("8080", port))
	}
	takeAll(t, p, 3)
	if r := <-reports; r.Acked != before {
		t.Errorf("without an answer, the proxy has %d after %d", r.Acked, before)
	}
	next()
	for (<-reports).Acked != c.DB.Applied() {
	}
}

// TestProxiesReachTheIndexOfTheLeader: the leader has merged the last change of a fleet with an entry that does not
// concern it, and a follower has not.
func TestProxiesReachTheIndexOfTheLeader(t *testing.T) {
	c := replicatest.NewCommitted(t)
	leader := newPipeline(t, c)
	follower, reports := reporting(t, c)
	c.Put(tcpGateway("8080"))
	take(t, follower)
	replicatest.WatchListeners(t, follower.server)()
	c.Propose(store.Op{Key: store.Key{Cluster: replicatest.Cluster, Namespace: "other", Kind: record.KindNamespace,
		Name: "other"},
		Content: replicatest.EncodeContent(t, record.Namespace{})})
	takeAll(t, leader, 2)
	last := c.DB.Applied()
	if aligned := follower.raiseFleetIndexes(leader.fleetIndexesAfter(0)); aligned != last-1 ||
		follower.lastChangeIndex[testFleet] != last-1 {
		t.Fatalf("a follower that serves %d has adopted %d: %v", last-1, aligned, follower.lastChangeIndex)
	}
	take(t, follower)
	if follower.raiseFleetIndexes(leader.fleetIndexesAfter(last-1)) != last ||
		follower.lastChangeIndex[testFleet] != leader.Due(testFleet, last) {
		t.Fatalf("the follower has %v, the leader %v", follower.lastChangeIndex, leader.lastChangeIndex)
	}
	for (<-reports).Acked != last {
	}
}

// TestEntriesOfOtherClustersDoNotCountForAFleet: edge replicas never receive them.
func TestEntriesOfOtherClustersDoNotCountForAFleet(t *testing.T) {
	var at logSpan
	at.add("a", 5)
	at.add("b", 6)
	at.add("b", 7)
	own := assemble.FleetDelta{Gateway: gatewayKey("a", "default", "gw")}
	imports := assemble.FleetDelta{Gateway: own.Gateway, Resources: []resource.Resource{{Index: 6}}}
	if at.lastIndexAffecting(own) != 5 || at.lastIndexAffecting(imports) != 6 {
		t.Errorf("index %d, and with imports %d", at.lastIndexAffecting(own), at.lastIndexAffecting(imports))
	}
}

// TestDependentsAreThoseOfOneGateway: their number does not grow with the tenants of another.
func TestDependentsAreThoseOfOneGateway(t *testing.T) {
	tenant := func(name, gateway string) string {
		return strings.NewReplacer("NAME", name, "GATEWAY", gateway).Replace(`---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {name: NAME, namespace: default}
spec: {parentRef: {name: GATEWAY}, listeners: [{name: http, protocol: HTTP, port: 80, hostname: NAME.example}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: NAME, namespace: default}
spec: {parentRefs: [{kind: ListenerSet, name: NAME}], rules: [{}]}
`)
	}
	const allow = "  allowedListeners: {namespaces: {from: All}}\n"
	_, other, _ := strings.Cut(strings.ReplaceAll(replicatest.GatewayWith("8080"), "name: gw", "name: other"), "---")
	for _, n := range []int{3, 30} {
		manifests := replicatest.GatewayWith("8080") + allow + tenant("own", "gw") + "---" + other + allow
		for i := range n {
			manifests += tenant(fmt.Sprint("t", i), "other")
		}
		c := replicatest.NewCommitted(t)
		p := newPipeline(t, c)
		c.Put(manifests)
		take(t, p)
		own, others := p.Dependents(gatewayKey(replicatest.Cluster, "default", "gw")),
			p.Dependents(gatewayKey(replicatest.Cluster, "default", "other"))
		if len(own) != 3 || len(others) != 1+2*n || len(p.AttachedObjects()) != 1+n || len(p.Routes()) != 1+n {
			t.Errorf("beside %d tenants: %v, and %d of the other Gateway", n, own, len(others))
		}
	}
}
