// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	discovery "github.com/envoyproxy/go-control-plane/envoy/service/discovery/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestRejectedVersionsNeverSeemAccepted replaces one cluster by another, some of them bad, while the client answers at
// random times. A report without a rejection may not raise the watermark to an index whose cluster is bad.
func TestRejectedVersionsNeverSeemAccepted(t *testing.T) {
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) { replaceWhileRejecting(t, seed) })
	}
}

func replaceWhileRejecting(t *testing.T, seed uint64) {
	const last = 8
	r, reports := rand.New(rand.NewPCG(seed, 0)), make(chan Report, 1000)
	s := plainServer(Config{GateTimeout: time.Hour, Report: func(r Report) { reports <- r }})
	names := []string{1: "good1"} // by index
	put(s, 1, clusterOf(names[1], "1"))
	p := openPipe(t, s)
	p.ask(resource.Cluster)
	p.expect(resource.Cluster, names[1])
	p.ask(resource.Listener)
	p.expect(resource.Listener)
	answer := func() bool {
		time.Sleep(2 * quietReport)
		var next *discovery.DeltaDiscoveryResponse
		select {
		case next = <-p.toClient:
		default:
			return false
		}
		if slices.ContainsFunc(said(next), func(name string) bool { return name[0] == 'b' }) {
			p.nack(next, "bad")
		} else {
			p.ack(next)
		}
		return true
	}
	for index := 2; index <= last; index++ {
		for range r.IntN(3) {
			answer()
		}
		time.Sleep(2 * quietReport)
		names = append(names, []string{"good", "bad", "bad"}[r.IntN(3)]+strconv.Itoa(index))
		put(s, uint64(index), gone(resource.Cluster, names[index-1]), clusterOf(names[index], "1"))
	}
	for more := true; more; {
		more = answer()
	}
	var acked uint64
	for len(reports) > 0 {
		next := <-reports
		if next.Acked > acked && len(next.Rejected) == 0 && names[next.Acked][0] == 'b' {
			t.Errorf("seed %d: %s seems accepted, of %q", seed, names[next.Acked], names)
		}
		acked = next.Acked
	}
	if acked != last {
		t.Errorf("seed %d: the watermark ends at %d", seed, acked)
	}
}
