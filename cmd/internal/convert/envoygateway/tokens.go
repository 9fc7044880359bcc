// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const oneIssuerRemedy = "the issuers of an AccessPolicy differ only in audiences and keys, and OIDC has one issuer. " +
	"Give each issuer its own route"

// chooseJWTProvider picks the one JWT provider to keep: the one whose claims the authorization rules check, or else the
// first. Dropping the others is safe, because their tokens are then rejected.
func chooseJWTProvider(jwt field, authorization any) (field, bool) {
	var named []string
	for _, rule := range mapsIn(valueAt(authorization, "rules")) {
		if name := scalarText(valueAt(rule, "principal", "jwt", "provider")); name != "" {
			named = append(named, name)
		}
	}
	providers := jwt.at("providers").items()
	chosen := slices.IndexFunc(providers, func(p field) bool {
		return !slices.ContainsFunc(named, func(name string) bool { return name != scalarText(valueAt(p.value, "name")) })
	})
	if chosen < 0 {
		jwt.markLost(oneIssuerRemedy)
		return field{}, false
	}
	for i, other := range providers {
		switch {
		case i == chosen:
		case setsExtraClaimHeaders(other, providers[chosen]):
			// Clients could forge the headers that only the dropped provider sets.
			other.markLost(oneIssuerRemedy)
		default:
			other.markLostNoDeny("its tokens are refused: " + oneIssuerRemedy)
		}
	}
	providers[chosen].at("name").takeValue()
	return providers[chosen], true
}

// setsExtraClaimHeaders reports whether provider copies a claim into a header that the other provider does not set.
func setsExtraClaimHeaders(provider, other field) bool {
	return slices.ContainsFunc(mapsIn(valueAt(provider.value, "claimToHeaders")), func(claim Map) bool {
		return !slices.ContainsFunc(mapsIn(valueAt(other.value, "claimToHeaders")), func(own Map) bool {
			return strings.EqualFold(scalarText(own["header"]), scalarText(claim["header"]))
		})
	})
}

// canShareAccessPolicy reports whether several JWT providers differ only in the settings that an AccessPolicy has per
// issuer.
func canShareAccessPolicy(providers []Map) bool {
	issuers, inline := map[string]bool{"": true}, 0
	for _, p := range providers {
		if valueAt(p, "localJWKS", "inline") != nil {
			inline++
		}
		if issuers[scalarText(p["issuer"])] || inline > 1 || jsonKey([]any{p["extractFrom"], p["claimToHeaders"]}) !=
			jsonKey([]any{providers[0]["extractFrom"], providers[0]["claimToHeaders"]}) {
			return false
		}
		issuers[scalarText(p["issuer"])] = true
	}
	return len(providers) > 1
}

func (c *converter) convertJWT(s *securityPolicy, f, authorization field) Map {
	var others []Map
	var out Map
	if canShareAccessPolicy(mapsIn(valueAt(f.value, "providers"))) {
		providers := f.at("providers").items()
		out = c.convertJWTProvider(s, providers[0])
		for _, p := range providers[1:] {
			own := c.convertJWTProvider(s, p)
			others = append(others, deleteEmptyValues(Map{"issuer": own["issuer"], "audiences": own["audiences"],
				"keys": own["keys"]}))
		}
	} else if p, ok := chooseJWTProvider(f, authorization.value); ok {
		out = c.convertJWTProvider(s, p)
	} else {
		return nil
	}
	if f.at("optional").takeValue() == true {
		out["optional"] = true
	}
	return deleteEmptyValues(mergeMaps(out, Map{"otherIssuers": others}))
}

// convertPassedThroughJWT converts the JWT provider of a policy with oidc.passThroughAuthHeader. Only a token in a
// header replaces the login.
func (c *converter) convertPassedThroughJWT(s *securityPolicy, jwt field) Map {
	s.root().at("oidc.passThroughAuthHeader").takeValue()
	out := c.convertJWTProvider(s, jwt.at("providers").items()[0])
	if from, listed := out["from"].([]Map); listed {
		out["from"] = slices.DeleteFunc(from, func(source Map) bool { return source["header"] == nil })
	}
	return out
}

