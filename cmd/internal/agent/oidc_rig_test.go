package agent

import (
	"encoding/base64"
	"encoding/json"
	"html"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/fleetgate/fleetgate/translate/login"
)

const (
	appOrigin = "https://app.example"
	asPage    = "navigate" // values of sec-fetch-mode
	asScript  = "cors"
	// due is an age at which a session of a mockProvider is still valid, but is refreshed.
	due = mockLifetime * 4 / 5
)

// loginRig is a browser, some proxies' agents and a provider. Its clock is that of synctest, so no sleep takes time.
type loginRig struct {
	*testing.T
	provider *mockProvider
	issuer   string // as the policy has it
	settings login.Settings
	proxies  map[int]func(*authRequest) (*authv3.CheckResponse, error) // each starts with its first request
	at       int                                                       // the proxy that gets requests
	cookies  map[string]string
	agent    *Agent // of the proxy that has started last

	mu     sync.Mutex
	logged string
}

func runLogin(t *testing.T, name string, d dialect, test func(*loginRig)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			r := &loginRig{T: t, provider: newMockProvider(d), cookies: map[string]string{},
				proxies: map[int]func(*authRequest) (*authv3.CheckResponse, error){},
				settings: login.Settings{Policy: "shop/app", CallbackPath: "/back", LogoutPath: "/out",
					Session: login.Contents{Scopes: []string{"openid"}, Claims: [][]string{{"groups"}, {"sub"}}}}}
			r.issuer = r.provider.issuer
			defer func() {
				r.heal()
				if log := r.log(); strings.Contains(log, "s3cret") || strings.Contains(log, "eyJ") || t.Failed() {
					t.Errorf("the log, which must have no credential:\n%s", log)
				}
			}()
			test(r)
		})
	})
}

func (r *loginRig) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.logged += string(line)
	return len(line), nil
}

func (r *loginRig) log() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.logged
}

// heal ends all faults, and waits until no agent waits for the provider or remembers a failure.
func (r *loginRig) heal() {
	r.provider.change(func() { clear(r.provider.faults) })
	time.Sleep(2*providerTimeout + refetchDelay)
}

func (r *loginRig) startProxy() func(*authRequest) (*authv3.CheckResponse, error) {
	a := &Agent{log: slog.New(slog.NewTextHandler(r, nil)), checkers: map[string]checker{}, mux: http.NewServeMux()}
	a.registerIdentityProviderHandlers(Config{})
	a.Credentials.Set("client", "1", nil)
	s, _ := a.Credentials.lookup("client")
	r.agent = a
	s.data, _ = json.Marshal(login.Client{Issuer: r.issuer, ID: "web", Secret: mockSecret, CookieKey: make([]byte, 32)})
	check := func(req *authRequest) (*authv3.CheckResponse, error) {
		req.secret = s
		req.settings, _ = json.Marshal(r.settings)
		return a.checkers[login.Check](r.Context(), req)
	}
	check(r.request("/", asScript, nil)) // it makes the client, and asks no provider
	s.parsed.(*oidcClient).http.Transport = providerTransport{next: r.provider}
	return check
}

func (r *loginRig) request(path, mode string, cookies map[string]string) *authRequest {
	headers := &corev3.HeaderMap{}
	add := func(name, value string) {
		headers.Headers = append(headers.Headers, &corev3.HeaderValue{Key: name, RawValue: []byte(value)})
	}
	add("x-forwarded-proto", "https")
	add("sec-fetch-mode", mode)
	if mode != asScript {
		add("accept", "text/html")
	}
	for _, name := range slices.Sorted(maps.Keys(cookies)) {
		add("cookie", name+"="+cookies[name])
	}
	return &authRequest{AttributeContext_HttpRequest: &authv3.AttributeContext_HttpRequest{Method: http.MethodGet,
		Host: "app.example", Path: path, HeaderMap: headers}}
}

