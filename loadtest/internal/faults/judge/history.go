// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/changes"
)

// ToggledPolicyName returns the name of the AccessPolicy for a version of the Policy setting. Each name is created once
// and deleted once.
func ToggledPolicyName(version int) string { return fmt.Sprint("door-", version) }

// CheckHistory checks that the group's change history shows no regression and no false deletion. entries are ordered
// newest first, and namespaces holds the namespace of each tenant.
func (j *Judge) CheckHistory(now time.Time, entries []api.Change, namespaces []string) {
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
			what = describeRegression(c.Details)
		}
		if what != "" {
			j.addViolationLocked(now, VersionRegressed, "the history", "at index %d, %s %s of tenant %d %s", c.Index, c.Kind,
				c.Name, tenant, what)
		}
	}
}

// NoteDeleted records that the study deletes an object, such as one of the resource "httproutes".
func (j *Judge) NoteDeleted(resource, name string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.deletedObjects[[2]string{resource, name}] = true
}

func (j *Judge) wasDeleted(tenant int, c api.Change) bool {
	resource, _ := meta.UnsafeGuessKindToResource(schema.GroupVersionKind{Kind: c.Kind})
	if j.deletedObjects[[2]string{resource.Resource, c.Name}] {
		return true
	}
	var version int
	_, err := fmt.Sscanf(c.Name, "door-%d", &version)
	return err == nil && version < j.newestVersion(TenantSetting{tenant, Policy})
}

// describeRegression describes a difference that lowers the version of a route. It returns "" if there is none.
func describeRegression(differences []changes.Difference) string {
	for _, d := range differences {
		from, errOld := strconv.Atoi(d.Old)
		to, errNew := strconv.Atoi(d.New)
		if strings.HasSuffix(d.Path, ".value") && errOld == nil && errNew == nil && to < from {
			return fmt.Sprintf("goes from version %d to %d", from, to)
		}
	}
	return ""
}
