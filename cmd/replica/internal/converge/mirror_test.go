// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/replicatest"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

func transmit(t *testing.T, e *MirrorUpdate) (out *MirrorUpdate) {
	text, err := json.Marshal(e)
	if err == nil {
		err = json.Unmarshal(text, &out)
	}
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// TestAWriterJudgesProxiesAsTheLeaderDoes moves proxies among replicas that die, and loses excerpts.
func TestAWriterJudgesProxiesAsTheLeaderDoes(t *testing.T) {
	pipe, fleet := pipelineOf(t, replicatest.NewCommitted(t)), "c/n/gw"
	for seed := range uint64(30) {
		r, now, dead := rand.New(rand.NewPCG(seed, 0)), time.Now(), map[string]bool{}
		leader, writer := &Progress{Pipeline: pipe, Acks: newAcks()}, &Progress{Pipeline: pipe, Acks: newAcks()}
		leader.Acks.now, writer.Acks.now = func() time.Time { return now }, func() time.Time { return now }
		leader.Acks.startedAt, writer.Acks.startedAt = now, now
		woken, unlisted := true, func(string) []string { return nil }
		s := leader.Subscribe([]string{"c"}, func() { woken = true })
		for step := range 200 {
			switch session := fmt.Sprintf("r%d@1", r.IntN(3)); r.IntN(8) {
			case 0:
				dead[session] = !dead[session]
			case 1:
				leader.Acks.receive(reportBatch{Session: session, Full: true})
			case 2:
				s, woken = leader.Subscribe([]string{"c"}, func() { woken = true }), true
			case 3:
				now = now.Add(25 * time.Second)
			default:
				report := xds.Report{Fleet: []string{fleet, "other/n/gw"}[r.IntN(2)], Proxy: fmt.Sprint(r.IntN(3)),
					Connected: r.IntN(4) > 0, Acked: uint64(step - r.IntN(step+1)/8)}
				if r.IntN(9) == 0 {
					report.Rejected = []xds.Rejection{{Message: "no"}}
				}
				leader.Acks.receive(reportBatch{Session: session, Reports: []xds.Report{report}})
			}
			leader.Acks.refreshProxyPresence(func(session string) bool { return !dead[session] }, unlisted)
			if e := s.Take(false); e != nil && woken {
				writer.UpdateMirror(1, transmit(t, e))
			}
			woken = false
			writer.Acks.refreshProxyPresence(nil, unlisted)
			judge := func(a *Acks) string {
				return fmt.Sprintln(a.converged(fleet, uint64(step*9/10), record.Key{}, nil)) +
					fmt.Sprintln(a.minAcked(fleet, nil)) + fmt.Sprintln(a.runningIndex(fleet, nil))
			}
			if got, want := judge(writer.Acks), judge(leader.Acks); got != want || len(writer.Acks.proxies) > 1 {
				t.Fatalf("seed %d, step %d: the writer knows %d fleets, and finds\n%sinstead of\n%s", seed, step,
					len(writer.Acks.proxies), got, want)
			}
		}
	}
}

// TestAWriterWaitsForNoIndexThatProxiesNeverGet: replicas that assemble entries in different steps give the same change
// different indexes, and proxies acknowledge the leader's.
func TestAWriterWaitsForNoIndexThatProxiesNeverGet(t *testing.T) {
	c := replicatest.NewCommitted(t)
	c.Put(replicatest.GatewayWith("8080"))
	c.FinishSweep()
	p := &Progress{Store: c.DB, Pipeline: pipelineOf(t, c), Acks: newAcks()}
	fleet := record.FleetName(replicatest.Cluster, "default", "gw")
	own := p.Pipeline.Due(fleet, math.MaxUint64)
	for served, live := range map[uint64]bool{own - 1: false, own: true} {
		p.UpdateMirror(1, &MirrorUpdate{Full: true, Clusters: []string{replicatest.Cluster}, Served: served,
			Fleets:  map[string]uint64{fleet: own - 1},
			Proxies: []ProxyRecord{{Report: xds.Report{Fleet: fleet, Proxy: "p", Connected: true, Acked: own - 1}}}})
		if got := p.Converged(fleet, own, record.Key{}); got.Live() != live {
			t.Errorf("the leader serves %d, and the writer %d: %+v", served, own, got)
		}
	}
}

func TestABatchSaysNothingOfOtherFleets(t *testing.T) {
	c := replicatest.NewCommitted(t)
	c.Put(replicatest.GatewayWith("8080"))
	c.FinishSweep()
	p := &Progress{Store: c.DB, Pipeline: pipelineOf(t, c), Acks: newAcks()}
	fleet := record.FleetName(replicatest.Cluster, "default", "gw")
	own := p.Pipeline.Due(fleet, math.MaxUint64)
	p.UpdateMirror(1, &MirrorUpdate{Full: true, Clusters: []string{replicatest.Cluster}, Served: own - 1,
		Fleets: map[string]uint64{fleet: own - 1}})
	p.UpdateMirror(1, &MirrorUpdate{Served: own})
	if p.requiredIndex(fleet, own) != own {
		t.Error("an older ACK suffices, although the leader has not said so")
	}
	p.UpdateMirror(1, &MirrorUpdate{Served: own, Aligned: true})
	if p.requiredIndex(fleet, own) != own-1 {
		t.Error("the writer waits for an index that the leader does not have")
	}
	s := p.Subscribe([]string{replicatest.Cluster}, func() {})
	s.Take(false)
	s.sentIndexes[fleet] = own - 1
	p.UpdateMirror(1, &MirrorUpdate{Fleets: map[string]uint64{"deleted": 1}})
	if len(p.Acks.mirror.fleets) != 2 {
		t.Fatalf("the writer has %v", p.Acks.mirror.fleets)
	}
	s.sentIndexes["deleted"] = 1
	p.UpdateMirror(1, transmit(t, s.Take(true)))
	if len(s.sentIndexes) != 1 || len(p.Acks.mirror.fleets) != 1 {
		t.Errorf("after a deletion the leader keeps %v, and the writer %v", s.sentIndexes, p.Acks.mirror.fleets)
	}
}

func TestALateExcerptDoesNotReachANewLeader(t *testing.T) {
	p := &Progress{Acks: newAcks()}
	p.Acks.receive(reportBatch{Session: "a@1", Term: 2, Reports: []xds.Report{{Fleet: "c/n/gw", Connected: true}}})
	p.UpdateMirror(1, &MirrorUpdate{Full: true, Clusters: []string{"c"}})
	if len(p.Acks.All()) != 1 {
		t.Error("the excerpt of its predecessor has replaced what replicas have reported")
	}
}

func pipelineOf(t *testing.T, c *replicatest.Store) *serving.Pipeline {
	p, err := serving.New(serving.Config{Store: c.DB, Logger: slog.New(slog.DiscardHandler),
		Assembly: assemble.Config{ControllerNames: []string{replicatest.Controller}}}, c.Records())
	if err != nil {
		t.Fatal(err)
	}
	p.Load()
	return p
}
