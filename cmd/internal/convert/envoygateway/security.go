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
	access           Map  // spec of an AccessPolicy without targets, or nil if none is needed
	// namespaceBound is set if access refers to a Secret or a ConfigMap, and so works only in the policy's namespace.
	namespaceBound    bool
	inlineJWKS        string // a JSON Web Key Set to store in a ConfigMap, or ""
	cors              Map
	externalAuth      Map               // the ExternalAuth filter for the rules, without its backendRef
	authServer        *backend          // the authorization server of externalAuth or access, or nil
	accessPolicyNames map[string]string // names of the AccessPolicies that rules refer to, by namespace
}

func (c *converter) convertSecurity(o convert.Object) (*securityPolicy, field) {
	spec := c.readSpec(o, "spec")
	restricts := spec.restrictsAccess
	spec.restrictsAccess = func(path string) bool { return restricts(path) && !isWithin(path, "spec.cors") }
	s := &securityPolicy{fieldTracker: spec.fieldTracker, mergesWithParent: spec.at("mergeType").isSet(),
		cors: cors(spec.at("cors")), accessPolicyNames: map[string]string{}}
	spec.at("mergeType").markDifferent("requests pass the checks of both policies, also where they set the same field")
	methods := compact(Map{"basic": s.basicAuth(spec.at("basicAuth")), "apiKey": s.apiKey(spec.at("apiKeyAuth")),
		"forward": c.extAuth(s, spec.at("extAuth"))})
	if oidc := spec.at("oidc"); oidc.isSet() {
		methods["oidc"] = s.oidc(oidc, spec.at("jwt"))
	} else if jwt := spec.at("jwt"); jwt.isSet() {
		methods["jwt"] = c.jwt(s, jwt, spec.at("authorization"))
	}
	tokens, _ := methods["jwt"].(Map)
	s.access = compactOrNil(mergeMaps(Map{"authentication": compactOrNil(methods)},
		authorization(spec.at("authorization"), tokens)))
	if len(methods) > 1 {
		spec.markLost("an AccessPolicy requires one authentication method. Write a policy for each method, and name " +
			"them in the rules")
	} else if s.access != nil && s.denyReason == "" {
		spec.validate("AccessPolicy", s.accessSpec(placeholderServer()))
	}
	if s.externalAuth != nil && s.denyReason == "" {
		spec.at("extAuth").validate("HTTPRoute", Map{"filters": []Map{s.externalAuthFilter(placeholderServer())}})
	}
	return s, spec
}

func cors(f field) Map {
	if !f.isSet() {
		return nil
	}
	var origins []string
	for _, origin := range f.at("allowOrigins").items() {
		if value := origin.text(); value == "*" || strings.HasPrefix(value, "http://") ||
			strings.HasPrefix(value, "https://") {
			origins = append(origins, value)
		} else {
			origin.markLost("an origin has the scheme http or https. Let the backend answer the preflights of this one")
		}
	}
	out := compact(Map{"allowOrigins": corsList(origins), "allowMethods": corsList(f.at("allowMethods").texts()),
		"allowHeaders":     corsList(f.at("allowHeaders").texts()),
		"exposeHeaders":    distinct(f.at("exposeHeaders").texts()),
		"allowCredentials": f.at("allowCredentials").take(), "maxAge": f.at("maxAge").seconds()})
	if out["maxAge"] == int64(0) {
		out["maxAge"] = 1
		f.at("maxAge").markDifferent("it becomes 1s, the shortest that Fleetgate allows")
	}
	if !f.validate("RouteFilter", Map{"cors": out}) {
		return nil
	}
	f.markDifferent("each rule gets the filter CORS, and a rule that is added later needs it too. Without maxAge, " +
		"preflights say 5 s. Responses get Vary: Origin, and lists in headers have no spaces")
	return out
}

// corsList normalizes a list as the schema requires: without duplicates, and with "*" only as the sole element.
func corsList(values []string) []string {
	if slices.Contains(values, "*") {
		return []string{"*"}
	}
	return distinct(values)
}

// secretRef returns a reference to a Secret, which must be in the policy's namespace.
func (s *securityPolicy) secretRef(f field) Map {
	s.namespaceBound = true
	f.at("group").ignore("")
	f.at("kind").ignore("Secret")
	if namespace := f.at("namespace").text(); namespace != "" && namespace != s.object.GetNamespace() {
		f.markLost("a policy reads Secrets of its own namespace. Copy the Secret, and convert again")
	}
	return Map{"name": f.at("name").text()}
}

func (s *securityPolicy) basicAuth(f field) Map {
	if !f.isSet() {
		return nil
	}
	out := compact(Map{"secretRef": mergeMaps(s.secretRef(f.at("users")), Map{"key": ".htpasswd"}),
		"userHeader": f.at("forwardUsernameHeader").text(), "forwardCredentials": true})
	f.markDifferent("the realm is Restricted instead of the URL, and a 401 has another body")
	return out
}

func (s *securityPolicy) apiKey(f field) Map {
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
	out := compact(Map{"secretRef": s.secretRef(secrets[0]), "from": from,
		"clientHeader": f.at("forwardClientIDHeader").text()})
	if f.at("sanitize").take() != true {
		out["forwardCredentials"] = true
	}
	f.markDifferent("Bearer may precede the key only in Authorization, where it must. A 401 has another body, and " +
		"WWW-Authenticate")
	return out
}

