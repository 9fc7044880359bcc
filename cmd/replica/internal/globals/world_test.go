package globals

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

var home = Home{replicatest.Cluster, "fleetgate-system"}

// world is a leader with a real store, compiler and assembly. Each Gateway has one simulated proxy.
type world struct {
	*replicatest.Store
	t          *testing.T
	events     <-chan store.Event
	state      *assemble.State
	records    map[record.Key]assemble.Change
	proxies    map[string]*proxy // by fleet
	selfRun    []xds.Report      // further proxies
	term       *Term
	now        time.Time
	generation int64
	incomplete bool
	runsFleets bool
}

// proxy is a simulated Envoy.
type proxy struct {
	xds.Report
	gateway  record.Key
	answered string // the last Extension that it has answered
	runs     string // the last one that it has accepted
	checks   string // describes the policies in runs
	absent   bool   // The Gateway has no Envoy.

	requests  map[string]int64 // per second, by path
	count     traffic.Passage
	agentless bool // It gives no count.

	clients     map[string]int64 // new TCP connections per second, by address
	connections traffic.Passage

	firewallDown bool
	soundEnvoys  int // further Envoys, which always reach the firewall
	healthReads  int // how often it has been asked about a firewall
}

func newWorld(t *testing.T, clusters ...string) *world {
	return newWorldAt(t, format.Newest, clusters...)
}

func newWorldAt(t *testing.T, level int, clusters ...string) *world {
	w := &world{Store: replicatest.NewCommitted(t), t: t, state: newState(), now: time.Now(),
		records: map[record.Key]assemble.Change{}, proxies: map[string]*proxy{}}
	w.FinishSweep()
	w.Apply(store.Command{Level: &store.LevelCommand{Level: level}})
	w.events, _ = w.DB.Subscribe()
	w.elect()
	for _, cluster := range clusters {
		w.gateway(cluster, "gw", "HTTP", nil)
	}
	return w
}

func newState() *assemble.State {
	return assemble.New(assemble.Config{ControllerNames: []string{replicatest.Controller}})
}

// elect replaces the leader.
func (w *world) elect() {
	c := &Controller{Store: w.DB, Pipeline: w, Home: func() Home { return home }, RolloutOrder: []string{"staging-*"},
		Converged: w.converged, Count: w.counts, ProxyReports: w.reports, Touch: func([]record.Key) {},
		FirewallHealth: w.firewallHealth, FindingsChanged: func() {},
		RunsFleets: func(_, _ string) bool { return w.runsFleets }, Log: slog.New(slog.DiscardHandler)}
	w.term = c.NewTerm(w.propose, func() bool { return true })
}

func (w *world) Assembled() *assemble.State          { return w.state }
func (w *world) Await(context.Context, uint64) error { return nil }
func (w *world) IsComplete(string) bool              { return !w.incomplete }

func (w *world) propose(_ context.Context, c store.Command) (store.Result, error) {
	w.Apply(c)
	for _, change := range (<-w.events).Changes {
		if change.Record == nil {
			w.serve(change.Key, nil)
		} else {
			w.serve(change.Key, change.Record.Cur.Payload)
		}
	}
	return store.Result{}, nil
}

func (w *world) serve(k record.Key, payload []byte) {
	c := assemble.Change{Key: k}
	if payload != nil {
		c.Cur = &assemble.Content{Content: record.NewContent(payload, nil), Index: w.DB.Applied()}
	}
	w.records[k] = c
	if d := w.state.Apply([]assemble.Change{c}); len(d.Unusable) > 0 {
		w.t.Fatal(d.Unusable)
	}
}

// gateway creates a Gateway or replaces it.
func (w *world) gateway(cluster, name, protocol string, labels map[string]string) {
	k := record.Key{Cluster: cluster, Namespace: "default", Kind: record.KindGateway, Name: name}
	w.serve(record.Key{Cluster: cluster, Kind: record.KindClass, Name: "envoy"},
		replicatest.EncodeContent(w.t, record.Class{ControllerName: replicatest.Controller}).Payload)
	w.serve(k, replicatest.EncodeContent(w.t, record.Gateway{Class: "envoy", Labels: labels, Level: format.RolloutBrakes,
		Listeners: []record.Listener{{Name: "one", Port: 80, Protocol: protocol}}}).Payload)
	if fleet := record.FleetName(cluster, "default", name); w.proxies[fleet] == nil {
		w.proxies[fleet] = &proxy{Report: xds.Report{Fleet: fleet, Proxy: "envoy", Connected: true}, gateway: k}
	}
}

