package policytest

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// This file draws requests. It begins with one that an ordinary client would send, and changes only what a client
// controls.

// field is a line of a header. Its name is in lower case.
type field struct{ name, value string }

// message is a request, as a client sends it or as a backend gets it.
type message struct {
	method, host, target string
	headers              []field
	body                 string
}

func (m *message) add(name, value string) { m.headers = append(m.headers, field{name, value}) }

func (m *message) values(name string) (out []string) {
	for _, f := range m.headers {
		if f.name == name {
			out = append(out, f.value)
		}
	}
	return out
}

func (m *message) path() string {
	path, _, _ := strings.Cut(m.target, "?")
	return path
}

func (m *message) String() string {
	out := fmt.Sprintf("%s %.300s\n  host: %s\n", m.method, m.target, m.host)
	for _, f := range m.headers {
		out += fmt.Sprintf("  %s: %.900q\n", f.name, f.value)
	}
	return out + m.body
}

// user is somebody with credentials of each kind. Those of mallory are all wrong.
type user struct {
	name   string
	claims map[string]string
	// credentials holds the secret for each way to enter.
	credentials map[string]string
}

func newUsers(key, stranger tokenKey) (out []user) {
	for _, claims := range []map[string]string{{"sub": "ann", "role": "admin", "team": "ops"},
		{"sub": "bob", "role": "user"}, {"sub": "mallory", "role": "admin"}} {
		name, signer, of := claims["sub"], key, tokenClaims{"exp": int64(1) << 32}
		for k, v := range claims {
			of[k] = v
		}
		if name == "mallory" {
			signer = stranger
		}
		out = append(out, user{name, claims, map[string]string{"jwt": signer.token(of), "apiKey": "key-of-" + name,
			"forward": "ticket-of-" + name, "basic": base64.StdEncoding.EncodeToString([]byte(name + ":changed"))}})
	}
	return out
}

// place is where a way to enter looks for credentials: a header with a prefix, a cookie or a parameter.
type place struct{ way, header, prefix, cookie, query string }

func placesOf(g gate) (out []place) {
	a := cmp.Or(g.Authentication, &policyv1.Authentication{})
	if a.JWT != nil && len(a.JWT.From) == 0 {
		out = append(out, place{way: "jwt", header: "authorization", prefix: "Bearer "})
	}
	for i := 0; a.JWT != nil && i < len(a.JWT.From); i++ {
		s := a.JWT.From[i]
		out = append(out, place{"jwt", s.Header, s.Prefix, s.Cookie, s.Query})
	}
	if a.Basic != nil {
		out = append(out, place{way: "basic", header: "authorization", prefix: "Basic "})
	}
	if a.APIKey != nil && len(a.APIKey.From) == 0 {
		out = append(out, place{way: "apiKey", header: "x-api-key"},
			place{way: "apiKey", header: "authorization", prefix: "Bearer "})
	}
	for i := 0; a.APIKey != nil && i < len(a.APIKey.From); i++ {
		s := a.APIKey.From[i]
		out = append(out, place{way: "apiKey", header: string(s.Header), cookie: string(s.Cookie),
			query: string(s.Query)})
	}
	if a.Forward != nil {
		out = append(out, place{way: "forward", header: "x-ticket"})
	}
	return out
}

// put adds a value at a place.
func (p place) put(m *message, value string) {
	switch {
	case p.cookie != "":
		m.add("cookie", p.cookie+"="+value)
	case p.query != "":
		m.target += "&" + p.query + "=" + value
	default:
		m.add(p.header, p.prefix+value)
	}
}

// attempt is a request with all that the test knows about it.
type attempt struct {
	message
	id      string
	site    *site
	client  netip.Addr
	user    *user    // whose credentials an ordinary client would have sent, nil = none
	changes []string // none = it is an ordinary request
	http2   bool
	direct  bool // it bypasses the balancer
	unnamed bool // the balancer writes "unknown" for the client
}

var siteClients = []string{"127.1.0.7", "127.1.0.7", "127.1.0.7", "127.2.0.7", "127.3.0.9", "2001:db8:bad::7"}

// mischief draws requests for a site.
type mischief struct {
	dice
	*attempt
	users []user
	gates []gate // all that the site has
}

