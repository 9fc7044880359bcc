// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// securityPolicy is a converted SecurityPolicy.
type securityPolicy struct {
	*fieldTracker
	mergesWithParent bool // the policy merges with the Gateway's policy instead of replacing it
	accessPolicySpec Map  // spec of an AccessPolicy without targets, or nil if none is needed
	// worksOnlyInOwnNamespace is set if the AccessPolicy refers to a Secret or a ConfigMap, and so works only in the
	// SecurityPolicy's namespace.
	worksOnlyInOwnNamespace bool
	inlineJWKS              string // a JSON Web Key Set to store in a ConfigMap, or ""
	cors                    Map
	externalAuth            Map               // the ExternalAuth filter for the rules, without its backendRef
	authServer              *backend          // the server for ExternalAuth or forward authentication, or nil
	accessPolicyNames       map[string]string // names of the AccessPolicies that rules refer to, by namespace
}

func (c *converter) convertSecurityPolicy(o convert.Object) (*securityPolicy, field) {
	spec := c.readSpec(o, "spec")
	restricts := spec.restrictsAccess
	spec.restrictsAccess = func(path string) bool { return restricts(path) && !isPathWithin(path, "spec.cors") }
	s := &securityPolicy{fieldTracker: spec.fieldTracker, mergesWithParent: spec.at("mergeType").isSet(),
		cors: convertCORS(spec.at("cors")), accessPolicyNames: map[string]string{}}
	spec.at("mergeType").markDifferent("requests pass the checks of both policies, also where they set the same field")
	methods := deleteEmptyValues(Map{"basic": s.convertBasicAuth(spec.at("basicAuth")),
		"apiKey":  s.convertAPIKeyAuth(spec.at("apiKeyAuth")),
		"forward": c.convertExtAuth(s, spec.at("extAuth"))})
	// Authorization rules are written for the claims of tokens, and satisfy: Any would let an allowed address skip the
	// login. So a policy with rules cannot take both.
	takesBoth := spec.at("oidc.passThroughAuthHeader").isSet() && !spec.at("authorization").isSet() &&
		len(methods) == 0 && len(spec.at("jwt.providers").items()) == 1
	if takesBoth {
		methods["jwt"] = c.convertPassedThroughJWT(s, spec.at("jwt"))
	}
	if oidc := spec.at("oidc"); oidc.isSet() {
		methods["oidc"] = s.convertOIDC(oidc, spec.at("jwt"))
	} else if jwt := spec.at("jwt"); jwt.isSet() {
		methods["jwt"] = c.convertJWT(s, jwt, spec.at("authorization"))
	}
	tokens, _ := methods["jwt"].(Map)
	s.accessPolicySpec = deleteEmptyValuesOrNil(mergeMaps(Map{"authentication": deleteEmptyValuesOrNil(methods)},
		convertAuthorization(spec.at("authorization"), tokens)))
	if takesBoth {
		s.accessPolicySpec["satisfy"] = "Any"
	}
	if len(methods) > 1 && !takesBoth {
		spec.markLost("an AccessPolicy requires one authentication method. Write a policy for each method, and name " +
			"them in the rules")
	} else if s.accessPolicySpec != nil && s.denyReason == "" {
		spec.validateOrMarkLost("AccessPolicy", s.accessSpecWithAuthServer(placeholderBackendRef()))
	}
	if s.externalAuth != nil && s.denyReason == "" {
		spec.at("extAuth").validateOrMarkLost("HTTPRoute",
			Map{"filters": []Map{s.externalAuthFilter(placeholderBackendRef())}})
	}
	return s, spec
}

