package policytest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/fleetgate/fleetgate/cluster/member/manifest"
)

const tokenIssuer = "https://login.example.com"

// tokenClaims change the claims of a valid token. A nil value removes the claim.
type tokenClaims map[string]any

// tokenKey signs tokens.
type tokenKey struct {
	t *testing.T
	jose.JSONWebKey
}

func newTokenKey(t *testing.T, id string, alg jose.SignatureAlgorithm) tokenKey {
	var private crypto.Signer
	var err error
	switch alg {
	case jose.RS256:
		private, err = rsa.GenerateKey(rand.Reader, 2048)
	case jose.EdDSA:
		_, private, err = ed25519.GenerateKey(rand.Reader)
	default:
		private, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	}
	if err != nil {
		t.Fatal(err)
	}
	return tokenKey{t, jose.JSONWebKey{Key: private, KeyID: id, Algorithm: string(alg)}}
}

func (k tokenKey) token(changes tokenClaims) string {
	claims := tokenClaims{"iss": tokenIssuer, "aud": "orders", "sub": "ann", "exp": time.Now().Add(time.Hour).Unix()}
	maps.Copy(claims, changes)
	maps.DeleteFunc(claims, func(_ string, v any) bool { return v == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.SignatureAlgorithm(k.Algorithm), Key: k.JSONWebKey},
		nil)
	if err != nil {
		k.t.Fatal(err)
	}
	payload, _ := json.Marshal(claims)
	signed, err := signer.Sign(payload)
	if err != nil {
		k.t.Fatal(err)
	}
	text, _ := signed.CompactSerialize()
	return text
}

func (k tokenKey) bearer(changes tokenClaims) string {
	return "authorization: Bearer " + k.token(changes)
}

func (k tokenKey) pem() string {
	der, _ := x509.MarshalPKIXPublicKey(k.Public().Key)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
}

func keySet(keys ...tokenKey) string {
	set := jose.JSONWebKeySet{}
	for _, k := range keys {
		set.Keys = append(set.Keys, k.Public())
	}
	text, _ := json.Marshal(set)
	return string(text)
}

// textMap returns a ConfigMap with one value.
func textMap(name, text string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: %s}\ndata: {text: %q}\n", name, text)
}

// localJWT returns the field authentication for the keys in the ConfigMap keys, with more fields of jwt.
func localJWT(more string) string {
	return "authentication: {jwt: {issuer: " + tokenIssuer + ", keys: {configMapRef: {name: keys}}, " + more + "}}"
}

func TestJWT(t *testing.T) {
	t.Parallel()
	key, ec, ed := newTokenKey(t, "r", jose.RS256), newTokenKey(t, "e", jose.ES256), newTokenKey(t, "d", jose.EdDSA)
	stranger := newTokenKey(t, "e", jose.ES256)
	r := start(t, route("a")+route("b")+textMap("keys", keySet(key, ec, ed))+
		policy("AccessPolicy", "a", "HTTPRoute/a", localJWT(`audiences: [orders], claimHeaders: [`+
			`{claim: sub, header: X-User}, {claim: org.id, header: X-Org}, {claim: groups, header: X-Groups}]`))+
		policy("AccessPolicy", "b", "HTTPRoute/b", localJWT(`allowNoExpiry: true, forwardToken: false, `+
			`from: [{header: X-Token}, {query: token}]`)))
	for _, k := range []tokenKey{key, ec, ed} {
		r.answers("200|> x-user: ann\n|> authorization: Bearer|!x-org", "GET a.example/", k.bearer(nil),
			"x-user: root", "x-org: forged")
	}
	r.answers("200|> x-org: 7\n|> x-groups: "+base64.StdEncoding.EncodeToString([]byte(`["a","b"]`)), "GET a.example/",
		ec.bearer(tokenClaims{"org": tokenClaims{"id": 7}, "groups": []string{"a", "b"}}))
	if got := send(r.request("GET a.example/", "", ec.bearer(tokenClaims{"sub": "x\r\nx-admin: 1"}))); strings.Contains(
		got, "> x-admin") {
		t.Errorf("a claim adds a header:\n%s", got)
	}

	r.answers("401|www-authenticate: Bearer", "GET a.example/")
	r.answers("401", "GET a.example/?access_token="+ec.token(nil))
	for _, bad := range []tokenClaims{{"exp": time.Now().Add(-time.Hour).Unix()}, {"exp": nil},
		{"iss": "https://other.example"}, {"iss": nil}, {"nbf": time.Now().Add(time.Hour).Unix()}} {
		r.answers("401", "GET a.example/", ec.bearer(bad))
	}
	r.answers("403", "GET a.example/", ec.bearer(tokenClaims{"aud": "other"}))
	r.answers("403", "GET a.example/", ec.bearer(tokenClaims{"aud": nil}))
	r.answers("401", "GET a.example/", stranger.bearer(nil))
	none := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none"}`))
	r.answers("401", "GET a.example/", "authorization: Bearer "+none+"."+strings.Split(ec.token(nil), ".")[1]+".")
	r.answers("401", "GET a.example/",
		tokenKey{t, jose.JSONWebKey{Key: []byte(key.pem()), KeyID: "r", Algorithm: "HS256"}}.bearer(nil))

	r.answers("200|!x-token", "GET b.example/", "x-token: "+ec.token(tokenClaims{"exp": nil, "aud": "other"}))
	r.answers("200|GET /?x=1\n", "GET b.example/?x=1&token="+ec.token(nil))
	r.answers("401", "GET b.example/", ec.bearer(nil))

	old := ec.bearer(nil)
	r.answers("200", "GET a.example/", old)
	r.apply(textMap("keys", stranger.pem()+key.pem()))
	r.becomes("401", "GET a.example/", old)
	r.answers("200", "GET a.example/", stranger.bearer(nil))
	r.answers("200", "GET a.example/", key.bearer(nil))
}

