// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"
)

const ruleConditionsRemedy = "a rule of an AccessPolicy matches paths, methods, headers, addresses and claims. " +
	"For other conditions, use forward authentication"

// convertAuthorization converts authorization rules, where the first matching rule wins, into fields of an
// AccessPolicy. jwt
// is the policy's converted jwt field, or nil.
func convertAuthorization(f field, jwt Map) Map {
	if !f.isSet() {
		return nil
	}
	allowsRest := f.at("defaultAction").takeText() == "Allow"
	rules := expressibleRules(f.at("rules").items(), allowsRest)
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
	return compact(Map{"addresses": addressesSpec(&allowed), "claims": claims})
}

func isAllowRule(rule field) bool { return valueAt(rule.value, "action") == "Allow" }

// needOrderedRules reports whether the authorization rules need an AccessPolicy's rules field, because its addresses
// and claims fields cannot express them. Those two fields are preferred, because address lists also work for L4 routes
// and deny a client before it is asked to authenticate. The claims field can express only a single Allow rule, and only
// if every request has a token from one issuer.
func needOrderedRules(rules []field, allowsRest bool, jwt Map) bool {
	allowing := len(slices.DeleteFunc(slices.Clone(rules), func(rule field) bool { return !isAllowRule(rule) }))
	return slices.ContainsFunc(rules, func(rule field) bool {
		return valueAt(rule.value, "operation") != nil || valueAt(rule.value, "principal", "headers") != nil ||
			valueAt(rule.value, "principal", "jwt") != nil &&
				(!isAllowRule(rule) || allowsRest || allowing > 1 ||
					jwt["optional"] != nil || jwt["otherIssuers"] != nil)
	})
}

// orderedAccessRules converts authorization rules into the rules field of an AccessPolicy.
func orderedAccessRules(rules []field, allowsRest bool, jwt Map) (out []Map) {
	for _, rule := range rules {
		rule.at("name").takeValue()
		match := Map{"methods": rule.at("operation.methods").takeTexts(), "paths": pathsOf(rule.at("operation.path")),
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
		out = append(out, compact(Map{"action": rule.at("action").takeText(), "match": compactOrNil(match)}))
	}
	if allowsRest {
		out = append(out, Map{"action": "Allow"})
	}
	// A rule without a match applies to all requests, so no rule may follow it.
	if last := slices.IndexFunc(out, func(rule Map) bool { return rule["match"] == nil }); last >= 0 {
		return out[:last+1]
	}
	return out
}

// pathsOf returns the paths of a rule's match, or nil.
func pathsOf(f field) any {
	if !f.isSet() {
		return nil
	}
	kind := map[string]string{"": "prefix", "PathPrefix": "prefix", "Exact": "exact"}[f.at("type").takeText()]
	if kind == "" {
		f.markLost(ruleConditionsRemedy)
	}
	return []Map{{kind: cmp.Or(f.at("value").takeText(), "/")}}
}

// issuerOf returns the issuer of the JWT provider that a rule names. If the provider does not exist, it marks the field
// as lost.
func issuerOf(token field) string {
	for _, p := range mapsIn(valueAt(token.root().value, "jwt", "providers")) {
		if text(p["name"]) == token.at("provider").peekText() {
			return text(p["issuer"])
		}
	}
	token.markLost("the policy has no such provider. Correct its name")
	return ""
}

// expressibleRules drops the Allow rules whose conditions an AccessPolicy cannot express, marks them as lost, and
// returns the remaining rules. Dropping an Allow rule never allows more requests. If no request would be allowed any
// more, it keeps all rules. Converting them then fails, which gives the policy's targets a deny-all policy that is
// marked for review.
func expressibleRules(rules []field, allowsRest bool) []field {
	isForeign := func(rule field) bool {
		return isAllowRule(rule) && (valueAt(rule.value, "cel") != nil ||
			valueAt(rule.value, "principal", "clientIPGeoLocations") != nil ||
			valueAt(rule.value, "operation", "path", "invert") == true ||
			valueAt(rule.value, "operation", "path", "type") == "RegularExpression")
	}
	rest := slices.DeleteFunc(slices.Clone(rules), isForeign)
	if !allowsRest && !slices.ContainsFunc(rest, isAllowRule) {
		return rules
	}
	for _, rule := range rules {
		if isForeign(rule) {
			rule.markLostNoDeny("it denies all requests: " + ruleConditionsRemedy)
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
		token.markLost(ruleConditionsRemedy)
	}
	return claims
}
