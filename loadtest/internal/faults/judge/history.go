// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/changes"
)

// DoorPolicy returns the name of the AccessPolicy of a version of Policy. Each is created once, and deleted once.
func DoorPolicy(version int) string { return fmt.Sprint("door-", version) }

// History judges entries of the group's history, newest first. namespaces are those of the tenants.
func (j *Judge) History(now time.Time, entries []api.Change, namespaces []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	deleted := map[[2]string]bool{}
	for _, c := range slices.Backward(entries) {
		tenant := slices.Index(namespaces, c.Namespace)
		if tenant < 0 {
			continue
		}
		id, what := [2]string{c.Namespace, c.Kind + c.Name}, ""
		switch {
		case c.Action == api.Deleted && !j.wasDeleted(tenant, c):
			what = "is deleted, although it exists"
		case c.Action == api.Deleted:
			deleted[id] = true
		case c.Action == api.Created && deleted[id]:
			what = "is back after its deletion"
		case c.Kind == "HTTPRoute":
			what = lowered(c.Details)
		}
		if what != "" {
			j.violate(now, WentBack, "the history", "at index %d, %s %s of tenant %d %s", c.Index, c.Kind, c.Name, tenant,
				what)
		}
	}
}

func (j *Judge) wasDeleted(tenant int, c api.Change) bool {
	var version int
	_, err := fmt.Sscanf(c.Name, "door-%d", &version)
	return err == nil && version < j.newest(Fact{tenant, Policy})
}

// lowered describes a difference that lowers the version of a route, and is "" if there is none.
func lowered(differences []changes.Difference) string {
	for _, d := range differences {
		from, errOld := strconv.Atoi(d.Old)
		to, errNew := strconv.Atoi(d.New)
		if strings.HasSuffix(d.Path, ".value") && errOld == nil && errNew == nil && to < from {
			return fmt.Sprintf("goes from version %d to %d", from, to)
		}
	}
	return ""
}