// TestJWTClaims: the policies of a Gateway and of a route both read the token.
func TestJWTClaims(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, route("a")+route("b")+textMap("keys", keySet(key))+
		policy("AccessPolicy", "edge", "Gateway/edge", localJWT(`from: [{cookie: id}, {header: Authorization, `+
			`prefix: "Bearer "}]`)+", claims: [{name: groups, anyOf: [sales, support]}]")+
		policy("AccessPolicy", "b", "HTTPRoute/b", localJWT("")+`, claims: [{name: scope, anyOf: [write]}, `+
			`{name: 'k8s\.io.roles', anyOf: [admin]}, {name: "https://example.com/level", anyOf: ["3"]}, `+
			`{name: verified, anyOf: ["true"]}]`))
	r.answers("401", "GET a.example/")
	r.answers("200", "GET a.example/", "cookie: id="+key.token(tokenClaims{"groups": "sales"}))
	r.answers("200", "GET a.example/", key.bearer(tokenClaims{"groups": []string{"x", "support"}}))
	for _, groups := range []any{nil, "salesmen", []string{"x"}, tokenClaims{"sales": true}} {
		r.answers("403", "GET a.example/", key.bearer(tokenClaims{"groups": groups}))
	}
	good := tokenClaims{"groups": "sales", "scope": "read write", "k8s.io": tokenClaims{"roles": []string{"admin"}},
		"https://example.com/level": 3, "verified": true}
	r.answers("200", "GET b.example/", key.bearer(good))
	for name, value := range (tokenClaims{"groups": "x", "scope": "read writer", "k8s.io": "admin",
		"https://example.com/level": 4, "verified": false}) {
		bad := maps.Clone(good)
		bad[name] = value
		r.answers("403", "GET b.example/", key.bearer(bad))
	}
}

func TestJWTOnGRPCRoute(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, strings.Replace(route("a"), "HTTPRoute", "GRPCRoute", 1)+textMap("keys", keySet(key))+
		policy("AccessPolicy", "a", "GRPCRoute/a", localJWT("")+", claims: [{name: sub, anyOf: [ann]}]"))
	r.apply(tokenGRPCBackend(r))
	for want, header := range map[string]string{"OK": key.bearer(nil), "Unauthenticated": "authorization: none",
		"PermissionDenied": key.bearer(tokenClaims{"sub": "bob"})} {
		r.until("a call ends with "+want, func() bool { return tokenGRPCCall(r, "a.example", header) == want })
	}
}

