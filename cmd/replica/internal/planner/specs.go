package planner

import (
	"encoding/json"
	"strings"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// storedSpec is the spec of a policy, or the merged EnvoyFleets of a Gateway, as stored in the object's record.
type storedSpec struct {
	version string // see record.Object.Version
	text    string
	leaves  leafValues
	access  policyv1.AccessPolicySpec // set only for an AccessPolicy
}

// specOf returns the spec of a policy, or the merged EnvoyFleets of a Gateway. It returns nil if no record contains the
// spec.
func (s snapshot) specOf(k record.Key) *storedSpec {
	out, known := s.specs[k]
	if known {
		return out
	}
	switch served, _ := s.InEffect("", k); r := served.Value.(type) {
	case *record.Gateway:
		if r.Infrastructure == nil {
			out = &storedSpec{}
		} else if text := r.Infrastructure.Parameters; text != "" || !r.Infrastructure.Invalid {
			out = &storedSpec{text: text, leaves: envoyFleetTable.parseLeaves([]byte(text))}
		}
	case *record.Policy:
		out = parsePolicySpec(r)
	}
	s.specs[k] = out
	return out
}

func parsePolicySpec(p *record.Policy) *storedSpec {
	out := &storedSpec{version: p.Object.Version(), text: string(p.Spec)}
	switch {
	case p.Spec == nil:
		return nil
	case p.Object.Kind == record.TrafficPolicy:
		out.leaves = trafficPolicyTable.parseLeaves(p.Spec)
	case json.Unmarshal(p.Spec, &out.access) != nil:
		return nil
	default:
		out.leaves = accessPolicyTable.parseLeaves(p.Spec)
	}
	return out
}

// enforcedPolicy is an AccessPolicy that is enforced on a traced request.
type enforcedPolicy struct {
	assemble.Applied
	// spec is nil if the spec is too large for a record, or if the version of the policy that is enforced on the
	// request differs from the version in the policy's own record.
	*storedSpec
}

// String returns the policy's name in the same form as explain.Policy.String.
func (g enforcedPolicy) String() string {
	return g.Policy.Kind + " " + g.Policy.Namespace + "/" + g.Policy.Name
}

// enforcedPolicies returns the AccessPolicies that are enforced on a traced request, each with its spec.
func (s snapshot) enforcedPolicies(gateway record.Key, a explain.Answer) (out []enforcedPolicy) {
	for _, applied := range a.Enforced {
		cluster := gateway.Cluster
		if applied.Global {
			cluster = s.homeCluster
		}
		g := enforcedPolicy{applied, s.specOf(applied.Key(cluster))}
		if g.storedSpec != nil && g.version != g.Policy.Version() {
			g.storedSpec = nil
		}
		out = append(out, g)
	}
	return out
}

// trafficLeaves returns the TrafficPolicy settings that are in effect for a traced request, as values of leaf fields
// (fields without subfields). If a policy's spec is unknown, the result has one entry for each of that policy's
// settings instead, with the text that is displayed for the setting.
func (s snapshot) trafficLeaves(gateway record.Key, a explain.Answer) leafValues {
	out := leafValues{}
	for _, p := range a.Policies {
		if p.Kind != record.TrafficPolicy {
			continue
		}
		own := s.specOf(record.Key{Cluster: gateway.Cluster, Namespace: p.Namespace, Kind: record.KindPolicy,
			Name: record.Join(p.Kind, p.Name)})
		for _, setting := range p.Settings {
			switch {
			case setting.OverriddenBy != "":
			case own == nil:
				out[setting.Field] = setting.Value
			default:
				own.leaves.copyFieldTo(out, setting.Field)
			}
		}
	}
	return out
}

// copyFieldTo copies to dst the value of the named field, and the values of all fields nested in that field.
func (l leafValues) copyFieldTo(dst leafValues, field string) {
	for path, value := range l {
		if isWithinField(path, field) {
			dst[path] = value
		}
	}
}

// isWithinField reports whether path names field itself or something nested in field.
func isWithinField(path, field string) bool {
	return path == field || strings.HasPrefix(path, field+".")
}