// reply is an agent's decision. With the status 200, the request passes.
type reply struct {
	path    string
	status  int
	body    string
	header  http.Header    // for the browser, and for the backend
	claims  map[string]any // as Envoy gets them
	elapsed time.Duration
}

func (x reply) isStaff() bool {
	groups, _ := x.claims["groups"].([]any)
	return x.status == http.StatusOK && slices.Contains(groups, "staff")
}

// link returns the path that a page links to.
func (x reply) link() string {
	match := append(regexp.MustCompile(`<a href="([^"]*)">`).FindStringSubmatch(x.body), "", "")
	return strings.TrimPrefix(html.UnescapeString(match[1]), appOrigin)
}

// send makes a request whose response never reaches the browser.
func (r *loginRig) send(path, mode string) reply {
	r.Helper()
	if r.proxies[r.at] == nil {
		r.proxies[r.at] = r.startProxy()
	}
	began := time.Now()
	out, err := r.proxies[r.at](r.request(path, mode, r.cookies))
	ok, denied := out.GetOkResponse(), out.GetDeniedResponse()
	x := reply{path: path, status: http.StatusOK, body: denied.GetBody(), header: http.Header{},
		elapsed: time.Since(began)}
	if _, invalid := proto.Marshal(out); err != nil || invalid != nil || x.elapsed >= 10*time.Second {
		r.Fatalf("Envoy gives up on %s after %v: %v, %v", path, x.elapsed, err, invalid)
	}
	if denied != nil {
		x.status = int(denied.GetStatus().GetCode())
	}
	for _, h := range slices.Concat(ok.GetHeaders(), ok.GetResponseHeadersToAdd(), denied.GetHeaders()) {
		x.header.Add(h.GetHeader().GetKey(), h.GetHeader().GetValue())
	}
	wire, _ := base64.StdEncoding.DecodeString(x.header.Get(login.ClaimsHeader))
	claims := &structpb.Value{}
	proto.Unmarshal(wire, claims)
	x.claims = claims.GetStructValue().AsMap()
	return x
}

// receive stores the cookies of a response.
func (r *loginRig) receive(x reply) reply {
	for _, c := range (&http.Response{Header: x.header}).Cookies() {
		r.cookies[c.Name] = c.Value
		if c.MaxAge < 0 {
			delete(r.cookies, c.Name)
		}
	}
	return x
}

func (r *loginRig) get(path, mode string) reply {
	r.Helper()
	return r.receive(r.send(path, mode))
}

// browse follows redirects, also through the provider's login, and returns the last reply.
func (r *loginRig) browse(path, mode string) reply {
	r.Helper()
	for range 10 {
		x := r.get(path, mode)
		next := x.header.Get("Location")
		if endpoint, query, _ := strings.Cut(next, "?"); strings.HasSuffix(endpoint, "/authorize") {
			parameters, _ := url.ParseQuery(query)
			next = r.provider.authorize(parameters)
		}
		var stays bool
		path, stays = strings.CutPrefix(next, appOrigin)
		if !stays {
			return x
		}
	}
	r.Fatalf("too many redirects to %s", path)
	return reply{}
}

// callback begins a login, and returns the path that the provider leads back to.
func (r *loginRig) callback(path string) string {
	to, _ := url.Parse(r.get(path, asPage).header.Get("Location"))
	return strings.TrimPrefix(r.provider.authorize(to.Query()), appOrigin)
}

func (r *loginRig) logIn() {
	r.Helper()
	r.admits("a login", r.browse("/app", asPage))
}

func (r *loginRig) admits(what string, x reply) {
	r.Helper()
	if !x.isStaff() {
		r.Fatalf("%s: got %d with the claims %v: %s", what, x.status, x.claims, x.body)
	}
}

func (r *loginRig) answers(what string, status int, x reply) reply {
	r.Helper()
	if x.status != status {
		r.Fatalf("%s: want %d, got %d with the claims %v: %s", what, status, x.status, x.claims, x.body)
	}
	return x
}
