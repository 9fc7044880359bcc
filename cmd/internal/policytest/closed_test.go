package policytest

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/gorilla/websocket"

	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

func (r *rig) keyOf(kind, name string) record.Key {
	k, _ := translate.RecordOf(r.cluster, event.Event{Kind: kind, Namespace: "shop", Name: name})
	return k
}

// edit changes what the store has of an object besides its newest content, as the leader does.
func (r *rig) edit(kind, name string, edit func(*assemble.Change)) {
	r.t.Helper()
	c := r.records[r.keyOf(kind, name)]
	edit(&c)
	r.index++
	r.serve([]assemble.Change{c})
	r.acknowledged()
}

func rejected(c *assemble.Change) {
	c.Pins = []assemble.Pin{{Form: c.Cur.Hash, Reason: "a test says so"}}
}

func rolledBack(c *assemble.Change) {
	c.Rollback = &assemble.Rollback{Content: c.Prev, Replaces: record.ObjectIn(c.Cur.Payload).Version(), Reason: "test"}
}

// TestEarlierVersionsAreNoWayIn: neither a rejection nor a rollback brings back a version without the policy.
func TestEarlierVersionsAreNoWayIn(t *testing.T) {
	t.Parallel()
	r := start(t, twoListeners+route("a")+route("b")+route("public"))
	r.apply(policy("AccessPolicy", "a", "HTTPRoute/a", nobody))
	r.becomes("403", "GET a.example/")
	r.edit("HTTPRoute", "a", rejected)
	r.becomes("500", "GET a.example/")
	r.edit("HTTPRoute", "a", rolledBack)
	r.becomes("403", "GET a.example/")

	r.apply(policy("AccessPolicy", "a", "HTTPRoute/a", loopback))
	r.apply(strings.Replace(route("a"), "name: web", "name: gone", 1))
	r.becomes("500", "GET a.example/")
	r.edit("HTTPRoute", "a", rolledBack) // the policy is the same
	r.becomes("200", "GET a.example/")

	r.apply(policy("AccessPolicy", "public", "Gateway/edge/public", nobody) +
		policy("AccessPolicy", "tenant", "ListenerSet/tenant", nobody))
	r.becomes("403", "GET public.example/")
	r.edit("Gateway", "edge", rejected)
	r.becomes("500", "GET public.example/")
	r.edit("ListenerSet", "tenant", rejected)
	r.becomes("500", "GET tenant.example/")
	r.answers("200", "GET b.example/")
}

// restart replaces the compiler with one that has read the objects of all kinds but AccessPolicy, and some events.
func (r *rig) restart(config translate.Config, events ...event.Event) {
	r.t.Helper()
	for _, o := range slices.Collect(maps.Values(r.objects)) {
		if e := event.Of(o); e.Kind != "AccessPolicy" {
			events = append(events, e)
		}
	}
	config.Committed = func(k record.Key) []byte {
		if c := r.records[k].Cur; c != nil {
			return c.Payload
		}
		return nil
	}
	r.compiler = translate.New(config)
	r.commit(r.compiler.Apply(events))
	r.acknowledged()
}

// TestUnreadablePoliciesStayInForce, whether their kind is gone, may not be read, or is in a broken file.
func TestUnreadablePoliciesStayInForce(t *testing.T) {
	t.Parallel()
	for name, unknown := range map[string]event.Event{"unserved": {Kind: "AccessPolicy"}, "file": {},
		"forbidden": {Kind: "AccessPolicy", Name: "*"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var config translate.Config
			policies := policy("AccessPolicy", "a", "HTTPRoute/a", nobody) +
				policy("AccessPolicy", "public", "Gateway/edge/public", nobody)
			r := start(t, twoListeners+route("a")+route("b")+route("public")+policies,
				options{compiler: func(c *translate.Config) { config = *c }})
			unknown.Unknown = true
			r.restart(config, unknown)
			r.apply(route("new") + strings.Replace(route("b"), "b.example", "b.example, c.example", 1))
			r.becomes("200", "GET c.example/")
			r.answers(map[bool]string{true: "500", false: "200"}[name == "forbidden"], "GET new.example/")
			r.answers("403", "GET a.example/")
			r.answers("403", "GET public.example/")

			r.apply(route("a") + twoListeners)
			r.becomes("500", "GET public.example/")
			r.answers("500", "GET a.example/")

			unknown.Unknown = false
			r.commit(r.compiler.Apply(append(r.parse(policies), unknown)))
			r.becomes("403", "GET a.example/")
			r.answers("403", "GET public.example/")
			r.answers("200", "GET new.example/")
		})
	}
}

