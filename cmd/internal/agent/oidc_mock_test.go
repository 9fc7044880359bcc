package agent

import (
	"cmp"
	"crypto/ed25519"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
)

const (
	mockSecret   = "s3cret+of/the client"
	mockLifetime = 20 * time.Minute
)

// dialect is how a mockProvider behaves. The zero value issues refresh tokens that stay valid, and signs all claims.
type dialect struct {
	issuer       string
	scopes       []string              // the scopes beside openid that are not refused; nil = all
	offline      func(url.Values) bool // says whether a login gets a refresh token; nil = always
	rotates      bool                  // a refresh token is valid once, and then for grace
	grace        time.Duration
	noIDToken    bool   // a refresh has no ID token
	infoOnly     bool   // only the user info has the user's claims
	groupsScope  string // without it, the user has no claims
	secretInBody bool
	noRevocation bool
	logout       string                // the URL, if there is one
	logsOut      func(url.Values) bool // says whether the logout accepts its parameters
	// recorded holds the fields of a real provider's response, id_token, access_token and userinfo. The mock sends them
	// beside its own fields.
	recorded map[string]map[string]any
}

// fault answers in place of an endpoint. serve gives the endpoint's own answer.
type fault func(req *http.Request, serve func() *http.Response) (*http.Response, error)

func respond(status int, body string) *http.Response {
	w := httptest.NewRecorder()
	w.WriteHeader(status)
	io.WriteString(w, body)
	return w.Result()
}

func answering(status int, body string) fault {
	return func(*http.Request, func() *http.Response) (*http.Response, error) { return respond(status, body), nil }
}

// delaying serves a request at once, and answers later.
func delaying(d time.Duration) fault {
	return func(req *http.Request, serve func() *http.Response) (*http.Response, error) {
		resp := serve()
		select {
		case <-time.After(d):
			return resp, nil
		case <-req.Context().Done():
			return nil, req.Context().Err()
		}
	}
}

// outages are the faults in which a request does not reach the provider.
var outages = map[string]fault{
	"500":             answering(500, `{"error": "invalid_request"}`),
	"503":             answering(503, "no healthy upstream"),
	"429":             answering(429, `{"error": "too_many_requests"}`),
	"408":             answering(408, ""),
	"404":             answering(404, "default backend - 404"),
	"302":             answering(302, ""),
	"a page with 200": answering(200, "<html>Maintenance</html>"),
	"a page with 403": answering(403, "\n<!DOCTYPE html>Blocked"),
	"an empty object": answering(200, "{}"),
	"half an answer":  answering(200, `{"sub": "an`),
	"a cut connection": func(*http.Request, func() *http.Response) (*http.Response, error) {
		return nil, io.ErrUnexpectedEOF
	},
	"no answer": func(req *http.Request, _ func() *http.Response) (*http.Response, error) {
		<-req.Context().Done()
		return nil, req.Context().Err()
	},
}

// mockProvider is an OpenID provider without a network, whose only user is ann.
type mockProvider struct {
	dialect

	mu       sync.Mutex
	claims   map[string]any   // of ann
	forged   map[string]any   // override those of ID tokens
	faults   map[string]fault // by the last part of the endpoint's path
	disabled bool             // ann's tokens are refused
	key      jose.JSONWebKey
	grants   map[string]*grant // by code, refresh token and access token
	logins   int
	issued   time.Time // when tokens were last issued
	stated   time.Time // when ann's groups were last stated
}

type grant struct {
	login url.Values
	used  time.Time
}

func newMockProvider(d dialect) *mockProvider {
	d.issuer = cmp.Or(d.issuer, "https://id.example")
	p := &mockProvider{dialect: d, claims: map[string]any{"groups": []any{"staff"}}, faults: map[string]fault{},
		grants: map[string]*grant{}}
	p.replaceKey()
	return p
}

// change edits the provider while requests may be under way.
func (p *mockProvider) change(edit func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	edit()
}

// fail gives an endpoint a fault, nil = none.
func (p *mockProvider) fail(endpoint string, f fault) { p.change(func() { p.faults[endpoint] = f }) }

func (p *mockProvider) replaceKey() {
	_, key, _ := ed25519.GenerateKey(nil)
	p.change(func() { p.key = jose.JSONWebKey{Key: key, KeyID: rand.Text()} })
}

func (p *mockProvider) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := errors.Join(req.Context().Err(), req.ParseForm()); err != nil {
		return nil, err
	}
	var f fault
	p.change(func() { f = p.faults[path.Base(req.URL.Path)] })
	if f != nil {
		return f(req, func() *http.Response { return p.serve(req) })
	}
	return p.serve(req), nil
}

func (p *mockProvider) serve(req *http.Request) *http.Response {
	p.mu.Lock()
	defer p.mu.Unlock()
	status, body := http.StatusOK, any(nil)
	switch endpoint := path.Base(req.URL.Path); {
	case endpoint == "openid-configuration":
		body = p.discovery()
	case endpoint == "keys":
		body = jose.JSONWebKeySet{Keys: []jose.JSONWebKey{p.key.Public()}}
	case endpoint == "userinfo":
		status, body = p.userInfo(p.grants[strings.TrimPrefix(req.Header.Get("Authorization"), "Bearer ")])
	case !p.isClient(req):
		status, body = http.StatusUnauthorized, map[string]any{"error": "invalid_client"}
	case endpoint == "revoke":
		delete(p.grants, req.PostForm.Get("token"))
	default:
		status, body = p.token(req.PostForm)
	}
	text, _ := json.Marshal(body)
	resp := respond(status, string(text))
	resp.Header.Set("Content-Type", "application/json")
	return resp
}

