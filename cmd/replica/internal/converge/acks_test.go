package converge

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// TestProxiesThatLeaveAreNotWaitedFor: in a fleet that is not provisioned, only proxies that were seen in the last
// minute count, even if the report that one has left was lost.
func TestProxiesThatLeaveAreNotWaitedFor(t *testing.T) {
	const fleet = "c/ns/gw"
	on := func(session string, proxy string, connected bool) xds.Report {
		return xds.Report{Fleet: fleet, Proxy: proxy, Replica: session, Connected: connected, Acked: 1}
	}
	everybody, nobody := func(string) bool { return true }, func(string) []string { return nil }
	cases := []struct {
		name  string
		leave func(leader *Acks)
		live  func(session string) bool
	}{
		{"a proxy whose end was reported is awaited forever", func(leader *Acks) {
			leader.receive(reportBatch{Session: "b@1", Reports: []xds.Report{on("b", "leaves", false)}})
		}, everybody},
		{"a proxy that left under another leader is awaited forever", func(leader *Acks) {
			leader.BeginTerm(2)
			leader.receive(reportBatch{Session: "a@1", Full: true, Reports: []xds.Report{on("a", "stays", true)}})
			leader.receive(reportBatch{Session: "b@1", Full: true})
		}, everybody},
		{"a proxy whose end was not reported is awaited forever", func(leader *Acks) {
			b := newAcks()
			b.Local(on("b", "leaves", true))
			b.takeBatch("b@1", true)
			b.Local(on("b", "leaves", false))
			b.takeBatch("b@1", false) // lost in transit: a full report follows
			leader.receive(b.takeBatch("b@1", true))
		}, everybody},
		{"a proxy of a restarted replica is awaited forever", func(leader *Acks) {
			leader.receive(reportBatch{Session: "b@2", Full: true})
		}, func(session string) bool { return session != "b@1" }},
		{"a proxy that died with its replica is awaited forever", func(*Acks) {},
			func(session string) bool { return session == "a@1" }},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			now, looks := time.Unix(1000, 0), 0
			leader := newAcks()
			leader.now = func() time.Time { return now }
			leader.receive(reportBatch{Session: "a@1", Full: true, Reports: []xds.Report{on("a", "stays", true)}})
			leader.receive(reportBatch{Session: "b@1", Full: true, Reports: []xds.Report{on("b", "leaves", true)}})
			leader.refreshProxyPresence(everybody, nobody)
			c.leave(leader)
			leader.hooks.Changed, leader.hooks.Reported = func() { looks++ }, func(string, bool) { looks++ }
			leader.receive(reportBatch{Session: "a@1",
				Reports: []xds.Report{{Fleet: fleet, Proxy: "stays", Connected: true, Acked: 2}}})
			for second := range 120 {
				got := leader.converged(fleet, 2, record.Key{}, nil)
				if want := second >= 60; got.Live() != want {
					t.Fatalf("after %d s: %+v", second, got)
				}
				now = now.Add(time.Second)
				leader.refreshProxyPresence(c.live, nobody)
			}
			if looks != 2 {
				t.Errorf("the status writer was woken %d times: want once for the ACK and once for the end of the wait",
					looks)
			}
			if names := proxyNamesOf(leader.All()); !slices.Equal(names, []string{"stays"}) {
				t.Errorf("proxies %v are reported, want only the one that stays", names)
			}
		})
	}
}

// TestUnreportedProxyIsSilent: a proxy without any report is silent, not behind.
func TestUnreportedProxyIsSilent(t *testing.T) {
	leader := newAcks()
	for proxy, acked := range map[string]uint64{"current": 7, "behind": 6} {
		leader.receive(reportBatch{Session: "a@1",
			Reports: []xds.Report{{Fleet: "c/ns/gw", Proxy: proxy, Connected: true, Acked: acked}}})
	}
	got := leader.converged("c/ns/gw", 7, record.Key{}, []string{"current", "behind", "hangs"})
	if want := (status.Convergence{Counted: 3, Acked: 1, Silent: 1}); got != want {
		t.Errorf("%+v, want %+v", got, want)
	}
}

// TestBrokenStreamDoesNotHideALiveOne: if a proxy's connection breaks silently, the proxy reconnects to another
// replica long before the first one notices. Until then the first one still reports it.
func TestBrokenStreamDoesNotHideALiveOne(t *testing.T) {
	const fleet = "c/ns/gw"
	of := func(session string, connected bool, acked uint64) reportBatch {
		return reportBatch{Session: session, Reports: []xds.Report{{Fleet: fleet, Proxy: "p", Connected: connected,
			Acked: acked}}}
	}
	for name, end := range map[string]func(leader *Acks){
		"the end of a dead stream": func(leader *Acks) { leader.receive(of("b@1", false, 10)) },
		"what a replica does not speak of more": func(leader *Acks) {
			leader.receive(reportBatch{Session: "b@1",
				Full: true})
		},
		"a replica that died with its streams": func(leader *Acks) {
			leader.refreshProxyPresence(func(s string) bool { return s != "b@1" }, func(string) []string { return nil })
		},
	} {
		t.Run(name, func(t *testing.T) {
			leader := newAcks()
			leader.receive(of("b@1", true, 10))
			leader.receive(of("c@1", true, 11))
			leader.receive(of("b@1", true, 10)) // it was sent a response, and does not answer
			end(leader)
			if got := leader.converged(fleet, 11, record.Key{}, nil); !got.Live() {
				t.Errorf("hides the proxy's other stream: %+v of %+v", got, leader.All())
			}
		})
	}
}

