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

// A request must pass all AccessPolicies that apply to it. So a change loses a policy's check only if no policy has an
// equally strict or stricter check afterwards. Losses are detected by comparing values; the display text of a setting
// is used only to describe them.

// policyChange pairs one AccessPolicy with the traces of a request before and after the change.
type policyChange struct {
	enforcedPolicy
	before, after requestTrace
}

// lostAccessChecks describes the AccessPolicy checks that apply to a request before the change, but are missing or
// weaker after it.
func lostAccessChecks(before, after requestTrace) (out []string) {
	for _, p := range before.accessPolicies {
		c := policyChange{p, before, after}
		same := c.successor()
		if p.Guard.Problem != nil && same == nil {
			out = append(out, p.String()+", which denies all requests today")
		}
		lost := append(c.lostRules(), c.lostHeaderTrust(same)...)
		if same == nil || !p.equals(*same) {
			lost = slices.Concat(c.lostAuthn(), c.lostAddressRules(), lost, c.lostFirewall(same), c.lostOtherFields(same))
		}
		for _, text := range lost {
			out = append(out, p.String()+": "+text)
		}
	}
	return out
}

// successor returns the policy as it is after the change, or nil if it no longer applies to the request.
func (c policyChange) successor() *enforcedPolicy {
	if at := slices.IndexFunc(c.after.accessPolicies, c.hasSameName); at >= 0 {
		return &c.after.accessPolicies[at]
	}
	return nil
}

func (g enforcedPolicy) hasSameName(other enforcedPolicy) bool { return g.String() == other.String() }

// equals reports whether two policies have the same content, and so the same checks. It returns false for a policy with
// skipAuthentication entries if both specs are known, because the effect of those entries depends on the request.
func (g enforcedPolicy) equals(other enforcedPolicy) bool {
	if g.storedSpec != nil && other.storedSpec != nil {
		return g.text == other.text && len(g.Guard.Exceptions) == 0
	}
	return g.Policy == other.Policy && g.Guard.Digest == other.Guard.Digest
}

// mayReplace reports whether a policy that applies after the change can count as the replacement of the policy being
// compared. It can if it has the same name, or if it did not apply to the request before the change.
func (c policyChange) mayReplace(q enforcedPolicy) bool {
	return c.hasSameName(q) || !slices.ContainsFunc(c.before.accessPolicies, q.hasSameName)
}

