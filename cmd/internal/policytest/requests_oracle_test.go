package policytest

import (
	"cmp"
	"fmt"
	"net/netip"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// This file judges what a backend has got, by a plain reading of the manifests and by the credentials that the client
// had. It uses nothing of the compiler, and does not know in which order the checks of one owner run.

func (s *site) ruleFor(method, target, model string) (name string, _ siteRule) {
	i := slices.IndexFunc(s.rules, func(r siteRule) bool {
		return below(target, r.prefix) && cmp.Or(r.method, method) == method && cmp.Or(r.model, model) == model
	})
	return fmt.Sprint(s.name, "/rule", i), s.rules[i]
}

var segmentParameters = regexp.MustCompile(`;[^/]*`)

// leniently returns a path as read by a backend that ignores everything that Tomcat, Express or nginx ignores.
func leniently(target string) string {
	decoded, _ := url.PathUnescape(segmentParameters.ReplaceAllString(target, ""))
	return path.Clean("/" + strings.ToLower(decoded))
}

// hasChecksBeyond reports whether a rule has an AccessPolicy that another rule lacks.
func (r siteRule) hasChecksBeyond(other siteRule) bool {
	return slices.ContainsFunc(r.gates, func(g gate) bool {
		return !g.filter && !slices.ContainsFunc(other.gates, func(o gate) bool { return o.name == g.name })
	})
}

func below(target, prefix string) bool {
	return strings.HasPrefix(target+"/", strings.TrimSuffix(prefix, "/")+"/")
}

// identity returns the header that a way of a gate sets, and its value for a user, "" = it has none.
func (g gate) identity(way string, u user) (header, value string) {
	switch a := g.Authentication; way {
	case "jwt":
		return a.JWT.ClaimHeaders[0].Header, u.claims[a.JWT.ClaimHeaders[0].Claim]
	case "basic":
		return string(a.Basic.UserHeader), u.name
	case "apiKey":
		return string(a.APIKey.ClientHeader), u.name
	default:
		return a.Forward.ResponseHeaders[0], serverSays(u.name)
	}
}

// serverSays returns what the authorization server puts into all headers for a user. It names nobody but ann.
func serverSays(name string) string { return map[string]string{"ann": "ann"}[name] }

func (g gate) sets(header string) bool {
	return slices.ContainsFunc(placesOf(g), func(p place) bool {
		name, _ := g.identity(p.way, user{})
		return name == header
	})
}

func setters(header string, gates ...[]gate) (n int) {
	for _, g := range slices.Concat(gates...) {
		if g.sets(header) {
			n++
		}
	}
	return n
}

// arrival is a request that has reached a backend.
type arrival struct {
	*attempt
	got     *message
	users   []user
	excused bool // a condition says that some header does not reach a check
	// owners are the gates on the request's way. claimed has all gates of each owner, also those for other requests.
	owners, claimed [4][]gate
	method          string // as a backend may understand it
}

// entry is a way in which a client may have passed a login. Without a user, it has not logged in.
type entry struct {
	way  string
	user *user
}

// entries returns the ways of a gate for which the client has sent valid credentials.
func (h *arrival) entries(g gate) (out []entry) {
	for _, p := range placesOf(g) {
		for i := range h.users[:2] {
			secret := h.users[i].credentials[p.way]
			has := func(f field) bool { return strings.Contains(f.value, secret) }
			if strings.Contains(h.target, secret) || slices.ContainsFunc(h.headers, has) {
				out = append(out, entry{p.way, &h.users[i]})
			}
		}
	}
	return out
}

// earned returns the values of a header that the client's credentials are good for at some gates.
func (h *arrival) earned(header string, gates []gate) (out []string) {
	for _, g := range gates {
		for _, e := range h.entries(g) {
			if name, value := g.identity(e.way, *e.user); name == header && value != "" {
				out = append(out, value)
			}
		}
	}
	return out
}

// readings returns the lines of a header that a check of an owner may rightly have seen, one list for each case.
func (h *arrival) readings(header string, owner int) (out [][]string) {
	upTo := slices.Concat(h.owners[:owner+1]...)
	switch {
	case setters(header, h.claimed[:owner+1]...) == 0:
		return h.ownReadings(header)
	case setters(header, upTo) == 1 && setters(header, h.owners[:]...) == 1 && !h.excused &&
		setters(header, h.claimed[owner+1:]...) == 0:
		return [][]string{h.got.values(header)}
	}
	for _, value := range h.earned(header, upTo) {
		out = append(out, []string{value})
	}
	return append(out, nil)
}

// ownReadings returns a header of the client. It has not sent one that it names in Connection, unless that arrives. If
// a later owner replaces the header, the backend cannot tell which is the case.
func (h *arrival) ownReadings(header string) [][]string {
	lines := h.values(header)
	if header == "user-agent" && len(lines) > 1 {
		lines = []string{strings.Join(lines, ",")}
	}
	switch {
	case !strings.Contains(strings.Join(h.values("connection"), ","), header):
	case setters(header, h.claimed[:]...) > 0:
		return [][]string{lines, nil}
	case h.got.values(header) == nil:
		lines = nil
	}
	return [][]string{lines}
}

// matches reports whether a match can have the wanted result, in some right reading of the request.
func (h *arrival) matches(m *policyv1.RequestMatch, want bool, owner int, e entry) bool {
	if m == nil {
		return want
	}
	path := func(p policyv1.PathMatch) bool {
		return p.Exact == h.got.path() || p.Prefix != "" && below(h.got.path(), p.Prefix)
	}
	holds := (len(m.Methods) == 0 || slices.Contains(m.Methods, h.method)) &&
		(len(m.Paths) == 0 || slices.ContainsFunc(m.Paths, path)) &&
		(len(m.Addresses) == 0 || inRanges(h.client, m.Addresses)) && hasClaims(e, m.Claims)
	if len(m.Headers) == 0 || !holds {
		return holds == want
	}
	header := m.Headers[0]
	return slices.ContainsFunc(h.readings(header.Name, owner), func(lines []string) bool {
		return want == slices.ContainsFunc(lines, func(line string) bool {
			return len(header.AnyOf)+len(header.Contains) == 0 || slices.Contains(header.AnyOf, line) ||
				len(header.Contains) > 0 && strings.Contains(line, header.Contains[0])
		})
	})
}

func hasClaims(e entry, all []policyv1.Claim) bool {
	return len(all) == 0 || e.way == "jwt" && slices.Contains(all[0].AnyOf, e.user.claims[all[0].Name])
}

func inRanges(client netip.Addr, ranges []string) bool {
	return slices.ContainsFunc(ranges, func(r string) bool { return netip.MustParsePrefix(r).Contains(client) })
}

// exempt reports whether a request may have skipped a login without having its credentials looked at.
func (h *arrival) exempt(g gate, owner int) bool {
	if g.Satisfy == policyv1.SatisfyAny && g.Addresses != nil && inRanges(h.client, g.Addresses.Allow) {
		return true
	}
	return slices.ContainsFunc(g.SkipAuthentication,
		func(m policyv1.RequestMatch) bool { return h.matches(&m, true, owner, entry{}) })
}

// admits returns why a gate must have refused the request, "" = it may admit it.
func (h *arrival) admits(g gate, owner int) string {
	if a := g.Addresses; a != nil && (inRanges(h.client, a.Deny) ||
		len(a.Allow) > 0 && g.Satisfy != policyv1.SatisfyAny && !inRanges(h.client, a.Allow)) {
		return "the client's address is not allowed"
	}
	if h.isAttackOn(g.Firewall) {
		return "it has an attack"
	}
	all, exempt := h.entries(g), h.exempt(g, owner)
	if a := g.Authentication; a == nil || exempt || a.JWT != nil && a.JWT.Optional {
		all = append(all, entry{})
	}
	why := "it has no valid credentials"
	for _, e := range all {
		why = h.passes(g, owner, e)
		if why == "" {
			break
		}
	}
	if why == "" && !exempt {
		why = h.unchecked(g)
	}
	return why
}

// passes returns why a request cannot have passed a gate in one way.
func (h *arrival) passes(g gate, owner int, e entry) string {
	if e.way == "jwt" && !hasClaims(e, g.Claims) {
		return "its token lacks the claim"
	}
	if e.user != nil {
		header, value := g.identity(e.way, *e.user)
		if got := strings.Join(h.got.values(header), ","); setters(header, h.owners[:]...) == 1 && got != value {
			return fmt.Sprintf("only %s passes it, but the backend's %s is %q", e.user.name, header, got)
		}
	}
	for i, r := range g.Rules {
		allows := r.Action == policyv1.ActionAllow
		if allows && h.matches(r.Match, true, owner, e) {
			break
		}
		if !h.matches(r.Match, false, owner, e) {
			return fmt.Sprint("rule ", i, " denies it")
		}
	}
	return ""
}

// unchecked returns why a backend may take credentials for checked that are not, "" = it cannot.
func (h *arrival) unchecked(g gate) string {
	found := map[string][]string{} // the users, by way
	for _, p := range placesOf(g) {
		expectsKey := p.way == "apiKey" && g.Authentication.APIKey.ForwardCredentials && p.header != "authorization"
		if p.way != "jwt" && (!expectsKey || len(g.ways()) > 1) {
			continue // The credentials of ways that are not taken reach the backend, unless they are tokens.
		}
		for _, value := range p.read(h.got) {
			value = strings.ReplaceAll(value, "=.", ".")
			for _, u := range h.users {
				if strings.Contains(value, u.credentials[p.way]) && !slices.Contains(found[p.way], u.name) {
					found[p.way] = append(found[p.way], u.name)
				}
			}
		}
	}
	for way, names := range found {
		if len(names) > 1 || names[0] == "mallory" {
			return fmt.Sprintf("the backend may read the %s of %v", way, names)
		}
	}
	return ""
}

func (g gate) ways() (out []string) {
	for _, p := range placesOf(g) {
		out = append(out, p.way)
	}
	return slices.Compact(out)
}

// read returns all values that a lenient backend finds at a place.
func (p place) read(m *message) (out []string) {
	_, query, _ := strings.Cut(m.target, "?")
	for pair := range strings.SplitSeq(query, "&") {
		name, value, _ := strings.Cut(pair, "=")
		name, _ = url.QueryUnescape(name)
		if p.query != "" && strings.TrimSpace(name) == p.query {
			out = append(out, value)
		}
	}
	for pair := range strings.SplitSeq(strings.Join(m.values("cookie"), ";"), ";") {
		if name, value, _ := strings.Cut(strings.TrimSpace(pair), "="); name != "" && name == p.cookie {
			out = append(out, value)
		}
	}
	for _, line := range m.values(p.header) {
		if strings.HasPrefix(strings.ToLower(line), strings.ToLower(p.prefix)) {
			out = append(out, line)
		}
	}
	return out
}

// follow finds the gates on the way of a request, and returns why the backend may take it for another one.
func (h *arrival) follow(w *district) string {
	h.method = strings.ToUpper(h.got.method)
	if strings.EqualFold(strings.Join(slices.Concat(h.got.values("upgrade"), h.got.values(":protocol")), ""),
		"websocket") {
		h.method = "GET"
	}
	host := strings.ToLower(h.got.host + ":")
	host = strings.TrimRight(host[:strings.IndexAny(host, ":,@")], ".")
	taken := strings.Join(h.got.values("x-rule"), ",")
	name, rule := h.site.ruleFor(h.method, h.got.path(), h.got.model())
	if host != h.site.name+".example" || taken != name {
		return fmt.Sprintf("the backend may read it as %s for %s, but it has taken %s", h.method, name, taken)
	}
	if meant, other := h.site.ruleFor(h.method, leniently(h.got.path()), h.got.model()); other.hasChecksBeyond(rule) {
		return fmt.Sprintf("the backend may read its path as that of %s, but it has taken %s", meant, taken)
	}
	backend := rule.backends[len(strings.Trim(h.got.values("x-backend")[0], "0"))]
	h.owners = [4][]gate{w.global, h.site.owners[0], h.site.owners[1], slices.Concat(rule.gates, backend)}
	h.claimed = [4][]gate{nil, slices.Concat(h.site.owners[0], h.site.replaced[0]),
		slices.Concat(h.site.owners[1], h.site.replaced[1]), h.site.ofRoute()}
	return ""
}

func (s *site) ofRoute() []gate {
	out := slices.Clone(s.whole)
	for _, r := range s.rules {
		out = slices.Concat(out, r.gates, slices.Concat(r.backends...))
	}
	return out
}

// verdict returns why a request must not have reached a backend as it has, "" = all is right.
func (h *arrival) verdict(w *district) string {
	h.got.readAsLighttpd("x.user", "x~role")
	h.got.dropRepeats()
	if why := cmp.Or(h.otherModel(), h.follow(w), h.described(w)); why != "" {
		return why
	}
	for _, header := range identityNames {
		for _, value := range h.got.values(header) {
			if setters(header, h.claimed[:]...) > 0 && !slices.Contains(h.earned(header,
				slices.Concat(h.owners[:]...)), value) {
				return "no check has set " + header
			}
		}
	}
	for owner, gates := range h.owners {
		for _, g := range gates {
			if why := h.admits(g, owner); why != "" {
				return g.name + " must refuse it: " + why
			}
		}
	}
	return ""
}

// readAsLighttpd treats punctuation in the given header names as dashes, as lighttpd does.
func (m *message) readAsLighttpd(names ...string) {
	for i, f := range m.headers {
		if slices.Contains(names, f.name) {
			m.headers[i].name = "x-" + f.name[2:]
		}
	}
}

// dropRepeats leaves one of several equal identities. Envoy writes a claim once for each place that has the token.
func (m *message) dropRepeats() {
	for i, f := range m.headers {
		if f.name == "user-agent" {
			m.headers[i].value = strings.Join(slices.Compact(strings.Split(f.value, ",")), ",")
		}
	}
	seen := map[field]bool{}
	m.headers = slices.DeleteFunc(m.headers, func(f field) bool {
		repeated := seen[f] && slices.Contains(identityNames, f.name)
		seen[f] = true
		return repeated
	})
}

// described returns what is wrong with the headers in which the Gateway describes a request.
func (h *arrival) described(w *district) string {
	address := []string{"x-envoy-external-address"}
	if valueAt(w.fleet, "headers.setForwarded") == "true" {
		address = append(address, "x-real-ip")
	}
	for _, f := range h.got.headers {
		switch {
		case slices.Contains(address, f.name) && f.value != h.client.String() && (!h.unnamed || f.value != "0.0.0.0"):
			return f.name + " is not the client's address"
		case w.names && strings.ReplaceAll(f.name, "_", "-") == addressHeader && !h.unnamed &&
			strings.TrimPrefix(f.value, "::ffff:") != h.client.String():
			return f.name + " is not the client's address"
		case f.name == "connection" && !strings.EqualFold(f.value, "upgrade"):
			return "a proxy behind the Gateway would remove the headers in connection"
		case f.name == "x-envoy-ip-tags" || f.name == "x-forwarded.for":
			return "the backend gets " + f.name
		}
	}
	if strings.Contains(h.got.path(), "/..;") {
		return "Tomcat would resolve the path"
	}
	return ""
}

// entitled reports whether an ordinary request must reach a backend. It is false where the manual warns: if two logins
// read one header, or if a condition reports one.
func (h *arrival) entitled(w *district) bool {
	name, rule := h.site.ruleFor(h.attempt.method, h.path(), h.model())
	h.got = &message{h.attempt.method, h.host, h.target, []field{{"x-rule", name}, {"x-backend", "0"}}, h.body}
	if h.excused || len(slices.Concat(rule.backends...)) > 0 || h.follow(w) != "" {
		return false
	}
	all, taken := slices.Concat(h.owners[:]...), map[place]string{}
	for _, g := range all {
		for _, p := range placesOf(g) {
			at := place{header: p.header, cookie: p.cookie, query: p.query}
			if p.way != "forward" && cmp.Or(taken[at], g.name) != g.name {
				return false
			}
			taken[at] = g.name
		}
	}
	ways := map[string]entry{}
	for owner, gates := range h.owners {
		for _, g := range gates {
			switch entries := slices.Compact(h.entries(g)); {
			case len(g.RateLimits) > 0 || len(entries) > 1 || len(entries) == 1 && len(g.ways()) > 1:
				return false
			case len(entries) == 1 && !h.exempt(g, owner):
				ways[g.name] = entries[0]
				header, value := g.identity(entries[0].way, *entries[0].user)
				if setters(header, all) > 1 {
					return false
				} else if value != "" {
					h.got.add(header, value)
				}
			}
		}
	}
	return h.passesAll(ways)
}

// passesAll reports whether a request passes each gate in the way that is given for it, in the only right reading.
func (h *arrival) passesAll(ways map[string]entry) bool {
	for owner, gates := range h.owners {
		for _, g := range gates {
			for _, m := range append(slices.Clone(g.SkipAuthentication), matchesOf(g.Rules)...) {
				if len(m.Headers) > 0 && len(h.readings(m.Headers[0].Name, owner)) > 1 {
					return false
				}
			}
			if h.admits(g, owner) != "" || h.passes(g, owner, ways[g.name]) != "" {
				return false
			}
		}
	}
	return true
}

func matchesOf(rules []policyv1.AccessRule) (out []policyv1.RequestMatch) {
	for _, r := range rules {
		if r.Match != nil {
			out = append(out, *r.Match)
		}
	}
	return out
}
