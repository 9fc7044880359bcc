package planner

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"strings"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A request must pass all its AccessPolicies. So a check of one policy is kept if any policy has it after the change,
// in a form that admits no more. The text of settings only describes a loss, and never decides about it.

// policyChange has what is needed to find the lost checks of one policy.
type policyChange struct {
	guard
	before, after passage
}

// lostAccess describes the checks of AccessPolicies that one passage has and another lacks.
func lostAccess(before, after passage) (out []string) {
	for _, p := range before.guards {
		c := policyChange{p, before, after}
		same := c.successor()
		if p.Guard.Problem != nil && same == nil {
			out = append(out, p.String()+", which denies all requests today")
		}
		lost := append(c.lostRules(), c.lostInputs(same)...)
		if same == nil || !p.equals(*same) {
			lost = slices.Concat(c.lostLogin(), c.lostAddresses(), lost, c.lostOthers(same))
		}
		for _, text := range lost {
			out = append(out, p.String()+": "+text)
		}
	}
	return out
}

// successor returns the policy as it is after the change, nil = the passage no longer has it.
func (c policyChange) successor() *guard {
	if at := slices.IndexFunc(c.after.guards, c.isNamed); at >= 0 {
		return &c.after.guards[at]
	}
	return nil
}

func (g guard) isNamed(other guard) bool { return g.String() == other.String() }

// equals reports whether two guards are the same version of a policy without exceptions, which depend on a request.
func (g guard) equals(other guard) bool {
	if g.spec != nil && other.spec != nil {
		return g.text == other.text && len(g.Guard.Exceptions) == 0
	}
	return g.Policy == other.Policy && g.Guard.Digest == other.Guard.Digest
}

// mayReplace reports whether a policy after the change can be said to take the place of this one. What another policy
// has had all along does not.
func (c policyChange) mayReplace(q guard) bool {
	return c.isNamed(q) || !slices.ContainsFunc(c.before.guards, q.isNamed)
}

// describe describes a field of the policy, and the values that take its place.
func (c policyChange) describe(field string) string {
	var instead []string
	for _, q := range c.after.guards {
		if value := q.valueOf(field); value != "" && value != c.valueOf(field) && c.mayReplace(q) {
			instead = append(instead, value)
		}
	}
	text := fmt.Sprintf("%s (%s)", field, c.valueOf(field))
	if len(instead) > 0 {
		text += " becomes " + strings.Join(instead, "; ")
	}
	return text
}

// has reports whether the policy sets a field.
func (g guard) has(field string) bool {
	return slices.ContainsFunc(g.Settings, func(s record.Setting) bool { return s.Field == field })
}

// valueOf returns the text of a field for people, "" = the policy lacks the field.
func (g guard) valueOf(field string) string {
	if at := slices.IndexFunc(g.Settings, func(s record.Setting) bool { return s.Field == field }); at >= 0 {
		return g.Settings[at].Value
	}
	return ""
}

// addresses returns the ranges that a policy allows and denies for all requests.
func (g guard) addresses() (allow, deny []string) {
	if g.spec != nil && g.access.Addresses != nil {
		if g.access.Satisfy == policyv1.SatisfyAny && g.access.Authentication != nil {
			return nil, g.access.Addresses.Deny
		}
		return g.access.Addresses.Allow, g.access.Addresses.Deny
	}
	if compiled := g.Guard.Addresses; compiled != nil {
		return textsOf(compiled.Allow), textsOf(compiled.Deny)
	}
	return nil, nil
}

func textsOf(ranges []netip.Prefix) (out []string) {
	for _, r := range ranges {
		out = append(out, r.String())
	}
	return out
}

// trusted returns the ranges whose clients need no login.
func (g guard) trusted() []string {
	if g.spec == nil || g.access.Satisfy != policyv1.SatisfyAny || g.access.Addresses == nil {
		return nil
	}
	return g.access.Addresses.Allow
}

// allowsOnly reports whether a policy refuses all addresses outside some ranges.
func (g guard) allowsOnly(ranges []string) bool {
	allow, _ := g.addresses()
	return len(allow) > 0 && within(allow, ranges)
}

func (c policyChange) lostAddresses() (out []string) {
	allow, deny := c.addresses()
	if len(allow) > 0 && !slices.ContainsFunc(c.after.guards, func(q guard) bool { return q.allowsOnly(allow) }) {
		out = append(out, c.describe("addresses.allow"))
	}
	var denied []string
	for _, q := range c.after.guards {
		_, own := q.addresses()
		denied = append(denied, own...)
	}
	if !within(deny, denied) {
		out = append(out, c.describe("addresses.deny"))
	}
	return out
}

// lostRules describes the rules of the policy, unless the clients that they refuse are still refused.
func (c policyChange) lostRules() []string {
	if slices.ContainsFunc(c.after.guards, func(q guard) bool { return len(c.forgeable(q)) > 0 }) {
		c.before.sampled, c.after.sampled = false, false // The header of a sample would stand for two values.
	}
	was := c.before.rules(c.String(), fieldRules)
	keeps := func(q guard) bool {
		return q.has(fieldRules) && admitsNoMore(c.after.rules(q.String(), fieldRules), was) &&
			(c.isNamed(q) || len(c.forgeable(q)) == 0) // lostInputs describes those of the successor.
	}
	if !c.has(fieldRules) || admitsNoMore(admitAll, was) || slices.ContainsFunc(c.after.guards, keeps) {
		return nil
	}
	return []string{c.describe(fieldRules)}
}

