package converge

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/explain"
)

var histories = flag.Int("rollback.histories", 20, "number of histories of TestRollbacksOpenNothing")

// Parts of rules.
const (
	toWeb    = "backendRefs: [{name: web, port: 80}]"
	toAdmin  = "backendRefs: [{name: admin, port: 80}]"
	asksAuth = "filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, " +
		"backendRef: {name: auth, port: 80}}}]"
	namesOne  = "filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: AccessPolicy, name: named}}]"
	refuses   = "filters: [{type: ExtensionRef, extensionRef: {group: fleetgate.io, kind: RouteFilter, name: refusal}}]"
	passwords = "authentication: {basic: {secretRef: {name: users}}}"
	office    = "addresses: {allow: [192.0.2.0/24]}"
)

func rule(match string, parts ...string) string {
	return fmt.Sprintf("{matches: [%s], %s}", match, strings.Join(parts, ", "))
}

func prefix(path string) string { return "{path: {value: " + path + "}}" }

func TestRollbackSaysWhatIsLost(t *testing.T) {
	const needsForce, never = "protection would be lost", "no AccessPolicy would protect"
	open := rule(prefix("/admin"), toAdmin)
	for name, c := range map[string]struct {
		steps func(*world) api.RollbackRequest
		want  []string // in the refusal; none = it is allowed
	}{
		"the policy is deleted just before its route": {func(w *world) api.RollbackRequest {
			w.guard(passwords)
			w.route("app", "public", open)
			w.remove("AccessPolicy/app")
			w.remove("HTTPRoute/app")
			return api.RollbackRequest{}
		}, []string{needsForce, "AccessPolicy default/app"}},
		"the policy is deleted just after its route": {func(w *world) api.RollbackRequest {
			w.guard(passwords)
			w.route("app", "public", open)
			w.remove("HTTPRoute/app")
			w.remove("AccessPolicy/app")
			return api.RollbackRequest{Force: true}
		}, []string{never}},
		"a deleted route had moved to a protected listener": {func(w *world) api.RollbackRequest {
			first := w.route("app", "public", open)
			w.route("app", "staff", open)
			w.remove("HTTPRoute/app")
			return api.RollbackRequest{To: first, Force: true}
		}, []string{never, "AccessPolicy default/staff"}},
		"an edit has added ExternalAuth": {func(w *world) api.RollbackRequest {
			w.route("app", "public", open)
			w.guard(passwords)
			w.route("app", "public", rule(prefix("/admin"), toAdmin, asksAuth))
			return api.RollbackRequest{}
		}, []string{needsForce, "without external authorization"}},
		"the server of ExternalAuth is gone": {func(w *world) api.RollbackRequest {
			w.route("app", "public", open)
			w.route("app", "public", rule(prefix("/admin"), toAdmin, asksAuth))
			w.remove("Service/auth")
			return api.RollbackRequest{}
		}, []string{needsForce, "without external authorization"}},
		"a path falls to an open route": {func(w *world) api.RollbackRequest {
			w.route("other", "public", rule(prefix("/"), toWeb))
			w.guard(passwords)
			w.route("app", "public", open)
			w.route("app", "public", open, rule(prefix("/metrics"), toAdmin))
			return api.RollbackRequest{}
		}, []string{needsForce, "/metrics/any would pass to HTTPRoute default/other"}},
		"a prefix falls to an open route, beside a regular expression": {func(w *world) api.RollbackRequest {
			users := rule("{path: {type: RegularExpression, value: '/users/[^/]+'}}", toAdmin)
			w.route("other", "public", rule(prefix("/"), toWeb))
			w.guard(passwords)
			w.route("app", "public", users)
			w.route("app", "public", users, rule(prefix("/users"), toAdmin))
			return api.RollbackRequest{}
		}, []string{needsForce, "/users/any_path/0.a would pass to HTTPRoute default/other"}},
		"undoing serves a version without the fixed refusal": {func(w *world) api.RollbackRequest {
			w.route("app", "public", open, rule(prefix("/admin/keys"), refuses))
			w.route("app", "public", open)
			w.must(w.rollBack(api.RollbackRequest{}))
			return api.RollbackRequest{Undo: true}
		}, []string{needsForce, "the fixed response 403"}},
		"a policy that is newer than both versions stays": {func(w *world) api.RollbackRequest {
			w.route("app", "public", open)
			w.route("app", "public", rule(prefix("/admin"), toWeb))
			w.guard(passwords)
			return api.RollbackRequest{}
		}, nil},
		"a deleted route returns with its policy": {func(w *world) api.RollbackRequest {
			w.guard(passwords)
			w.route("app", "staff", open)
			w.remove("HTTPRoute/app")
			return api.RollbackRequest{}
		}, nil},
	} {
		for _, owner := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", on the owner: ", owner), func(t *testing.T) {
				w := newWorld(t, owner)
				w.expectRefusal(c.steps(w), c.want)
			})
		}
	}
}

