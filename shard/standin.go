// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Without a quorum, a shard whose owner is lost gets no new owner. A session then stands in for the owner: it runs a
// controller that compiles only the shard's endpoints, and proposes nothing. Like a new owner, the controller first
// reaches the watermarks. As in a pause, backends stay as they are, and only their pods change.

// scanPatience is how long a stand-in waits for Config.CatchUp. The call makes a directory deliver its endpoints at
// once, but does not return while a changed route waits for a quorum to get its generation.
const scanPatience = 3 * time.Second

// standIn is the function that Config.StandIn gets. It modifies served.
func (m *Manager) standIn(ctx context.Context, s store.Shard, served map[store.Key][]byte,
	serve func(changed []EndpointUpdate, current bool)) {
	c := newController(s, m)
	c.standsIn, c.over, c.lender = true, ctx.Done(), m.cacheOf(s.Cluster)
	c.ticket = c.lender.nextTicket()
	cfg := c.compilerConfig()
	cfg.Committed = func(k record.Key) []byte { return served[k] } // The store's endpoints may be older.
	c.compiler = translate.New(cfg)
	c.compiler.KeepBackends(true)
	c.lender.join(c)
	defer c.lender.leave(c)
	due := map[store.Key]bool{}
	for k := range served {
		due[k] = true
	}
	for {
		changed, current := c.compileEndpoints(served, due)
		if ctx.Err() != nil { // The compiler may have stopped early.
			return
		}
		serve(changed, current)
		var relist <-chan time.Time
		if !current {
			relist = time.After(time.Second)
		}
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		case <-relist:
		}
	}
}

// compileEndpoints compiles the queued events. It returns the endpoints that are newer than those in served, and stores
// them there. due holds the records that are still to be compared. current means that no record waits for a watermark.
func (c *Controller) compileEndpoints(served map[store.Key][]byte, due map[store.Key]bool) (changed []EndpointUpdate,
	current bool) {
	c.turn.begin()
	defer c.turn.end()
	c.followsMarks.Store(true)
	view := c.lender.extent() // before take, as in work
	if !view.synced {
		return nil, false
	}
	events, _, first, _ := c.take()
	out := c.compiler.Apply(events)
	if first {
		c.compiler.UpdateReferenced(due)
		c.loadWatermarks(view)
		maps.DeleteFunc(c.watermarks.unreached, func(place record.Place, _ record.Mark) bool {
			return !c.dependsOnObjectsIn(place)
		})
	}
	for _, put := range slices.Concat(out.Puts, c.compiler.Finish().Puts) {
		due[put.Key] = true
	}
	since, scanning := c.watermarks.behind[allObjectsOfSource]
	if scanning && time.Since(since) >= scanPatience && c.lender.failure() == nil {
		delete(c.watermarks.behind, allObjectsOfSource)
		delete(c.watermarks.unreached, allObjectsOfSource)
	}
	c.compare(view, time.Now())
	if c.hasStrayed() {
		c.signal()
		return nil, false
	}
	marks := c.lender.extent().marks
	for k := range due {
		if c.isBehind(k) || c.compiler.Unknown(k) {
			continue
		}
		delete(due, k)
		if put, ok := c.compiler.Record(k); ok && served[k] != nil && !record.Equal(put.Payload, served[k]) {
			served[k] = put.Payload
			changed = append(changed, EndpointUpdate{Key: k, Payload: put.Payload, Marks: marksOf(k, marks)})
		}
	}
	return changed, !c.isBehindIn(endpointKinds...)
}
