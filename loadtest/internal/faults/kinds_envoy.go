// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"regexp"
	"slices"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

// envoyFailure matches the finding about an Envoy that has crashed or hung.
var envoyFailure = regexp.MustCompile("crashed|hung")

var envoyKinds = []*kind{
	{name: "envoy-crash", about: "Envoy crashes", target: onEnvoy, weight: 4, named: "POD.*crashed",
		excuses: []excuse{restarted}, inject: func(f *fault) {
			f.strikeNewPod()
			f.whileAway(f.a, func() {
				pid := f.a.Child()
				f.must(machine.Signal(pid, []syscall.Signal{syscall.SIGSEGV, syscall.SIGKILL}[f.random.IntN(2)]))
				f.confirm("the crash", func() error { return expect(f.a.Child() != pid, "Envoy still runs") })
			})
		}},
	{name: "envoy-hang", about: "Envoy hangs", target: onEnvoy, weight: 1, lasting: true, named: "POD.*hung",
		detection: time.Minute, excuses: []excuse{{judge.Lost, envoyA, "that Envoy answers nothing"},
			{judge.Late, envoyA, "at that Envoy until it ends"}},
		inject: func(f *fault) {
			f.strikeNewPod()
			f.untilEnd(func() error { f.awaitServing(f.a); return nil }, nil)
			f.untilEnd(machine.Suspend(f.a.Child()))
		}},
	{name: "envoy-replaced", about: "an Envoy's pod is killed and replaced", target: onEnvoy, weight: 5,
		excuses: []excuse{restarted}, inject: func(f *fault) { f.replaceEnvoy(f.a) }},
	{name: "envoy-cut", about: "the packets between an Envoy and its replica vanish", target: onEnvoy, weight: 2,
		lasting: true, inject: func(f *fault) {
			var at []*replica
			f.await("a stream", func() error {
				at = f.a.serversWith(f.ctx, "rq_active")
				return expect(len(at) > 0, "Envoy a has none")
			})
			f.drop(f.a.Host, at[0].Host, xdsPort)
		}},
	{name: "agent-stopped", about: "an Envoy's agent is stopped with SIGSTOP", target: onEnvoy, weight: 1, lasting: true,
		named: "POD.*agent", excuses: []excuse{{judge.Refused, envoyA, "at that Envoy, logins that it has not seen fail"},
			{judge.Late, envoyA, "at that Envoy until it ends"}},
		inject: func(f *fault) {
			f.strikeNewPod()
			f.untilEnd(func() error { f.awaitServing(f.a); return nil }, nil)
			f.untilEnd(machine.Suspend(f.a.PID()))
		}},
}

var edgeKinds = []*kind{
	{name: "edge-killed", about: "the edge replica is killed, and stays down", target: onEdge, weight: 2, lasting: true,
		named: "edge", excuses: []excuse{noEdge}, inject: func(f *fault) { f.keepDown(f.edge, syscall.SIGKILL) }},
	{name: "edge-cut", about: "the edge replica is cut off from the group; it and its Envoy restart", target: onEdge,
		weight: 2, lasting: true, named: "edge", excuses: []excuse{noEdge, restarted}, inject: func(f *fault) {
			f.drop(f.edge.Host, f.cluster.host, f.certificates.port)
			f.edge.Kill()
			f.must(f.edge.Start())
			f.restartEnvoy(f.e, nil, nil)
		}},
	{name: "edge-disk-full", about: "the edge replica's disk is full", target: onEdge, weight: 2, lasting: true,
		excuses: []excuse{noEdge}, operator: "free space", inject: func(f *fault) { f.untilEnd(f.edge.disk.Fill()) }},
	{name: "edge-power-cut", about: "the edge replica loses power", target: onEdge, weight: 2,
		inject: func(f *fault) { f.duringBurst(func() { f.cutPower(f.edge) }) }},
	{name: "edge-wiped", about: "the edge replica loses its volume", target: onEdge, weight: 2,
		inject: func(f *fault) { f.must(f.edge.wipe()) }},
}

// whileAway calls a function that ends an Envoy, and waits until that serves again. Until then it may lose requests.
func (t *trial) whileAway(e *envoy, end func()) {
	rules := []judge.Rule{judge.Lost, judge.Late}
	// A shard's owner serves endpoints before they are committed. If it is lost then, no other replica has them until
	// the next owner has read them, and an Envoy that starts meanwhile gets the committed ones.
	if t.plan.any(func(k *kind) bool { return k.weakens || k.target == onGroup }) {
		rules = append(rules, judge.EndpointBack)
	}
	if t.plan.any((*kind).startsFromLastCopy) {
		rules = append(rules, lastCopy.rule)
	}
	for _, rule := range rules {
		excuse := t.judge.Excuse(e.name, rule)
		defer func() { excuse(time.Now()) }()
	}
	end()
	t.awaitServing(e)
}

func (t *trial) awaitServing(e *envoy) {
	t.await("Envoy "+e.name, func() error { return e.sweep(t.ctx) })
}

// restartEnvoy kills an Envoy with its agent, calls meanwhile, and starts them again. If first is not nil, that is the
// first replica which the new Envoy reaches. From then on it can reach all.
func (t *trial) restartEnvoy(e *envoy, meanwhile func(), first *replica) {
	t.whileAway(e, func() {
		pid := e.Child()
		t.struck = append(t.struck, e.pod)
		e.Kill()
		t.confirm("the kill", func() error { return expect(!machine.Runs(pid), "Envoy still runs") })
		if meanwhile != nil {
			meanwhile()
		}
		if first == nil {
			t.must(e.Start())
			return
		}
		filter := t.allowOnly(e, first)
		t.must(e.Start())
		t.confirm("the first replica", func() error {
			return expect(slices.Contains(e.serversWith(t.ctx, "cx_total"), first), "Envoy has not tried %s", first.name)
		})
		t.must(filter.Remove())
	})
	t.must(t.markReady(t.ctx, e))
}

func (t *trial) replaceEnvoy(e *envoy) {
	t.restartEnvoy(e, func() { t.must(t.replacePod(t.ctx, e)) }, nil)
}

// strikeNewPod announces a fault of the Envoy a. A Pod that has had one is replaced, as status may name it still.
func (t *trial) strikeNewPod() {
	if slices.Contains(t.struck, t.a.pod) {
		t.replaceEnvoy(t.a)
	}
	t.struck = append(t.struck, t.a.pod)
}

// allowOnly resets an Envoy's connections to all replicas but one.
func (t *trial) allowOnly(e *envoy, p *replica) *machine.Filter {
	var flows []machine.Flow
	for _, other := range t.peersOf(p) {
		flows = append(flows, machine.Flow{From: e.Host.IP, To: other.Host.IP, Port: xdsPort})
	}
	return t.filter(machine.Reset, flows...)
}

// moveEnvoy makes an Envoy get a change from a replica, which must be well.
func (t *trial) moveEnvoy(e *envoy, to *replica) {
	filter := t.allowOnly(e, to)
	t.change(judge.Route, judge.Passwords)
	t.awaitChanges()
	t.confirm("the move", func() error {
		return expect(slices.Contains(e.serversWith(t.ctx, "rq_active"), to), "Envoy is not at %s", to.name)
	})
	t.must(filter.Remove())
}

// inspect has all that a replica serves judged, by way of the Envoy a.
func (t *trial) inspect(p *replica) {
	t.moveEnvoy(t.a, p)
	t.awaitServing(t.a)
}
