package record

import "slices"

// The policy kinds in the group fleetgate.io that have their own record.
const (
	AccessPolicy  = "AccessPolicy"
	TrafficPolicy = "TrafficPolicy"
)

// HasTargets reports whether a policy kind attaches to other objects by targetRefs. The record of such a policy has
// Targets, and the record of each target lists the policy.
func HasTargets(kind string) bool { return kind == AccessPolicy || kind == TrafficPolicy }

// PoliciesIn returns the policies that are attached to a decoded route, backend, Gateway or ListenerSet record.
func PoliciesIn(value any) []Attached {
	switch r := value.(type) {
	case *Route:
		return r.Policies
	case *Backend:
		return r.Policies
	}
	return AsGateway(value).Policies
}

// Key returns the key of the policy's own record in a member cluster. A RouteFilter has no such record.
func (a Attached) Key(cluster string) Key {
	return Key{Cluster: cluster, Namespace: a.Policy.Namespace, Kind: KindPolicy,
		Name: Join(a.Policy.Kind, a.Policy.Name)}
}

// StepsOf returns how many filter slots a rule's AccessPolicies occupy before and after the rule's ExternalAuth
// filters.
func (r *Route) StepsOf(rule int) (before, after int) {
	for _, a := range r.Policies {
		if a.Guard == nil || !slices.Contains(a.Rules, rule) {
			continue
		}
		before += a.Guard.Steps
		if a.Guard.Quota {
			after++
		}
	}
	return before, after
}