// convertJWTProvider converts one JWT provider into the jwt field of an AccessPolicy.
func (c *converter) convertJWTProvider(s *securityPolicy, p field) Map {
	p.at("name").takeValue()
	if !p.at("issuer").isSet() {
		p.markLost("an AccessPolicy checks the issuer. Add it, and convert again")
	}
	var from []Map
	for _, h := range p.at("extractFrom.headers").items() {
		from = append(from, deleteEmptyValues(Map{"header": h.at("name").takeText(),
			"prefix": h.at("valuePrefix").takeText()}))
	}
	from = append(from, credentialSources(p.at("extractFrom"), "cookies", "params")...)
	if from == nil {
		p.markDifferent("a token is read from the header Authorization only, not from the parameter access_token")
	}
	return deleteEmptyValues(Map{"issuer": p.at("issuer").takeText(), "audiences": p.at("audiences").takeTexts(),
		"from": from,
		"keys": c.convertJWKS(s, p), "claimHeaders": convertClaimHeaders(p), "allowNoExpiry": true})
}

func convertClaimHeaders(provider field) (out []Map) {
	for _, h := range provider.at("claimToHeaders").items() {
		out = append(out, Map{"claim": h.at("claim").takeText(), "header": h.at("header").takeText()})
	}
	return out
}

func (c *converter) convertJWKS(s *securityPolicy, provider field) Map {
	if remote := provider.at("remoteJWKS"); remote.isSet() {
		if !strings.HasPrefix(remote.at("uri").peekText(), "https://") {
			remote.at("uri").markLost("keys are fetched with HTTPS only. Use it, or copy the keys into localJWKS")
		}
		remote.at("failedRefetchDuration").markDifferent("Fleetgate decides when keys are fetched again")
		remote.at("cacheDuration").ignoreIfOneOf("300s")
		remote.at("cacheDuration").markDifferent("a new or removed key takes effect within 31 s")
		return Map{"url": remote.at("uri").takeText()}
	}
	local := provider.at("localJWKS")
	if local.at("type").takeText() == "ValueRef" {
		s.worksOnlyInOwnNamespace = true
		return Map{"configMapRef": c.configMapRef(local.at("valueRef"), "jwks")}
	}
	if !isPublicJWKS(local.at("inline").peekText()) {
		local.forceMarkLost("it is no set of public keys. Sign tokens with RSA, ECDSA or Ed25519")
		return nil
	}
	s.inlineJWKS = local.at("inline").takeText()
	return Map{"configMapRef": Map{"name": s.jwksConfigMapName()}}
}

// isPublicJWKS reports whether a JSON Web Key Set holds only public keys. Private and symmetric keys must not be
// printed.
func isPublicJWKS(set string) bool {
	var parsed struct{ Keys []Map }
	return json.Unmarshal([]byte(set), &parsed) == nil && len(parsed.Keys) > 0 &&
		!slices.ContainsFunc(parsed.Keys, func(key Map) bool { return key["d"] != nil || key["k"] != nil })
}

// configMapRef returns a reference to the ConfigMap key that Envoy Gateway reads: the given default key if the
// ConfigMap has it, or else the first key in sorted order.
func (c *converter) configMapRef(f field, defaultKey string) Map {
	f.at("group").ignoreIfOneOf("")
	f.at("kind").ignoreIfOneOf("ConfigMap")
	out := Map{"name": f.at("name").takeText()}
	if o, ok := c.in.Get("", "ConfigMap", f.object.GetNamespace(), f.at("name").peekText()); ok {
		if data, _ := o.Object["data"].(Map); data[defaultKey] != nil {
			out["key"] = defaultKey
		} else if len(data) > 0 {
			out["key"] = slices.Min(slices.Collect(maps.Keys(data)))
		}
	}
	return out
}

