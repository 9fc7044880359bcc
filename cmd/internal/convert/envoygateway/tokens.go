// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	serverSettings = "connections to it have Fleetgate's settings"
	oneIssuer      = "the issuers of an AccessPolicy differ only in audiences and keys, and OIDC has one issuer. " +
		"Give each issuer its own route"
)

// provider returns one provider of tokens: that whose claims the authorization checks, or else the first. Refusing
// the tokens of the others admits nobody new.
func provider(jwt field, authorization any) (field, bool) {
	var named []string
	for _, rule := range mapsIn(valueAt(authorization, "rules")) {
		if name := text(valueAt(rule, "principal", "jwt", "provider")); name != "" {
			named = append(named, name)
		}
	}
	providers := jwt.at("providers").items()
	chosen := slices.IndexFunc(providers, func(p field) bool {
		return !slices.ContainsFunc(named, func(name string) bool { return name != text(valueAt(p.value, "name")) })
	})
	if chosen < 0 {
		jwt.lose(oneIssuer)
		return field{}, false
	}
	for i, other := range providers {
		switch {
		case i == chosen:
		case setsOtherHeaders(other, providers[chosen]): // clients could then forge those
			other.lose(oneIssuer)
		default:
			other.forgo("its tokens are refused: " + oneIssuer)
		}
	}
	providers[chosen].at("name").take()
	return providers[chosen], true
}

// setsOtherHeaders reports whether a provider passes a claim in a header that another one does not set.
func setsOtherHeaders(provider, other field) bool {
	return slices.ContainsFunc(mapsIn(valueAt(provider.value, "claimToHeaders")), func(claim Map) bool {
		return !slices.ContainsFunc(mapsIn(valueAt(other.value, "claimToHeaders")), func(own Map) bool {
			return strings.EqualFold(text(own["header"]), text(claim["header"]))
		})
	})
}

// areAlike reports whether the providers of tokens differ only in what each issuer of an AccessPolicy has for itself.
func areAlike(providers []Map) bool {
	issuers, inline := map[string]bool{"": true}, 0
	for _, p := range providers {
		if valueAt(p, "localJWKS", "inline") != nil {
			inline++
		}
		if issuers[text(p["issuer"])] || inline > 1 || key([]any{p["extractFrom"], p["claimToHeaders"]}) !=
			key([]any{providers[0]["extractFrom"], providers[0]["claimToHeaders"]}) {
			return false
		}
		issuers[text(p["issuer"])] = true
	}
	return len(providers) > 1
}

func (c *converter) jwt(s *security, f, authorization field) Map {
	var others []Map
	var out Map
	if areAlike(mapsIn(valueAt(f.value, "providers"))) {
		providers := f.at("providers").items()
		out = c.tokensOf(s, providers[0])
		for _, p := range providers[1:] {
			own := c.tokensOf(s, p)
			others = append(others, compact(Map{"issuer": own["issuer"], "audiences": own["audiences"],
				"keys": own["keys"]}))
		}
	} else if p, ok := provider(f, authorization.value); ok {
		out = c.tokensOf(s, p)
	} else {
		return nil
	}
	f.at("failOpen").forgo("an invalid token is always refused")
	if f.at("optional").take() == true {
		out["optional"] = true
	}
	return compact(merged(out, Map{"otherIssuers": others}))
}

// tokensOf converts one provider.
func (c *converter) tokensOf(s *security, p field) Map {
	p.at("name").take()
	if !p.at("issuer").isSet() {
		p.lose("an AccessPolicy checks the issuer. Add it, and convert again")
	}
	var from []Map
	for _, h := range p.at("extractFrom.headers").items() {
		from = append(from, compact(Map{"header": h.at("name").text(), "prefix": h.at("valuePrefix").text()}))
	}
	from = append(from, places(p.at("extractFrom"), "cookies", "params")...)
	if from == nil {
		p.different("a token is read from the header Authorization only, not from the parameter access_token")
	}
	return compact(Map{"issuer": p.at("issuer").text(), "audiences": p.at("audiences").texts(), "from": from,
		"keys": c.keys(s, p), "claimHeaders": claimHeaders(p), "allowNoExpiry": true})
}

func claimHeaders(provider field) (out []Map) {
	for _, h := range provider.at("claimToHeaders").items() {
		out = append(out, Map{"claim": h.at("claim").text(), "header": h.at("header").text()})
	}
	return out
}

func (c *converter) keys(s *security, provider field) Map {
	if remote := provider.at("remoteJWKS"); remote.isSet() {
		if !strings.HasPrefix(remote.at("uri").peek(), "https://") {
			remote.at("uri").lose("keys are fetched with HTTPS only. Use it, or copy the keys into localJWKS")
		}
		forgoServer(remote)
		remote.at("failedRefetchDuration").different("Fleetgate decides when keys are fetched again")
		remote.at("cacheDuration").ignore("300s")
		remote.at("cacheDuration").different("a new or removed key takes effect within 31 s")
		return Map{"url": remote.at("uri").text()}
	}
	local := provider.at("localJWKS")
	if local.at("type").text() == "ValueRef" {
		s.local = true
		return Map{"configMapRef": c.configMap(local.at("valueRef"), "jwks")}
	}
	if !arePublic(local.at("inline").peek()) {
		local.fail("it is no set of public keys. Sign tokens with RSA, ECDSA or Ed25519")
		return nil
	}
	s.keys = local.at("inline").text()
	return Map{"configMapRef": Map{"name": s.keysName()}}
}

