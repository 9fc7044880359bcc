// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"
)

const unsupportedConditionAdvice = "a rule of an AccessPolicy matches paths, methods, headers, addresses and claims. " +
	"For other conditions, use forward authentication"

// convertAuthorization converts a SecurityPolicy's authorization rules, of which the first match wins, into fields of
// an AccessPolicy. jwt is the policy's converted jwt field, or nil.
func convertAuthorization(f field, jwt Map) Map {
	if !f.isSet() {
		return nil
	}
	allowsRest := f.at("defaultAction").takeText() == "Allow"
	rules := dropInexpressibleAllowRules(f.at("rules").items(), allowsRest)
	if needOrderedRules(rules, allowsRest, jwt) {
		return Map{"rules": orderedAccessRules(rules, allowsRest, jwt)}
	}
	var allowed, decided netipx.IPSetBuilder
	var claims []Map
	for _, rule := range rules {
		rule.at("name").takeValue()
		if token := rule.at("principal.jwt"); token.isSet() {
			claims = convertRequiredClaims(token)
		}
		ranges := ipRangesOf(rule.at("principal.clientCIDRs"))
		ranges.RemoveSet(buildIPSet(&decided))
		decided.AddSet(buildIPSet(&ranges))
		if rule.at("action").takeText() == "Allow" {
			allowed.AddSet(buildIPSet(&ranges))
		}
	}
	if allowsRest {
		decided.Complement()
		allowed.AddSet(buildIPSet(&decided))
	}
	return deleteEmptyValues(Map{"addresses": addressesSpec(&allowed), "claims": claims})
}

func isAllowRule(rule field) bool { return valueAt(rule.value, "action") == "Allow" }

// needOrderedRules reports whether the authorization rules must be converted into the AccessPolicy's rules field,
// because its addresses and claims fields cannot express them.
//
// The addresses and claims fields are preferred: address lists also work for L4 routes, and deny a client before it is
// asked to authenticate. But the claims field can express only a single Allow rule, and only if a token is required and
// there is one issuer.
func needOrderedRules(rules []field, allowByDefault bool, jwt Map) bool {
	allowing := len(slices.DeleteFunc(slices.Clone(rules), func(rule field) bool { return !isAllowRule(rule) }))
	return slices.ContainsFunc(rules, func(rule field) bool {
		return valueAt(rule.value, "operation") != nil || valueAt(rule.value, "principal", "headers") != nil ||
			valueAt(rule.value, "principal", "jwt") != nil &&
				(!isAllowRule(rule) || allowByDefault || allowing > 1 ||
					jwt["optional"] != nil || jwt["otherIssuers"] != nil)
	})
}

// orderedAccessRules converts authorization rules into the rules field of an AccessPolicy.
func orderedAccessRules(rules []field, allowByDefault bool, jwt Map) (out []Map) {
	for _, rule := range rules {
		rule.at("name").takeValue()
		match := Map{"methods": rule.at("operation.methods").takeTexts(),
			"paths":     convertPathMatch(rule.at("operation.path")),
			"addresses": rule.at("principal.clientCIDRs").takeTexts()}
		var headers []Map
		for _, h := range rule.at("principal.headers").items() {
			headers = append(headers, Map{"name": h.at("name").takeText(), "anyOf": h.at("values").takeTexts()})
		}
		match["headers"] = headers
		if token := rule.at("principal.jwt"); token.isSet() {
			claims := convertRequiredClaims(token)
			if jwt["otherIssuers"] != nil {
				claims = append(claims, Map{"name": "iss", "anyOf": []string{issuerOf(token)}})
			}
			match["claims"] = claims
		}
		if !isAllowRule(rule) && (match["paths"] != nil || headers != nil || valueAt(rule.value, "operation") != nil) {
			rule.at("action").markDifferent("it also denies other spellings, such as a path in upper case, " +
				"and HEAD for GET")
		}
		out = append(out, deleteEmptyValues(Map{"action": rule.at("action").takeText(),
			"match": deleteEmptyValuesOrNil(match)}))
	}
	if allowByDefault {
		out = append(out, Map{"action": "Allow"})
	}
	// A rule without a match applies to all requests, so no rule may follow it.
	if last := slices.IndexFunc(out, func(rule Map) bool { return rule["match"] == nil }); last >= 0 {
		return out[:last+1]
	}
	return out
}

