// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"net/http"
	"runtime"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// assembleSnapshots builds the snapshots before and after the change. It assembles only the affected records if it can.
// The replay of an access log needs all records, because a logged request may go to any host.
func (c *comparison) assembleSnapshots(newer map[record.Key]*record.Content, replay bool) error {
	if !replay && !c.compileAll {
		if done, err := c.assembleAffectedRecords(newer); done || err != nil {
			return err
		}
	}
	cluster := c.result.Cluster
	if c.changesGlobalPolicy {
		cluster = ""
	}
	records := c.State.Copy(cluster)
	if err := c.checkMemory(records.Len() + len(newer)); err != nil {
		return err
	}
	c.before, c.affectedRoutes = newSnapshot(records.Assemble(nil)), changedRoutes(newer, records)
	c.assembleAfterSnapshot(records, newer)
	return nil
}

// assembleAffectedRecords builds both snapshots from only the records that the change can affect. It returns false if
// those records cannot be determined, or if assembling them without the change does not reproduce the live
// configuration.
func (c *comparison) assembleAffectedRecords(newer map[record.Key]*record.Content) (done bool, _ error) {
	x, ok := c.State.Excerpt(newer)
	if !ok {
		return false, nil
	}
	if err := c.checkMemory(x.Len() + len(newer)); err != nil {
		return false, err
	}
	before := x.Assemble(nil)
	differs := func(k record.Key) bool {
		live, hasStatus := statusview.Refusals(c.State, k)
		own, known := statusview.Refusals(before, k)
		return hasStatus != known || !slices.Equal(live, own)
	}
	if !x.Resembles(before) || slices.ContainsFunc(x.Exposed, differs) {
		return false, nil
	}
	c.before, c.affectedRoutes = newSnapshot(before), map[record.Object]bool{}
	for _, k := range x.Changed {
		c.affectedRoutes[routeOf(k)] = true
	}
	c.assembleAfterSnapshot(x.Records, newer)
	return true, nil
}

func (c *comparison) assembleAfterSnapshot(records assemble.Records, newer map[record.Key]*record.Content) {
	c.after = c.before
	if len(newer) > 0 {
		c.after = newSnapshot(records.Assemble(newer))
	}
}

// routeOf returns the route that a record key names, in the form of explain.Answer.Object.
func routeOf(k record.Key) (o record.Object) {
	o.Kind, o.Namespace, o.Name = translate.ObjectOf(k)
	return o
}

// changedRoutes returns the routes among the records that a change writes. It returns nil, meaning that any route may
// be affected, if the change also writes records that unchanged routes may depend on.
func changedRoutes(newer map[record.Key]*record.Content, live assemble.Records) map[record.Object]bool {
	out := map[record.Object]bool{}
	for k := range newer {
		added := live.Hash(k) == "" && (k.Kind == record.KindBackend || k.Kind == record.KindEndpoints)
		if k.Kind == record.KindRoute {
			out[routeOf(k)] = true
		} else if k.Kind != record.KindPolicy && !added {
			return nil
		}
	}
	return out
}

// planBytesPerItem is an upper estimate of the memory that a plan needs for one compiled object, or for one record in
// the snapshots before and after the change. TestMeasurePlan measures the actual use.
const planBytesPerItem = 16 << 10

// checkMemory returns an error if the given number of objects or records might make the replica run out of memory.
func (c *change) checkMemory(items int) error {
	need := int64(items) * planBytesPerItem
	if c.FreeMemory == nil || need <= c.FreeMemory() {
		return nil
	}
	// Collect garbage and measure again, because the last measurement may include the memory of an earlier plan.
	runtime.GC()
	if room := c.FreeMemory(); need > room {
		return Errorf(http.StatusUnprocessableEntity, "this plan may need %d MiB of memory, and the replica has %d MiB "+
			"to spare: give it more, or check the manifests with fleetgate translate", need>>20+1, max(room, 0)>>20)
	}
	return nil
}
