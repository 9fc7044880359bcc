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

// assemble sets both sides of the comparison. The requests of a log may go to any host, so a replay takes all.
func (c *comparison) assemble(newer map[record.Key]*record.Content, replay bool) error {
	if !replay && !c.whole {
		if done, err := c.assembleExcerpt(newer); done || err != nil {
			return err
		}
	}
	cluster := c.result.Cluster
	if c.global {
		cluster = ""
	}
	records := c.State.Copy(cluster)
	if err := c.checkRoom(records.Len() + len(newer)); err != nil {
		return err
	}
	c.before, c.rewritten = newSide(records.Assemble(nil)), routesAmong(newer, records)
	c.setAfter(records, newer)
	return nil
}

// assembleExcerpt assembles only what the change can affect. It reports false if that is not known, or if the excerpt
// as it is today differs from what is served.
func (c *comparison) assembleExcerpt(newer map[record.Key]*record.Content) (done bool, _ error) {
	x, ok := c.State.Excerpt(newer)
	if !ok {
		return false, nil
	}
	if err := c.checkRoom(x.Len() + len(newer)); err != nil {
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
	c.before, c.rewritten = newSide(before), map[record.Object]bool{}
	for _, k := range x.Changed {
		c.rewritten[routeOf(k)] = true
	}
	c.setAfter(x.Records, newer)
	return true, nil
}

func (c *comparison) setAfter(records assemble.Records, newer map[record.Key]*record.Content) {
	c.after = c.before
	if len(newer) > 0 {
		c.after = newSide(records.Assemble(newer))
	}
}

// routeOf returns the route of a record, as in explain.Answer.Object.
func routeOf(k record.Key) (o record.Object) {
	o.Kind, o.Namespace, o.Name = translate.ObjectOf(k)
	return o
}

// routesAmong returns the routes among the records that a change writes. It returns nil if there are also records that
// can change the answers of other routes.
func routesAmong(newer map[record.Key]*record.Content, live assemble.Records) map[record.Object]bool {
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

// bytesPerItem is the most memory that a plan is taken to need for an object that it compiles, or for a record on both
// of its sides. TestMeasurePlan shows what it takes.
const bytesPerItem = 16 << 10

// checkRoom returns an error if so many objects or records might get the replica killed for its memory.
func (c *change) checkRoom(items int) error {
	need := int64(items) * bytesPerItem
	if c.Room == nil || need <= c.Room() {
		return nil
	}
	runtime.GC() // The last one may have counted an earlier plan.
	if room := c.Room(); need > room {
		return Errorf(http.StatusUnprocessableEntity, "this plan may need %d MiB of memory, and the replica has %d MiB "+
			"to spare: give it more, or check the manifests with fleetgate translate", need>>20+1, max(room, 0)>>20)
	}
	return nil
}
