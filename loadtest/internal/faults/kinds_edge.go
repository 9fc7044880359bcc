// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var edgeKinds = []*kind{
	{name: "edge-killed", description: "the edge replica is killed, and stays down", target: targetEdge, weight: 2,
		persistent: true, findingPattern: "edge", exemptions: []exemption{lateWithoutEdge},
		inject: func(f *fault) { f.keepDown(f.edges[0], syscall.SIGKILL) }},
	{name: "edge-cut", description: "the edge replica is cut off from the group; it and its Envoy restart",
		target: targetEdge,
		weight: 2, persistent: true, findingPattern: "edge", exemptions: []exemption{lateWithoutEdge, lostInRestart},
		inject: func(f *fault) {
			f.dropPackets(f.edges[0].Host, f.cluster.host, f.certBalancer.port)
			f.edges[0].Kill()
			f.must(f.edges[0].Start())
			f.restartEnvoy(f.e, nil, nil)
		}},
	{name: "edge-disk-full", description: "the edge replica's disk is full", target: targetEdge, weight: 2,
		persistent: true, exemptions: []exemption{lateWithoutEdge}, manualFix: "free space",
		inject: func(f *fault) { f.undoAtEnd(f.edges[0].disk.Fill()) }},
	{name: "edge-power-cut", description: "the edge replica loses power", target: targetEdge, weight: 2,
		inject: func(f *fault) { f.duringBurst(func() { f.cutPower(f.edges[0]) }) }},
	{name: "edge-wiped", description: "the edge replica loses its volume", target: targetEdge, weight: 2,
		inject: func(f *fault) { f.must(f.edges[0].wipeVolume()) }},
	{name: "edges-one-fails", description: "the process or the disk of one of two edge replicas fails, as drawn",
		target: targetEdge, twoEdges: true, weight: 4, persistent: true, inject: (*fault).failOneEdge},
	{name: "edges-one-way", target: targetEdge, twoEdges: true, weight: 5, persistent: true,
		description: "a link of one of two edge replicas fails in one direction; its Envoy may reconnect to it",
		inject:      (*fault).cutEdgeOneWay},
}

// failOneEdge hits the edge replica that serves the Envoy rig.e.
func (f *fault) failOneEdge() {
	p, how := f.awaitServerOf(f.e), oneOf(f.draws, "SIGKILL", "SIGTERM", "SIGSTOP", "a full disk", "a lost volume")
	f.noteDrawn("%s", how)
	switch how {
	case "SIGKILL":
		f.keepDown(p, syscall.SIGKILL)
	case "SIGTERM":
		f.keepDown(p, syscall.SIGTERM)
	case "SIGSTOP":
		f.undoAtEnd(machine.Suspend(p.PID()))
	case "a full disk":
		f.undoAtEnd(p.disk.Fill())
	case "a lost volume":
		f.must(p.wipeVolume())
	}
}

// cutEdgeOneWay hits the edge replica that serves the Envoy rig.e.
func (f *fault) cutEdgeOneWay() {
	p := f.awaitServerOf(f.e)
	to := oneOf(f.draws, "the group", "the group", "the group and its sibling", "the API server", "its Envoy")
	outward, after := f.draws.IntN(2) == 0, upTo(f.draws, 8*time.Second)
	reconnects := f.draws.IntN(2) == 0 && to != "its Envoy"
	f.noteDrawn("packets %s, with %s; reconnect after %v: %t", direction(outward), to, after, reconnects)
	switch to {
	case "the group and its sibling":
		f.dropOneWay(p.Host, without(f.edges, p)[0].Host, certificatesPort, outward)
		fallthrough
	case "the group":
		f.dropOneWay(p.Host, f.cluster.host, f.certBalancer.port, outward)
	case "the API server":
		f.dropOneWay(p.Host, f.cluster.host, f.homeProxy.port, outward)
	case "its Envoy":
		f.dropOneWay(f.e.Host, p.Host, xdsPort, !outward)
	}
	if reconnects {
		pause(f.ctx, after)
		f.reconnectEnvoy(f.e, p)
	}
}
