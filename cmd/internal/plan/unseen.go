// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
)

// unlistedChangeNotes returns notes that count, by kind, the objects whose changes a plan never lists, such as
// Deployments. Without the notes, an empty plan would suggest that nothing changes. Objects that are known to be the
// same in the base manifests are not counted.
func unlistedChangeNotes(manifests, base *gitops.Contents) (notes []string) {
	before := map[event.Ref]member.Object{}
	for _, o := range base.Objects {
		before[event.Of(o).Ref()] = o
	}
	ignored, unlisted := map[string]int{}, map[string]int{}
	maps.Copy(ignored, manifests.SkippedKinds)
	for _, o := range manifests.Objects {
		switch ref := event.Of(o).Ref(); {
		case reflect.DeepEqual(before[ref], o):
		case isWorkload(o):
			ignored[ref.Kind]++
		case translate.ByName(ref.Kind):
			unlisted[ref.Kind]++
		}
	}
	if len(unlisted) > 0 {
		notes = append(notes, "used, but never listed as changed: "+formatKindCounts(unlisted))
	}
	if len(ignored) > 0 {
		notes = append(notes, "ignored, as if nothing about them changed: "+formatKindCounts(ignored))
	}
	return notes
}

func formatKindCounts(counts map[string]int) string {
	var parts []string
	for _, kind := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%s (%d)", kind, counts[kind]))
	}
	return strings.Join(parts, ", ")
}