// lostOthers describes the lost leaves that no other method judges. same is the successor.
func (c policyChange) lostOthers(same *guard) []string {
	if c.spec == nil || same != nil && same.spec == nil {
		return nil
	}
	was, now := maps.Clone(c.leaves), leaves{}
	if same != nil {
		now = maps.Clone(same.leaves)
	}
	for _, l := range []leaves{was, now} {
		maps.DeleteFunc(l, func(path string, _ any) bool { return isPartOf(path, fieldLogin) })
	}
	return accessPolicyTable.lost("", was, now)
}

const fieldLogin = "authentication"

// logins returns the fields of authentication that a policy has, such as "authentication.jwt".
func (g guard) logins() (out []string) {
	if g.spec == nil {
		return nil
	}
	for path := range g.leaves {
		if rest, ok := strings.CutPrefix(path, fieldLogin+"."); ok {
			name, _, _ := strings.Cut(rest, ".")
			out = append(out, fieldLogin+"."+name)
		}
	}
	return distinct(out)
}

// lostLogin describes how clients can enter after the change that the authentication of the policy refuses today.
func (c policyChange) lostLogin() []string {
	if !c.Guard.Authenticates && len(c.logins()) == 0 {
		return nil
	}
	var least []string
	for _, q := range c.after.guards {
		lost, related := c.opened(q)
		if q.allowsOnly(c.trusted()) || related && len(lost) == 0 {
			return c.lostHeaders()
		}
		if related && c.mayReplace(q) && (least == nil || len(lost) < len(least)) {
			least = lost
		}
	}
	if least != nil {
		return least
	}
	for _, s := range c.Settings {
		if isPartOf(s.Field, fieldLogin) || isPartOf(s.Field, "claims") {
			least = append(least, fmt.Sprintf("%s (%s)", s.Field, s.Value))
		}
	}
	if least == nil {
		return []string{fieldLogin}
	}
	return least
}

// opened describes the ways in which the authentication of another policy admits more than that of this one. related is
// false if the two have no login in common, or if that is not known.
func (c policyChange) opened(q guard) (out []string, related bool) {
	if c.spec == nil || q.spec == nil {
		return nil, false
	}
	addsWay := !within(q.trusted(), c.trusted())
	for _, login := range q.logins() {
		if !slices.Contains(c.logins(), login) {
			addsWay = true
			continue
		}
		out, related = append(out, c.weakened(login, q)...), true
	}
	if addsWay {
		out = append(out, fmt.Sprintf("%s, by satisfy (%s)", fieldLogin, q.valueOf("satisfy")))
	}
	for _, e := range c.after.rules(q.String(), fieldExceptions) {
		if !admitsNoMore([]record.AccessRule{e}, c.before.rules(c.String(), fieldExceptions)) {
			out = append(out, fmt.Sprintf("%s, by %s (%s)", fieldLogin, fieldExceptions, e.Text))
		}
	}
	return slices.Compact(out), related
}

// weakened describes the losses within a login that both policies have.
func (c policyChange) weakened(login string, q guard) []string {
	out := accessPolicyTable.lost(login+".", c.leaves, q.leaves)
	refers := func(path string) bool { return isPartOf(path, login) && strings.HasSuffix(path, "Ref.name") }
	if c.Policy.Namespace != q.Policy.Namespace && slices.ContainsFunc(slices.Collect(maps.Keys(c.leaves)), refers) {
		out = append(out, fmt.Sprintf("%s, whose objects move to the namespace %s", login, q.Policy.Namespace))
	}
	if login != fieldLogin+".jwt" && login != fieldLogin+".oidc" {
		return out
	}
	for _, claim := range c.access.Claims {
		if !slices.ContainsFunc(q.access.Claims, func(now policyv1.Claim) bool { return asksNoLess(now, claim) }) {
			out = append(out, c.describe("claims."+claim.Name))
		}
	}
	return out
}

// asksNoLess reports whether a condition on a claim is another one, except for values that it no longer accepts.
func asksNoLess(now, was policyv1.Claim) bool {
	values := now.AnyOf
	now.AnyOf = was.AnyOf
	return among(values, was.AnyOf) && reflect.DeepEqual(now, was)
}

// lostHeaders describes the headers that the policy sets today, and that a client could set after the change.
func (c policyChange) lostHeaders() (out []string) {
	for _, name := range c.sets() {
		if !slices.ContainsFunc(c.after.guards, func(q guard) bool { return slices.Contains(q.sets(), name) }) {
			out = append(out, "the header "+name+", which a client could then set")
		}
	}
	return out
}

func (g guard) sets() []string {
	if g.Guard.Headers == nil {
		return nil
	}
	return g.Guard.Headers.Sets
}
