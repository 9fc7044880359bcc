// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var partition = &kind{name: "partition", description: "a replica is cut off from the other replicas", weight: 5,
	persistent: true, weakensQuorum: true, findingPattern: unresponsivePattern,
	inject: func(f *fault) { f.cutOffFrom(f.peersOf(f.victim)...) }}

var networkKinds = []*kind{
	partition,
	{name: "partition-new-envoy", description: "the same, and a new Envoy first reaches that replica",
		target: targetGroup,
		weight: 3, persistent: true, findingPattern: unresponsivePattern, exemptions: []exemption{lostInRestart},
		inject: func(f *fault) {
			f.moveEnvoy(f.a, f.nonVictims()[0])
			partition.inject(f)
			f.changeSettings(judge.Settings...)
			mark := f.judge.NewestVersions()
			f.await("changes", func() error { return expect(f.judge.HasVersions(f.a.name, mark), "Envoy a lacks some") })
			f.restartEnvoy(f.a, func() { f.must(f.replacePod(f.ctx, f.a)) }, f.victim)
		}},
	{name: "partition-after-stalls",
		description: "a replica is cut off after stalls have raised the group's timeout to 8 s",
		target:      targetGroup, weight: 3, persistent: true, findingPattern: unresponsivePattern, inject: func(f *fault) {
			f.raiseTimeout()
			partition.inject(f)
		}},
	{name: "partition-leader", description: "a follower is cut off from the leader only", weight: 3, persistent: true,
		weakensQuorum: true, followerOnly: true, inject: func(f *fault) {
			leader, err := f.findLeader(f.ctx, f.nonVictims()[0])
			if err != nil || leader == f.victim { // The trial's other fault has changed the leader.
				leader = f.nonVictims()[0]
			}
			f.cutOffFrom(leader)
		}},
	{name: "one-way-out", description: "a replica cannot connect to the others", weight: 3, persistent: true,
		weakensQuorum: true, inject: func(f *fault) {
			for _, p := range f.peersOf(f.victim) {
				f.dropPackets(f.victim.Host, p.Host, raftPort)
			}
		}},
	{name: "one-way-in", description: "the others cannot connect to a replica", weight: 3, persistent: true,
		weakensQuorum: true, inject: func(f *fault) {
			for _, p := range f.peersOf(f.victim) {
				f.dropPackets(p.Host, f.victim.Host, raftPort)
			}
		}},
	{name: "node-lost", description: "all packets to and from a replica vanish", weight: 3, persistent: true,
		weakensQuorum: true, findingPattern: unresponsivePattern, inject: (*fault).loseNode},
	{name: "packet-loss", description: "a tenth of a replica's packets is lost", weight: 3, persistent: true,
		weakensQuorum: true, inject: func(f *fault) {
			filter := f.filterPackets(machine.DropPercent(10), f.flowsOf(f.victim)...)
			f.confirmEffect("the loss", func() error { return checkFilterMatched(filter) })
		}},
	{name: "connections-reset", description: "all connections of a replica are reset for a second", weight: 2,
		weakensQuorum: true, inject: func(f *fault) { f.resetConnections(f.flowsOf(f.victim)...) }},
}

func (f *fault) loseNode() {
	f.filterPackets(machine.Drop, f.flowsOf(f.victim)...)
	f.must(f.a.Host.CheckUnreachable(f.victim.Host.Addr(xdsPort)))
	f.undoAtEnd(f.names.Fail(machine.NameFault{Hosts: []*machine.Host{f.victim.Host}, Share: 1}))
}

// filterPackets applies an action to the packets of the given flows until the faults end.
func (t *trial) filterPackets(how machine.Action, flows ...machine.Flow) *machine.Filter {
	filter, err := t.machine.Filter(how, flows...)
	t.must(err)
	t.undoAtEnd(filter.Remove, nil)
	return filter
}

func checkFilterMatched(filter *machine.Filter) error {
	n, err := filter.Packets()
	return expect(n > 0, "the filter has seen no packet (%v)", err)
}

// dropPackets discards the packets of all connections from one host to a port of another host.
func (t *trial) dropPackets(from, to *machine.Host, port uint16) {
	t.filterPackets(machine.Drop, machine.ConnectionFlows(from, to, port)...)
	t.must(from.CheckUnreachable(to.Addr(port)))
}

// cutOffFrom discards all packets between the victim and the given replicas.
func (f *fault) cutOffFrom(others ...*replica) {
	var flows []machine.Flow
	for _, p := range others {
		flows = append(flows, machine.ConnectionFlows(f.victim.Host, p.Host, 0)...)
	}
	f.filterPackets(machine.Drop, flows...)
	f.forEachReplica(others, func(p *replica) error { return p.Host.CheckUnreachable(f.victim.Host.Addr(raftPort)) })
}

// resetConnections resets each connection of the given flows that sends a packet within the next second.
func (t *trial) resetConnections(flows ...machine.Flow) {
	filter := t.filterPackets(machine.Reset, flows...)
	t.changeSettings(judge.Route)
	pause(t.ctx, time.Second)
	t.confirmEffect("the resets", func() error { return checkFilterMatched(filter) })
	t.must(filter.Remove())
}

// flowsOf returns all flows to and from a replica.
func (r *rig) flowsOf(p *replica) (flows []machine.Flow) {
	hosts := []*machine.Host{r.cluster.host, r.a.Host, r.b.Host}
	for _, other := range r.peersOf(p) {
		hosts = append(hosts, other.Host)
	}
	for _, h := range hosts {
		flows = append(flows, machine.ConnectionFlows(p.Host, h, 0)...)
	}
	return flows
}
