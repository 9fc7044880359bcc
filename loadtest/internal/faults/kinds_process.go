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

var killed = &kind{name: "killed", about: "a replica is killed, and stays down", weight: 4, lasting: true,
	weakens: true, named: silent, inject: func(f *fault) { f.keepDown(f.victim, syscall.SIGKILL) }}

var processKinds = []*kind{
	killed,
	{name: "terminated", about: "a replica gets SIGTERM, and stays down", weight: 3, lasting: true, weakens: true,
		named: silent, inject: func(f *fault) { f.keepDown(f.victim, syscall.SIGTERM) }},
	{name: "paused", about: "a replica is stopped with SIGSTOP", weight: 3, lasting: true, weakens: true, named: silent,
		inject: func(f *fault) { f.untilEnd(machine.Suspend(f.victim.PID())) }},
	{name: "stalls", about: "a replica stalls three times, for up to 2 s", weight: 2, weakens: true,
		inject: func(f *fault) {
			for range 3 {
				resume, err := machine.Suspend(f.victim.PID())
				f.untilEnd(resume, err)
				pause(f.ctx, time.Duration(200+f.random.IntN(1800))*time.Millisecond)
				f.must(resume())
				f.change(judge.Route)
			}
		}},
	{name: "no-descriptors", about: "a replica can open no file and no connection", weight: 2, lasting: true,
		weakens: true, inject: (*fault).takeDescriptors},
	{name: "no-quorum", about: "two of three replicas are down; the third and an Envoy restart", target: onGroup,
		weight: 1, lasting: true, named: noLeader, excuses: []excuse{noMajority, restarted, lastCopy},
		inject: func(f *fault) {
			for _, p := range f.others() {
				f.keepDown(p, syscall.SIGKILL)
			}
			f.victim.Kill()
			f.must(f.victim.Start())
			f.restartEnvoy(f.a, nil, nil)
			f.witness = f.victim
		}},
	{name: "no-replica", about: "all replicas are down; an Envoy restarts, and one replica returns", target: onGroup,
		weight: 1, named: noLeader, excuses: []excuse{noMajority, restarted, lastCopy}, inject: func(f *fault) {
			for _, p := range f.replicas {
				f.keepDown(p, syscall.SIGKILL)
			}
			f.restartEnvoy(f.a, func() {
				f.must(f.a.Start())
				pause(f.ctx, 2*time.Second)
				f.must(f.victim.Start())
			}, nil)
			f.witness = f.victim
		}},
}

var loggedTimeout = regexp.MustCompile(`replicas answer .* timeout=(\w+)`)

// timeout returns how long a replica waits for the others, or 0 if that has never changed.
func (p *replica) timeout() time.Duration {
	log, _ := os.ReadFile(p.Log)
	var last time.Duration
	for _, m := range loggedTimeout.FindAllSubmatch(log, -1) {
		last, _ = time.ParseDuration(string(m[1]))
	}
	return last
}

// waitsLong reports whether delays have made a replica wait several seconds for the others, which lasts two minutes.
func (r *rig) waitsLong() bool {
	return slices.ContainsFunc(r.replicas, func(p *replica) bool { return p.timeout() >= 4*time.Second })
}

// raiseTimeout stalls a follower until the victim waits for the other replicas as long as it ever does.
func (f *fault) raiseTimeout() {
	f.confirm("the longest timeout", func() error {
		others := f.others()
		if leader, err := f.leader(f.ctx, f.victim); err == nil && leader == others[0] {
			others = others[1:]
		}
		resume, err := machine.Suspend(others[0].PID())
		f.untilEnd(resume, err)
		pause(f.ctx, 3*time.Second)
		f.must(resume())
		pause(f.ctx, time.Second)
		return expect(f.victim.timeout() == 8*time.Second, "the timeout is shorter")
	})
}

// stop ends a replica with a signal, and waits for that.
func (t *trial) stop(p *replica, signal syscall.Signal) {
	select {
	case <-p.Stop(signal):
	case <-time.After(t.limits.heal):
		t.fail(judge.NotHealed, p.name, errors.New("it does not end"))
	}
	t.must(expect(p.PID() == 0, "%s still runs", p.name))
}

// keepDown ends a replica until the faults end.
func (t *trial) keepDown(p *replica, signal syscall.Signal) {
	t.untilEnd(p.Start, nil)
	t.stop(p, signal)
}

func (f *fault) takeDescriptors() {
	pid := f.victim.PID()
	var before unix.Rlimit
	f.must(expect(pid != 0, "%s does not run", f.victim.name))
	f.must(unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &before))
	f.untilEnd(func() error {
		if f.victim.PID() != pid { // it has restarted
			return nil
		}
		return unix.Prlimit(pid, unix.RLIMIT_NOFILE, &before, nil)
	}, unix.Prlimit(pid, unix.RLIMIT_NOFILE, &unix.Rlimit{Max: before.Max}, nil))
	ctx, cancel := context.WithTimeout(f.ctx, 300*time.Millisecond)
	defer cancel()
	fresh := replica{Process: f.victim.Process,
		admin: &http.Client{Transport: &http.Transport{DialContext: f.victim.Host.Dial}}}
	f.must(expect(fresh.call(ctx, "/livez", nil, nil) != nil, "%s still accepts connections", f.victim.name))
}
