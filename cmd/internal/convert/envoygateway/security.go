// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// security is a converted SecurityPolicy.
type security struct {
	*reader
	merges bool // the policy merges with the Gateway's instead of replacing it
	access Map  // the spec of an AccessPolicy without targets, nil = it needs none
	// local is set if access names a Secret or a ConfigMap, and so works only in the policy's namespace.
	local        bool
	keys         string // a JSON Web Key Set for a ConfigMap, "" = none
	cors         Map
	externalAuth Map               // the filter for the rules, without its server
	server       *backend          // what externalAuth or access asks; nil = nothing
	written      map[string]string // the names of its AccessPolicies for rules, by namespace
}

func (c *converter) convertSecurity(o convert.Object) (*security, field) {
	spec := c.read(o, "spec")
	restricts := spec.restricts
	spec.restricts = func(path string) bool { return restricts(path) && !isWithin(path, "spec.cors") }
	s := &security{reader: spec.reader, merges: spec.at("mergeType").isSet(), cors: cors(spec.at("cors")),
		written: map[string]string{}}
	spec.at("mergeType").different("requests pass the checks of both policies, also where they set the same field")
	methods := compact(Map{"basic": s.basic(spec.at("basicAuth")), "apiKey": s.apiKey(spec.at("apiKeyAuth")),
		"forward": c.extAuth(s, spec.at("extAuth"))})
	if oidc := spec.at("oidc"); oidc.isSet() {
		methods["oidc"] = s.oidc(oidc, spec.at("jwt"))
	} else if jwt := spec.at("jwt"); jwt.isSet() {
		methods["jwt"] = c.jwt(s, jwt, spec.at("authorization"))
	}
	tokens, _ := methods["jwt"].(Map)
	s.access = orNil(merged(Map{"authentication": orNil(methods)}, authorization(spec.at("authorization"), tokens)))
	if len(methods) > 1 {
		spec.lose("an AccessPolicy requires one authentication method. Write a policy for each method, and name them " +
			"in the rules")
	} else if s.access != nil && s.denial == "" {
		spec.check("AccessPolicy", s.accessVia(trialServer()))
	}
	if s.externalAuth != nil && s.denial == "" {
		spec.at("extAuth").check("HTTPRoute", Map{"filters": []Map{s.filterVia(trialServer())}})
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
			origin.lose("an origin has the scheme http or https. Let the backend answer the preflights of this one")
		}
	}
	out := compact(Map{"allowOrigins": corsList(origins), "allowMethods": corsList(f.at("allowMethods").texts()),
		"allowHeaders":     corsList(f.at("allowHeaders").texts()),
		"exposeHeaders":    distinct(f.at("exposeHeaders").texts()),
		"allowCredentials": f.at("allowCredentials").take(), "maxAge": f.at("maxAge").seconds()})
	if out["maxAge"] == int64(0) {
		out["maxAge"] = 1
		f.at("maxAge").different("it becomes 1s, the shortest that Fleetgate allows")
	}
	if !f.check("RouteFilter", Map{"cors": out}) {
		return nil
	}
	f.different("each rule gets the filter CORS, and a rule that is added later needs it too. Without maxAge, " +
		"preflights say 5 s. Responses get Vary: Origin, and lists in headers have no spaces")
	return out
}

// corsList returns a list as the schema wants it, with each value once and the wildcard alone.
func corsList(values []string) []string {
	if slices.Contains(values, "*") {
		return []string{"*"}
	}
	return distinct(values)
}

// secret returns a reference to a Secret, which must be in the policy's namespace.
func (s *security) secret(f field) Map {
	s.local = true
	f.at("group").ignore("")
	f.at("kind").ignore("Secret")
	if namespace := f.at("namespace").text(); namespace != "" && namespace != s.object.GetNamespace() {
		f.lose("a policy reads Secrets of its own namespace. Copy the Secret, and convert again")
	}
	return Map{"name": f.at("name").text()}
}

func (s *security) basic(f field) Map {
	if !f.isSet() {
		return nil
	}
	out := compact(Map{"secretRef": merged(s.secret(f.at("users")), Map{"key": ".htpasswd"}),
		"userHeader": f.at("forwardUsernameHeader").text(), "forwardCredentials": true})
	f.different("the realm is Restricted instead of the URL, and a 401 has another body")
	return out
}

func (s *security) apiKey(f field) Map {
	if !f.isSet() {
		return nil
	}
	secrets := f.at("credentialRefs").items()
	if secrets == nil {
		f.lose("it names no Secret. Add one, and convert again")
		return nil
	}
	for _, other := range secrets[1:] {
		other.forgo("its keys are refused, since an AccessPolicy reads one Secret. Add them to the first")
	}
	var from []Map
	for _, place := range f.at("extractFrom").items() {
		from = append(from, places(place, "headers", "params", "cookies")...)
	}
	out := compact(Map{"secretRef": s.secret(secrets[0]), "from": from,
		"clientHeader": f.at("forwardClientIDHeader").text()})
	if f.at("sanitize").take() != true {
		out["forwardCredentials"] = true
	}
	f.different("Bearer may precede the key only in Authorization, where it must. A 401 has another body, and " +
		"WWW-Authenticate")
	return out
}