// forgoServer loses the way in which Envoy Gateway reaches a provider. Its URL and its certificate still identify it.
func forgoServer(f field) {
	for _, server := range servers(f) {
		server.forgo("the provider is reached by its URL, with the system's authorities. For others, set " +
			"caConfigMapRef in the AccessPolicy")
	}
	f.at("backendSettings").forgo(serverSettings)
}

// arePublic reports whether a JSON Web Key Set has neither private nor symmetric keys, which must not be printed.
func arePublic(set string) bool {
	var parsed struct{ Keys []Map }
	return json.Unmarshal([]byte(set), &parsed) == nil && len(parsed.Keys) > 0 &&
		!slices.ContainsFunc(parsed.Keys, func(key Map) bool { return key["d"] != nil || key["k"] != nil })
}

// configMap returns a reference to the key that Envoy Gateway reads in a ConfigMap: the usual one, or else any.
func (c *converter) configMap(f field, usual string) Map {
	f.at("group").ignore("")
	f.at("kind").ignore("ConfigMap")
	out := Map{"name": f.at("name").text()}
	if o, ok := c.in.Get("", "ConfigMap", f.object.GetNamespace(), f.at("name").peek()); ok {
		if data, _ := o.Object["data"].(Map); data[usual] != nil {
			out["key"] = usual
		} else if len(data) > 0 {
			out["key"] = slices.Min(slices.Collect(maps.Keys(data)))
		}
	}
	return out
}

// urlPath matches a redirect URL, which may contain Envoy's operators, and captures its path.
var urlPath = regexp.MustCompile(`^[^/]*//[^/]*(/.*)$`)

// oidc converts a login. jwt is the field beside it, with which Envoy Gateway reads the claims of a session.
func (s *security) oidc(f, jwt field) Map {
	callback := "/oauth2/callback"
	if match := urlPath.FindStringSubmatch(f.at("redirectURL").peek()); match != nil {
		callback = match[1]
		f.at("redirectURL").different("only its path is used. Register it at the provider for each host of the routes")
	}
	var idRef Map
	if id := f.at("clientIDRef"); id.isSet() {
		idRef = s.secret(id)
	}
	forgoServer(f.at("provider"))
	f.at("resources").forgo("the provider is asked for no resource. Configure the audience of the client there")
	const either = "a policy has either OIDC or JWT. Give clients with tokens a rule that matches the header " +
		"Authorization"
	if valueAt(f.root().value, "authorization") == nil {
		f.at("passThroughAuthHeader").forgo(either)
	} else { // sessions would pass the rules that were meant for tokens
		f.at("passThroughAuthHeader").lose(either)
	}
	f.at("refreshToken").take()
	for _, name := range []string{"authorizationEndpoint", "tokenEndpoint", "endSessionEndpoint"} {
		f.at("provider." + name).different("the endpoints are always discovered")
	}
	for _, name := range []string{"cookieNames", "cookieConfig", "cookieDomain", "defaultTokenTTL",
		"defaultRefreshTokenTTL", "csrfTokenTTL", "disableTokenEncryption", "denyRedirect"} {
		f.at(name).different("sessions are in encrypted cookies of Fleetgate's own, for one host, which backends do " +
			"not get")
	}
	scopes := slices.DeleteFunc(f.at("scopes").texts(), func(scope string) bool { return scope == "openid" })
	out := compact(Map{"issuer": f.at("provider.issuer").text(), "clientID": f.at("clientID").text(),
		"clientIDRef": orNil(idRef), "secretRef": s.secret(f.at("clientSecret")), "scopes": scopes,
		"callbackPath": callback,
		"logoutPath":   cmp.Or(f.at("logoutPath").text(), "/logout"), "claimHeaders": sessionClaims(f, jwt),
		"forwardAccessToken": f.at("forwardAccessToken").take()})
	f.different("users log in again. Only a GET that accepts HTML is sent to the provider; other requests get 401")
	return out
}

// sessionClaims converts a provider of tokens that reads the cookies of a login.
func sessionClaims(oidc, jwt field) []Map {
	if !jwt.isSet() {
		return nil
	}
	if len(jwt.at("providers").items()) > 1 {
		jwt.lose(oneIssuer)
		return nil
	}
	p, ok := provider(jwt, nil)
	if !ok {
		return nil
	}
	if issuer := p.at("issuer").text(); issuer != "" && issuer != oidc.at("provider.issuer").peek() {
		p.lose("a policy has either OIDC or JWT. Write a policy for each")
	}
	if audiences := p.at("audiences"); slices.Contains(audiences.texts(), oidc.at("clientID").peek()) {
		audiences.take()
	} else {
		audiences.lose("the audience of a session is the client's ID. Check another one with claims")
	}
	jwt.at("optional").needless("every session has claims")
	for _, name := range []string{"remoteJWKS", "extractFrom"} {
		p.at(name).different("claims come from the ID token of the session, and from the provider's user info")
	}
	return claimHeaders(p)
}
