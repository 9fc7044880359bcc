// SPDX-License-Identifier: Apache-2.0

package upgradecheck

import (
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// growthPerPolicy is an estimate, in bytes, of the most that format.NamedRefusals and format.EverydayTraffic add to a
// match for one policy.
const growthPerPolicy = 2 << 10

// mayOutgrowRecord reports whether a route may exceed the size limit once its policies take more room.
func mayOutgrowRecord(all recordSource, k record.Key, value any) bool {
	route, ok := value.(*record.Route)
	if !ok || len(route.Policies) == 0 {
		return false
	}
	growth := 0
	for _, a := range route.Policies {
		for _, rule := range a.Rules {
			if rule < len(route.Rules) {
				growth += growthPerPolicy * len(route.Rules[rule].Matches)
			}
		}
	}
	stored, err := all.Get(k)
	return err == nil && stored != nil && len(stored.Cur.Payload)+growth > translate.MaxPayload
}
