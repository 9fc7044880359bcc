package shard

import (
	"cmp"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// addTimes records in a proposal when it was made, and when the oldest event arrived that it may result from.
func (c *Controller) addTimes(p *store.PutCommand, now time.Time) {
	if c.level >= format.Timing {
		p.Received, p.Proposed = cmp.Or(c.unproposed, now).UnixMicro(), now.UnixMicro()
	}
}
