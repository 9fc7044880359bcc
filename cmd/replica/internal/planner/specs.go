package planner

import (
	"encoding/json"
	"strings"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// spec is what the record of a policy or a Gateway says about its spec.
type spec struct {
	version string // see record.Object.Version
	text    string
	leaves  leaves
	access  policyv1.AccessPolicySpec // of an AccessPolicy
}

// specOf returns the spec of a policy, or the merged EnvoyFleets of a Gateway. It returns nil if no record has it.
func (s side) specOf(k record.Key) *spec {
	out, known := s.specs[k]
	if known {
		return out
	}
	switch served, _ := s.InEffect("", k); r := served.Value.(type) {
	case *record.Gateway:
		if r.Infrastructure == nil {
			out = &spec{}
		} else if text := r.Infrastructure.Parameters; text != "" || !r.Infrastructure.Invalid {
			out = &spec{text: text, leaves: envoyFleetTable.read([]byte(text))}
		}
	case *record.Policy:
		out = readPolicy(r)
	}
	s.specs[k] = out
	return out
}

func readPolicy(p *record.Policy) *spec {
	out := &spec{version: p.Object.Version(), text: string(p.Spec)}
	switch {
	case p.Spec == nil:
		return nil
	case p.Object.Kind == record.TrafficPolicy:
		out.leaves = trafficPolicyTable.read(p.Spec)
	case json.Unmarshal(p.Spec, &out.access) != nil:
		return nil
	default:
		out.leaves = accessPolicyTable.read(p.Spec)
	}
	return out
}

// guard is an enforced AccessPolicy on a passage.
type guard struct {
	assemble.Applied
	// spec is nil if it is too large for a record, or if the passage has another version than the policy's record.
	*spec
}

// String names the policy as explain.Policy does.
func (g guard) String() string { return g.Policy.Kind + " " + g.Policy.Namespace + "/" + g.Policy.Name }

// guards returns the enforced AccessPolicies of an answer.
func (s side) guards(gateway record.Key, a explain.Answer) (out []guard) {
	for _, applied := range a.Enforced {
		cluster := gateway.Cluster
		if applied.Global {
			cluster = s.home
		}
		g := guard{applied, s.specOf(applied.Key(cluster))}
		if g.spec != nil && g.version != g.Policy.Version() {
			g.spec = nil
		}
		out = append(out, g)
	}
	return out
}

// traffic returns the leaves of the TrafficPolicies of an answer that are in effect. For a policy without a spec, each
// field is one leaf.
func (s side) traffic(gateway record.Key, a explain.Answer) leaves {
	out := leaves{}
	for _, p := range a.Policies {
		if p.Kind != record.TrafficPolicy {
			continue
		}
		own := s.specOf(keyOfPolicy(gateway, p))
		for _, setting := range p.Settings {
			switch {
			case setting.OverriddenBy != "":
			case own == nil:
				out[setting.Field] = described{p.String(), s.versionOf(gateway, p), setting.Value}
			default:
				own.leaves.copyField(out, setting.Field)
			}
		}
	}
	return out
}

// copyField copies the leaves of one field.
func (l leaves) copyField(into leaves, field string) {
	for path, value := range l {
		if isPartOf(path, field) {
			into[path] = value
		}
	}
}

// isPartOf reports whether a path is that of a field, or leads into it.
func isPartOf(path, field string) bool { return path == field || strings.HasPrefix(path, field+".") }
