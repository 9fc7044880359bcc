// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"math/rand/v2"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var oneWayKinds = []*kind{
	{name: "one-way-drawn", weight: 10, persistent: true, weakensQuorum: true, exemptions: []exemption{lostInRestart},
		description: "a replica's links to its peers fail in one direction; an Envoy may reconnect to it, or start at it",
		inject:      (*fault).cutReplicaOneWay},
	{name: "one-way-envoy", target: targetEnvoy, weight: 3, persistent: true, exemptions: []exemption{lostInRestart},
		description: "an Envoy's link to its replica fails in one direction; it may restart, and try that link first",
		inject: func(f *fault) {
			outward, restarts := f.draws.IntN(2) == 0, f.draws.IntN(2) == 0
			f.noteDrawn("packets %s; restart: %t", direction(outward), restarts)
			at := f.awaitServerOf(f.a)
			f.dropOneWay(f.a.Host, at.Host, xdsPort, outward)
			if restarts {
				f.restartEnvoy(f.a, nil, at)
			}
		}},
}

// oneWayCut says which traffic between a replica and its peers is dropped, and what an Envoy does meanwhile.
type oneWayCut struct {
	outward    bool // what the victim sends or opens, instead of what it receives or accepts
	allPackets bool // all packets of that direction, instead of the connections that are opened in it
	onePeer    bool
	envoy      string // "stays", "reconnects" or "starts"
	after      time.Duration
}

func drawOneWayCut(random *rand.Rand) oneWayCut {
	return oneWayCut{outward: random.IntN(2) == 0, allPackets: random.IntN(4) == 0, onePeer: random.IntN(3) == 0,
		envoy: oneOf(random, "stays", "reconnects", "reconnects", "starts"), after: upTo(random, 8*time.Second)}
}

func direction(outward bool) string {
	if outward {
		return "outward"
	}
	return "inward"
}

// cutReplicaOneWay uses the Envoy rig.b, because the trial's other fault may hit rig.a.
func (f *fault) cutReplicaOneWay() {
	c := drawOneWayCut(f.draws)
	if c.envoy == "starts" && f.plan.losesMajority() { // It could start without the last changes.
		c.envoy = "reconnects"
	}
	peers, what := f.peersOf(f.victim), "connections"
	if c.onePeer {
		peers = []*replica{oneOf(f.draws, peers...)}
	}
	if c.allPackets {
		what = "packets"
	}
	f.noteDrawn("%s %s, with %d of its peers; after %v, an Envoy %s", what, direction(c.outward), len(peers), c.after,
		c.envoy)
	for _, p := range peers {
		from, to := f.victim.Host, p.Host
		if !c.outward {
			from, to = to, from
		}
		if c.allPackets {
			f.filterPackets(machine.Drop, machine.Flow{From: from.IP, To: to.IP})
			f.must(from.CheckUnreachable(to.Addr(raftPort)))
		} else {
			f.dropPackets(from, to, raftPort)
		}
	}
	switch c.envoy {
	case "reconnects":
		pause(f.ctx, c.after)
		f.reconnectEnvoy(f.b, f.victim)
	case "starts":
		pause(f.ctx, c.after)
		f.restartEnvoy(f.b, nil, f.victim)
	}
}

// dropOneWay discards the packets that a client sends to a port of a server, or those that come back.
func (t *trial) dropOneWay(client, server *machine.Host, port uint16, outward bool) {
	flows := machine.ConnectionFlows(client, server, port)
	if outward {
		t.filterPackets(machine.Drop, flows[0])
	} else {
		t.filterPackets(machine.Drop, flows[1])
	}
	t.must(client.CheckUnreachable(server.Addr(port)))
}
