// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"errors"
	"net/http"
	"os"
	"regexp"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var replicaKilled = &kind{name: "killed", description: "a replica is killed, and stays down", weight: 4,
	persistent: true, weakensQuorum: true, findingPattern: unresponsivePattern,
	inject: func(f *fault) { f.keepDown(f.victim, syscall.SIGKILL) }}

// lostMajority returns a kind in which only the victim is left, and must still follow endpoints.
func lostMajority(name, fate string, lose func(*fault, *replica)) *kind {
	return &kind{name: "majority-" + name, description: "two of three replicas are " + fate, target: targetGroup,
		weight: 2, minDuration: 20 * time.Second, findingPattern: noLeaderPattern,
		exemptions: []exemption{{judge.LateChange, noEnvoy, "all but endpoints, until a majority is back"}},
		inject: func(f *fault) {
			f.endExemptions = append(f.endExemptions, f.judge.AllowLate(allButEndpoints...))
			for _, p := range f.nonVictims() {
				lose(f, p)
			}
			f.statusReplica = f.victim
		}}
}

var processKinds = []*kind{
	replicaKilled,
	{name: "terminated", description: "a replica gets SIGTERM, and stays down", weight: 3, persistent: true,
		weakensQuorum:  true,
		findingPattern: unresponsivePattern, inject: func(f *fault) { f.keepDown(f.victim, syscall.SIGTERM) }},
	{name: "paused", description: "a replica is stopped with SIGSTOP", weight: 3, persistent: true, weakensQuorum: true,
		findingPattern: unresponsivePattern, inject: func(f *fault) { f.undoAtEnd(machine.Suspend(f.victim.PID())) }},
	{name: "stalls", description: "a replica stalls three times, for up to 2 s", weight: 2, weakensQuorum: true,
		inject: func(f *fault) {
			for range 3 {
				resume, err := machine.Suspend(f.victim.PID())
				f.undoAtEnd(resume, err)
				pause(f.ctx, time.Duration(200+f.random.IntN(1800))*time.Millisecond)
				f.must(resume())
				f.changeSettings(judge.Route)
			}
		}},
	{name: "no-descriptors", description: "a replica can open no file and no connection", weight: 2, persistent: true,
		weakensQuorum: true, inject: (*fault).denyFileDescriptors},
	{name: "no-quorum", description: "two of three replicas are down; the third and an Envoy restart",
		target: targetGroup, weight: 1, persistent: true, findingPattern: noLeaderPattern,
		exemptions: []exemption{lateWithoutQuorum, lostInRestart, staleAfterRestart},
		inject: func(f *fault) {
			for _, p := range f.nonVictims() {
				f.keepDown(p, syscall.SIGKILL)
			}
			f.victim.Kill()
			f.must(f.victim.Start())
			f.restartEnvoy(f.a, nil, nil)
			f.statusReplica = f.victim
		}},
	lostMajority("killed", "killed, and stay down", func(f *fault, p *replica) { f.keepDown(p, syscall.SIGKILL) }),
	lostMajority("paused", "stopped with SIGSTOP", func(f *fault, p *replica) { f.undoAtEnd(machine.Suspend(p.PID())) }),
	{name: "no-replica", description: "all replicas are down; an Envoy restarts, and one replica returns",
		target: targetGroup, weight: 1, findingPattern: noLeaderPattern,
		exemptions: []exemption{lateWithoutQuorum, lostInRestart, staleAfterRestart}, inject: func(f *fault) {
			for _, p := range f.replicas {
				f.keepDown(p, syscall.SIGKILL)
			}
			f.restartEnvoy(f.a, func() {
				f.must(f.a.Start())
				pause(f.ctx, 2*time.Second)
				f.must(f.victim.Start())
			}, nil)
			f.statusReplica = f.victim
		}},
}

var loggedTimeout = regexp.MustCompile(`replicas answer .* timeout=(\w+)`)

// heartbeatTimeout returns how long a replica waits for its peers, according to its log. It returns 0 if the timeout
// has never changed.
func (p *replica) heartbeatTimeout() time.Duration {
	log, _ := os.ReadFile(p.Log)
	var last time.Duration
	for _, m := range loggedTimeout.FindAllSubmatch(log, -1) {
		last, _ = time.ParseDuration(string(m[1]))
	}
	return last
}

// hasRaisedTimeout reports whether delays have raised any replica's heartbeat timeout to several seconds. A raised
// timeout stays in effect for two minutes.
func (r *rig) hasRaisedTimeout() bool {
	return slices.ContainsFunc(r.replicas, func(p *replica) bool { return p.heartbeatTimeout() >= 4*time.Second })
}

// raiseTimeout stalls a follower repeatedly, until the victim's heartbeat timeout has reached its maximum.
func (f *fault) raiseTimeout() {
	f.confirmEffect("the longest timeout", func() error {
		others := f.nonVictims()
		if leader, err := f.findLeader(f.ctx, f.victim); err == nil && leader == others[0] {
			others = others[1:]
		}
		resume, err := machine.Suspend(others[0].PID())
		f.undoAtEnd(resume, err)
		pause(f.ctx, 3*time.Second)
		f.must(resume())
		pause(f.ctx, time.Second)
		return expect(f.victim.heartbeatTimeout() == 8*time.Second, "the timeout is shorter")
	})
}

// stopReplica sends a signal to a replica, and waits until the replica has exited.
func (t *trial) stopReplica(p *replica, signal syscall.Signal) {
	select {
	case <-p.Stop(signal):
	case <-time.After(t.limits.heal):
		t.failOnError(judge.NotHealed, p.name, errors.New("it does not end"))
	}
	t.must(expect(p.PID() == 0, "%s still runs", p.name))
}

// restartInTurn restarts replicas one by one, as a rollout does.
func (t *trial) restartInTurn(replicas ...*replica) {
	for _, p := range replicas {
		t.stopReplica(p, syscall.SIGTERM)
		t.must(p.Start())
		t.awaitReady(p)
	}
}

// keepDown stops a replica, and starts it again when the faults end.
func (t *trial) keepDown(p *replica, signal syscall.Signal) {
	t.undoAtEnd(p.Start, nil)
	t.stopReplica(p, signal)
}

func (f *fault) denyFileDescriptors() {
	pid := f.victim.PID()
	var before unix.Rlimit
	f.must(expect(pid != 0, "%s does not run", f.victim.name))
	f.must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before))
	f.undoAtEnd(func() error {
		if f.victim.PID() != pid { // The victim has restarted with the normal limit.
			return nil
		}
		return unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil)
	}, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Max: before.Max}, nil))
	ctx, cancel := context.WithTimeout(f.ctx, 300*time.Millisecond)
	defer cancel()
	fresh := replica{Process: f.victim.Process,
		adminClient: &http.Client{Transport: &http.Transport{DialContext: f.victim.Host.Dial}}}
	f.must(expect(fresh.callAdmin(ctx, "/livez", nil, nil) != nil, "%s still accepts connections", f.victim.name))
}
