// SPDX-License-Identifier: Apache-2.0

package edge

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fleetgate/fleetgate/xds"
)

// TestAProxyThatMovesStaysConnected: one replica feeds both edge replicas of a cluster. A proxy moves between them, and
// they reconnect. Each session delivers its messages in order, but at any time.
func TestAProxyThatMovesStaysConnected(t *testing.T) {
	for seed := range uint64(500) {
		random := rand.New(rand.NewPCG(seed, 0))
		var got, want xds.Report
		f := &Feed{Report: func(r xds.Report) { got = r }}
		queues, sessions := [][]func(){}, []*session{}
		send := func(i int, r xds.Report) { queues[i] = append(queues[i], func() { sessions[i].report(r) }) }
		connect := func(edge int) int {
			s := &session{Feed: f, cluster: "east", pod: fmt.Sprint("edge-", edge), proxies: map[string]xds.Report{}}
			f.admit(s)
			queues, sessions = append(queues, nil), append(sessions, s)
			return len(sessions) - 1
		}
		current, at := [2]int{connect(0), connect(1)}, 0
		for index := range uint64(1 + random.IntN(6)) {
			switch edge := random.IntN(2); {
			case random.IntN(2) == 0:
				old := sessions[current[edge]]
				queues[current[edge]] = append(queues[current[edge]], func() { old.endReports(); f.release(old) })
				current[edge] = connect(edge)
			case edge != at:
				send(current[at], xds.Report{Fleet: "east/shop/gw", Proxy: "p", Acked: want.Acked})
				at = edge
			}
			want = xds.Report{Fleet: "east/shop/gw", Proxy: "p", Replica: sessions[current[at]].pod, Acked: index + 1,
				Connected: true}
			send(current[at], want)
		}
		for slices.ContainsFunc(queues, func(q []func()) bool { return len(q) > 0 }) {
			if i := random.IntN(len(queues)); len(queues[i]) > 0 {
				queues[i][0]()
				queues[i] = queues[i][1:]
			}
		}
		if !got.Connected || got.Acked != want.Acked || got.Replica != want.Replica {
			t.Fatalf("seed %d: the last report is %+v, want %+v", seed, got, want)
		}
		for _, i := range current {
			sessions[i].endReports()
		}
		if got.Connected {
			t.Fatalf("seed %d: without a session, the last report is %+v", seed, got)
		}
	}
}