// places returns where a credential may be, from some lists of names.
func places(f field, lists ...string) (from []Map) {
	for _, list := range lists {
		kind := map[string]string{"headers": "header", "params": "query", "cookies": "cookie"}[list]
		for _, name := range f.at(list).texts() {
			from = append(from, Map{kind: name})
		}
	}
	return from
}

// extAuth returns the forward authentication for a server with a fixed path. For any other, it sets s.externalAuth.
func (c *converter) extAuth(s *security, f field) Map {
	if !f.isSet() {
		return nil
	}
	service := f.at("http")
	if !service.isSet() {
		service = f.at("grpc")
	}
	s.server = c.server(service)
	headers := f.at("headersToExtAuth").texts()
	service.at("backendSettings").forgo(serverSettings)
	f.at("timeout").different("the server has 10 s")
	f.at("statusOnError").different("requests are refused with Fleetgate's status while the server fails")
	f.at("failOpen").different("requests are refused while the server fails")
	if path := service.at("pathOverride"); path.isSet() {
		path.different("the server is asked with GET, gets more headers, and may answer with any 2xx")
		s.local = s.local || s.server != nil && !s.server.usableIn("")
		return compact(Map{"path": path.text(), "requestHeaders": headers,
			"responseHeaders": service.at("headersToBackend").texts()})
	}
	s.externalAuth = compact(Map{"protocol": "GRPC",
		"grpc":        compact(Map{"allowedHeaders": headers}),
		"forwardBody": orNil(Map{"maxSize": f.at("bodyToExtAuth.maxRequestBytes").take()})})
	if f.at("http").isSet() {
		delete(s.externalAuth, "grpc")
		s.externalAuth["protocol"], s.externalAuth["http"] = "HTTP", compact(Map{"path": service.at("path").text(),
			"allowedHeaders": headers, "allowedResponseHeaders": service.at("headersToBackend").texts()})
	}
	f.different("each rule gets the filter ExternalAuth. A rule that is added later is open without it")
	return nil
}

// server returns the server of external authorization, or loses the field.
func (c *converter) server(service field) *backend {
	all := servers(service)
	if len(all) != 1 {
		service.fail("there must be one server. Put one Service in front of them")
		return nil
	}
	f, namespace := all[0], service.object.GetNamespace()
	original, _ := f.take().(Map)
	if !c.isGranted(group, "SecurityPolicy", namespace, referent(original, "Service", namespace)) {
		f.lose("no ReferenceGrant in the input allows it. Add the grant to the input")
	}
	b := c.backendOf(original, namespace)
	if b == nil || !b.usableIn(namespace) || b.unverified {
		f.lose("its Backend is not converted, is not verified, or has its authorities in another namespace")
	}
	return b
}

// filterVia returns the filter ExternalAuth with a reference to its server.
func (s *security) filterVia(server Map) Map {
	return Map{"type": "ExternalAuth", "externalAuth": merged(s.externalAuth, Map{"backendRef": server})}
}

func (s *security) forwards() bool { return valueAt(s.access, "authentication", "forward") != nil }

// accessVia returns the spec of the AccessPolicy, with a reference to its server if it has forward authentication.
func (s *security) accessVia(server Map) Map {
	if !s.forwards() {
		return s.access
	}
	return merged(s.access, Map{"authentication": Map{"forward": Map{"backendRef": server}}})
}

// writeAccess adds the AccessPolicy of a SecurityPolicy to a namespace, and returns its name.
func (c *converter) writeAccess(s *security, namespace string, targets []Map) string {
	if name := s.written[namespace]; name != "" && targets == nil {
		return name
	}
	name := c.unusedName("AccessPolicy", namespace, s.object.GetName())
	if targets == nil {
		s.written[namespace] = name
	}
	if s.keys != "" && !c.added[ref{"ConfigMap", namespace, s.keysName(), ""}] {
		c.added[ref{"ConfigMap", namespace, s.keysName(), ""}] = true
		keys := convert.New("v1", "ConfigMap", namespace, s.keysName(), nil)
		keys.Object["data"] = Map{"jwks": s.keys}
		s.notes.Add(keys)
	}
	var server Map
	if s.forwards() {
		server = c.refer(s.notes, convert.FleetgateGroup, "AccessPolicy", namespace, s.server)
	}
	spec := compact(merged(s.accessVia(server), Map{"targetRefs": targets}))
	if s.access == nil {
		spec["public"] = true
	}
	c.add(s.notes, convert.Fleetgate, "AccessPolicy", namespace, name, spec)
	return name
}

func (s *security) keysName() string {
	return convert.Name(s.object.GetNamespace(), s.object.GetName(), "jwks")
}