func convertCORS(f field) Map {
	if !f.isSet() {
		return nil
	}
	var origins []string
	for _, origin := range f.at("allowOrigins").items() {
		if value := origin.takeText(); value == "*" || strings.HasPrefix(value, "http://") ||
			strings.HasPrefix(value, "https://") {
			origins = append(origins, value)
		} else {
			origin.markLost("an origin has the scheme http or https. Let the backend answer the preflights of this one")
		}
	}
	out := deleteEmptyValues(Map{"allowOrigins": normalizeCORSList(origins),
		"allowMethods":     normalizeCORSList(f.at("allowMethods").takeTexts()),
		"allowHeaders":     normalizeCORSList(f.at("allowHeaders").takeTexts()),
		"exposeHeaders":    distinct(f.at("exposeHeaders").takeTexts()),
		"allowCredentials": f.at("allowCredentials").takeValue(), "maxAge": f.at("maxAge").takeSeconds()})
	if out["maxAge"] == int64(0) {
		out["maxAge"] = 1
		f.at("maxAge").markDifferent("it becomes 1s, the shortest that Fleetgate allows")
	}
	if !f.validateOrMarkLost("RouteFilter", Map{"cors": out}) {
		return nil
	}
	f.markDifferent("each rule gets the filter CORS, and a rule that is added later needs it too. Without maxAge, " +
		"preflights say 5 s. Responses get Vary: Origin, and lists in headers have no spaces")
	return out
}

// normalizeCORSList normalizes a list as the schema requires: without duplicates, and with "*" only as the sole
// element.
func normalizeCORSList(values []string) []string {
	if slices.Contains(values, "*") {
		return []string{"*"}
	}
	return distinct(values)
}

// secretRef returns a reference to a Secret, which must be in the policy's namespace.
func (s *securityPolicy) secretRef(f field) Map {
	s.worksOnlyInOwnNamespace = true
	f.at("group").ignoreIfOneOf("")
	f.at("kind").ignoreIfOneOf("Secret")
	if namespace := f.at("namespace").takeText(); namespace != "" && namespace != s.object.GetNamespace() {
		f.markLost("a policy reads Secrets of its own namespace. Copy the Secret, and convert again")
	}
	return Map{"name": f.at("name").takeText()}
}

func (s *securityPolicy) convertBasicAuth(f field) Map {
	if !f.isSet() {
		return nil
	}
	out := deleteEmptyValues(Map{"secretRef": mergeMaps(s.secretRef(f.at("users")), Map{"key": ".htpasswd"}),
		"userHeader": f.at("forwardUsernameHeader").takeText(), "forwardCredentials": true})
	f.markDifferent("the realm is Restricted instead of the URL, and a 401 has another body")
	return out
}

func (s *securityPolicy) convertAPIKeyAuth(f field) Map {
	if !f.isSet() {
		return nil
	}
	secrets := f.at("credentialRefs").items()
	if secrets == nil {
		f.markLost("it names no Secret. Add one, and convert again")
		return nil
	}
	for _, other := range secrets[1:] {
		other.markLostNoDeny("its keys are refused, since an AccessPolicy reads one Secret. Add them to the first")
	}
	var from []Map
	for _, place := range f.at("extractFrom").items() {
		from = append(from, credentialSources(place, "headers", "params", "cookies")...)
	}
	out := deleteEmptyValues(Map{"secretRef": s.secretRef(secrets[0]), "from": from,
		"clientHeader": f.at("forwardClientIDHeader").takeText()})
	if f.at("sanitize").takeValue() != true {
		out["forwardCredentials"] = true
	}
	f.markDifferent("Bearer may precede the key only in Authorization, where it must. A 401 has another body, and " +
		"WWW-Authenticate")
	return out
}

// credentialSources converts the named lists of headers, query parameters and cookies into the entries of an
// AccessPolicy's "from" field, which says where a request carries its credential.
func credentialSources(f field, lists ...string) (from []Map) {
	for _, list := range lists {
		kind := map[string]string{"headers": "header", "params": "query", "cookies": "cookie"}[list]
		for _, name := range f.at(list).takeTexts() {
			from = append(from, Map{kind: name})
		}
	}
	return from
}