// expectRefusal checks a dry run and the request itself, and that force carries out what it may.
func (w *world) expectRefusal(q api.RollbackRequest, words []string) {
	_, dry := w.versions.Preview(w.Context(), named(q), w.DB.Applied())
	_, err := w.rollBack(q)
	if fmt.Sprint(dry) != fmt.Sprint(err) || (err == nil) != (words == nil) {
		w.Fatalf("got %v, and in a dry run %v; want %q", err, dry, words)
	}
	for _, word := range words {
		if !strings.Contains(err.Error(), word) {
			w.Errorf("%v lacks %q", err, word)
		}
	}
	if err == nil || q.Force {
		return
	}
	q.Force = true
	if answer, err := w.rollBack(q); err != nil || !strings.Contains(fmt.Sprint(answer.Losses), words[1]) {
		w.Errorf("with force: %+v, %v", answer, err)
	}
}

// TestRollbacksOpenNothing makes random histories of a route, its policies and a neighbour. After a rollback that
// needs no force, a stranger passes with no request that was refused before it, or before the route's deletion.
func TestRollbacksOpenNothing(t *testing.T) {
	var allowed, refused int
	for seed := range uint64(*histories) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := history{world: newWorld(t, seed%2 == 0), Rand: rand.New(rand.NewPCG(seed, 7))}
			for range 30 {
				h.step()
			}
			allowed, refused = allowed+h.allowed, refused+h.refused
		})
	}
	t.Logf("%d rollbacks were allowed, and %d refused for their losses", allowed, refused)
	if allowed < *histories || refused < *histories/2 {
		t.Error("the histories prove too little")
	}
}

// history is a world with random steps.
type history struct {
	*world
	*rand.Rand
	indexes          []uint64        // of the route's edits
	untilDeletion    map[string]bool // the requests that the route refused until it was deleted
	allowed, refused int
}

func (h *history) pick(all ...string) string { return all[h.IntN(len(all))] }

func (h *history) rules(parts ...string) (out []string) {
	for range 1 + h.IntN(3) {
		match := fmt.Sprintf("{path: %s%s}",
			h.pick("{value: /}", "{value: /a}", "{value: /a/b}", "{value: /c}", "{type: Exact, value: /a}",
				"{type: RegularExpression, value: '/a/[0-9]+'}"),
			h.pick("", "", "", ", method: POST", ", headers: [{name: x-team, value: blue}]",
				", queryParams: [{name: debug, value: 'on'}]"))
		out = append(out, rule(match, h.pick(parts...)))
	}
	return out
}

