package policytest

import (
	"context"
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/zitadel/oidc/v3/example/server/storage"
	"github.com/zitadel/oidc/v3/pkg/oidc"
	"github.com/zitadel/oidc/v3/pkg/op"

	"github.com/fleetgate/fleetgate/cmd/internal/agent"
	"github.com/fleetgate/fleetgate/xds"
)

const clientSecret = "s3cret+of/the client"

// identityProvider is zitadel's OpenID provider over HTTPS. Its access tokens last five minutes, its ID tokens an hour,
// and its refresh tokens are valid once. The user test-user2 is in the group sales.
type identityProvider struct {
	*storage.Storage
	server *httptest.Server

	down      atomic.Bool
	refreshes atomic.Int32
	groups    atomic.Int32 // the number of further groups that the user is in
	ahead     atomic.Int64 // of the agents' clocks
}

func startIdentityProvider(t *testing.T) *identityProvider {
	p := &identityProvider{server: httptest.NewUnstartedServer(nil)}
	issuer := "https://" + p.server.Listener.Addr().String()
	p.Storage = storage.NewStorageWithClients(storage.NewUserStore(issuer),
		map[string]*storage.Client{"web": storage.WebClient("web", clientSecret)})
	provider, err := op.NewProvider(&op.Config{CodeMethodS256: true, GrantTypeRefreshToken: true,
		DefaultLogoutRedirectURI: "/logged-out"}, p, op.StaticIssuer(issuer))
	if err != nil {
		t.Fatal(err)
	}
	p.server.Config.ErrorLog = slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	p.server.Config.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch id := r.FormValue("authRequestID"); {
		case p.down.Load():
			panic(http.ErrAbortHandler)
		case r.URL.Path == "/login/username": // in place of a form
			if err := p.CheckUsernamePassword("test-user2", "verysecure", id); err != nil {
				t.Error(err)
			}
			callback := op.AuthCallbackURL(provider)(op.ContextWithIssuer(r.Context(), issuer), id)
			http.Redirect(w, r, callback, http.StatusFound)
			return
		case r.FormValue("grant_type") == "refresh_token":
			p.refreshes.Add(1)
		}
		provider.ServeHTTP(w, r)
	})
	p.server.StartTLS()
	t.Cleanup(p.server.Close)
	return p
}

// anyExampleHost is a client that may be at all hosts under .example.
type anyExampleHost struct{ op.Client }

func (anyExampleHost) RedirectURIGlobs() []string { return []string{"http*://*.example*/**"} }
func (anyExampleHost) PostLogoutRedirectURIGlobs() []string {
	return []string{"http*://*.example*/bye"}
}

func (p *identityProvider) GetClientByClientID(ctx context.Context, id string) (op.Client, error) {
	client, err := p.Storage.GetClientByClientID(ctx, id)
	return anyExampleHost{client}, err
}

// SetUserinfoFromToken adds the groups to the user info. The ID token does not contain them.
func (p *identityProvider) SetUserinfoFromToken(ctx context.Context, info *oidc.UserInfo,
	id, sub, origin string) error {
	groups := []string{"sales"}
	for range p.groups.Load() {
		groups = append(groups, rand.Text())
	}
	info.AppendClaims("groups", groups)
	return p.Storage.SetUserinfoFromToken(ctx, info, id, sub, origin)
}

// wait moves the clocks of the agents on.
func (p *identityProvider) wait(d time.Duration) { p.ahead.Add(int64(d)) }

// objects returns the ConfigMap ca and the Secret client.
func (p *identityProvider) objects() string {
	return authorityOf(p.server) + clientSecretOf(clientSecret)
}

