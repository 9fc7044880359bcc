// SPDX-License-Identifier: Apache-2.0

package traffic

import (
	"regexp"
	"strings"

	"github.com/fleetgate/fleetgate/translate/record"
)

// These causes say why the requests of an InferencePool are served without its endpoint picker.
const (
	// PickerUnreachable says that no pod of a picker answers Envoy's health checks.
	PickerUnreachable ProviderCause = "PickerUnreachable"
	// NotPicked says that a picker answers no call, or names no endpoint that Envoy can use.
	NotPicked ProviderCause = "NotPicked"
)

// pickerVariant ends the name of each Envoy cluster of a picker.
const pickerVariant = "/" + string(record.RolePicker) + "/h2"

// pickerStatPattern matches the counters of a picker's health checks, and those of translate/envoy/picker.lua.
var pickerStatPattern = regexp.MustCompile(`^cluster\.(.*` + pickerVariant + `)\.(?:lua\.|health_check\.)?` +
	`(success|failure|upstream_cx_none_healthy|asked|answered|followed|ignored)$`)

// pickerOutcomesBetween returns two counts for each picker, under keys that begin with their cause. In each count, all
// requests fail or none does: one success shows that the picker works, and one of its two Envoy clusters may always
// fail its health checks.
func pickerOutcomesBetween(before, after envoyCounters) countsByKey {
	out := countsByKey{}
	for backend, n := range increasesBetween(before, after, pickerStatPattern) {
		add := func(cause ProviderCause, good, bad uint64) {
			key := Key(cause) + Key(strings.TrimPrefix(string(backend), "backend"))
			if good > 0 {
				out[key] = Count{Requests: good}
			} else if bad > 0 {
				out[key] = Count{bad, bad}
			}
		}
		add(PickerUnreachable, n["success"], n["failure"]+n["upstream_cx_none_healthy"])
		if n["answered"] == 0 {
			add(NotPicked, n["followed"], max(n["asked"], n["ignored"]))
		} else {
			add(NotPicked, n["followed"], n["ignored"])
		}
	}
	return out
}

// cause returns the cause under which the errors of a key are reported.
func (k Key) cause() ProviderCause {
	if first, _, _ := strings.Cut(string(k), " "); first != "backend" {
		return ProviderCause(first)
	}
	return BackendErrors
}

// PickerCluster returns the name of the Envoy cluster that a picker's report refers to, in the given member cluster.
func (f ProviderFailure) PickerCluster(member string) string {
	_, namespace, name := f.Backend.Backend()
	port := f.Backend[strings.LastIndexByte(string(f.Backend), ' ')+1:]
	return record.ClusterName(record.Key{Cluster: member, Namespace: namespace,
		Name: name + "/" + string(port) + pickerVariant})
}
