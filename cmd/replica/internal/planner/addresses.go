// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"reflect"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/record"
)

// hidesClients returns a function that reports whether a fleet of a snapshot is behind a Service with
// externalTrafficPolicy Cluster.
func (c *comparison) hidesClients(s snapshot) func(fleet string) bool {
	return func(fleet string) bool {
		if c.Service == nil {
			return false
		}
		provisioned, local := c.Service(fleet)
		return provisioned && (!local || problems.AsksForClusterTraffic(s.State, fleet))
	}
}

// noteHiddenAddresses warns about each policy that may see wrong client addresses, if the policy changes or the warning
// is new. newer holds the records that the change writes.
func (c *comparison) noteHiddenAddresses(newer map[record.Key]*record.Content) {
	for _, k := range c.after.Policies() {
		found := problems.HiddenAddresses(c.after.State, k, c.hidesClients(c.after))
		if len(found) == 0 || newer[k] == nil &&
			reflect.DeepEqual(found, problems.HiddenAddresses(c.before.State, k, c.hidesClients(c.before))) {
			continue
		}
		for _, f := range found {
			c.addNote("%s", f)
		}
	}
}