func (h *history) step() {
	switch n := h.IntN(20); {
	case n < 6:
		h.indexes = append(h.indexes, h.route("app", h.pick("public", "public", "public", "staff"),
			h.rules(toWeb, toAdmin, toAdmin, toAdmin+", "+asksAuth, toAdmin+", "+asksAuth, refuses,
				toAdmin+", "+namesOne)...))
		h.untilDeletion = nil
	case n < 8:
		h.route("other", h.pick("public", "public", "staff"), h.rules(toWeb, toWeb, toWeb+", "+asksAuth)...)
		h.untilDeletion = nil // its author may mean to serve what the deleted route refused
	case n == 8:
		h.guard(h.pick(passwords, office))
		h.untilDeletion = nil
	case n == 9:
		h.remove("AccessPolicy/app")
	case n < 12 && h.objects["HTTPRoute/app"] != "":
		h.untilDeletion = h.verdicts("HTTPRoute default/app,")
		for _, object := range h.Perm(1 + h.IntN(2)) {
			h.remove([]string{"HTTPRoute/app", "AccessPolicy/app"}[object])
		}
	case len(h.indexes) > 0:
		h.triesRollback()
	}
}

func (h *history) triesRollback() {
	q := []api.RollbackRequest{{}, {Undo: true}, {To: h.indexes[h.IntN(len(h.indexes))]}}[h.IntN(3)]
	before := h.verdicts("")
	_, err := h.rollBack(q)
	switch {
	case err == nil:
		h.allowed++
		for request, passes := range h.verdicts("") {
			if passed, known := before[request]; passes && known && !passed {
				h.Fatalf("%s was refused, and passes after\n%s", request, strings.Join(h.steps, "\n"))
			}
		}
		for request, passes := range h.verdicts("HTTPRoute default/app,") {
			if passed, known := h.untilDeletion[request]; passes && known && !passed {
				h.Fatalf("%s was refused until the deletion, and passes after\n%s", request,
					strings.Join(h.steps, "\n"))
			}
		}
		h.untilDeletion = nil
	case !errors.As(err, new(RefusedError)):
		h.Fatal(err)
	case strings.Contains(err.Error(), "would pass to"):
		h.refused++
		if !maps.Equal(before, h.verdicts("")) {
			h.Fatalf("a refused rollback has changed what is served:\n%s", strings.Join(h.steps, "\n"))
		}
		q.Force = true
		if h.IntN(2) == 0 {
			_, _ = h.rollBack(q) // it may be refused again
			h.untilDeletion = nil
		}
	}
}

// verdicts says whether a stranger reaches a backend, for the requests that are refused or forwarded by the routes with
// a prefix.
func (w *world) verdicts(route string) map[string]bool {
	out, tracer := map[string]bool{}, explain.NewTracer(w.versions.Pipeline.Assembled())
	for _, p := range strangers {
		a, err := tracer.Trace(gateway, p)
		w.must(nil, err)
		status := a.Outcomes[0].Status
		refused := status == 401 || status == 403 || slices.Contains(a.Requires, explain.Credentials) ||
			slices.Contains(a.Requires, explain.Authorization)
		if strings.HasPrefix(a.Route, route) && (refused || a.Outcomes[0].Action == explain.Forward) {
			out[fmt.Sprint(p.Method, " ", p.URL, " ", p.Header)] = !refused
		}
	}
	return out
}

// strangers are all combinations of what the matches of a history tell apart.
var strangers = func() (out []explain.Probe) {
	for _, host := range []string{"app.example", "app.example:81"} {
		for _, path := range []string{"/", "/a", "/a/x", "/a/b", "/a/b/x", "/a/7", "/c"} {
			for n := range 8 {
				p := explain.Probe{Method: []string{"GET", "POST"}[n&1], From: netip.MustParseAddr("198.51.100.1"),
					URL: &url.URL{Scheme: "http", Host: host, Path: path,
						RawQuery: []string{"", "debug=on"}[n>>1&1]},
					Header: [][]string{nil, {"x-team: blue"}}[n>>2]}
				out = append(out, p)
			}
		}
	}
	return out
}()

func named(q api.RollbackRequest) api.RollbackRequest {
	q.Cluster, q.Namespace, q.Kind, q.Name = gateway.Cluster, "default", "HTTPRoute", "app"
	return q
}