// TestPasswordsOfUnreadablePoliciesFollowTheirSecret: the passwords keep working, and can be revoked.
func TestPasswordsOfUnreadablePoliciesFollowTheirSecret(t *testing.T) {
	t.Parallel()
	const hash = ":{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=" // of "password"
	as := func(user string) string {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(user+":password"))
	}
	for name, unknown := range map[string]event.Event{"unserved": {Kind: "AccessPolicy"}, "file": {},
		"forbidden": {Kind: "AccessPolicy", Name: "*"}, "named": {Kind: "AccessPolicy", Namespace: "shop", Name: "a"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var config translate.Config
			r := start(t, opaqueSecret("staff", "auth", "ann"+hash)+
				protected("a", "authentication: {basic: {secretRef: {name: staff}}}"),
				options{bootstrap: withAgent.bootstrap, compiler: func(c *translate.Config) { config = *c }})
			unknown.Unknown = true
			r.restart(config, unknown)
			r.answers("200", "GET a.example/", as("ann"))
			r.apply(opaqueSecret("staff", "auth", "bob"+hash))
			r.becomes("200", "GET a.example/", as("bob"))
			r.answers("401", "GET a.example/", as("ann"))
		})
	}
}

// TestTargetsAreClosedUntilTheUpgradeIsFinished, with records that every release can read.
func TestTargetsAreClosedUntilTheUpgradeIsFinished(t *testing.T) {
	t.Parallel()
	r := start(t, twoListeners+namedRules+route("a")+route("public")+
		policy("AccessPolicy", "health", "HTTPRoute/rules/health", loopback)+
		policy("AccessPolicy", "public", "Gateway/edge/public", loopback)+
		policy("AccessPolicy", "tenant", "ListenerSet/tenant", loopback)+
		policy("TrafficPolicy", "edge", "Gateway/edge", "maxRequestBody: 1Mi"),
		options{compiler: func(c *translate.Config) { c.Level = format.Oldest }})
	guarded := []string{"GET rules.example/health", "GET public.example/", "GET tenant.example/"}
	for _, line := range guarded {
		r.answers("500", line)
	}
	r.answers("200", "GET rules.example/")
	r.answers("200", "GET a.example/")
	for k, c := range r.records {
		if level := record.Needs(k.Kind, c.Cur.Payload); level != format.Oldest {
			t.Errorf("%v needs level %d", k, level)
		}
	}
	if got := r.conditions("AccessPolicy", "health"); !strings.Contains(got, "upgrade finish") {
		t.Errorf("the policy says\n%s", got)
	}
	r.commit(r.compiler.SetLevel(format.Policies))
	for _, line := range guarded {
		r.becomes("200", line)
	}
}

// TestConnectionsSurvivePolicyChanges: the rig's Envoy closes the connections of a replaced listener at once.
func TestConnectionsSurvivePolicyChanges(t *testing.T) {
	t.Parallel()
	r := start(t, route("a"))
	address := fmt.Sprint("127.0.0.1:", r.port)
	socket, _, err := websocket.DefaultDialer.Dial("ws://"+address, http.Header{"Host": {"a.example"}})
	r.must(err)
	defer socket.Close()
	kept, err := net.Dial("tcp", address)
	r.must(err)
	defer kept.Close()
	responses := bufio.NewReader(kept)
	for i := range 100 {
		change := survivedChanges[i/2%len(survivedChanges)]
		r.apply(policy(change.kind, "p", []string{"HTTPRoute/a", "Gateway/edge"}[i%2], change.fields))
		r.until(fmt.Sprint("change ", i, " is enforced"), func() bool {
			fmt.Fprint(kept, "GET / HTTP/1.1\r\nHost: a.example\r\n\r\n")
			resp, err := http.ReadResponse(responses, nil)
			r.must(err)
			io.Copy(io.Discard, resp.Body)
			return resp.StatusCode == change.status
		})
		r.must(socket.WriteMessage(websocket.TextMessage, []byte("still there")))
		_, _, err := socket.ReadMessage()
		r.must(err)
	}
}

var survivedChanges = []struct {
	kind, fields string
	status       int
}{
	{"AccessPolicy", nobody, 403},
	{"AccessPolicy", "authentication: {basic: {secretRef: {name: missing}}}", 500},
	{"AccessPolicy", loopback, 200},
	{"TrafficPolicy", "maxRequestBody: 1", 200},
}
