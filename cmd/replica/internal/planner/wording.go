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

// The live records may have the words of an earlier release, and the records of a plan have those of this release. So
// two texts that differ count only if the specs or the other facts behind them differ too.

// sameSpecs reports whether the policies of two passages are known to specify the same for a field.
func sameSpecs(a, b passage, field string) bool {
	was, now := a.specified(field), b.specified(field)
	return !slices.Contains(was, "") && slices.Equal(was, now)
}

// specified returns what each policy with a field in effect specifies for that field, "" = unknown.
func (p passage) specified(field string) (out []string) {
	for _, policy := range p.Policies {
		for _, s := range settingsInEffect(policy) {
			if s.Field == field {
				out = append(out, p.specifiedBy(policy, field))
			}
		}
	}
	return out
}

// specifiedBy returns the leaves of a policy that a setting describes. Without the spec, the policy's version stands
// for them.
func (p passage) specifiedBy(policy explain.Policy, field string) string {
	own, version := p.side.specOf(keyOfPolicy(p.gateway, policy)), p.side.versionOf(p.gateway, policy)
	if at := slices.IndexFunc(p.guards, func(g guard) bool { return g.String() == policy.String() }); at >= 0 {
		own, version = p.guards[at].spec, p.guards[at].Policy.Version()
	}
	if version == "" {
		return ""
	}
	// A setting may be named after a value, as claims.NAME is. It then describes the enclosing field.
	for path := field; own != nil && own.version == version && path != ""; {
		part := leaves{}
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

// versionOf returns the version of a policy that is compiled into its target, "" = unknown. For the policy of a
// backend, it returns the version in the policy's own record.
func (s side) versionOf(gateway record.Key, p explain.Policy) string {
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

// described is the leaf that stands for a field of a policy whose spec is unknown.
type described struct {
	policy, version string // "" = the version is unknown
	text            string
}

func (d described) same(other described) bool {
	return d.text == other.text || d.version != "" && d.policy == other.policy && d.version == other.version
}

// refusedAlready reports whether an object that the change leaves alone has a refusal today, in any words.
func (c *comparison) refusedAlready(k record.Key, r statusview.Refusal, old []statusview.Refusal) bool {
	alike := func(o statusview.Refusal) bool {
		return o.Part == r.Part && o.Reason == r.Reason &&
			(o.Code == "" || r.Code == "" || o.Code == r.Code && o.Cause == r.Cause)
	}
	return slices.Contains(old, r) || slices.ContainsFunc(old, alike) && !c.gainsProblem(k)
}

// gainsProblem reports whether the change may add a problem to a record.
func (c *comparison) gainsProblem(k record.Key) bool {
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
