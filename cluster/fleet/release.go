package fleet

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Release is what an installation, and not a user, determines in the pod template of a fleet. A fleet keeps its release
// until it has its turn in a rollout. Meanwhile it is rendered with that release, so that users can still change it.
type Release struct {
	Image    string `json:"image,omitempty"`    // "" = an EnvoyFleet sets the image
	Revision int    `json:"revision,omitempty"` // the number of revisions that the template has
	// PullSecrets are those of the installation, separated by spaces: a Release must be comparable.
	PullSecrets string `json:"pullSecrets,omitempty"`
}

// revisions are the changes of the pod template since the function template was released, oldest first. A change of
// that function itself would replace the Envoys of all clusters at once. So append each change here, and remove none.
//
// A revision must not add a flag to `proxy run`, because an EnvoyFleet may set an older image, which exits if it gets
// an unknown flag. It passes new settings in environment variables instead.
var revisions = []func(*corev1.PodTemplateSpec, Gateway){suitPlatforms, tellLocation, nameMetricsPort}

// annotationRollout holds the mark of a workload, as JSON. It is not in the pod template, so it replaces no pod.
const annotationRollout = "fleetgate.io/rollout"

// mark is the state of a fleet in a rollout. It is stored only in the fleet's workload, where each writer finds it.
type mark struct {
	Release
	Previous Release `json:"previous,omitzero"` // the fleet may return to this release without waiting for its turn
	Awaited  bool    `json:"awaited,omitempty"` // the fleet was healthy before it got Release, and has not been since
}

// target returns the release that the fleet of a Gateway has at the end of a rollout.
func (in Install) target(g Gateway) Release {
	r := Release{Image: in.Image, Revision: len(revisions), PullSecrets: strings.Join(in.PullSecrets, " ")}
	if g.Parameters.Image != nil {
		r.Image = ""
	}
	return r
}

// CheckPullSecrets returns an error if names cannot be the PullSecrets of an installation.
func CheckPullSecrets(names []string) error {
	for _, name := range names {
		if err := v1alpha1.CheckSecretName(name); err != nil {
			return err
		}
	}
	return nil
}

// markOf returns the mark of a workload. A workload without one was made before there were revisions. An
// annotation that the pod template has too came from spec.infrastructure at that time, and is not trusted.
func markOf(workload Object) (m mark) {
	pod := Object(at(workload, "spec", "template"))
	if pod.annotation(annotationRollout) != "" ||
		json.Unmarshal([]byte(workload.annotation(annotationRollout)), &m) != nil || m.Revision < 0 {
		m = mark{Release: Release{Image: imageOf(pod)}}
	}
	return m
}

// proven returns the last release with which the fleet was ready.
func (m mark) proven() Release {
	if m.Awaited {
		return m.Previous
	}
	return m.Release
}

// next returns the mark of a fleet after it had its turn.
func (m mark) next(target Release, workload Object) mark {
	switch target {
	case m.Release:
		return m
	case m.Previous: // without Previous, so that another attempt waits for its turn again
		return mark{Release: target}
	}
	return mark{Release: target, Previous: m.proven(), Awaited: m.Awaited || healthy(workload)}
}

// workloadOf returns the workload of a fleet, or nil if it has none. While the kind or the class of a fleet changes, it
// has two: workloadOf then prefers the one that stays.
func workloadOf(g Gateway, have []Object) Object {
	all := slices.DeleteFunc(slices.Clone(have), func(o Object) bool { return !o.isWorkload() || o.deleting() })
	if len(all) == 0 {
		return nil
	}
	id := g.kind() + "/" + Name(g.Name, g.Class)
	return all[max(0, slices.IndexFunc(all, func(o Object) bool { return o.id() == id }))]
}

// imageOf returns the image of the proxy in a pod, or in a pod template.
func imageOf(pod Object) string {
	for _, c := range items(at(pod, "spec")["containers"]) {
		if c["name"] == containerName {
			return text(c["image"])
		}
	}
	return ""
}

// at returns the nested map at a path, or nil if there is none.
func at(m map[string]any, path ...string) map[string]any {
	for _, name := range path {
		m, _ = m[name].(map[string]any)
	}
	return m
}

// items returns the maps in a list.
func items(list any) (out []map[string]any) {
	all, _ := list.([]any)
	for _, item := range all {
		if m, ok := item.(map[string]any); ok {
			out = append(out, m)
		}
	}
	return out
}
