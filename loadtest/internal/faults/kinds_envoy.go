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
	{name: "envoy-crash", description: "Envoy crashes", target: targetEnvoy, weight: 4, findingPattern: "POD.*crashed",
		exemptions: []exemption{lostInRestart}, inject: func(f *fault) {
			f.claimFreshPod()
			f.withEnvoyDowntime(f.a, func() {
				pid := f.a.ChildPID()
				f.must(machine.Signal(pid, []syscall.Signal{syscall.SIGSEGV, syscall.SIGKILL}[f.random.IntN(2)]))
				f.confirmEffect("the crash", func() error { return expect(f.a.ChildPID() != pid, "Envoy still runs") })
			})
		}},
	{name: "envoy-hang", description: "Envoy hangs", target: targetEnvoy, weight: 1, persistent: true,
		findingPattern: "POD.*hung",
		detectionDelay: time.Minute, exemptions: []exemption{{judge.RequestTimedOut, envoyA, "that Envoy answers nothing"},
			{judge.RequestLost, envoyA, "it refuses connections while it restarts"}, {judge.LateChange, envoyA, "at that Envoy until it ends"}},
		inject: func(f *fault) {
			f.claimFreshPod()
			f.undoAtEnd(func() error { f.awaitServing(f.a); return nil }, nil)
			f.undoAtEnd(machine.Suspend(f.a.ChildPID()))
		}},
	{name: "envoy-replaced", description: "an Envoy's pod is killed and replaced", target: targetEnvoy, weight: 5,
		exemptions: []exemption{lostInRestart}, inject: func(f *fault) { f.replaceEnvoy(f.a) }},
	{name: "envoy-cut", description: "the packets between an Envoy and its replica vanish", target: targetEnvoy,
		weight: 2, persistent: true, inject: func(f *fault) {
			var at []*replica
			f.await("a stream", func() error {
				at = f.a.serversWithCounter(f.ctx, "rq_active")
				return expect(len(at) > 0, "Envoy a has none")
			})
			f.dropPackets(f.a.Host, at[0].Host, xdsPort)
		}},
	{name: "agent-stopped", description: "an Envoy's agent is stopped with SIGSTOP", target: targetEnvoy, weight: 1,
		persistent: true, findingPattern: "POD.*agent",
		exemptions: []exemption{{judge.ValidUserDenied, envoyA, "at that Envoy, logins that it has not seen fail"},
			{judge.LateChange, envoyA, "at that Envoy until it ends"}},
		inject: func(f *fault) {
			f.claimFreshPod()
			f.undoAtEnd(func() error { f.awaitServing(f.a); return nil }, nil)
			f.undoAtEnd(machine.Suspend(f.a.PID()))
		}},
}

var edgeKinds = []*kind{
	{name: "edge-killed", description: "the edge replica is killed, and stays down", target: targetEdge, weight: 2,
		persistent: true, findingPattern: "edge", exemptions: []exemption{lateWithoutEdge},
		inject: func(f *fault) { f.keepDown(f.edge, syscall.SIGKILL) }},
	{name: "edge-cut", description: "the edge replica is cut off from the group; it and its Envoy restart",
		target: targetEdge,
		weight: 2, persistent: true, findingPattern: "edge", exemptions: []exemption{lateWithoutEdge, lostInRestart},
		inject: func(f *fault) {
			f.dropPackets(f.edge.Host, f.cluster.host, f.certBalancer.port)
			f.edge.Kill()
			f.must(f.edge.Start())
			f.restartEnvoy(f.e, nil, nil)
		}},
	{name: "edge-disk-full", description: "the edge replica's disk is full", target: targetEdge, weight: 2,
		persistent: true, exemptions: []exemption{lateWithoutEdge}, manualFix: "free space",
		inject: func(f *fault) { f.undoAtEnd(f.edge.disk.Fill()) }},
	{name: "edge-power-cut", description: "the edge replica loses power", target: targetEdge, weight: 2,
		inject: func(f *fault) { f.duringBurst(func() { f.cutPower(f.edge) }) }},
	{name: "edge-wiped", description: "the edge replica loses its volume", target: targetEdge, weight: 2,
		inject: func(f *fault) { f.must(f.edge.wipeVolume()) }},
}