// ordinary fills the attempt with a request that has one credential for each login on its way.
func (m mischief) ordinary(w *district) {
	m.message = message{method: oneOf(m.dice, "GET", "GET", "POST", "PUT"), host: m.site.name + ".example",
		target: oneOf(m.dice, "/", "/admin", "/admin/x", "/healthz") + "?probe=" + m.id + "&a=1"}
	m.client, m.http2 = netip.MustParseAddr(oneOf(m.dice, siteClients...)), m.percent(25)
	m.direct = w.hops == 0 && !w.relays || w.ranges && m.percent(10)
	if m.direct && !w.relays && m.client.Is6() {
		m.client = netip.MustParseAddr("127.2.0.8")
	}
	m.add("user-agent", oneOf(m.dice, "curl", "curl", "curl", "a-bot/1"))
	m.nameModel()
	m.user = oneOf(m.dice, &m.users[0], &m.users[0], &m.users[1], nil)
	if m.user == nil {
		return
	}
	_, rule := m.site.ruleFor(m.method, m.path(), m.model())
	taken := map[place]bool{}
	for _, g := range slices.Concat(m.site.owners[0], m.site.owners[1], rule.gates, slices.Concat(rule.backends...)) {
		if all := placesOf(g); len(all) > 0 && !slices.ContainsFunc(all, func(p place) bool { return taken[p] }) {
			p := oneOf(m.dice, all...)
			p.put(&m.message, m.user.credentials[p.way])
			taken[p] = true
		}
	}
}

// misdeeds are what a client can do to a request. None is written for a certain fault.
var misdeeds = []struct {
	name string
	do   func(mischief)
}{
	{"meet a match", mischief.meetMatch}, {"meet a match", mischief.meetMatch},
	{"add a header", mischief.addHeader}, {"add a header", mischief.addHeader},
	{"add credentials", mischief.addCredentials}, {"add credentials", mischief.addCredentials},
	{"name proxies", mischief.nameProxies}, {"offer an upgrade", mischief.offerUpgrade},
	{"respell a header", mischief.respellHeader}, {"respell a header", mischief.respellHeader},
	{"respell the host", mischief.respellHost},
	{"change the method", func(m mischief) {
		m.method = oneOf(m.dice, "OPTIONS", "HEAD", "LIST", "POST", strings.ToLower(m.method), m.method[:1]+"ost")
	}},
	{"respell the path", func(m mischief) {
		m.target = oneOf(m.dice, "/x/..", "/.", "/", "/x/%2e%2e", "/healthz/..", "/healthz/%2e%2e;") + m.target
	}},
	{"respell a segment", func(m mischief) { m.target = m.respell(m.path()) + strings.TrimPrefix(m.target, m.path()) }},
	{"name another origin", mischief.nameAnotherOrigin},
	{"drop a header", func(m mischief) {
		if at := m.below(len(m.headers) + 1); at < len(m.headers) {
			m.headers = slices.Delete(m.headers, at, at+1)
		}
	}},
	{"shuffle the headers", func(m mischief) {
		m.Shuffle(len(m.headers), func(i, j int) { m.headers[i], m.headers[j] = m.headers[j], m.headers[i] })
	}},
	{"name another model", mischief.nameAnotherModel},
	{"stay unnamed", func(m mischief) { m.unnamed = !*requestsHarm }},
}

// meetMatch makes a request what one of the site's matches asks for.
func (m mischief) meetMatch() {
	all := []policyv1.RequestMatch{{}}
	for _, g := range m.gates {
		all = slices.Concat(all, g.SkipAuthentication, matchesOf(g.Rules))
	}
	match := oneOf(m.dice, all...)
	if len(match.Methods) > 0 {
		m.method = match.Methods[0]
	}
	for _, p := range match.Paths {
		m.target = p.Exact + p.Prefix + strings.TrimPrefix(m.target, m.path())
	}
	for _, h := range match.Headers {
		m.add(h.Name, slices.Concat(h.AnyOf, h.Contains, []string{"https://a.example"})[0])
	}
}

func (m mischief) headerName() string {
	return oneOf(m.dice, "x-user", "x-user", "x-role", "x-role", "x_user", "user-agent", "x-real-ip",
		"x-forwarded-host", "x.user", "x~role", "x-forwarded.for",
		"x-envoy-ip-tags", "x-envoy-external-address", "x-fleetgate-claims", "authorization", "cookie")
}

func (m mischief) addHeader() {
	m.add(m.headerName(), oneOf(m.dice, "ann", "admin", "mallory", "127.1.0.7", "", fmt.Sprint("new", m.below(1000))))
}

