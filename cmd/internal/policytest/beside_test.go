package policytest

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/go-jose/go-jose/v4"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds"
)

const orPassword = "basic: {secretRef: {name: staff}, realm: '100%)% staff'}"

// beside adds ways to a login.
func beside(login, ways string) string {
	return "satisfy: Any, " + strings.Replace(login, "{", "{"+ways+", ", 1)
}

func orJWT(more string) string {
	return "jwt: {issuer: " + tokenIssuer + ", keys: {configMapRef: {name: keys}}, " + userFromToken + ", " + more + "}"
}

// TestGitEntersWithAPasswordBesideSingleSignOn: git sends its password only after a challenge.
func TestGitEntersWithAPasswordBesideSingleSignOn(t *testing.T) {
	t.Parallel()
	key, p := newTokenKey(t, "k", jose.ES256), startIdentityProvider(t)
	r := start(t, p.objects()+staffAndClients+textMap("keys", keySet(key))+protected("alone", p.login(""))+
		protected("oidc", beside(p.login(""), orPassword+", "+orJWT(""))), providerAgent(&p.ahead, nil))
	commit := strings.Repeat("1", 40)
	unauthorized := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(401) })
	r.apply(r.service("refuser", unauthorized) + protected("forward", beside(asksRefuser, orPassword)) +
		r.service("web", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
			if strings.HasSuffix(req.URL.Path, "/info/refs") { // git's "dumb" protocol
				fmt.Fprintf(w, "%s\trefs/heads/main\n", commit)
			} else {
				fmt.Fprintln(w, "ref: refs/heads/main")
			}
		})))
	const asks = `www-authenticate: Basic realm="100%)% staff", charset="UTF-8"`
	for _, host := range []string{"oidc.example", "forward.example"} {
		r.becomes("200|refs/heads/main|!www-authenticate", "GET "+host+"/", basicLogin(annsPassword))
		r.becomes("401|"+asks, "GET "+host+"/")
		r.answers("401|!Basic", "GET "+host+"/", "sec-fetch-mode: cors")
		r.answers("401|!Basic", "GET "+host+"/", "user-agent: Mozilla/5.0")
		for login, enters := range map[string]bool{annsPassword: true, "ann:wrong": false} {
			git := exec.Command("git", "-c", "http.extraHeader=Host: "+host, "ls-remote",
				fmt.Sprintf("http://%s@127.0.0.1:%d/r.git", login, r.port))
			git.Dir = t.TempDir()
			git.Env = []string{"PATH=" + os.Getenv("PATH"), "GIT_CONFIG_NOSYSTEM=1", "GIT_TERMINAL_PROMPT=0"}
			if out, err := git.CombinedOutput(); strings.Contains(string(out), commit) != enters {
				t.Errorf("git at %s as %s: %v\n%s", host, login, err, out)
			}
		}
	}
	r.answers("401|"+asks+", Bearer\n", "GET oidc.example/")
	r.answers("401|www-authenticate: Bearer\n", "GET oidc.example/", "sec-fetch-mode: cors")
	r.answers("401|www-authenticate: Cookie\n", "GET alone.example/")
}

func TestOwnBearerTokenBesideASession(t *testing.T) {
	t.Parallel()
	key, own, p := newTokenKey(t, "k", jose.ES256), newTokenKey(t, "k", jose.ES256), startIdentityProvider(t)
	o := providerAgent(&p.ahead, nil)
	o.compiler = atLevel(format.Challenges - 1).compiler
	r := start(t, p.objects()+textMap("keys", keySet(key))+protected("a", beside(p.login(userFromToken), orJWT("")))+
		protected("b", beside(p.login(userFromToken), orJWT("forwardToken: false"))), o)
	b, ownJWT := &browser{rig: r, provider: p}, own.bearer(tokenClaims{"iss": "app"})
	b.visits("200", "http://a.example/")
	b.visits("200", "http://b.example/")
	r.answers("401", "GET a.example/", b.cookie(), "authorization: Bearer abc")
	r.commit(r.compiler.SetLevel(format.Challenges))
	for _, line := range []string{"GET a.example/", "GET b.example/"} {
		r.becomes("200|> x-user: id2\n|> authorization: Bearer abc\n", line, b.cookie(), "authorization: Bearer abc")
		r.answers("401|www-authenticate: Bearer", line, "authorization: Bearer abc")
		r.answers("401", line, ownJWT)
		for _, padding := range []string{"", "a", "aa"} { // it moves the issuer in the payload
			r.answers("200|> x-user: ann\n", line, b.cookie(), key.bearer(tokenClaims{"a": padding}))
			r.answers("401", line, b.cookie(), own.bearer(tokenClaims{"a": padding}))
		}
	}
	r.answers("401", "GET a.example/", b.cookie(), ownJWT) // its backend trusts each JWT
	r.answers("200|> x-user: id2\n|> "+ownJWT, "GET b.example/", b.cookie(), ownJWT)
}