// convertExtAuth converts a SecurityPolicy's external authorization. For a fixed path, it returns the forward
// authentication field of an AccessPolicy. Otherwise, it stores an ExternalAuth filter in s.externalAuth and returns
// nil.
func (c *converter) convertExtAuth(s *securityPolicy, f field) Map {
	if !f.isSet() {
		return nil
	}
	service := f.at("http")
	if !service.isSet() {
		service = f.at("grpc")
	}
	s.authServer = c.resolveAuthServer(service)
	headers := f.at("headersToExtAuth").takeTexts()
	if f.at("http").isSet() {
		f.at("contextExtensions").markNoEffect("Envoy sends them only to a gRPC server")
		c.reportRecomputeRoute(f)
	}
	f.at("timeout").markDifferent("the server has 10 s")
	f.at("statusOnError").markDifferent("requests are refused with Fleetgate's status while the server fails")
	f.at("failOpen").markDifferent("requests are refused while the server fails")
	if path := forwardAuthPath(service); path != "" {
		s.worksOnlyInOwnNamespace = s.worksOnlyInOwnNamespace || s.authServer != nil && !s.authServer.isUsableIn("")
		return deleteEmptyValues(Map{"path": path, "requestHeaders": withoutForwardAuthHeaders(headers),
			"responseHeaders": service.at("headersToBackend").takeTexts()})
	}
	s.externalAuth = deleteEmptyValues(Map{"protocol": "GRPC",
		"grpc":        deleteEmptyValues(Map{"allowedHeaders": headers}),
		"forwardBody": deleteEmptyValuesOrNil(Map{"maxSize": f.at("bodyToExtAuth.maxRequestBytes").takeValue()})})
	if f.at("http").isSet() {
		delete(s.externalAuth, "grpc")
		s.externalAuth["protocol"], s.externalAuth["http"] = "HTTP",
			deleteEmptyValues(Map{"path": service.at("path").takeText(),
				"allowedHeaders": headers, "allowedResponseHeaders": service.at("headersToBackend").takeTexts()})
	}
	f.markDifferent("each rule gets the filter ExternalAuth. A rule that is added later is open without it")
	return nil
}

// reportRecomputeRoute gives recomputeRoute of an HTTP server a verdict if Envoy always chooses the same rule again.
// Every match on a header counts, because the server can also remove headers.
func (c *converter) reportRecomputeRoute(extAuth field) {
	f, copied := extAuth.at("recomputeRoute"), extAuth.at("http.headersToBackend").value
	if !f.isSet() || containsJSONString(copied, "host") || strings.Contains(jsonKey(copied), ":") {
		return
	}
	for _, r := range c.routes {
		for _, rule := range mapsIn(r.spec["rules"]) {
			if slices.ContainsFunc(mapsIn(rule["matches"]), func(match Map) bool { return match["headers"] != nil }) {
				return
			}
		}
	}
	f.markNoEffect("no rule matches on a header, so Envoy chooses the same rule again")
}

// withoutForwardAuthHeaders omits the headers that forward authentication derives from the request itself.
func withoutForwardAuthHeaders(names []string) (rest []string) {
	derived := []string{"x-forwarded-host", "x-forwarded-method", "x-forwarded-uri", "x-original-method",
		"x-original-url", "x-real-ip"}
	for _, name := range names {
		if !slices.Contains(derived, strings.ToLower(name)) {
			rest = append(rest, name)
		}
	}
	return rest
}

// Tinyauth's path for Envoy ends in a query, to which Envoy appends the request's path. Its path for Traefik makes the
// same decision from X-Forwarded-Uri.
const (
	tinyauthEnvoyPath   = "/api/auth/envoy?path="
	tinyauthForwardPath = "/api/auth/traefik"
)

