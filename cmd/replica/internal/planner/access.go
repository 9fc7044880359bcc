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

// A request must pass all its AccessPolicies. So a policy's check is not lost if, after the change, any policy has an
// equally strict or stricter check. The display text of settings only describes a loss, and is never used to detect
// one.

// policyChange pairs one AccessPolicy with the traces of a request before and after the change.
type policyChange struct {
	enforcedPolicy
	before, after requestTrace
}

// lostAccess describes the AccessPolicy checks that a request passes before the change, but not after it.
func lostAccess(before, after requestTrace) (out []string) {
	for _, p := range before.guards {
		c := policyChange{p, before, after}
		same := c.successor()
		if p.Guard.Problem != nil && same == nil {
			out = append(out, p.String()+", which denies all requests today")
		}
		lost := append(c.lostRules(), c.lostHeaderTrust(same)...)
		if same == nil || !p.equals(*same) {
			lost = slices.Concat(c.lostAuthn(), c.lostAddresses(), lost, c.lostOtherFields(same))
		}
		for _, text := range lost {
			out = append(out, p.String()+": "+text)
		}
	}
	return out
}

// successor returns the policy as it is after the change, or nil if it no longer applies to the request.
func (c policyChange) successor() *enforcedPolicy {
	if at := slices.IndexFunc(c.after.guards, c.hasSameName); at >= 0 {
		return &c.after.guards[at]
	}
	return nil
}

func (g enforcedPolicy) hasSameName(other enforcedPolicy) bool { return g.String() == other.String() }

// equals reports whether g and other are the same version of a policy. Policies with authentication exceptions never
// compare equal by spec, because exceptions depend on the request.
func (g enforcedPolicy) equals(other enforcedPolicy) bool {
	if g.spec != nil && other.spec != nil {
		return g.text == other.text && len(g.Guard.Exceptions) == 0
	}
	return g.Policy == other.Policy && g.Guard.Digest == other.Guard.Digest
}

// mayReplace reports whether q, a policy after the change, can count as this policy's replacement. q must have the same
// name, or be new to the request.
func (c policyChange) mayReplace(q enforcedPolicy) bool {
	return c.hasSameName(q) || !slices.ContainsFunc(c.before.guards, q.hasSameName)
}