// TestClaimThatTheProviderNeverSends is logged and counted, and the policy can deny for it.
func TestClaimThatTheProviderNeverSends(t *testing.T) {
	t.Parallel()
	key, p, log := newTokenKey(t, "k", jose.ES256), startIdentityProvider(t), &agentLog{}
	bans := func(claim, more string) string {
		return beside(p.login(""), orPassword+", "+orJWT("")) + more +
			", rules: [{action: Deny, match: {claims: [{name: " + claim + ", anyOf: [banned]}]}}, {action: Allow}]"
	}
	const roles = "realm_access.roles"
	var absent traffic.AbsentClaims
	r := start(t, p.objects()+staffAndClients+textMap("keys", keySet(key))+protected("unset", bans(roles, ""))+
		protected("ignore", bans(roles, ", absentClaims: Ignore"))+
		protected("match", bans(roles, ", absentClaims: Match"))+
		protected("sent", bans("groups", ", absentClaims: Match")),
		options{bootstrap: func(r *rig, c *xds.BootstrapConfig) {
			checks, err := agent.Start(agent.Config{Dir: t.TempDir(), Log: slog.New(slog.NewTextHandler(log, nil)),
				Loopback: true, AbsentClaims: &absent})
			r.must(err)
			t.Cleanup(func() { _ = checks.Close() })
			c.Agent, c.AgentCluster, r.env = checks.Socket, agent.Cluster, checks.Environment()
			go checks.Follow(t.Context(), *c)
		}})
	for host, want := range map[string]string{"unset": "200", "ignore": "200", "match": "403", "sent": "200"} {
		(&browser{rig: r, provider: p}).visits(want, "http://"+host+".example/")
		r.answers("200", "GET "+host+".example/", basicLogin(annsPassword))
		got := r.ancestorConditions("AccessPolicy", host)
		if strings.Contains(got, "absentClaims") != (host == "unset") {
			t.Errorf("the policy %s says\n%s", host, got)
		}
	}
	for want, each := range map[string][]any{"200": {[]string{}, []string{"staff"}, "staff"},
		"403": {nil, []string{"banned"}}} {
		for _, value := range each {
			r.answers(want, "GET match.example/", key.bearer(tokenClaims{"realm_access": tokenClaims{"roles": value}}))
		}
	}
	r.answers("403", "GET match.example/", key.bearer(nil))

	if text := log.String(); strings.Count(text, "absent="+roles+" ") != 3 || strings.Contains(text, "shop/sent") ||
		!strings.Contains(text, " groups iat iss ") || strings.Contains(text, "sales") {
		t.Errorf("the agent has logged\n%s", text)
	}
	page := httptest.NewRecorder()
	traffic.Handler(http.DefaultTransport, fmt.Sprint("http://127.0.0.1:", r.admin), "c1", &absent).ServeHTTP(
		page, httptest.NewRequest(http.MethodGet, "/metrics", nil))
	if want := `fleetgate_login_absent_claims_total{claim="` + roles +
		`",member="c1",policy="match",policy_namespace="shop"} 1`; !strings.Contains(page.Body.String(), want) {
		t.Errorf("the metrics lack %s:\n%s", want, page.Body)
	}
}

func TestAbsentClaimsWaitForTheUpgrade(t *testing.T) {
	t.Parallel()
	key := newTokenKey(t, "k", jose.ES256)
	r := start(t, textMap("keys", keySet(key))+protected("a", localJWT("")+", absentClaims: Match"),
		atLevel(format.RequiredClaims-1))
	r.answers("500", "GET a.example/", key.bearer(nil))
	r.commit(r.compiler.SetLevel(format.RequiredClaims))
	r.becomes("200", "GET a.example/", key.bearer(nil))
}