// TestJWTBadInput: a policy that cannot be used closes its route, and its status names the field and quotes no key.
func TestJWTBadInput(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	private, _ := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.JSONWebKey}})
	r := start(t, route("a"))
	for _, c := range []struct{ keys, fields, want string }{
		{"", localJWT(""), "keys.configMapRef: ConfigMap keys"},
		{string(private), localJWT(""), "ConfigMap keys has a key (number 1) that is private or symmetric"},
		{`{"keys": [{"kty": "oct", "k": "aHVudGVyMg"}]}`, localJWT(""), "is private or symmetric"},
		{"aHVudGVyMg", localJWT(""), "is no JSON Web Key Set"},
		{keySet(key), localJWT("claimHeaders: [{claim: sub, header: Host}]"), "claimHeaders[0]: the header Host"},
		{keySet(key), localJWT("claimHeaders: [{claim: sub, header: Authorization}]"), "has another use"},
		{keySet(key), localJWT("") + ", claims: [{name: a..b, anyOf: [x]}]", `claims: "a..b" is no name`},
	} {
		manifests := policy("AccessPolicy", "a", "HTTPRoute/a", c.fields)
		if c.keys != "" {
			manifests += textMap("keys", c.keys)
		}
		r.apply(manifests)
		r.becomes("500", "GET a.example/", key.bearer(nil))
		got := r.conditions("AccessPolicy", "a")
		if !strings.Contains(got, c.want) || strings.Contains(got, "aHVudGVyMg") {
			t.Errorf("%s: want %s, got\n%s", c.fields, c.want, got)
		}
	}
}

func TestSchemaOfJWTAndOIDC(t *testing.T) {
	t.Parallel()
	const oidc = "authentication: {oidc: {clientID: c, secretRef: {name: s}, "
	for fields, want := range map[string]string{
		"authentication: {jwt: {issuer: i, keys: {}}}":                             "either url or configMapRef",
		"authentication: {jwt: {issuer: '', keys: {url: 'https://a'}}}":            "issuer",
		"authentication: {jwt: {issuer: i, keys: {url: 'http://db.bank.svc'}}}":    "keys.url",
		"authentication: {jwt: {issuer: i, keys: {url: 'http://localhost.a.b/'}}}": "keys.url",
		localJWT("from: [{header: a, query: b}]"):                                  "one of header, cookie and query",
		localJWT("from: [{cookie: a}], forwardToken: false"):                       "always forwarded",
		localJWT("claimHeaders: [{claim: a, header: ':path'}]"):                    "header",
		localJWT("") + ", claims: [{name: a, anyOf: []}]":                          "anyOf",
		oidc + "issuer: 'http://login.example'}}":                                  "issuer",
		oidc + "issuer: 'https://a', callbackPath: '/a/../b'}}":                    "callbackPath",
		oidc + "issuer: 'https://a', afterLogoutPath: '//other.example'}}":         "afterLogoutPath",
		oidc + "issuer: 'https://a', scopes: ['a b']}}":                            "scopes",
	} {
		file := manifest.Options{Namespace: "shop"}.Parse("test.yaml", []byte(policy("AccessPolicy", "a", "", fields)))
		if got := fmt.Sprintf("%+v", file.Problems); !strings.Contains(got, want) {
			t.Errorf("%s: want %s, got %s", fields, want, got)
		}
	}
}

// tokenGRPCBackend returns the manifests that make the Service web a gRPC server.
func tokenGRPCBackend(r *rig) string {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	r.must(err)
	server := grpc.NewServer()
	healthv1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(lis)
	r.t.Cleanup(server.Stop)
	return serviceAt("web", lis.Addr().(*net.TCPAddr).Port)
}

// tokenGRPCCall returns the code of a call with one header.
func tokenGRPCCall(r *rig, host, header string) string {
	conn, err := grpc.NewClient(fmt.Sprint("127.0.0.1:", r.port), grpc.WithAuthority(host),
		grpc.WithTransportCredentials(insecure.NewCredentials()))
	r.must(err)
	defer conn.Close()
	name, value, _ := strings.Cut(header, ": ")
	_, err = healthv1.NewHealthClient(conn).Check(metadata.AppendToOutgoingContext(r.t.Context(), name, value),
		&healthv1.HealthCheckRequest{})
	return status.Code(err).String()
}