// forwardAuthPath returns the path for forward authentication, or "" if the server needs the filter ExternalAuth.
func forwardAuthPath(service field) string {
	const difference = "the server is asked with GET, gets more headers, and may answer with any 2xx"
	switch override, prefix := service.at("pathOverride"), service.at("path"); {
	case override.isSet():
		override.markDifferent(difference)
		return override.peekText()
	case prefix.peekText() == tinyauthEnvoyPath:
		prefix.markDifferent("it becomes Tinyauth's path " + tinyauthForwardPath + ", and " + difference)
		return tinyauthForwardPath
	case strings.Contains(prefix.peekText(), "?"):
		// With the same query and nothing appended, the server would decide about another path.
		prefix.markLost(convert.SetAuthPath.After("the request's path cannot be appended to a query, so the server " +
			"must read X-Forwarded-Uri"))
	}
	return ""
}

// resolveAuthServer returns the backend that an extAuth.http or extAuth.grpc field names. If Fleetgate cannot use that
// backend, the field is marked as not converted.
func (c *converter) resolveAuthServer(service field) *backend {
	all := backendRefFields(service)
	if len(all) != 1 {
		service.forceMarkLost("there must be one server. Put one Service in front of them")
		return nil
	}
	f, namespace := all[0], service.object.GetNamespace()
	original, _ := f.takeValue().(Map)
	if !c.isReferenceGranted(envoyGatewayGroup, "SecurityPolicy", namespace, parseRef(original, "Service", namespace)) {
		f.markLost("no ReferenceGrant in the input allows it. Add the grant to the input")
	}
	b := c.resolveBackendRef(original, namespace)
	if b == nil || !b.isUsableIn(namespace) || b.skipsTLSVerification {
		f.markLost("its Backend is not converted, is not verified, or has its authorities in another namespace")
	}
	return b
}

// externalAuthFilter returns the policy's ExternalAuth filter, with server as its backendRef.
func (s *securityPolicy) externalAuthFilter(server Map) Map {
	return Map{"type": "ExternalAuth", "externalAuth": mergeMaps(s.externalAuth, Map{"backendRef": server})}
}

func (s *securityPolicy) hasForwardAuth() bool {
	return valueAt(s.accessPolicySpec, "authentication", "forward") != nil
}

// accessSpecWithAuthServer returns the spec of the AccessPolicy. If the policy uses forward authentication, server is
// its backendRef.
func (s *securityPolicy) accessSpecWithAuthServer(server Map) Map {
	if !s.hasForwardAuth() {
		return s.accessPolicySpec
	}
	return mergeMaps(s.accessPolicySpec, Map{"authentication": Map{"forward": Map{"backendRef": server}}})
}

// writeAccessPolicy adds the AccessPolicy converted from s to a namespace, and returns its name.
func (c *converter) writeAccessPolicy(s *securityPolicy, namespace string, targets []Map) string {
	if name := s.accessPolicyNames[namespace]; name != "" && targets == nil {
		return name
	}
	name := c.reserveName("AccessPolicy", namespace, s.object.GetName())
	if targets == nil {
		s.accessPolicyNames[namespace] = name
	}
	if s.inlineJWKS != "" && !c.added[objectRef{"ConfigMap", namespace, s.jwksConfigMapName(), ""}] {
		c.added[objectRef{"ConfigMap", namespace, s.jwksConfigMapName(), ""}] = true
		keys := convert.New("v1", "ConfigMap", namespace, s.jwksConfigMapName(), nil)
		keys.Object["data"] = Map{"jwks": s.inlineJWKS}
		s.notes.Add(keys)
	}
	var server Map
	if s.hasForwardAuth() {
		server = c.ensureBackendRef(s.notes, convert.FleetgateGroup, "AccessPolicy", namespace, s.authServer)
	}
	spec := deleteEmptyValues(mergeMaps(s.accessSpecWithAuthServer(server), Map{"targetRefs": targets}))
	if s.accessPolicySpec == nil {
		spec["public"] = true
	}
	c.addOutputObject(s.notes, convert.FleetgateAPI, "AccessPolicy", namespace, name, spec)
	return name
}

func (s *securityPolicy) jwksConfigMapName() string {
	return convert.Name(s.object.GetNamespace(), s.object.GetName(), "jwks")
}