// withEnvoyDowntime calls end, which must stop an Envoy, and waits until that Envoy serves again. In between, the Envoy
// may lose requests.
func (t *trial) withEnvoyDowntime(e *envoy, end func()) {
	rules := []judge.Rule{judge.RequestLost, judge.LateChange}
	// A shard's owner serves endpoints before they are committed. If the owner fails at that point, no other replica
	// has these endpoints until the next owner has read them. An Envoy that starts in between gets the older, committed
	// endpoints.
	if t.plan.hasKind(func(k *kind) bool { return k.weakensQuorum || k.target == targetGroup }) {
		rules = append(rules, judge.EndpointRegressed)
	}
	if t.plan.hasKind((*kind).mayStartStale) {
		rules = append(rules, staleAfterRestart.rule)
	}
	for _, rule := range rules {
		excuse := t.judge.SuspendRule(e.name, rule)
		defer func() { excuse(time.Now()) }()
	}
	end()
	t.awaitServing(e)
}

func (t *trial) awaitServing(e *envoy) {
	t.await("Envoy "+e.name, func() error { return e.sendAllProbes(t.ctx) })
}

// restartEnvoy kills an Envoy and its agent, calls meanwhile, and starts them again. If first is not nil, the new Envoy
// can reach only that replica until it has tried to connect to it.
func (t *trial) restartEnvoy(e *envoy, meanwhile func(), first *replica) {
	t.withEnvoyDowntime(e, func() {
		pid := e.ChildPID()
		t.crashedPods = append(t.crashedPods, e.pod)
		e.betweenRequests(func() { // A pod's processes end together, but here Envoy outlives its agent for a moment.
			e.Kill()
			t.confirmEffect("the kill", func() error { return expect(!machine.IsRunning(pid), "Envoy still runs") })
		})
		if meanwhile != nil {
			meanwhile()
		}
		if first == nil {
			t.must(e.Start())
			return
		}
		filter := t.allowOnly(e, first)
		t.must(e.Start())
		t.confirmEffect("the first replica", func() error {
			return expect(slices.Contains(e.serversWithCounter(t.ctx, "cx_total"), first),
				"Envoy has not tried %s", first.name)
		})
		t.must(filter.Remove())
	})
	t.must(t.markReady(t.ctx, e))
}

func (t *trial) replaceEnvoy(e *envoy) {
	t.restartEnvoy(e, func() { t.must(t.replacePod(t.ctx, e)) }, nil)
}

// claimFreshPod records that a fault is about to hit the Pod of the Envoy rig.a. If an earlier fault has hit that Pod,
// it is replaced first, because fleetgate status may still report it.
func (t *trial) claimFreshPod() {
	if slices.Contains(t.crashedPods, t.a.pod) {
		t.replaceEnvoy(t.a)
	}
	t.crashedPods = append(t.crashedPods, t.a.pod)
}

// allowOnly resets an Envoy's connections to all replicas but one.
func (t *trial) allowOnly(e *envoy, p *replica) *machine.Filter {
	var flows []machine.Flow
	for _, other := range t.peersOf(p) {
		flows = append(flows, machine.Flow{From: e.Host.IP, To: other.Host.IP, Port: xdsPort})
	}
	return t.filterPackets(machine.Reset, flows...)
}

// moveEnvoy forces an Envoy to connect to a replica and to receive a change from it. The replica must be healthy.
func (t *trial) moveEnvoy(e *envoy, to *replica) {
	filter := t.allowOnly(e, to)
	t.changeSettings(judge.Route, judge.Passwords)
	t.awaitChanges()
	t.confirmEffect("the move", func() error {
		return expect(slices.Contains(e.serversWithCounter(t.ctx, "rq_active"), to), "Envoy is not at %s", to.name)
	})
	t.must(filter.Remove())
}

// verifyReplica connects the Envoy rig.a to a replica, so that the judge checks everything that the replica serves.
func (t *trial) verifyReplica(p *replica) {
	t.moveEnvoy(t.a, p)
	t.awaitServing(t.a)
}
