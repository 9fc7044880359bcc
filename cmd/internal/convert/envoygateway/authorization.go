// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"net/netip"
	"slices"

	"go4.org/netipx"
)

const orderedRules = "a rule of an AccessPolicy matches paths, methods, headers, addresses and claims. For other " +
	"conditions, use forward authentication"

// authorization returns the fields of an AccessPolicy for some rules, of which the first that matches decides. jwt is
// the policy's converted field of that name, or nil.
func authorization(f field, jwt Map) Map {
	if !f.isSet() {
		return nil
	}
	allowsRest := f.at("defaultAction").text() == "Allow"
	rules := expressible(f.at("rules").items(), allowsRest)
	if needOrder(rules, allowsRest, jwt) {
		return Map{"rules": ordered(rules, allowsRest, jwt)}
	}
	var allowed, decided netipx.IPSetBuilder
	var claims []Map
	for _, rule := range rules {
		rule.at("name").take()
		if token := rule.at("principal.jwt"); token.isSet() {
			claims = claimsOf(token)
		}
		ranges := rangesOf(rule.at("principal.clientCIDRs"))
		ranges.RemoveSet(setOf(&decided))
		decided.AddSet(setOf(&ranges))
		if rule.at("action").text() == "Allow" {
			allowed.AddSet(setOf(&ranges))
		}
	}
	if allowsRest {
		decided.Complement()
		allowed.AddSet(setOf(&decided))
	}
	return compact(Map{"addresses": addresses(&allowed), "claims": claims})
}

func allows(rule field) bool { return valueAt(rule.value, "action") == "Allow" }

// needOrder reports whether lists of addresses and claims cannot say what the rules do. Those lists also work for
// streams, and refuse a client before it is asked to log in. They take the claims of the only rule that allows, if
// every request has a token of one issuer.
func needOrder(rules []field, allowsRest bool, jwt Map) bool {
	allowing := len(slices.DeleteFunc(slices.Clone(rules), func(rule field) bool { return !allows(rule) }))
	return slices.ContainsFunc(rules, func(rule field) bool {
		return valueAt(rule.value, "operation") != nil || valueAt(rule.value, "principal", "headers") != nil ||
			valueAt(rule.value, "principal", "jwt") != nil &&
				(!allows(rule) || allowsRest || allowing > 1 || jwt["optional"] != nil || jwt["otherIssuers"] != nil)
	})
}

// ordered returns the rules of an AccessPolicy.
func ordered(rules []field, allowsRest bool, jwt Map) (out []Map) {
	for _, rule := range rules {
		rule.at("name").take()
		match := Map{"methods": rule.at("operation.methods").texts(), "paths": pathsOf(rule.at("operation.path")),
			"addresses": rule.at("principal.clientCIDRs").texts()}
		var headers []Map
		for _, h := range rule.at("principal.headers").items() {
			headers = append(headers, Map{"name": h.at("name").text(), "anyOf": h.at("values").texts()})
		}
		match["headers"] = headers
		if token := rule.at("principal.jwt"); token.isSet() {
			claims := claimsOf(token)
			if jwt["otherIssuers"] != nil {
				claims = append(claims, Map{"name": "iss", "anyOf": []string{issuerOf(token)}})
			}
			match["claims"] = claims
		}
		if !allows(rule) && (match["paths"] != nil || headers != nil || valueAt(rule.value, "operation") != nil) {
			rule.at("action").different("it also denies other spellings, such as a path in upper case, and HEAD for " +
				"GET")
		}
		out = append(out, compact(Map{"action": rule.at("action").text(), "match": orNil(match)}))
	}
	if allowsRest {
		out = append(out, Map{"action": "Allow"})
	}
	// No rule may follow one without a match.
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
	kind := map[string]string{"": "prefix", "PathPrefix": "prefix", "Exact": "exact"}[f.at("type").text()]
	if kind == "" {
		f.lose(orderedRules)
	}
	return []Map{{kind: cmp.Or(f.at("value").text(), "/")}}
}

// issuerOf returns the issuer of the provider that a rule names. If there is none, it loses the field.
func issuerOf(token field) string {
	for _, p := range mapsIn(valueAt(token.root().value, "jwt", "providers")) {
		if text(p["name"]) == token.at("provider").peek() {
			return text(p["issuer"])
		}
	}
	token.lose("the policy has no such provider. Correct its name")
	return ""
}

// expressible loses the rules that allow by conditions which an AccessPolicy lacks, and returns the others. Without
// such a rule, nobody new is admitted. If nobody at all would be, they stay, so that the targets are marked for review.
func expressible(rules []field, allowsRest bool) []field {
	isForeign := func(rule field) bool {
		return allows(rule) && (valueAt(rule.value, "cel") != nil ||
			valueAt(rule.value, "principal", "clientIPGeoLocations") != nil ||
			valueAt(rule.value, "operation", "path", "invert") == true ||
			valueAt(rule.value, "operation", "path", "type") == "RegularExpression")
	}
	rest := slices.DeleteFunc(slices.Clone(rules), isForeign)
	if !allowsRest && !slices.ContainsFunc(rest, allows) {
		return rules
	}
	for _, rule := range rules {
		if isForeign(rule) {
			rule.forgo("it denies all requests: " + orderedRules)
		}
	}
	return rest
}

// rangesOf returns the addresses that a rule matches, which are all if it names none.
func rangesOf(f field) (ranges netipx.IPSetBuilder) {
	if !f.isSet() {
		ranges.Complement()
	}
	for _, cidr := range f.texts() {
		if prefix, err := netip.ParsePrefix(cidr); err == nil {
			ranges.AddPrefix(prefix.Masked())
		} else {
			f.lose(cidr + " is no range of addresses")
		}
	}
	return ranges
}

func setOf(b *netipx.IPSetBuilder) *netipx.IPSet {
	set, _ := b.IPSet() // only invalid prefixes cause errors
	return set
}

// addresses returns the shorter of the two lists that describe a set of allowed addresses.
func addresses(allowed *netipx.IPSetBuilder) Map {
	allow := setOf(allowed).Prefixes()
	allowed.Complement()
	deny := setOf(allowed).Prefixes()
	switch {
	case len(deny) == 0:
		return nil
	case len(allow) == 0 || len(deny) < len(allow):
		return Map{"deny": deny}
	}
	return Map{"allow": allow}
}

func claimsOf(token field) (claims []Map) {
	token.at("provider").take()
	for _, claim := range token.at("claims").items() {
		claim.at("valueType").take()
		claims = append(claims, Map{"name": claim.at("name").text(), "anyOf": claim.at("values").texts()})
		if slices.Contains([]string{"scope", "scp"}, claim.at("name").peek()) {
			claim.different("this claim is split at spaces")
		}
	}
	for _, scope := range token.at("scopes").texts() {
		claims = append(claims, Map{"name": "scope", "anyOf": []string{scope}})
	}
	if claims == nil {
		token.lose(orderedRules)
	}
	return claims
}
