package shard

import (
	"cmp"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// addTimes sets two timestamps in a proposal: when the proposal was made, and when the oldest event that may have
// caused it arrived.
func (c *Controller) addTimes(p *store.PutCommand, now time.Time) {
	if c.level >= format.Timing {
		p.Received, p.Proposed = cmp.Or(c.unproposed, now).UnixMicro(), now.UnixMicro()
	}
}