// describeField returns a field's name and its value before the change, followed by any different values that the field
// has in the policies that may replace the policy being compared.
func (c policyChange) describeField(field string) string {
	var instead []string
	for _, q := range c.after.accessPolicies {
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

// setsField reports whether the policy sets a field.
func (g enforcedPolicy) setsField(field string) bool {
	return slices.ContainsFunc(g.Settings, func(s record.Setting) bool { return s.Field == field })
}

// valueOf returns the display text of a field, or "" if the policy does not set the field.
func (g enforcedPolicy) valueOf(field string) string {
	if at := slices.IndexFunc(g.Settings, func(s record.Setting) bool { return s.Field == field }); at >= 0 {
		return g.Settings[at].Value
	}
	return ""
}

// addressRules returns the ranges that a policy allows and denies for all requests.
func (g enforcedPolicy) addressRules() (allow, deny []string) {
	if g.storedSpec != nil && g.access.Addresses != nil {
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

// authnExemptRanges returns the address ranges whose clients need no authentication.
func (g enforcedPolicy) authnExemptRanges() []string {
	if g.storedSpec == nil || g.access.Satisfy != policyv1.SatisfyAny || g.access.Addresses == nil {
		return nil
	}
	return g.access.Addresses.Allow
}

// allowsOnly reports whether the policy denies all addresses outside the given ranges.
func (g enforcedPolicy) allowsOnly(ranges []string) bool {
	allow, _ := g.addressRules()
	return len(allow) > 0 && rangesWithin(allow, ranges)
}

func (c policyChange) lostAddressRules() (out []string) {
	allow, deny := c.addressRules()
	if len(allow) > 0 && !slices.ContainsFunc(c.after.accessPolicies,
		func(q enforcedPolicy) bool { return q.allowsOnly(allow) }) {
		out = append(out, c.describeField("addresses.allow"))
	}
	var denied []string
	for _, q := range c.after.accessPolicies {
		_, own := q.addressRules()
		denied = append(denied, own...)
	}
	if !rangesWithin(deny, denied) {
		out = append(out, c.describeField("addresses.deny"))
	}
	return out
}

// lostRules returns a description of the policy's field "rules" if a client that those rules deny may be admitted after
// the change. Otherwise it returns nil.
func (c policyChange) lostRules() []string {
	if slices.ContainsFunc(c.after.accessPolicies,
		func(q enforcedPolicy) bool { return len(c.forgeableHeaders(q)) > 0 }) {
		// After the change, a client can forge a header that used to be verified. The header's value in a sample
		// request is then ambiguous, so compare all rules, not only those that the sample matches.
		c.before.sampled, c.after.sampled = false, false
	}
	was := c.before.applicableRules(c.String(), fieldRules)
	keeps := func(q enforcedPolicy) bool {
		return q.setsField(fieldRules) && admitsNoMore(c.after.applicableRules(q.String(), fieldRules), was) &&
			// If q is this policy's successor, lostHeaderTrust reports its forgeable headers instead.
			(c.hasSameName(q) || len(c.forgeableHeaders(q)) == 0)
	}
	if !c.setsField(fieldRules) || admitsNoMore(admitAll, was) || slices.ContainsFunc(c.after.accessPolicies, keeps) {
		return nil
	}
	return []string{c.describeField(fieldRules)}
}

// lostOtherFields describes the weakened spec fields that the other methods of policyChange do not check. Its argument
// is the policy as it is after the change, or nil if the policy no longer applies.
func (c policyChange) lostOtherFields(same *enforcedPolicy) []string {
	if c.storedSpec == nil || same != nil && same.storedSpec == nil {
		return nil
	}
	was, now := maps.Clone(c.leaves), leafValues{}
	if same != nil {
		now = maps.Clone(same.leaves)
	}
	for _, l := range []leafValues{was, now} {
		maps.DeleteFunc(l, func(path string, _ any) bool {
			return isWithinField(path, fieldAuthn) || isWithinField(path, record.FieldFirewall)
		})
	}
	return accessPolicyTable.describeLosses("", was, now)
}

const fieldAuthn = "authentication"

// authnMethods returns the paths of the policy's authentication methods, such as "authentication.jwt".
func (g enforcedPolicy) authnMethods() (out []string) {
	if g.storedSpec == nil {
		return nil
	}
	for path := range g.leaves {
		if rest, ok := strings.CutPrefix(path, fieldAuthn+"."); ok {
			name, _, _ := strings.Cut(rest, ".")
			out = append(out, fieldAuthn+"."+name)
		}
	}
	return sortedUnique(out)
}

// lostAuthn describes how clients that fail the policy's authentication before the change would be admitted after the
// change.
func (c policyChange) lostAuthn() []string {
	if !c.Guard.Authenticates && len(c.authnMethods()) == 0 {
		return nil
	}
	var least []string
	for _, q := range c.after.accessPolicies {
		lost, related := c.authnLosses(q)
		if q.allowsOnly(c.authnExemptRanges()) || related && len(lost) == 0 {
			return c.lostInjectedHeaders()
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

// authnLosses describes how the authentication of the given policy, which applies after the change, admits more clients
// than that of the policy being compared. related is false if the two policies share no authentication method, or if
// the spec of either is unknown.
func (c policyChange) authnLosses(q enforcedPolicy) (out []string, related bool) {
	if c.storedSpec == nil || q.storedSpec == nil {
		return nil, false
	}
	addsMethod := !rangesWithin(q.authnExemptRanges(), c.authnExemptRanges())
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
	for _, e := range c.after.applicableRules(q.String(), fieldSkipAuthn) {
		if !admitsNoMore([]record.AccessRule{e}, c.before.applicableRules(c.String(), fieldSkipAuthn)) {
			out = append(out, fmt.Sprintf("%s, by %s (%s)", fieldAuthn, fieldSkipAuthn, e.Text))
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

// isAtLeastAsStrict reports whether a new condition on a token claim equals the old one, except that it may accept
// fewer values.
func isAtLeastAsStrict(now, was policyv1.Claim) bool {
	values := now.AnyOf
	now.AnyOf = was.AnyOf
	return isSubset(values, was.AnyOf) && reflect.DeepEqual(now, was)
}

// lostInjectedHeaders describes the request headers that the policy sets before the change, and that no policy sets
// after the change. A client could then forge these headers.
func (c policyChange) lostInjectedHeaders() (out []string) {
	for _, name := range c.injectedHeaderNames() {
		if !slices.ContainsFunc(c.after.accessPolicies,
			func(q enforcedPolicy) bool { return slices.Contains(q.injectedHeaderNames(), name) }) {
			out = append(out, "the header "+name+", which a client could then set")
		}
	}
	return out
}

func (g enforcedPolicy) injectedHeaderNames() []string {
	if g.Guard.Headers == nil {
		return nil
	}
	return g.Guard.Headers.Sets
}
