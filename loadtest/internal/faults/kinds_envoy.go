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
			{judge.RequestLost, envoyA, "it refuses connections while it restarts"},
			{judge.LateChange, envoyA, "at that Envoy until it ends"}},
		inject: func(f *fault) {
			f.claimFreshPod()
			f.undoAtEnd(func() error { f.awaitServing(f.a); return nil }, nil)
			f.undoAtEnd(machine.Suspend(f.a.ChildPID()))
		}},
	{name: "envoy-replaced", description: "an Envoy's pod is killed and replaced", target: targetEnvoy, weight: 5,
		exemptions: []exemption{lostInRestart}, inject: func(f *fault) { f.replaceEnvoy(f.a) }},
	{name: "envoy-cut", description: "the packets between an Envoy and its replica vanish", target: targetEnvoy,
		weight: 2, persistent: true, inject: func(f *fault) { f.dropPackets(f.a.Host, f.awaitServerOf(f.a).Host, xdsPort) }},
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
	return t.refuseEnvoy(e, without(e.servers, p)...)
}

// refuseEnvoy resets the connections of an Envoy and its agent to the given replicas.
func (t *trial) refuseEnvoy(e *envoy, at ...*replica) *machine.Filter {
	var flows []machine.Flow
	for _, p := range at {
		flows = append(flows, machine.Flow{From: e.Host.IP, To: p.Host.IP, Port: xdsPort})
	}
	return t.filterPackets(machine.Reset, flows...)
}

// awaitServerOf returns the replica that an Envoy is connected to.
func (t *trial) awaitServerOf(e *envoy) *replica {
	var at []*replica
	t.await("a stream", func() error {
		at = e.serversWithCounter(t.ctx, "rq_active")
		return expect(len(at) > 0, "Envoy %s has none", e.name)
	})
	return at[0]
}

// reconnectEnvoy ends an Envoy's stream, and lets it open the next one at a replica that need not be healthy. From then
// on it can reach all replicas again, and its changes must arrive in time.
func (t *trial) reconnectEnvoy(e *envoy, to *replica) {
	end := t.judge.SuspendRule(e.name, judge.LateChange)
	defer func() { end(time.Now()) }()
	others, own := t.allowOnly(e, to), t.refuseEnvoy(e, to)
	t.confirmEffect("the end of a stream", func() error {
		return expect(len(e.serversWithCounter(t.ctx, "rq_active")) == 0, "Envoy %s still has one", e.name)
	})
	before := e.readCounter(t.ctx, "rq_total")[to]
	t.must(own.Remove())
	t.confirmEffect("a new stream", func() error {
		return expect(e.readCounter(t.ctx, "rq_total")[to] > before, "Envoy %s has opened none at %s", e.name, to.name)
	})
	t.must(others.Remove())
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
