package policytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The tests of this file send requests as a balancer at 127.0.0.1 does, whose own address the policies allow.
const (
	balanced     = "clientIPDetection: {xForwardedFor: {trustedCIDRs: [127.0.0.1/32]}}"
	fromOutside  = "x-forwarded-for: 198.51.100.9"
	fromInside   = "x-forwarded-for: 127.0.0.9"
	onlyInside   = "addresses: {allow: [127.0.0.0/8]}"
	notAllowed   = "infrastructure: {annotations: {example.com/type: nlb}}"
	invalidLog   = `accessLog: {type: Text, format: "%NO_SUCH_OPERATOR%"}`
	notEffective = "Programmed=False InvalidParameters"
)

// takeOver replaces the compiler with one that has only the objects and the committed records, as after a restart or a
// move of the shard.
func (r *rig) takeOver(level int) {
	r.t.Helper()
	var policies []event.Event
	for ref, o := range r.objects {
		if ref.Kind == "AccessPolicy" {
			policies = append(policies, event.Of(o))
		}
	}
	r.restart(translate.Config{Cluster: r.cluster, ControllerNames: []string{controller}, Level: level, KeepSpecs: true,
		Owns: func(string) bool { return true }, Version: record.Hash}, policies...)
}

func (r *rig) loseFleet() {
	r.t.Helper()
	delete(r.objects, event.Ref{Kind: "EnvoyFleet", Namespace: "shop", Name: "fleet"})
	r.remove("EnvoyFleet", "fleet")
}

// listenersAreCurrent waits until Envoy's workers have only the newest listeners.
func (r *rig) listenersAreCurrent() {
	r.t.Helper()
	r.until("no listener warms or drains", func() bool {
		return matches("\n"+r.adminPage("/stats?filter=listener_manager.total"),
			"|listeners_warming: 0|listeners_draining: 0|filter_chains_draining: 0")
	})
}

func TestInvalidParametersLeaveTheLastValidOnes(t *testing.T) {
	t.Parallel()
	const fields = balanced + ", path: {escapedSlashesAction: RejectRequest}, " +
		"headers: {withUnderscoresAction: RejectRequest}"
	valid := fleetWith(fields) + edgeWith(httpListener, "")
	r := start(t, valid+protected("a", onlyInside)+route("b")+everywhere("block", "addresses: {deny: [203.0.113.7]}"))
	for _, level := range []int{format.Newest, format.ClientAddresses - 1} {
		for _, mistake := range []struct {
			make   func()
			status string
		}{
			{func() { r.apply(edgeWith(httpListener, notAllowed)) }, "!Programmed=False"},
			{func() { r.apply(fleetWith(fields + ", " + invalidLog)) }, "!Programmed=False"},
			{func() { r.apply(fleetWith(invalidLog)) }, notEffective},
			{r.loseFleet, notEffective},
		} {
			r.apply(valid)
			r.takeOver(level)
			mistake.make()
			for range 2 {
				r.listenersAreCurrent()
				r.mentions(r.edgeConditions(), "Accepted=False InvalidParameters")
				r.mentions(r.ancestorConditions("AccessPolicy", "a"), "Accepted=True|"+mistake.status)
				r.answers("403", "GET a.example/", fromOutside)
				r.answers("200", "GET a.example/", fromInside)
				r.answers("403", "GET b.example/", "x-forwarded-for: 203.0.113.7")
				r.answers("400", "GET b.example/a%2Fb")
				r.answers("400", "GET b.example/", "x_user: root")
				r.takeOver(level)
			}
			r.recordsFit(level)
		}
	}
}