// redirectURLPattern matches a redirect URL, which may contain Envoy command operators, and captures its path.
var redirectURLPattern = regexp.MustCompile(`^[^/]*//[^/]*(/.*)$`)

// convertOIDC converts the oidc field of a SecurityPolicy. jwt is the policy's jwt field, which Envoy Gateway uses to
// read the claims of an OIDC session.
func (s *securityPolicy) convertOIDC(f, jwt field) Map {
	callback := "/oauth2/callback"
	if match := redirectURLPattern.FindStringSubmatch(f.at("redirectURL").peekText()); match != nil {
		callback = match[1]
		f.at("redirectURL").markDifferent("only its path is used. Register it at the provider " +
			"for each host of the routes")
	}
	var idRef Map
	if id := f.at("clientIDRef"); id.isSet() {
		idRef = s.secretRef(id)
	}
	both := convert.SetSatisfyAny.After("tokens replace the login only beside one JWT provider and no authorization")
	switch passThrough := f.at("passThroughAuthHeader"); {
	case f.hasVerdict[passThrough.path]:
	case valueAt(f.root().value, "authorization") == nil:
		passThrough.markLostNoDeny(both)
	default: // Deny requests: without JWT, OIDC sessions would pass the authorization rules meant for tokens.
		passThrough.markLost(both)
	}
	refresh := f.at("refreshToken")
	refresh.takeValue()
	if refresh.value == false {
		f.retractExact(refresh.path)
		f.notes.Different(refresh.path, "a session is refreshed whenever the provider issues a refresh token")
	}
	scopes := slices.DeleteFunc(f.at("scopes").takeTexts(), func(scope string) bool { return scope == "openid" })
	if len(scopes) == 0 {
		scopes = []string{"openid"} // Without any, Fleetgate would ask for profile and email too.
	}
	out := deleteEmptyValues(Map{"issuer": f.at("provider.issuer").takeText(), "clientID": f.at("clientID").takeText(),
		"clientIDRef": deleteEmptyValuesOrNil(idRef), "secretRef": s.secretRef(f.at("clientSecret")), "scopes": scopes,
		"callbackPath":       callback,
		"logoutPath":         cmp.Or(f.at("logoutPath").takeText(), "/logout"),
		"claimHeaders":       convertSessionClaimHeaders(f, jwt),
		"forwardAccessToken": f.at("forwardAccessToken").takeValue()})
	f.markDifferent("users log in again. Only a GET that accepts HTML is sent to the provider; other requests get 401")
	return out
}

// convertSessionClaimHeaders converts a JWT provider that reads the cookies of an OIDC login, and returns its claim
// headers.
func convertSessionClaimHeaders(oidc, jwt field) []Map {
	if !jwt.isSet() {
		return nil
	}
	if len(jwt.at("providers").items()) > 1 {
		jwt.markLost(oneIssuerRemedy)
		return nil
	}
	p, ok := chooseJWTProvider(jwt, nil)
	if !ok {
		return nil
	}
	if issuer := p.at("issuer").takeText(); issuer != "" && issuer != oidc.at("provider.issuer").peekText() {
		p.markLost("the tokens of a session come from the issuer of the login. Write a policy for each issuer")
	}
	if audiences := p.at("audiences"); slices.Contains(audiences.takeTexts(), oidc.at("clientID").peekText()) {
		audiences.takeValue()
	} else {
		audiences.markLost("the audience of a session is the client's ID. Check another one with claims")
	}
	jwt.at("optional").markNoEffect("every session has claims")
	for _, name := range []string{"remoteJWKS", "extractFrom"} {
		p.at(name).markDifferent("the claims of a session come from its ID token, and from the provider's user info")
	}
	return convertClaimHeaders(p)
}