// credentialSources converts the named lists of headers, query parameters and cookies into the places from which a
// credential is read.
func credentialSources(f field, lists ...string) (from []Map) {
	for _, list := range lists {
		kind := map[string]string{"headers": "header", "params": "query", "cookies": "cookie"}[list]
		for _, name := range f.at(list).texts() {
			from = append(from, Map{kind: name})
		}
	}
	return from
}

// extAuth converts external authorization. For a server with a fixed path, it returns the forward authentication of an
// AccessPolicy. For any other server, it sets s.externalAuth and returns nil.
func (c *converter) extAuth(s *securityPolicy, f field) Map {
	if !f.isSet() {
		return nil
	}
	service := f.at("http")
	if !service.isSet() {
		service = f.at("grpc")
	}
	s.authServer = c.authServer(service)
	headers := f.at("headersToExtAuth").texts()
	service.at("backendSettings").markLostNoDeny(serverSettingsRemedy)
	f.at("timeout").markDifferent("the server has 10 s")
	f.at("statusOnError").markDifferent("requests are refused with Fleetgate's status while the server fails")
	f.at("failOpen").markDifferent("requests are refused while the server fails")
	if path := service.at("pathOverride"); path.isSet() {
		path.markDifferent("the server is asked with GET, gets more headers, and may answer with any 2xx")
		s.namespaceBound = s.namespaceBound || s.authServer != nil && !s.authServer.isUsableIn("")
		return compact(Map{"path": path.text(), "requestHeaders": headers,
			"responseHeaders": service.at("headersToBackend").texts()})
	}
	s.externalAuth = compact(Map{"protocol": "GRPC",
		"grpc":        compact(Map{"allowedHeaders": headers}),
		"forwardBody": compactOrNil(Map{"maxSize": f.at("bodyToExtAuth.maxRequestBytes").take()})})
	if f.at("http").isSet() {
		delete(s.externalAuth, "grpc")
		s.externalAuth["protocol"], s.externalAuth["http"] = "HTTP", compact(Map{"path": service.at("path").text(),
			"allowedHeaders": headers, "allowedResponseHeaders": service.at("headersToBackend").texts()})
	}
	f.markDifferent("each rule gets the filter ExternalAuth. A rule that is added later is open without it")
	return nil
}

// authServer returns the external authorization server. If the server cannot be used, it marks the field as lost.
func (c *converter) authServer(service field) *backend {
	all := serverRefs(service)
	if len(all) != 1 {
		service.forceMarkLost("there must be one server. Put one Service in front of them")
		return nil
	}
	f, namespace := all[0], service.object.GetNamespace()
	original, _ := f.take().(Map)
	if !c.isGranted(group, "SecurityPolicy", namespace, parseRef(original, "Service", namespace)) {
		f.markLost("no ReferenceGrant in the input allows it. Add the grant to the input")
	}
	b := c.backendOf(original, namespace)
	if b == nil || !b.isUsableIn(namespace) || b.skipsVerify {
		f.markLost("its Backend is not converted, is not verified, or has its authorities in another namespace")
	}
	return b
}

// externalAuthFilter returns the policy's ExternalAuth filter, with server as its backendRef.
func (s *securityPolicy) externalAuthFilter(server Map) Map {
	return Map{"type": "ExternalAuth", "externalAuth": mergeMaps(s.externalAuth, Map{"backendRef": server})}
}

func (s *securityPolicy) hasForwardAuth() bool {
	return valueAt(s.access, "authentication", "forward") != nil
}

// accessSpec returns the spec of the AccessPolicy. If the policy uses forward authentication, server is its backendRef.
func (s *securityPolicy) accessSpec(server Map) Map {
	if !s.hasForwardAuth() {
		return s.access
	}
	return mergeMaps(s.access, Map{"authentication": Map{"forward": Map{"backendRef": server}}})
}

// writeAccess adds the AccessPolicy converted from s to a namespace, and returns its name.
func (c *converter) writeAccess(s *securityPolicy, namespace string, targets []Map) string {
	if name := s.accessPolicyNames[namespace]; name != "" && targets == nil {
		return name
	}
	name := c.unusedName("AccessPolicy", namespace, s.object.GetName())
	if targets == nil {
		s.accessPolicyNames[namespace] = name
	}
	if s.inlineJWKS != "" && !c.added[ref{"ConfigMap", namespace, s.jwksConfigMapName(), ""}] {
		c.added[ref{"ConfigMap", namespace, s.jwksConfigMapName(), ""}] = true
		keys := convert.New("v1", "ConfigMap", namespace, s.jwksConfigMapName(), nil)
		keys.Object["data"] = Map{"jwks": s.inlineJWKS}
		s.notes.Add(keys)
	}
	var server Map
	if s.hasForwardAuth() {
		server = c.backendRef(s.notes, convert.FleetgateGroup, "AccessPolicy", namespace, s.authServer)
	}
	spec := compact(mergeMaps(s.accessSpec(server), Map{"targetRefs": targets}))
	if s.access == nil {
		spec["public"] = true
	}
	c.add(s.notes, convert.FleetgateAPI, "AccessPolicy", namespace, name, spec)
	return name
}

func (s *securityPolicy) jwksConfigMapName() string {
	return convert.Name(s.object.GetNamespace(), s.object.GetName(), "jwks")
}
