// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// widerHostnames describes what the namespaces on a Gateway may use after a change of its allowedHostnames, and may not
// use before. Either argument is nil if there is no restriction.
func widerHostnames(was, now *record.AllowedHostnames) (out []string) {
	switch {
	case was == nil:
		return nil
	case now == nil:
		return []string{"EnvoyFleet: allowedHostnames is removed, so every namespace may use every hostname"}
	}
	add := func(who string, before, after []string) {
		for _, h := range after {
			if !slices.ContainsFunc(before, func(old string) bool { return explain.MatchesDomain(old, h) }) {
				out = append(out, fmt.Sprintf("EnvoyFleet: allowedHostnames gives %s to %s", h, who))
			}
		}
	}
	for _, namespace := range slices.Sorted(maps.Keys(now.ByNamespace)) {
		add("namespace "+namespace, was.ByNamespace[namespace], now.ByNamespace[namespace])
	}
	for _, selector := range slices.Sorted(maps.Keys(now.BySelector)) {
		add("the namespaces with "+cmp.Or(selector, "any labels"), was.BySelector[selector], now.BySelector[selector])
	}
	return out
}