// convertPathMatch returns the paths of a rule's match, or nil.
func convertPathMatch(f field) any {
	if !f.isSet() {
		return nil
	}
	kind := map[string]string{"": "prefix", "PathPrefix": "prefix", "Exact": "exact"}[f.at("type").takeText()]
	if kind == "" {
		f.markLost(unsupportedConditionAdvice)
	}
	return []Map{{kind: cmp.Or(f.at("value").takeText(), "/")}}
}

// issuerOf returns the issuer of the JWT provider that an authorization rule names in its principal.jwt field. If the
// provider does not exist, it marks that field as not converted.
func issuerOf(token field) string {
	for _, p := range mapsIn(valueAt(token.root().value, "jwt", "providers")) {
		if scalarText(p["name"]) == token.at("provider").peekText() {
			return scalarText(p["issuer"])
		}
	}
	token.markLost("the policy has no such provider. Correct its name")
	return ""
}

// dropInexpressibleAllowRules drops the Allow rules whose conditions an AccessPolicy cannot express, reports them as
// not converted, and returns the remaining rules. Dropping an Allow rule never allows more requests.
//
// If the remaining rules would allow no request, all rules are returned instead. The caller's conversion of them then
// fails, so the policy's targets get a deny-all AccessPolicy that is marked for review.
func dropInexpressibleAllowRules(rules []field, allowByDefault bool) []field {
	isForeign := func(rule field) bool {
		return isAllowRule(rule) && (valueAt(rule.value, "cel") != nil ||
			valueAt(rule.value, "principal", "clientIPGeoLocations") != nil ||
			valueAt(rule.value, "operation", "path", "invert") == true ||
			valueAt(rule.value, "operation", "path", "type") == "RegularExpression")
	}
	rest := slices.DeleteFunc(slices.Clone(rules), isForeign)
	if !allowByDefault && !slices.ContainsFunc(rest, isAllowRule) {
		return rules
	}
	for _, rule := range rules {
		if isForeign(rule) {
			rule.markLostNoDeny("it denies all requests: " + unsupportedConditionAdvice)
		}
	}
	return rest
}

// ipRangesOf returns the IP ranges that a rule matches. A rule without CIDRs matches all addresses.
func ipRangesOf(f field) (ranges netipx.IPSetBuilder) {
	if !f.isSet() {
		ranges.Complement()
	}
	for _, cidr := range f.takeTexts() {
		if prefix, err := netip.ParsePrefix(cidr); err == nil {
			ranges.AddPrefix(prefix.Masked())
		} else {
			f.markLost(cidr + " is no range of addresses")
		}
	}
	return ranges
}

func buildIPSet(b *netipx.IPSetBuilder) *netipx.IPSet {
	set, _ := b.IPSet() // only invalid prefixes cause errors
	return set
}

// addressesSpec describes a set of allowed addresses as an allow list or a deny list, whichever is shorter.
func addressesSpec(allowed *netipx.IPSetBuilder) Map {
	allow := buildIPSet(allowed).Prefixes()
	allowed.Complement()
	deny := buildIPSet(allowed).Prefixes()
	switch {
	case len(deny) == 0:
		return nil
	case len(allow) == 0 || len(deny) < len(allow):
		return Map{"deny": deny}
	}
	return Map{"allow": allow}
}

func convertRequiredClaims(token field) (claims []Map) {
	token.at("provider").takeValue()
	for _, claim := range token.at("claims").items() {
		claim.at("valueType").takeValue()
		claims = append(claims, Map{"name": claim.at("name").takeText(), "anyOf": claim.at("values").takeTexts()})
		if slices.Contains([]string{"scope", "scp"}, claim.at("name").peekText()) {
			claim.markDifferent("this claim is split at spaces")
		}
	}
	for _, scope := range token.at("scopes").takeTexts() {
		claims = append(claims, Map{"name": "scope", "anyOf": []string{scope}})
	}
	if claims == nil {
		token.markLost(unsupportedConditionAdvice)
	}
	return claims
}
