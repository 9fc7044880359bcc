// SPDX-License-Identifier: Apache-2.0

package shard

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

func TestAHoldIsBehindAWriterThatMayHaveDeleted(t *testing.T) {
	before, holding := record.Mark{Revision: 10, Sum: 10}, record.Mark{Revision: 30}
	for name, c := range map[string]struct {
		written, own record.Mark
		waits        bool
	}{
		"the writer had later changes":     {record.Mark{Revision: 20, Sum: 20}, holding, true},
		"the writer was checking some":     {record.Mark{Revision: 10, Ahead: 20}, holding, true},
		"the writer had the same objects":  {record.Mark{Revision: 20, Sum: 10}, holding, false},
		"the writer had earlier objects":   {record.Mark{Revision: 5, Sum: 5}, holding, false},
		"the writer held deletions too":    {record.Mark{Revision: 20}, holding, false},
		"etcd was restored":                {before, record.Mark{Revision: 3}, false},
		"etcd was restored after a change": {record.Mark{Revision: 20, Sum: 20}, record.Mark{Revision: 3}, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				with := func(routes record.Mark) record.Marks {
					out := marksAt(0, 10)
					out["HTTPRoute"] = routes
					return out
				}
				o := newSuccessor(t, with(c.written), with(before))
				o.manager.ObserveMarked("c", nil, true, with(c.own))
				o.assign("b@1", 3)
				time.Sleep(2 * worseFor)
				if o.calls.Load() > 0 {
					o.answers <- nil
				}
				o.expect("during the hold", c.waits, "10.0.0.1") // Its copy lacks the route.

				o.assign("a@1", 5)
				other := with(record.Mark{Revision: 30, Sum: 30})
				lags := func() bool {
					own := o.manager.Heartbeat().Marks["c"]
					return len(missingChanges{}.stillMissing(own, []record.Marks{other}, time.Now()).marks) > 0
				}
				if lags() != c.waits {
					t.Errorf("without its shards, it lags: %t", lags())
				}
				o.manager.ObserveMarked("c", nil, true, other)
				if lags() {
					t.Error("it lags after the hold")
				}
			})
		})
	}
}