// describeField describes a field of the policy, and the values that replace it after the change.
func (c policyChange) describeField(field string) string {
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
func (g enforcedPolicy) has(field string) bool {
	return slices.ContainsFunc(g.Settings, func(s record.Setting) bool { return s.Field == field })
}

// valueOf returns the display text of a field, or "" if the policy does not set the field.
func (g enforcedPolicy) valueOf(field string) string {
	if at := slices.IndexFunc(g.Settings, func(s record.Setting) bool { return s.Field == field }); at >= 0 {
		return g.Settings[at].Value
	}
	return ""
}

// addresses returns the ranges that a policy allows and denies for all requests.
func (g enforcedPolicy) addresses() (allow, deny []string) {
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

// trustedRanges returns the address ranges whose clients need no authentication.
func (g enforcedPolicy) trustedRanges() []string {
	if g.spec == nil || g.access.Satisfy != policyv1.SatisfyAny || g.access.Addresses == nil {
		return nil
	}
	return g.access.Addresses.Allow
}

// allowsOnly reports whether the policy denies all addresses outside the given ranges.
func (g enforcedPolicy) allowsOnly(ranges []string) bool {
	allow, _ := g.addresses()
	return len(allow) > 0 && rangesWithin(allow, ranges)
}

func (c policyChange) lostAddresses() (out []string) {
	allow, deny := c.addresses()
	if len(allow) > 0 && !slices.ContainsFunc(c.after.guards,
		func(q enforcedPolicy) bool { return q.allowsOnly(allow) }) {
		out = append(out, c.describeField("addresses.allow"))
	}
	var denied []string
	for _, q := range c.after.guards {
		_, own := q.addresses()
		denied = append(denied, own...)
	}
	if !rangesWithin(deny, denied) {
		out = append(out, c.describeField("addresses.deny"))
	}
	return out
}

// lostRules describes the policy's rules as a loss, unless every client that they deny is still denied after the
// change.
func (c policyChange) lostRules() []string {
	if slices.ContainsFunc(c.after.guards, func(q enforcedPolicy) bool { return len(c.forgeableHeaders(q)) > 0 }) {
		// A sample's header could then mean either the client's value or the verified value.
		c.before.sampled, c.after.sampled = false, false
	}
	was := c.before.rules(c.String(), fieldRules)
	keeps := func(q enforcedPolicy) bool {
		return q.has(fieldRules) && admitsNoMore(c.after.rules(q.String(), fieldRules), was) &&
			// lostHeaderTrust reports the successor's forgeable headers.
			(c.hasSameName(q) || len(c.forgeableHeaders(q)) == 0)
	}
	if !c.has(fieldRules) || admitsNoMore(admitAll, was) || slices.ContainsFunc(c.after.guards, keeps) {
		return nil
	}
	return []string{c.describeField(fieldRules)}
}

// lostOtherFields describes the weakened spec fields that no other method checks. same is the policy's successor.
func (c policyChange) lostOtherFields(same *enforcedPolicy) []string {
	if c.spec == nil || same != nil && same.spec == nil {
		return nil
	}
	was, now := maps.Clone(c.leaves), leafValues{}
	if same != nil {
		now = maps.Clone(same.leaves)
	}
	for _, l := range []leafValues{was, now} {
		maps.DeleteFunc(l, func(path string, _ any) bool { return isWithinField(path, fieldAuthn) })
	}
	return accessPolicyTable.describeLosses("", was, now)
}

const fieldAuthn = "authentication"

// authnMethods returns the paths of the policy's authentication methods, such as "authentication.jwt".
func (g enforcedPolicy) authnMethods() (out []string) {
	if g.spec == nil {
		return nil
	}
	for path := range g.leaves {
		if rest, ok := strings.CutPrefix(path, fieldAuthn+"."); ok {
			name, _, _ := strings.Cut(rest, ".")
			out = append(out, fieldAuthn+"."+name)
		}
	}
	return distinct(out)
}

// lostAuthn describes how the change admits clients that the policy's authentication denies today.
func (c policyChange) lostAuthn() []string {
	if !c.Guard.Authenticates && len(c.authnMethods()) == 0 {
		return nil
	}
	var least []string
	for _, q := range c.after.guards {
		lost, related := c.authnLosses(q)
		if q.allowsOnly(c.trustedRanges()) || related && len(lost) == 0 {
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
		if isWithinField(s.Field, fieldAuthn) || isWithinField(s.Field, "claims") {
			least = append(least, fmt.Sprintf("%s (%s)", s.Field, s.Value))
		}
	}
	if least == nil {
		return []string{fieldAuthn}
	}
	return least
}

// authnLosses describes how the authentication of q admits more clients than this policy's authentication. related is
// false if the two policies share no authentication method, or if a spec is unknown.
func (c policyChange) authnLosses(q enforcedPolicy) (out []string, related bool) {
	if c.spec == nil || q.spec == nil {
		return nil, false
	}
	addsMethod := !rangesWithin(q.trustedRanges(), c.trustedRanges())
	for _, method := range q.authnMethods() {
		if !slices.Contains(c.authnMethods(), method) {
			addsMethod = true
			continue
		}
		out, related = append(out, c.methodLosses(method, q)...), true
	}
	if addsMethod {
		out = append(out, fmt.Sprintf("%s, by satisfy (%s)", fieldAuthn, q.valueOf("satisfy")))
	}
	for _, e := range c.after.rules(q.String(), fieldExceptions) {
		if !admitsNoMore([]record.AccessRule{e}, c.before.rules(c.String(), fieldExceptions)) {
			out = append(out, fmt.Sprintf("%s, by %s (%s)", fieldAuthn, fieldExceptions, e.Text))
		}
	}
	return slices.Compact(out), related
}

// methodLosses describes the weakened settings of an authentication method that both policies use.
func (c policyChange) methodLosses(method string, q enforcedPolicy) []string {
	out := accessPolicyTable.describeLosses(method+".", c.leaves, q.leaves)
	refers := func(path string) bool { return isWithinField(path, method) && strings.HasSuffix(path, "Ref.name") }
	if c.Policy.Namespace != q.Policy.Namespace && slices.ContainsFunc(slices.Collect(maps.Keys(c.leaves)), refers) {
		out = append(out, fmt.Sprintf("%s, whose objects move to the namespace %s", method, q.Policy.Namespace))
	}
	if method != fieldAuthn+".jwt" && method != fieldAuthn+".oidc" {
		return out
	}
	for _, claim := range c.access.Claims {
		if !slices.ContainsFunc(q.access.Claims, func(now policyv1.Claim) bool { return isAtLeastAsStrict(now, claim) }) {
			out = append(out, c.describeField("claims."+claim.Name))
		}
	}
	return out
}

// isAtLeastAsStrict reports whether the claim condition now equals was, except that it may accept fewer values.
func isAtLeastAsStrict(now, was policyv1.Claim) bool {
	values := now.AnyOf
	now.AnyOf = was.AnyOf
	return isSubset(values, was.AnyOf) && reflect.DeepEqual(now, was)
}

// lostHeaders describes the headers that the policy sets today, and that a client could set after the change.
func (c policyChange) lostHeaders() (out []string) {
	for _, name := range c.headersSet() {
		if !slices.ContainsFunc(c.after.guards,
			func(q enforcedPolicy) bool { return slices.Contains(q.headersSet(), name) }) {
			out = append(out, "the header "+name+", which a client could then set")
		}
	}
	return out
}

func (g enforcedPolicy) headersSet() []string {
	if g.Guard.Headers == nil {
		return nil
	}
	return g.Guard.Headers.Sets
}
