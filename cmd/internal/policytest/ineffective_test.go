package policytest

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestPolicyWithoutEffectIsNotProgrammed: Envoy ignores each of these policies, and their statuses say so.
func TestPolicyWithoutEffectIsNotProgrammed(t *testing.T) {
	t.Parallel()
	const limit = "rateLimits: [{requests: 1, per: Day}]"
	tcp := freeport.Take(t)
	r := start(t, fleetWith("")+route("a")+serviceAt("greeter", greeter(t))+streamRoute("TCPRoute", "db", "", "greeter")+
		strings.Replace(edgeWith(fmt.Sprintf("%s, {name: db, port: %d, protocol: TCP}", httpListener, tcp), ""),
			"from: Same", "from: None", 1)+
		policy("AccessPolicy", "route", "TCPRoute/db", limit)+policy("AccessPolicy", "db", "Gateway/edge/db", limit)+
		policy("AccessPolicy", "trial", "Gateway/edge/db", reporting+"addresses: {deny: [127.0.0.2]}")+
		policy("TrafficPolicy", "body", "Gateway/edge/db", "maxRequestBody: 1")+
		policy("AccessPolicy", "open", "Gateway/edge/http", "public: true")+
		policy("AccessPolicy", "whole", "Gateway/edge", "addresses: {allow: [192.0.2.0/24]}"))
	for range 3 {
		r.until("the stream is served", func() bool { return greets("127.0.0.2", tcp) })
	}
	r.answers("200", "GET a.example/")
	for _, name := range []string{"route", "db", "trial"} {
		r.mentions(r.ancestorConditions("AccessPolicy", name), "Programmed=False NotServed|HTTP requests")
	}
	r.mentions(r.ancestorConditions("TrafficPolicy", "body"), "Programmed=False NotServed")
	r.mentions(r.ancestorConditions("AccessPolicy", "whole"), "Programmed=False Overridden")
	r.mentions(r.ancestorConditions("AccessPolicy", "open"), "Accepted=True|!Programmed=False")
}

func TestEastWestListenersRunNoPolicy(t *testing.T) {
	t.Parallel()
	const eastWest, addresses = "{name: services, port: 15443, protocol: fleetgate.io/EastWest}",
		"addresses: {allow: [192.0.2.0/24]}"
	r := start(t, "")
	for _, c := range []struct {
		listeners, target, fields string
		programmed                bool
	}{
		{eastWest, "Gateway/entrance", addresses, false},
		{eastWest, "Gateway/entrance", denying("/admin"), false},
		{eastWest + ", " + httpListener, "Gateway/entrance", addresses, false},
		{eastWest + ", " + httpListener, "Gateway/entrance/services", denying("/admin"), false},
		{eastWest + ", " + httpListener, "Gateway/entrance", denying("/admin"), true},
		{eastWest + ", " + httpListener, "Gateway/entrance/http", addresses, true},
	} {
		r.apply(strings.ReplaceAll(policy("AccessPolicy", "p", c.target, c.fields)+`---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: entrance}
spec: {gatewayClassName: envoy, listeners: [`+c.listeners+"]}\n",
			"metadata: {", "metadata: {namespace: fleetgate-system, "))
		status, _ := r.state.PolicyStatus(record.Key{Cluster: r.cluster, Namespace: "fleetgate-system",
			Kind: record.KindPolicy, Name: "AccessPolicy/p"})
		a := status.Ancestors[0]
		if says := fmt.Sprint(a.Conditions); (a.Enforcement != nil) != c.programmed ||
			strings.Contains(says, "serves other clusters") == c.programmed {
			t.Errorf("%+v: %s", c, says)
		}
	}
}
