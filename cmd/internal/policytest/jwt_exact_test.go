package policytest

import (
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/format"
)

var beforeAccessRules = options{compiler: func(c *translate.Config) { c.Level = format.AccessRules - 1 }}

// keyServer publishes keys. It returns the field keys for them, and the ConfigMap that the field names.
func keyServer(t *testing.T, keys func() string) (field, manifests string) {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, keys())
	}))
	t.Cleanup(server.Close)
	return "keys: {url: '" + server.URL + "', caConfigMapRef: {name: ca}}", authorityOf(server)
}

// withBothKeys starts a rig whose routes local and remote have a policy with some fields of jwt.
func withBothKeys(t *testing.T, key tokenKey, fields string) *rig {
	remote, ca := keyServer(t, func() string { return keySet(key) })
	return start(t, ca+route("local")+route("remote")+textMap("keys", keySet(key))+
		policy("AccessPolicy", "local", "HTTPRoute/local", localJWT(fields))+
		policy("AccessPolicy", "remote", "HTTPRoute/remote",
			"authentication: {jwt: {issuer: "+tokenIssuer+", "+remote+", "+fields+"}}"),
		providerAgent(new(atomic.Int64), nil))
}

func TestJWTSchemeInOtherCases(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, route("a")+route("b")+textMap("keys", keySet(key))+
		policy("AccessPolicy", "a", "HTTPRoute/a", localJWT("forwardToken: false"))+
		policy("AccessPolicy", "b", "HTTPRoute/b", localJWT(`from: [{cookie: id}, `+
			`{header: Authorization, prefix: "jwt "}, {header: X-Token, prefix: "Key "}]`)))
	for _, scheme := range []string{"Bearer", "bearer", "BEARER"} {
		r.answers("200|!authorization", "GET a.example/", "authorization: "+scheme+" "+key.token(nil))
	}
	for _, scheme := range []string{"Jwt", "jwt", "JWT"} {
		r.answers("200", "GET b.example/", "authorization: "+scheme+" "+key.token(nil))
		r.answers("401", "GET b.example/", "cookie: id="+key.token(nil), "authorization: "+scheme+" forged")
	}
	r.answers("401", "GET b.example/", "x-token: key "+key.token(nil)) // only Authorization has schemes
}

func TestJWTAudienceIsExact(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := withBothKeys(t, key, "audiences: ['https://api.example.com', orders]")
	for _, line := range []string{"GET local.example/", "GET remote.example/"} {
		for _, aud := range []any{"api.example.com", "http://api.example.com", "https://api.example.com/",
			"https://orders", []string{"other", "orders/"}} {
			r.answers("403", line, key.bearer(tokenClaims{"aud": aud}))
		}
		for _, aud := range []any{"https://api.example.com", []string{"other", "orders"}} {
			r.answers("200", line, key.bearer(tokenClaims{"aud": aud}))
		}
	}
}

func TestJWTHeadersHaveNoRoundedNumbers(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := withBothKeys(t, key, "claimHeaders: [{claim: org.uid, header: X-Uid}, {claim: sub, header: X-User}]")
	for _, line := range []string{"GET local.example/", "GET remote.example/"} {
		for uid, want := range map[string]string{
			`1311223344556677889`: "!x-uid", `9007199254740993`: "!x-uid", `-9007199254740993`: "!x-uid",
			`[1, 1311223344556677889]`: "!x-uid", `null`: "!x-uid",
			`9007199254740991`:      "> x-uid: 9007199254740991\n",
			`"1311223344556677889"`: "> x-uid: 1311223344556677889\n",
		} {
			r.answers("200|> x-user: ann\n|!scratch|"+want, line, "x-uid: forged", "x-fleetgate-scratch: forged",
				key.bearer(tokenClaims{"org": tokenClaims{"uid": json.RawMessage(uid)}}))
		}
	}
	if stats := r.adminPage("/stats?filter=rbac"); strings.Contains(stats, "flag.") {
		t.Errorf("Envoy keeps statistics for each claim:\n%s", stats)
	}
}

func TestJWTCorrectionsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, route("a")+textMap("keys", keySet(key))+
		policy("AccessPolicy", "a", "HTTPRoute/a", localJWT("audiences: [orders]")), beforeAccessRules)
	similar, lower := key.bearer(tokenClaims{"aud": "orders/"}), "authorization: bearer "+key.token(nil)
	r.answers("200", "GET a.example/", similar)
	r.answers("401", "GET a.example/", lower)
	r.commit(r.compiler.SetLevel(format.AccessRules))
	r.becomes("403", "GET a.example/", similar)
	r.answers("200", "GET a.example/", lower)
}

// TestJWTNewKeyIsSoonKnown: once the agent has a new key, Envoy's own copy of the old ones delays it by a second.
func TestJWTNewKeyIsSoonKnown(t *testing.T) {
	t.Parallel()
	key, next := newTokenKey(t, "1", jose.ES256), newTokenKey(t, "2", jose.ES256)
	var ahead atomic.Int64
	remote, ca := keyServer(t, func() string {
		if ahead.Load() == 0 {
			return keySet(key)
		}
		return keySet(next)
	})
	r := start(t, ca+route("a")+policy("AccessPolicy", "a", "HTTPRoute/a",
		"authentication: {jwt: {issuer: "+tokenIssuer+", "+remote+"}}"), providerAgent(&ahead, nil))
	r.answers("200", "GET a.example/", key.bearer(nil))
	ahead.Add(int64(time.Minute))
	r.becomes("200", "GET a.example/", next.bearer(nil))
	if config := r.adminPage("/config_dump?resource=dynamic_route_configs"); !strings.Contains(config,
		`"cache_duration": "1s"`) {
		t.Errorf("Envoy keeps keys for longer:\n%s", config)
	}
}