func (w *world) changeCluster(name string, change func(*store.Cluster)) {
	entry, _ := w.DB.Cluster(name)
	entry.Name = name
	change(&entry)
	_, _ = w.propose(w.t.Context(), store.Command{Cluster: &store.ClusterCommand{Cluster: entry, Expect: entry.Modified}})
}

// blocking returns a spec that denies some paths, which are separated by spaces.
func blocking(paths, global string) string {
	return "global: {" + global + "}, rules: [{action: Deny, match: {paths: [{exact: " +
		strings.ReplaceAll(paths, " ", "}, {exact: ") + "}]}}, {action: Allow}]"
}

// closing returns a spec that denies every request.
func closing(global string) string {
	return strings.Replace(blocking("/", global), "exact", "prefix", 1)
}

// save compiles a policy, without the checks of its schema.
func (w *world) save(at Home, name, spec string, others ...event.Event) {
	w.generation++
	var p policyv1.AccessPolicy
	if err := yaml.UnmarshalStrict(fmt.Appendf(nil, "{apiVersion: fleetgate.io/v1alpha1, kind: AccessPolicy, metadata: "+
		"{namespace: %s, name: %s, generation: %d}, spec: {%s}}", at.Namespace, name, w.generation, spec), &p); err != nil {
		w.t.Fatal(err)
	}
	compiler := translate.New(translate.Config{Cluster: at.Cluster, Owns: func(string) bool { return true }})
	compiler.Apply(append(others, event.Of(&p)))
	w.serve(at.keyOf(name), compiler.Records()[at.keyOf(name)].Payload)
}

func extensionIn(state *assemble.State, fleet string) string {
	r, _ := state.Resource(fleet, resource.Extension, envoy.GlobalFilter)
	return string(slices.Concat(r.Bytes...))
}

func (w *world) fleets() []string { return slices.Sorted(maps.Keys(w.proxies)) }

// answer makes a proxy accept or reject what it is served, unless it has answered that.
func (w *world) answer(fleet string, accepts bool) {
	p, served := w.proxies[fleet], extensionIn(w.state, fleet)
	if p.answered == served {
		return
	}
	p.answered, p.Rejected = served, []xds.Rejection{{Name: envoy.GlobalFilter, Version: record.Hash([]byte(served)),
		Message: "no"}}
	if accepts {
		p.runs, p.checks, p.Rejected = served, w.served(fleet), nil
	}
}

func (w *world) crash(fleet string) {
	p := w.proxies[fleet]
	var last []xds.Crash
	if p.Crashes != nil {
		last = p.Crashes.Last[max(len(p.Crashes.Last)+1-xds.KeptCrashes, 0):]
	}
	p.Crashes = &xds.Crashes{Total: crashCount(p.Report) + 1,
		Last: append(slices.Clone(last), xds.Crash{Cause: "segmentation fault", Time: w.now})}
}

// removeEnvoy turns a fleet into a provisioned one without pods.
func (w *world) removeEnvoy(fleet string) {
	if p := w.proxies[fleet]; !p.absent {
		p.absent = true
		_, _ = w.propose(w.t.Context(), store.Command{Fleet: &store.Fleet{Name: fleet, Provisioned: true}})
	}
}

// rejectListener makes a proxy reject a listener, as it would for a mistake of the Gateway's owner.
func (w *world) rejectListener(fleet string) {
	w.proxies[fleet].Rejected = []xds.Rejection{{Type: resource.URLs[resource.Listener], Name: fleet + "/22"}}
}

// converged treats each listed proxy other than the simulated one as a proxy that answers nothing.
func (w *world) converged(fleet string, _ uint64, listed []string) status.Convergence {
	if w.proxies[fleet].absent {
		return status.Convergence{}
	}
	out := status.Convergence{Counted: max(len(listed), 1)}
	if w.proxies[fleet].answered == extensionIn(w.state, fleet) {
		out.Acked = 1
	}
	return out
}