// TestDeletedPodsAreForgotten: reports of deleted pods are dropped, but not those of proxies that count. Such a proxy
// may merely be disconnected from this group.
func TestDeletedPodsAreForgotten(t *testing.T) {
	now := time.Unix(1000, 0)
	leader := newAcks()
	leader.now = func() time.Time { return now }
	listed := []string{"counts"}
	for range 2 {
		for _, proxy := range []string{"counts", "gone", "stays"} {
			leader.receive(reportBatch{Session: "a@1",
				Reports: []xds.Report{{Fleet: "c/ns/gw", Proxy: proxy, Connected: proxy == "stays", Acked: 7}}})
		}
		leader.receive(reportBatch{Session: "a@1", Reports: []xds.Report{{Fleet: "c/ns/deleted", Proxy: "gone"}}})
		for range 3 {
			now = now.Add(proxyGoneAfter)
			leader.refreshProxyPresence(func(string) bool { return true }, func(string) []string { return listed })
		}
		got := slices.Sorted(maps.Keys(leader.proxies["c/ns/gw"]))
		if !slices.Equal(got, []string{"counts", "stays"}) || len(leader.proxies) != 1 {
			t.Fatalf("reports of the proxies %v and of %d fleets are kept", got, len(leader.proxies))
		}
		if got := leader.converged("c/ns/gw", 7, record.Key{}, listed); !got.Live() {
			t.Fatalf("the report of a proxy that counts was dropped: %+v", got)
		}
	}
}

// TestEveryTermGetsFullReports: status writes wait until all replicas have sent a new leader their full reports.
func TestEveryTermGetsFullReports(t *testing.T) {
	for _, c := range []struct {
		name   string
		before uint64 // the term of a full report that arrives before the leader knows that it leads
		want   bool
	}{
		{"what came while the leader waited for its barrier is not counted", 7, true},
		{"what was told in another term counts", 6, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			leader := newAcks()
			leader.BeginTerm(5)
			leader.receive(reportBatch{Session: "b@1", Term: c.before, Full: true})
			leader.BeginTerm(7)
			if got := leader.hasFullReports([]string{"b@1"}); got != c.want {
				t.Errorf("complete: %v", got)
			}
			leader.receive(reportBatch{Session: "b@1", Term: 7, Full: true})
			if !leader.hasFullReports([]string{"b@1"}) || leader.hasFullReports([]string{"b@1", "c@1"}) {
				t.Error("in its own term")
			}
		})
	}
}

// TestRestartedLeaderGetsFullReports: a leader that restarts loses all reports, and may be elected again
// before another replica notices the restart.
func TestRestartedLeaderGetsFullReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newAcks()
		b.Local(xds.Report{Fleet: "c/ns/gw", Proxy: "p", Connected: true, Acked: 1})
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		full := map[uint64]int{}
		leader := func() (string, uint64, <-chan struct{}) {
			return "a", 1 + uint64(time.Since(began)/(4*time.Second)), nil
		}
		b.send(ctx, "b@1", leader,
			func(_ context.Context, body []byte) error {
				var got reportBatch
				if err := json.Unmarshal(body, &got); err != nil {
					return err
				}
				if got.Full && len(got.Reports) == 1 {
					full[got.Term]++
				}
				return nil
			})
		if want := map[uint64]int{1: 1, 2: 1, 3: 1}; !maps.Equal(full, want) {
			t.Errorf("full reports in each term: %v, want %v", full, want)
		}
	})
}

func proxyNamesOf(all []xds.Report) (out []string) {
	for _, r := range all {
		out = append(out, r.Proxy)
	}
	return out
}

