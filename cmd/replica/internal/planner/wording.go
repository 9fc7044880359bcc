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

// sameSpecs reports whether the policies of two request traces are known to specify the same value for field.
func sameSpecs(a, b requestTrace, field string) bool {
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

// fieldSpec returns, as text, the leaves of a policy's spec that belong to field. If the spec is unavailable, it
// returns the policy's name and version instead. It returns "" if the version is unknown too.
func (p requestTrace) fieldSpec(policy explain.Policy, field string) string {
	own, version := p.snapshot.specOf(keyOfPolicy(p.gateway, policy)), p.snapshot.versionOf(p.gateway, policy)
	if at := slices.IndexFunc(p.guards, func(g enforcedPolicy) bool { return g.String() == policy.String() }); at >= 0 {
		own, version = p.guards[at].spec, p.guards[at].Policy.Version()
	}
	if version == "" {
		return ""
	}
	// A setting's name may end in a user-supplied value, as in claims.NAME. The setting then describes the enclosing
	// field.
	for path := field; own != nil && own.version == version && path != ""; {
		part := leafValues{}
		own.leaves.copyField(part, path)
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

// versionOf returns the version of a policy that is compiled into the policy's target, or "" if it is unknown. For a
// backend's policy, it returns the version in the policy's own record.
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

// opaqueLeaf represents a whole field of a policy whose spec is unknown.
type opaqueLeaf struct {
	policy, version string // version is empty if it is unknown
	text            string
}

func (d opaqueLeaf) equal(other opaqueLeaf) bool {
	return d.text == other.text || d.version != "" && d.policy == other.policy && d.version == other.version
}

// wasAlreadyRefused reports whether the refusal r of the object k already exists in old. A refusal that differs only in
// its wording counts too, unless the change may add a problem to the object.
func (c *comparison) wasAlreadyRefused(k record.Key, r statusview.Refusal, old []statusview.Refusal) bool {
	alike := func(o statusview.Refusal) bool {
		return o.Part == r.Part && o.Reason == r.Reason &&
			(o.Code == "" || r.Code == "" || o.Code == r.Code && o.Cause == r.Cause)
	}
	return slices.Contains(old, r) || slices.ContainsFunc(old, alike) && !c.mayGainProblem(k)
}

// mayGainProblem reports whether the change may add a problem to a record.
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