func (w *world) reports() (out []xds.Report) {
	for _, p := range w.proxies {
		if !p.absent {
			out = append(out, p.Report)
		}
	}
	return append(out, w.selfRun...)
}

func (w *world) counts(_ context.Context, _ string, fleets []string) traffic.PolicyCounts {
	out := traffic.PolicyCounts{}
	for _, fleet := range fleets {
		if p := w.proxies[fleet]; !p.agentless && !p.absent {
			out[fleet] = []traffic.PolicyCount{{Agent: "agent", Enforced: p.count, Connections: p.connections}}
		}
	}
	return out
}

// step lets some time pass, in which clients send their requests, and lets the leader take one step.
func (w *world) step(d time.Duration) {
	w.now = w.now.Add(d)
	for _, p := range w.proxies {
		for address, rate := range p.clients {
			n := rate * int64(d.Seconds())
			p.connections.Reached += n
			if !strings.Contains(w.served(p.Fleet), address) {
				p.connections.Passed += n
			}
		}
		for path, rate := range p.requests {
			n := rate * int64(d.Seconds())
			if strings.Contains(p.checks, path) {
				p.count.Reached += n
			} else if p.checks != "" {
				p.count = p.count.Plus(traffic.Passage{Reached: n, Passed: n})
			}
		}
	}
	w.term.meter.read(w.t.Context(), func() time.Time { return w.now })
	w.term.health.read(w.t.Context(), func() time.Time { return w.now })
	w.term.reconcile(w.t.Context(), home, w.now)
}

// send makes clients send requests to all Gateways, at the given rates by path.
func (w *world) send(requests map[string]int64) {
	for _, p := range w.proxies {
		p.requests = requests
	}
}

// runUntil runs the world in steps of a second, in which all proxies accept everything, and returns how long it took
// until the rollout of the policy p met a condition.
func (w *world) runUntil(done func(*record.GlobalRollout) bool) time.Duration {
	w.t.Helper()
	for took := time.Second; took < 2*time.Hour; took += time.Second {
		w.step(time.Second)
		for fleet := range w.proxies {
			w.answer(fleet, true)
		}
		if done(w.rollout()) {
			return took
		}
	}
	w.t.Fatalf("the rollout is stuck: %s", w.programmed(home.keyOf("p")).Message)
	return 0
}

func (w *world) rollout() *record.GlobalRollout {
	r, _, _ := w.state.GlobalRollout("p")
	return r
}

func hasEnded(r *record.GlobalRollout) bool { return isFinished(r) || r.Stopped != "" }

// settle runs the world while all proxies but some accept everything.
func (w *world) settle(silent ...string) {
	for range 25 {
		for _, fleet := range w.fleets() {
			if !slices.Contains(silent, fleet) {
				w.answer(fleet, true)
			}
		}
		w.step(10 * time.Second)
	}
}

// blocks checks which clusters are served a block of a path.
func (w *world) blocks(path, want string) {
	w.t.Helper()
	var got []string
	for _, fleet := range w.fleets() {
		if strings.Contains(w.served(fleet), path) {
			got = append(got, strings.TrimSuffix(fleet, "/default/gw"))
		}
	}
	if strings.Join(got, " ") != want {
		w.t.Fatalf("%s is blocked in %q, want %q", path, got, want)
	}
}

// served describes the global policies of a fleet.
func (w *world) served(fleet string) (text string) {
	for _, a := range w.state.GlobalPolicies(w.proxies[fleet].gateway) {
		text += fmt.Sprint(a.Settings)
	}
	return text
}

func (w *world) programmed(k record.Key) metav1.Condition {
	s, _ := w.state.PolicyStatus(k)
	return *meta.FindStatusCondition(w.term.AddProgrammedCondition(k, s).Unserved.Conditions, reasonProgrammed)
}

func (w *world) says(name, reason, text string) {
	w.t.Helper()
	if c := w.programmed(home.keyOf(name)); c.Reason != reason || !strings.Contains(c.Message, text) {
		w.t.Fatalf("the status is %s: %s\nwant %s: %s", c.Reason, c.Message, reason, text)
	}
}
