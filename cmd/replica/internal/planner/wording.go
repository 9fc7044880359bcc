// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The live records may contain messages worded by an earlier release, while the records of a plan use this release's
// wording. Two different texts therefore count as a change only if the underlying specs or other facts differ too.

// specifySameValue reports whether the policies of two request traces are known to specify the same value for field.
func specifySameValue(a, b requestTrace, field string) bool {
	was, now := a.fieldSpecs(field), b.fieldSpecs(field)
	return !slices.Contains(was, "") && slices.Equal(was, now)
}

// fieldSpecs returns the specified value of field for each policy whose setting of that field is in effect. An empty
// string means that the value is unknown.
func (p requestTrace) fieldSpecs(field string) (out []string) {
	for _, policy := range p.Policies {
		for _, s := range settingsInEffect(policy) {
			if s.Field == field {
				out = append(out, p.fieldSpec(policy, field))
			}
		}
	}
	return out
}

// fieldSpec returns, as text, the value that a policy's spec gives to field. If the spec is unavailable, it returns the
// policy's name and version instead. It returns "" if the version is unknown too.
func (p requestTrace) fieldSpec(policy explain.Policy, field string) string {
	own, version := p.snapshot.specOf(keyOfPolicy(p.gateway, policy)), p.snapshot.versionOf(p.gateway, policy)
	if at := slices.IndexFunc(p.accessPolicies, func(g enforcedPolicy) bool { return g.String() == policy.String() }); at >= 0 {
		own, version = p.accessPolicies[at].spec, p.accessPolicies[at].Policy.Version()
	}
	if version == "" {
		return ""
	}
	// A setting's name may end in a user-supplied part, as in claims.NAME, which is not a path in the spec. In that
	// case, use the closest enclosing field that the spec has.
	for path := field; own != nil && own.version == version && path != ""; {
		part := leafValues{}
		own.leaves.copyFieldTo(part, path)
		if len(part) > 0 {
			return textOfLeaf(part)
		}
		path = path[:max(0, strings.LastIndex(path, "."))]
	}
	return policy.String() + " " + version
}

func keyOfPolicy(gateway record.Key, p explain.Policy) record.Key {
	policy := record.Object{Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
	return record.Attached{Policy: policy}.Key(gateway.Cluster)
}

// versionOf returns the version of a policy that was compiled into the record of the Gateway, ListenerSet or route that
// the policy targets. For a policy that targets a backend, it returns the version in the policy's own record. It
// returns "" if the version is unknown.
func (s snapshot) versionOf(gateway record.Key, p explain.Policy) string {
	owner := record.Key{Cluster: gateway.Cluster, Namespace: p.Owner.Namespace, Kind: record.KindRoute,
		Name: record.Join(p.Owner.Kind, p.Owner.Name)}
	switch p.Owner.Kind {
	case "Gateway":
		owner.Kind, owner.Name = record.KindGateway, p.Owner.Name
	case "ListenerSet":
		owner.Kind, owner.Name = record.KindListenerSet, p.Owner.Name
	}
	served, _ := s.InEffect(fleetOf(gateway), owner)
	for _, a := range record.PoliciesIn(served.Value) {
		if a.Policy.Kind == p.Kind && a.Policy.Name == p.Name {
			return a.Policy.Version()
		}
	}
	served, _ = s.InEffect("", keyOfPolicy(gateway, p))
	if own, found := served.Value.(*record.Policy); found {
		return own.Object.Version()
	}
	return ""
}

// opaqueLeaf stands in for all leaves of one field of a policy whose spec is unknown.
type opaqueLeaf struct {
	policy, version string // version is empty if it is unknown
	text            string
}

func (d opaqueLeaf) equal(other opaqueLeaf) bool {
	return d.text == other.text || d.version != "" && d.policy == other.policy && d.version == other.version
}

// wasAlreadyRefused reports whether old, the object's refusals before the planned change, already contains the refusal
// r. An old refusal that differs only in its wording counts too, unless the change may add a problem to the object.
func (c *comparison) wasAlreadyRefused(k record.Key, r statusview.Refusal, old []statusview.Refusal) bool {
	alike := func(o statusview.Refusal) bool {
		return o.Part == r.Part && o.Reason == r.Reason &&
			(o.Code == "" || r.Code == "" || o.Code == r.Code && o.Cause == r.Cause)
	}
	return slices.Contains(old, r) || slices.ContainsFunc(old, alike) && !c.mayGainProblem(k)
}

// mayGainProblem reports whether the planned change may add a problem to the record with the given key.
func (c *comparison) mayGainProblem(k record.Key) bool {
	before, _ := c.before.InEffect("", k)
	after, _ := c.after.InEffect("", k)
	was, errBefore := record.Marshal(before.Value)
	now, errAfter := record.Marshal(after.Value)
	found, err := changes.Compare(k.Kind, was, now)
	return errBefore != nil || errAfter != nil || err != nil ||
		slices.ContainsFunc(found, func(d changes.Difference) bool {
			return d.Type == changes.NewProblem || d.Type == changes.Added && strings.HasSuffix(d.Path, ".problems")
		})
}
