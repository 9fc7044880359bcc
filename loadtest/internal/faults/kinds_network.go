// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var partition = &kind{name: "partition", about: "a replica is cut off from the other replicas", weight: 5,
	lasting: true, weakens: true, named: silent, inject: func(f *fault) { f.cutOff(f.peersOf(f.victim)...) }}

var networkKinds = []*kind{
	partition,
	{name: "partition-new-envoy", about: "the same, and a new Envoy first reaches that replica", target: onGroup,
		weight: 3, lasting: true, named: silent, excuses: []excuse{restarted}, inject: func(f *fault) {
			f.moveEnvoy(f.a, f.others()[0])
			partition.inject(f)
			f.change(judge.Settings...)
			mark := f.judge.Mark()
			f.await("changes", func() error { return expect(f.judge.Has(f.a.name, mark), "Envoy a lacks some") })
			f.restartEnvoy(f.a, func() { f.must(f.replacePod(f.ctx, f.a)) }, f.victim)
		}},
	{name: "partition-after-stalls", about: "a replica is cut off after stalls have raised the group's timeout to 8 s",
		target: onGroup, weight: 3, lasting: true, named: silent, inject: func(f *fault) {
			f.raiseTimeout()
			partition.inject(f)
		}},
	{name: "partition-leader", about: "a follower is cut off from the leader only", weight: 3, lasting: true,
		weakens: true, follower: true, inject: func(f *fault) {
			leader, err := f.leader(f.ctx, f.others()[0])
			if err != nil || leader == f.victim { // the other fault has changed that
				leader = f.others()[0]
			}
			f.cutOff(leader)
		}},
	{name: "one-way-out", about: "a replica cannot connect to the others", weight: 3, lasting: true, weakens: true,
		inject: func(f *fault) {
			for _, p := range f.peersOf(f.victim) {
				f.drop(f.victim.Host, p.Host, raftPort)
			}
		}},
	{name: "one-way-in", about: "the others cannot connect to a replica", weight: 3, lasting: true, weakens: true,
		inject: func(f *fault) {
			for _, p := range f.peersOf(f.victim) {
				f.drop(p.Host, f.victim.Host, raftPort)
			}
		}},
	{name: "node-lost", about: "all packets to and from a replica vanish", weight: 3, lasting: true, weakens: true,
		named: silent, inject: func(f *fault) {
			f.filter(machine.Drop, f.flowsOf(f.victim)...)
			f.must(f.a.Host.CheckSilent(f.victim.Host.At(xdsPort)))
		}},
	{name: "packet-loss", about: "a tenth of a replica's packets is lost", weight: 3, lasting: true, weakens: true,
		inject: func(f *fault) {
			filter := f.filter(machine.Lose(10), f.flowsOf(f.victim)...)
			f.confirm("the loss", func() error { return hasTreated(filter) })
		}},
	{name: "connections-reset", about: "all connections of a replica are reset for a second", weight: 2, weakens: true,
		inject: func(f *fault) { f.reset(f.flowsOf(f.victim)...) }},
}

// filter treats packets until the faults end.
func (t *trial) filter(how machine.Treatment, flows ...machine.Flow) *machine.Filter {
	filter, err := t.machine.Filter(how, flows...)
	t.must(err)
	t.untilEnd(filter.Remove, nil)
	return filter
}

func hasTreated(filter *machine.Filter) error {
	n, err := filter.Packets()
	return expect(n > 0, "the filter has seen no packet (%v)", err)
}

// drop discards the packets of the connections from one host to a port of another.
func (t *trial) drop(from, to *machine.Host, port uint16) {
	t.filter(machine.Drop, machine.Both(from, to, port)...)
	t.must(from.CheckSilent(to.At(port)))
}

// cutOff discards all packets between the victim and other replicas.
func (f *fault) cutOff(others ...*replica) {
	var flows []machine.Flow
	for _, p := range others {
		flows = append(flows, machine.Both(f.victim.Host, p.Host, 0)...)
	}
	f.filter(machine.Drop, flows...)
	f.each(others, func(p *replica) error { return p.Host.CheckSilent(f.victim.Host.At(raftPort)) })
}

// reset ends the connections that send a packet within a second.
func (t *trial) reset(flows ...machine.Flow) {
	filter := t.filter(machine.Reset, flows...)
	t.change(judge.Route)
	pause(t.ctx, time.Second)
	t.confirm("the resets", func() error { return hasTreated(filter) })
	t.must(filter.Remove())
}

// flowsOf returns all flows to and from a replica.
func (r *rig) flowsOf(p *replica) (flows []machine.Flow) {
	hosts := []*machine.Host{r.cluster.host, r.a.Host, r.b.Host}
	for _, other := range r.peersOf(p) {
		hosts = append(hosts, other.Host)
	}
	for _, h := range hosts {
		flows = append(flows, machine.Both(p.Host, h, 0)...)
	}
	return flows
}
