package policytest

import (
	"net/http"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/translate/record"
)

const (
	onlyAdmins = "rules: [{action: Allow, match: {headers: [{name: X-Role, anyOf: [admin]}]}}]"
	neverGets  = "Programmed=False HeaderDropped"
	noCrawlers = "rules: [{action: Deny, match: {headers: [{name: User-Agent, contains: [GPTBot]}]}}, {action: Allow}]"
)

var roleFromToken = localJWT("claimHeaders: [{claim: role, header: X-Role}]")

// setting returns an ExternalAuth filter that copies a header from the Service auth.
func setting(header string) string {
	return "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: auth, port: 80}, " +
		"http: {allowedResponseHeaders: [" + header + "]}}}"
}

// withSilentServer adds the Service auth, which admits everybody, and names only those in the query's parameter who.
func withSilentServer(r *rig) string {
	return r.service("auth", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if who := req.URL.Query().Get("who"); who != "" {
			w.Header()["X-User"], w.Header()["X-User-Id"] = []string{who}, []string{who}
		}
	}))
}

func (r *rig) saysOfHeaders(name, want string) {
	r.t.Helper()
	if got := r.routeCondition("HTTPRoute", name, record.ConditionHeadersEffective); !strings.Contains(got, want) ||
		want == "" && got != "" {
		r.t.Errorf("route %s: want %q, got %q", name, want, got)
	}
}

// TestAPolicyReadsWhatItsLoginSets, although it is the older one.
func TestAPolicyReadsWhatItsLoginSets(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "e", jose.ES256)
	user, admin := key.bearer(tokenClaims{"role": "user"}), key.bearer(tokenClaims{"role": "admin"})
	r := start(t, route("a")+route("other")+textMap("keys", keySet(key)))
	for _, target := range []string{"HTTPRoute/a", "Gateway/edge"} {
		r.apply(policy("AccessPolicy", "admins", target, onlyAdmins) + policy("AccessPolicy", "login", target,
			roleFromToken))
		r.becomes(map[string]string{"HTTPRoute/a": "200", "Gateway/edge": "401"}[target], "GET other.example/")
		r.becomes("401", "GET a.example/", "X-Role: admin")
		r.answers("403", "GET a.example/", user, "X-Role: admin")
		r.answers("200|> x-role: admin\n", "GET a.example/", admin)
		r.saysOfHeaders("a", "")
	}
	r.apply(policy("AccessPolicy", "login", "HTTPRoute/a", roleFromToken))
	r.saysOfHeaders("a", `"x-role" reaches rules of AccessPolicy admins as the client has sent it`)
	r.mentions(r.ancestorConditions("AccessPolicy", "admins"), "Accepted=True|!Programmed=False")

	r.apply(policy("AccessPolicy", "admins", "HTTPRoute/a", oneADayBy("X-Role")))
	r.becomes("429", "GET a.example/", user, "X-Role: one")
	r.answers("429", "GET a.example/", user, "X-Role: another")
}

// TestAHeaderThatIsSetTooLateIsRemoved, and the route says so.
func TestAHeaderThatIsSetTooLateIsRemoved(t *testing.T) {
	t.Parallel()
	r := start(t, textMap("keys", keySet(newTokenKey(t, "e", jose.ES256))))
	r.apply(withSilentServer(r) + routeWithRules("a", "{filters: ["+setting("X-Role")+"], "+toWeb+"}") +
		policy("AccessPolicy", "a", "HTTPRoute/a", onlyAdmins) +
		protected("b", roleFromToken+", skipAuthentication: [{headers: [{name: X-Role}]}]"))
	r.becomes("403", "GET a.example/", "X-Role: admin")
	r.saysOfHeaders("a", "an ExternalAuth filter sets it only afterwards")
	r.answers("401", "GET b.example/", "X-Role: admin")
	r.saysOfHeaders("b", "never reaches skipAuthentication of AccessPolicy b")
	r.apply(protected("c", roleFromToken) + policy("AccessPolicy", "trial", "HTTPRoute/c", "mode: Report, "+onlyAdmins))
	r.saysOfHeaders("c", "never reaches rules of AccessPolicy trial")
	for name, status := range map[string]string{"a": neverGets, "b": neverGets, "trial": neverGets,
		"c": "!" + neverGets} {
		r.mentions(r.ancestorConditions("AccessPolicy", name), "Accepted=True|"+status)
	}
}

// TestARuleBesideAReportingLoginReadsTheClientsHeader, and the route says so.
func TestARuleBesideAReportingLoginReadsTheClientsHeader(t *testing.T) {
	t.Parallel()
	r := start(t, textMap("keys", keySet(newTokenKey(t, "e", jose.ES256)))+protected("a", onlyAdmins))
	r.saysOfHeaders("a", "")
	for _, target := range []string{"HTTPRoute/a", "Gateway/edge"} {
		r.apply(policy("AccessPolicy", "login", target, "mode: Report, "+roleFromToken))
		r.answers("200", "GET a.example/", "X-Role: admin")
		r.saysOfHeaders("a", "as the client has sent it, because AccessPolicy login only reports")
	}
}

// TestTenantsChangeNothingThatTheGatewayChecks, and keep what its login sets.
func TestTenantsChangeNothingThatTheGatewayChecks(t *testing.T) {
	t.Parallel()
	const namesAgent = "authentication: {basic: {secretRef: {name: users}, userHeader: User-Agent}}"
	key := newTokenKey(t, "e", jose.ES256)
	r := start(t, twoListeners+textMap("keys", keySet(key))+opaqueSecret("users", "auth", staffFile))
	r.apply(withSilentServer(r) + policy("AccessPolicy", "edge", "Gateway/edge", noCrawlers+", "+roleFromToken) +
		routeWithRules("a", "{matches: [{path: {value: /unused}}], filters: ["+setting("User-Agent, X-Role")+"], "+
			toWeb+"}", "{"+toWeb+"}") +
		policy("AccessPolicy", "set", "ListenerSet/tenant", namesAgent) +
		policy("AccessPolicy", "open", "ListenerSet/tenant/http", "public: true"))
	for _, host := range []string{"GET a.example/", "GET tenant.example/"} {
		admin := key.bearer(tokenClaims{"role": "admin"})
		r.becomes("200|> x-role: admin\n|!> user-agent", host, admin, "User-Agent: curl", "X-Role: root")
		r.answers("403", host, admin, "User-Agent: GPTBot")
	}
}

// TestNobodyForgesAHeaderBesideAServer: of one backend, of a listener, or one that names nobody.
func TestNobodyForgesAHeaderBesideAServer(t *testing.T) {
	t.Parallel()
	r := start(t, opaqueSecret("users", "auth", staffFile))
	r.apply(withSilentServer(r) +
		edgeWith("{name: http, port: $PORT, protocol: HTTP, filters: {requests: ["+setting("X-User-ID")+"]}}", "") +
		routeWithRules("a", "{backendRefs: [{name: web, port: 80}, {name: web, port: 80, filters: ["+setting("X-User")+
			"]}]}") +
		routeWithRules("b", "{name: closed, matches: [{path: {value: /admin}}], "+toWeb+"}", "{"+toWeb+"}") +
		policy("AccessPolicy", "b", "HTTPRoute/b/closed",
			"authentication: {basic: {secretRef: {name: users}, userHeader: X-User}}"))
	r.becomes("200|> x-user-id: ann|!root", "GET b.example/?who=ann", "X-User: root", "X-User-ID: root")
	for range 30 {
		r.answers("200|!root", "GET a.example/", "X-User: root", "X-User-ID: root")
	}
}