func authorityOf(s *httptest.Server) string {
	return textMap("ca", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
}

func clientSecretOf(value string) string {
	return fmt.Sprintf("---\napiVersion: v1\nkind: Secret\nmetadata: {name: client}\n"+
		"stringData: {client-id: web, client-secret: %q}\n", value+"\n")
}

// login returns the field authentication, with more fields of oidc.
func (p *identityProvider) login(more string) string {
	return fmt.Sprintf("authentication: {oidc: {issuer: %q, clientID: web, secretRef: {name: client}, "+
		"caConfigMapRef: {name: ca}, %s}}", p.server.URL, more)
}

// providerAgent is the option of a rig whose agent may reach a provider on loopback, and whose clock moves only
// by ahead.
func providerAgent(ahead *atomic.Int64, started func(*agent.Agent)) options {
	return options{bootstrap: func(r *rig, c *xds.BootstrapConfig) {
		log := &agentLog{}
		a, err := agent.Start(agent.Config{Dir: r.t.TempDir(), Log: slog.New(slog.NewTextHandler(log, nil)),
			Loopback: true, Now: func() time.Time { return time.Unix(1<<30, ahead.Load()) }})
		r.must(err)
		r.t.Cleanup(func() { _ = a.Close(); log.check(r.t) })
		c.Agent, c.AgentCluster, r.env = a.Socket, agent.Cluster, a.Environment()
		go a.Follow(r.t.Context(), *c)
		if started != nil {
			started(a)
		}
	}}
}

// agentLog collects what an agent logs.
type agentLog struct {
	mu   sync.Mutex
	text string
}

func (l *agentLog) Write(line []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += string(line)
	return len(line), nil
}

func (l *agentLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text
}

// check fails a test whose agent has logged the client secret or a token.
func (l *agentLog) check(t *testing.T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if strings.Contains(l.text, "s3cret") || strings.Contains(l.text, "eyJ") || t.Failed() {
		t.Errorf("the agent's log, which must have no credential:\n%s", l.text)
	}
}

// browser keeps cookies. It sends all of them to every host of a rig, as a thief would.
type browser struct {
	rig      *rig
	provider *identityProvider
	headers  []string          // of each request to the rig
	secure   http.RoundTripper // nil = requests to the rig use no TLS

	mu      sync.Mutex
	cookies []*http.Cookie
}

func (b *browser) cookie() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	var pairs []string
	for _, c := range b.cookies {
		pairs = append(pairs, c.Name+"="+c.Value)
	}
	return "cookie: " + strings.Join(pairs, "; ")
}

// step asks for a page, and returns the response as send does, and where it redirects to.
func (b *browser) step(target string) (response, next string) {
	u, err := url.Parse(target)
	b.rig.must(err)
	if strings.HasPrefix(target, b.provider.server.URL+"/") {
		req, _ := http.NewRequest(http.MethodGet, target, nil)
		resp, err := b.provider.server.Client().Transport.RoundTrip(req)
		if err != nil {
			return "provider down\n", ""
		}
		defer resp.Body.Close()
		if to, err := resp.Location(); err == nil {
			next = to.String()
		}
		return "provider " + resp.Status + "\n", next
	}
	line, headers := "GET "+u.Host+u.RequestURI(), append(b.headers, b.cookie(), asBrowser)
	if b.secure != nil {
		response = b.rig.sendBy(b.secure, line, headers...)
	} else {
		response = send(b.rig.request(line, "", headers...))
	}
	head, _, _ := strings.Cut(response, "\n\n")
	for line := range strings.SplitSeq(head, "\n") {
		if to, ok := strings.CutPrefix(line, "location: "); ok {
			next = to
		} else if all, ok := strings.CutPrefix(line, "set-cookie: "); ok {
			b.store(strings.Split(all, ","))
		}
	}
	return response, next
}

func (b *browser) store(headers []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, h := range headers {
		c, err := http.ParseSetCookie(h)
		if err != nil || len(h) > 4096 || !c.HttpOnly || c.Secure != strings.HasPrefix(c.Name, "__Host-") {
			b.rig.t.Fatalf("a cookie is too long or not protected: %v: %s", err, h)
		}
		b.cookies = slices.DeleteFunc(b.cookies, func(old *http.Cookie) bool { return old.Name == c.Name })
		if c.MaxAge >= 0 {
			b.cookies = append(b.cookies, c)
		}
	}
}

// upTo follows redirects until one has a text, and returns its URL.
func (b *browser) upTo(text, target string) string {
	b.rig.t.Helper()
	for range 12 {
		response, next := b.step(target)
		target = next
		if strings.Contains(target, text) {
			return target
		} else if target == "" {
			b.rig.t.Fatalf("no redirect to %s, but\n%s", text, response)
		}
	}
	b.rig.t.Fatal("too many redirects")
	return ""
}

// visits follows all redirects, and checks the last response: see matches.
func (b *browser) visits(want, target string) {
	b.rig.t.Helper()
	response, next := "", target
	for i := 0; i < 12 && next != ""; i++ {
		response, next = b.step(next)
	}
	if !matches(response, want) {
		b.rig.t.Fatalf("%s: want %s, got\n%s", target, want, response)
	}
}