func TestWithoutValidParametersNoAddressIsTrusted(t *testing.T) {
	t.Parallel()
	tcp, open := freeport.Take(t), freeport.Take(t)
	listeners := httpListener + ", {name: own, port: $PORT, protocol: HTTP, hostname: own.example}" +
		fmt.Sprintf(", {name: db, port: %d, protocol: TCP}, {name: open, port: %d, protocol: TCP}", tcp, open)
	onListener := func(name string) string {
		return strings.Replace(streamRoute("TCPRoute", name, "", "greeter"), "edge", "edge, sectionName: "+name, 1)
	}
	r := start(t, edgeWith(listeners, "")+protected("a", onlyInside)+route("own")+
		policy("AccessPolicy", "own", "Gateway/edge/own", onlyInside)+
		protected("rule", "rules: [{action: Deny, match: {addresses: [198.51.100.9]}}, {action: Allow}]")+
		protected("limit", "rateLimits: [{requests: 1000, per: Second, by: {type: Address}}]")+
		protected("paths", denying("/admin"))+protected("trial", reporting+onlyInside)+
		serviceAt("greeter", greeter(t))+onListener("db")+onListener("open")+
		policy("AccessPolicy", "db", "TCPRoute/db", onlyInside))
	for range 2 {
		for _, name := range []string{"a", "own", "rule", "limit"} {
			r.explainsAsEnvoy(500, "GET "+name+".example/", fromOutside)
			r.mentions(r.explained("127.0.0.1", "GET "+name+".example/").Outcomes[0].Reason, "parameters are invalid")
			r.mentions(r.ancestorConditions("AccessPolicy", name), notEffective)
		}
		r.explainsAsEnvoy(200, "GET paths.example/")
		r.mentions(r.ancestorConditions("AccessPolicy", "paths"), "Accepted=True|!Programmed=False")
		r.answers("200", "GET trial.example/")
		r.until("the stream without a policy is served", func() bool { return greets("127.0.0.2", open) })
		r.takeOver(format.Newest)
		if greets("127.0.0.2", tcp) {
			t.Error("the stream with a list of addresses is open")
		}
	}
	r.apply(everywhere("block", "addresses: {deny: [203.0.113.7]}"))
	r.explainsAsEnvoy(403, "GET paths.example/")
	r.mentions(r.explained("127.0.0.1", "GET paths.example/").Outcomes[0].Reason, "parameters are invalid")
	r.mentions(r.whyClosed("shop", "paths"), "the global AccessPolicy block")
	r.until("the global policy closes the stream", func() bool { return !greets("127.0.0.2", open) })

	r.apply(fleetWith(balanced + ", " + invalidLog)) // What is valid of it applies.
	r.listenersAreCurrent()
	r.becomes("200", "GET a.example/", fromInside)
	r.becomes("403", "GET a.example/", fromOutside)
	r.mentions(r.ancestorConditions("AccessPolicy", "a"), "Accepted=True|!Programmed=False")
	r.until("both streams are served", func() bool { return greets("127.0.0.2", tcp) && greets("127.0.0.2", open) })
}

// TestUpgradeClosesWhatInvalidParametersHaveOpened, and changes nothing else before it is finished.
func TestUpgradeClosesWhatInvalidParametersHaveOpened(t *testing.T) {
	t.Parallel()
	r := start(t, edgeWith(httpListener, notAllowed)+protected("a", onlyInside)+route("b"),
		atLevel(format.ClientAddresses-1))
	r.parse(fleetWith(balanced + ", path: {escapedSlashesAction: RejectRequest}"))
	r.takeOver(format.ClientAddresses - 1)
	r.answers("500", "GET a.example/", fromOutside)
	r.answers("307", "GET b.example/a%2Fb")
	r.commit(r.compiler.SetLevel(format.ClientAddresses))
	r.becomes("403", "GET a.example/", fromOutside)
	r.becomes("400", "GET b.example/a%2Fb")
}

// TestPolicyWaitsForTheWayToFindAddresses, if the Gateway's version that has it is not served.
func TestPolicyWaitsForTheWayToFindAddresses(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("")+edgeWith(httpListener, "")+protected("a", onlyInside))
	r.apply(fleetWith(balanced))
	c := r.records[r.edgeKey()]
	rejected(&c)
	r.index++
	r.serve([]assemble.Change{c})
	r.becomes("200", "GET a.example/", fromOutside)
	r.mentions(r.ancestorConditions("AccessPolicy", "a"), "Programmed=False Rejected|is not served")
}

// TestOpenConnectionsOfABalancerBecomeTrusted: the client of this test keeps its connection until Envoy ends it.
func TestOpenConnectionsOfABalancerBecomeTrusted(t *testing.T) {
	t.Parallel()
	r := start(t, behind("trustedCIDRs: [192.0.2.0/24]")+protected("a", onlyInside))
	r.answers("200", "GET a.example/", fromOutside)
	r.apply(fleetWith(balanced))
	r.becomes("403", "GET a.example/", fromOutside)
}