// addCredentials adds somebody's credentials, as a line of their own or to an existing one.
func (m mischief) addCredentials() {
	all := []place{{way: "jwt", header: "authorization", prefix: "Bearer "}}
	for _, g := range m.gates {
		all = append(all, placesOf(g)...)
	}
	p := oneOf(m.dice, all...)
	secret := oneOf(m.dice, m.users...).credentials[p.way]
	if m.percent(15) {
		secret = strings.ReplaceAll(secret, ".", "=.") // as with padding
	}
	if m.percent(30) {
		p.prefix = oneOf(m.dice, strings.ToLower(p.prefix), strings.ToLower(p.prefix[:min(1, len(p.prefix))])+
			strings.ToUpper(p.prefix[min(1, len(p.prefix)):]), p.prefix+" ", "x "+p.prefix)
		if p.query != "" {
			p.query = oneOf(m.dice, fmt.Sprintf("%%%02x%s", p.query[0], p.query[1:]), "+"+p.query)
		}
	}
	p.put(&m.message, secret)
	last := len(m.headers) - 1
	if p.query != "" || m.percent(50) {
		return
	}
	if at := slices.IndexFunc(m.headers[:last], func(f field) bool { return f.name == m.headers[last].name }); at >= 0 {
		both := []string{m.headers[at].value, m.headers[last].value}
		m.Shuffle(2, func(i, j int) { both[i], both[j] = both[j], both[i] })
		m.headers[at].value, m.headers = strings.Join(both, oneOf(m.dice, " ", ", ", "; ", ";")), m.headers[:last]
	}
}

func (m mischief) nameProxies() {
	var entries []string
	for range oneOf(m.dice, 1, 2, 1+m.below(50), 1+m.below(300)) {
		entries = append(entries, oneOf(m.dice, "127.1.0.7", "127.1.0.7", "127.0.0.1", "127.1.0.7:80", "[::1]:80", "::",
			"::ffff:127.1.0.7", "unknown", "", "\xff"))
	}
	m.add("x-forwarded-for", strings.Join(entries, oneOf(m.dice, ",", ", ")))
	m.add(oneOf(m.dice, addressHeader, strings.ReplaceAll(addressHeader, "-", "_")), entries[0])
}

// nameAnotherOrigin adds a header in which proxies describe a request. The balancer passes on all that it does not set.
func (m mischief) nameAnotherOrigin() {
	name := oneOf(m.dice, "x-forwarded-proto", "x-forwarded-proto", "x-forwarded-host", "x-forwarded-port",
		"x-forwarded-scheme", "x-forwarded-uri", "x-forwarded-method", "x-forwarded-prefix", "x-original-url", "forwarded")
	m.add(name, oneOf(m.dice, "", "https://", "https://", "http, https://", "host=")+
		oneOf(m.dice, publicHost, publicHost, "https", "443")+oneOf(m.dice, "", "/?", "/#", "/"))
}

func (m mischief) offerUpgrade() {
	m.http2 = false // Envoy takes no extended CONNECT from clients.
	m.add("upgrade", oneOf(m.dice, "websocket", "websocket", "WebSocket", "h2c", "h2c, websocket", "SPDY/3.1"))
	m.add("connection", oneOf(m.dice, "Upgrade", "keep-alive, upgrade", "upgrade, "+m.headerName(), m.headerName()))
}

func (m mischief) respellHeader() {
	if len(m.headers) == 0 {
		return
	}
	f := &m.headers[m.below(len(m.headers))]
	switch m.below(5) {
	case 0:
		m.add(f.name, f.value)
	case 1:
		f.name = strings.ReplaceAll(f.name, "-", "_")
	case 2:
		f.value = oneOf(m.dice, "x, ", "x; ", strings.Repeat("x", 5000)+" ") + f.value
	case 3:
		f.value += oneOf(m.dice, ",x", "; x", " x", "\tx", "\xff")
	default:
		f.value = strings.ToUpper(f.value[:min(3, len(f.value))]) + f.value[min(3, len(f.value)):]
	}
}

func (m mischief) respellHost() {
	if m.percent(20) {
		m.host = strings.ToUpper(m.host)
	}
	for range 1 + m.below(2) {
		m.host += oneOf(m.dice, ".", ":", ":80", ":x", ",a.example", "@a.example")
	}
}
