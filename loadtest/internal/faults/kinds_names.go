// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var nameKinds = []*kind{
	{name: "dns-fails", target: targetGroup, weight: 5, persistent: true, minDuration: 10 * time.Second,
		description: "DNS fails as drawn; a replica may lose its connections, or restart",
		inject: func(f *fault) {
			d := drawDNSFault(f.draws, "nothing else", "reset connections", "a restart")
			f.failDNS(d)
			switch d.with {
			case "reset connections":
				f.resetConnections(f.flowsOf(f.victim)...)
			case "a restart":
				f.stopReplica(f.victim, syscall.SIGTERM)
				f.must(f.victim.Start())
			}
		}},
	{name: "dns-leader-lost", target: targetGroup, weight: 5, persistent: true, victim: roleLeader,
		description: "DNS fails as drawn, and the leader's node or process is lost", findingPattern: unresponsivePattern,
		inject: func(f *fault) {
			d := drawLeaderLoss(f.draws)
			f.failDNS(d)
			if d.with == "a lost node" {
				f.loseNode()
			} else {
				f.keepDown(f.victim, syscall.SIGKILL)
			}
		}},
	{name: "new-address", description: "a replica's name gets another address, and later the old one again",
		target: targetGroup, weight: 3, persistent: true, inject: (*fault).changeAddress},
}

// dnsFault says how the name server fails for all hosts of a rig, and what else happens.
type dnsFault struct {
	share    float64 // the share of queries that fail
	servFail bool    // failed queries get SERVFAIL instead of no answer
	with     string
	// restarted means that the other replicas restart before the fault. Otherwise a former leader keeps idle
	// connections to its peers, with which it can lead again without a DNS lookup.
	restarted bool
}

func drawDNSFault(random *rand.Rand, with ...string) dnsFault {
	return dnsFault{share: min(1, 0.1+1.5*random.Float64()), servFail: random.IntN(4) == 0, with: oneOf(random, with...),
		restarted: random.IntN(3) > 0}
}

func drawLeaderLoss(random *rand.Rand) dnsFault {
	return drawDNSFault(random, "a lost node", "a lost node", "a killed process")
}

func (f *fault) failDNS(d dnsFault) {
	answer := "no answer"
	if d.servFail {
		answer = "SERVFAIL"
	}
	f.noteDrawn("%s for %.0f %% of the questions, with %s; after restarts: %t", answer, 100*d.share, d.with, d.restarted)
	if d.restarted {
		f.restartInTurn(f.nonVictims()...)
		f.awaitHealthy()
		if f.victimLeads {
			f.await("a leader", func() error { return f.makeLeader(f.ctx, f.victim) })
		}
	}
	f.undoAtEnd(f.names.Fail(machine.NameFault{Hosts: f.hosts, Share: d.share, ServFail: d.servFail,
		Random: rand.New(rand.NewPCG(f.draws.Uint64(), 0))}))
}

// changeAddress restarts the victim with another address for its peers, like a pod that is created anew. Its old
// address refuses connections, or is silent.
func (f *fault) changeAddress() {
	old := oneOf(f.draws, "refuses", "is silent")
	f.noteDrawn("the old address %s", old)
	p := f.victim
	f.stopReplica(p, syscall.SIGTERM)
	address, release, err := p.Host.AddAddress()
	f.must(err)
	f.undoAtEnd(func() error {
		f.stopReplica(p, syscall.SIGTERM)
		f.names.Set(p.dnsName, p.Host.IP)
		if err := release(); err != nil {
			return fmt.Errorf("removing the address %s: %w", address, err)
		}
		return p.Start()
	}, nil)
	action := map[string]machine.Action{"refuses": machine.Reset, "is silent": machine.Drop}[old]
	for _, peer := range f.peersOf(p) {
		f.filterPackets(action, machine.Flow{From: peer.Host.IP, To: p.Host.IP, Port: raftPort})
	}
	f.names.Set(p.dnsName, address)
	f.must(p.Start())
	f.awaitReturn()
}