// TestReportsOfManyProxiesAreDivided: a replica with 30,000 proxies, or with a few that reject much, sent a single call
// that was too large, and repeated it forever.
func TestReportsOfManyProxiesAreDivided(t *testing.T) {
	own, leader := newAcks(), newAcks()
	long := strings.Repeat("x", 1000)
	for i := range 30_000 {
		own.Local(xds.Report{Fleet: "f", Proxy: fmt.Sprint(i), Connected: true,
			Rejected: []xds.Rejection{{Message: long}}})
	}
	leader.receive(reportBatch{Session: "r@1", Full: true,
		Reports: []xds.Report{{Fleet: "f", Proxy: "gone", Connected: true}}})
	calls := 0
	err := sendBatch(t.Context(), own.takeBatch("r@1", true), func(_ context.Context, body []byte) error {
		calls++
		var b reportBatch
		if err := json.Unmarshal(body, &b); err != nil || len(body) > 8<<20 {
			t.Errorf("a call of %d bytes, %v", len(body), err)
		}
		leader.receive(b)
		return nil
	})
	if err != nil || calls < 2 {
		t.Errorf("%d calls, %v", calls, err)
	}
	connected := 0
	for _, r := range leader.proxies["f"] {
		if r.Connected {
			connected++
		}
	}
	if connected != 30_000 || leader.proxies["f"]["gone"].Connected {
		t.Errorf("the leader knows %d connected proxies", connected)
	}
}

// TestProxiesAreAwaitedAfterAllReplicasHaveStarted: until the Envoys of a fleet that is not provisioned have
// reconnected, their number is unknown. Their Gateway stays programmed meanwhile, unless none reconnects.
func TestProxiesAreAwaitedAfterAllReplicasHaveStarted(t *testing.T) {
	leader, looks := newAcks(), 0
	now := leader.startedAt
	leader.now, leader.hooks.RecheckAll = func() time.Time { return now }, func() { looks++ }
	look := func() status.Convergence {
		leader.refreshProxyPresence(func(string) bool { return true }, func(string) []string { return nil })
		return leader.converged("c/ns/gw", 7, record.Key{}, nil)
	}
	if got := look(); !got.Early {
		t.Errorf("at first: %+v", got)
	}
	if got := leader.converged("c/ns/provisioned", 7, record.Key{}, []string{}); got.Early {
		t.Errorf("a fleet that is known to have no proxy: %+v", got)
	}
	now = now.Add(proxyGoneAfter)
	if got := look(); got.Early || looks != 1 {
		t.Errorf("a minute later: %+v, all statuses were rechecked %d times", got, looks)
	}
	look()
	if looks != 1 {
		t.Errorf("all statuses were rechecked %d times, want once", looks)
	}
}

// TestReached: the index that all proxies of a fleet have ACKed is correct after each report, although it is not
// recomputed each time.
func TestReached(t *testing.T) {
	a := newAcks()
	report := func(proxy string, acked uint64, rejected ...xds.Rejection) {
		a.receive(reportBatch{Session: "s@1", Reports: []xds.Report{{Fleet: "f", Proxy: proxy, Connected: true,
			Acked: acked, Rejected: rejected}}})
	}
	rejection := xds.Rejection{Message: "no"}
	listed := []string{"a", "b"}
	for i, step := range []struct {
		do      func()
		want    uint64
		rejects bool
	}{
		{func() { report("a", 5) }, 0, false}, // nothing is known of b
		{func() { report("b", 4) }, 4, false},
		{func() { report("a", 7) }, 4, false},
		{func() { report("b", 9) }, 7, false},
		{func() { report("c", 1) }, 7, false}, // it is not listed
		{func() { listed = []string{"a", "b", "c"} }, 1, false},
		{func() { report("c", 9) }, 7, false},
		{func() { report("b", 2) }, 2, false}, // a new stream
		{func() { report("a", 7, rejection) }, 2, true},
		{func() { listed = nil }, 2, true}, // all that were seen count
	} {
		step.do()
		if got, rejects := a.minAcked("f", listed); got != step.want || rejects != step.rejects {
			t.Errorf("step %d: got %d, %v; want %d, %v", i, got, rejects, step.want, step.rejects)
		}
	}
}

// newAcks returns Acks whose hooks do nothing.
func newAcks() *Acks {
	return NewAcks(slog.New(slog.DiscardHandler),
		Hooks{Changed: func() {}, Reported: func(string, bool) {}, RecheckAll: func() {}, Received: func() {}})
}

// FuzzReports passes arbitrary bytes to the leader. A message from a replica of another version, or with damaged
// memory, must affect nothing but itself.
func FuzzReports(f *testing.F) {
	f.Add([]byte(`{"session": "a@1", "full": true, "reports": [{"Fleet": "dev/default/gw", "Proxy": "p", ` +
		`"Connected": true, "Rejected": [{"Parts": {"x": "y"}}]}]}`))
	f.Add([]byte(`null`))
	f.Fuzz(func(t *testing.T, body []byte) {
		leader := newAcks()
		leader.BeginTerm(1)
		_, _ = leader.HandleReports(t.Context(), "b-1", body)
		leader.refreshProxyPresence(func(string) bool { return true }, func(string) []string { return nil })
		leader.converged("dev/default/gw", 1, record.Key{}, nil)
		leader.pinsForRejections()
	})
}