func (p *mockProvider) discovery() map[string]any {
	at := strings.TrimSuffix(p.issuer, "/")
	out := map[string]any{"issuer": p.issuer, "authorization_endpoint": at + "/authorize", "jwks_uri": at + "/keys",
		"token_endpoint": at + "/token", "userinfo_endpoint": at + "/userinfo", "end_session_endpoint": p.logout,
		"id_token_signing_alg_values_supported": []string{"EdDSA"}}
	if !p.noRevocation {
		out["revocation_endpoint"] = at + "/revoke"
	}
	if p.secretInBody {
		out["token_endpoint_auth_methods_supported"] = []string{"client_secret_post"}
	}
	return out
}

func (p *mockProvider) isClient(req *http.Request) bool {
	if p.secretInBody {
		return req.PostForm.Get("client_id") == "web" && req.PostForm.Get("client_secret") == mockSecret
	}
	id, secret, _ := req.BasicAuth()
	return id == "web" && secret == url.QueryEscape(mockSecret)
}

// authorize logs ann in, and returns the URL of the callback.
func (p *mockProvider) authorize(login url.Values) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	back := url.Values{"state": {login.Get("state")}, "iss": {p.issuer}}
	for scope := range strings.FieldsSeq(login.Get("scope")) {
		if scope != "openid" && p.scopes != nil && !slices.Contains(p.scopes, scope) {
			back.Set("error", "invalid_scope")
			back.Set("error_description", "Unknown scope "+scope)
		}
	}
	if !back.Has("error") {
		p.logins++
		back.Set("code", p.newGrant(login))
	}
	return login.Get("redirect_uri") + "?" + back.Encode()
}

func (p *mockProvider) newGrant(login url.Values) string {
	name := rand.Text()
	p.grants[name] = &grant{login: login}
	return name
}

func (p *mockProvider) token(form url.Values) (int, any) {
	name, isCode := form.Get("code")+form.Get("refresh_token"), form.Has("code")
	g := p.grants[name]
	if g == nil || p.disabled || !g.used.IsZero() && (isCode || p.rotates && time.Since(g.used) >= p.grace) ||
		isCode && oauth2.S256ChallengeFromVerifier(form.Get("code_verifier")) != g.login.Get("code_challenge") {
		return http.StatusBadRequest, map[string]any{"error": "invalid_grant"}
	}
	p.issued = time.Now()
	if g.used.IsZero() {
		g.used = p.issued
	}
	out := map[string]any{"access_token": p.accessToken(g), "token_type": "bearer",
		"expires_in": mockLifetime.Seconds()}
	if isCode && (p.offline == nil || p.offline(g.login)) || !isCode && (p.rotates || p.recorded != nil) {
		out["refresh_token"] = p.newGrant(g.login)
	}
	if isCode || !p.noIDToken {
		out["id_token"] = p.idToken(g)
	}
	return http.StatusOK, p.withRecorded("response", out)
}

// withRecorded returns the recorded fields of a part, overridden by the mock's own fields.
func (p *mockProvider) withRecorded(part string, own map[string]any) map[string]any {
	out := map[string]any{}
	maps.Copy(out, p.recorded[part])
	maps.Copy(out, own)
	return out
}

func (p *mockProvider) accessToken(g *grant) string {
	token := p.newGrant(g.login)
	if p.recorded != nil {
		token = p.sign(p.withRecorded("access_token", map[string]any{"sub": "ann", "jti": token}))
		p.grants[token] = &grant{login: g.login}
	}
	return token
}

func (p *mockProvider) idToken(g *grant) string {
	claims := map[string]any{"iss": p.issuer, "aud": "web", "sub": "ann", "nonce": g.login.Get("nonce"),
		"exp": time.Now().Add(mockLifetime).Unix()}
	if !p.infoOnly {
		p.state(g, claims)
	}
	maps.Copy(claims, p.forged)
	return p.sign(p.withRecorded("id_token", claims))
}

func (p *mockProvider) sign(claims map[string]any) string {
	payload, _ := json.Marshal(claims)
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: p.key}, nil)
	if err != nil {
		panic(fmt.Sprint("the key of the mock: ", err))
	}
	signed, _ := signer.Sign(payload)
	token, _ := signed.CompactSerialize()
	return token
}

func (p *mockProvider) userInfo(g *grant) (int, any) {
	if g == nil {
		return http.StatusUnauthorized, nil
	}
	claims := map[string]any{"sub": "ann"}
	if p.infoOnly {
		p.state(g, claims)
	}
	return http.StatusOK, p.withRecorded("userinfo", claims)
}

// state adds ann's claims to others.
func (p *mockProvider) state(g *grant, claims map[string]any) {
	if p.groupsScope == "" || hasScope(p.groupsScope)(g.login) {
		maps.Copy(claims, p.claims)
		if p.claims["groups"] != nil {
			p.stated = time.Now()
		}
	}
}

func hasScope(scope string) func(url.Values) bool {
	return func(login url.Values) bool { return slices.Contains(strings.Fields(login.Get("scope")), scope) }
}
