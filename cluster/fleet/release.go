package fleet

import (
	"encoding/json"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// Release holds the settings in a fleet's pod template that come from the installation and not from a user. A fleet
// keeps its release until a rollout updates that fleet. Until then, users' changes still take effect, and are rendered
// with the old release.
type Release struct {
	Image string `json:"image,omitempty"` // empty if an EnvoyFleet sets the image
	// number of entries of the package variable revisions that are applied to the pod template
	Revision int `json:"revision,omitempty"`
	// PullSecrets lists the installation's image pull Secrets, separated by spaces. It is not a slice, because a
	// Release must be comparable.
	PullSecrets string `json:"pullSecrets,omitempty"`
}

// revisions lists the changes to the Envoy pod template since its first release, oldest first. The function named
// template builds the original and must not be edited, because an edit would replace the Envoys of all clusters at
// once. Append each change here instead, and never remove an entry.
//
// A revision must not add a flag to `proxy run`, because an EnvoyFleet may set an older image, which exits on an
// unknown flag. Pass new settings in environment variables instead.
var revisions = []func(*corev1.PodTemplateSpec, Gateway){adaptToPlatforms, addLocationEnv, nameMetricsPort,
	spreadEachVersion, fitNeighbours}

// annotationRollout is the workload annotation that holds the fleet's rollout state as JSON. It is not in the pod
// template, so changing it does not restart pods.
const annotationRollout = "fleetgate.io/rollout"

// mark is the rollout state of one fleet. It is stored only in an annotation on the fleet's workload, where any replica
// that takes over provisioning for that cluster can read it.
type mark struct {
	Release
	// Previous is the release to which the fleet may roll back at once, without waiting for other fleets.
	Previous Release `json:"previous,omitzero"`
	// Awaited means that the rollout waits for this fleet: the fleet was healthy before it was updated to Release, and
	// has not become healthy again.
	Awaited bool `json:"awaited,omitempty"`
	// InboundSidecar means that the fleet was created before sidecarRevision.
	InboundSidecar bool `json:"inboundSidecar,omitempty"`
}

// keepsInboundSidecar reports whether clients reach the Envoys through Istio's sidecar, if their pods get one. That
// stays so for the life of a fleet, because Istio's inbound policies may be what protects it.
func (m mark) keepsInboundSidecar() bool { return m.InboundSidecar || m.Revision < sidecarRevision }

// target returns the release that the fleet of a Gateway has at the end of a rollout.
func (in Install) target(g Gateway) Release {
	r := Release{Image: in.Image, Revision: len(revisions), PullSecrets: strings.Join(in.PullSecrets, " ")}
	if g.Parameters.Image != nil {
		r.Image = ""
	}
	return r
}

// CheckPullSecrets returns an error if one of the names is not a valid Secret name.
func CheckPullSecrets(names []string) error {
	for _, name := range names {
		if err := v1alpha1.CheckSecretName(name); err != nil {
			return err
		}
	}
	return nil
}

// rolloutStateOf returns the rollout state in a workload's annotation. A workload without the annotation predates pod
// template revisions, and gets revision 0 with its present image.
//
// The annotation is ignored if the pod template also has it. In that case an earlier Fleetgate version copied it from
// the Gateway's spec.infrastructure, which users control.
func rolloutStateOf(workload Object) (m mark) {
	pod := Object(at(workload, "spec", "template"))
	if pod.annotation(annotationRollout) != "" ||
		json.Unmarshal([]byte(workload.annotation(annotationRollout)), &m) != nil || m.Revision < 0 {
		m = mark{Release: Release{Image: imageOf(pod)}}
	}
	return m
}

// lastReadyRelease returns the last release with which the fleet was ready.
func (m mark) lastReadyRelease() Release {
	if m.Awaited {
		return m.Previous
	}
	return m.Release
}

// afterUpdate returns the rollout state that a fleet has after the rollout updates it to target.
func (m mark) afterUpdate(target Release, workload Object) mark {
	if target == m.Release {
		return m
	}
	next := mark{Release: target, InboundSidecar: m.keepsInboundSidecar()}
	if target != m.Previous { // A rollback clears Previous, so that the next update waits for its turn again.
		next.Previous, next.Awaited = m.lastReadyRelease(), m.Awaited || isHealthy(workload)
	}
	return next
}

// workloadOf returns the workload of a fleet, or nil if it has none. A fleet has two workloads while its kind or its
// GatewayClass changes. In that case, workloadOf prefers the new workload.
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
