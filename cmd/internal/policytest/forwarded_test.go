package policytest

import (
	"fmt"
	"strings"
	"testing"
)

func behind(trusted string) string {
	return fleetWith("clientIPDetection: {xForwardedFor: {"+trusted+"}}") + edgeWith(httpListener, "")
}

// TestClientAddressHoweverItIsSpelled, for ranges, limits, hashes and explanations.
func TestClientAddressHoweverItIsSpelled(t *testing.T) {
	t.Parallel()
	spellings := []string{"192.0.2.7", "192.0.2.7:50123", "::ffff:192.0.2.7", "[::FFFF:192.0.2.7]:443"}
	for trusted, hops := range map[string]string{
		"numTrustedHops: 1": "", "numTrustedHops: 10": strings.Repeat(", 10.0.0.1:80", 8) + ", unknown",
		"trustedCIDRs: [127.0.0.0/8]":             "",
		"trustedCIDRs: [127.0.0.0/8, 10.0.0.0/8]": ", 10.0.0.1:80,::ffff:10.0.0.2",
	} {
		t.Run(trusted, func(t *testing.T) {
			t.Parallel()
			r := start(t, behind(trusted)+route("a")+
				policy("AccessPolicy", "a", "HTTPRoute/a", `addresses: {deny: [192.0.2.0/24, "2001:db8::/32"]}`)+
				limited("b", "{requests: 1, per: Day, by: {type: Address}}")+
				podService("app", newPod(t, "a"), newPod(t, "b"), newPod(t, "c"))+routeToService("c", "app")+
				tuning("c", "Service/app", "loadBalancing: {type: ConsistentHash, by: {type: Address}}"))
			from := func(client string) string { return "x-forwarded-for: " + client + hops }
			for _, client := range append(spellings, "2001:db8::7", "[2001:db8::7]", "[2001:db8::7]:50123") {
				for _, claimed := range []string{"", "198.51.100.1, ", "[junk.:, ", "\xff\xfe.:,"} {
					r.explainsAsEnvoy(403, "GET a.example/", from(claimed+client))
				}
			}
			for _, client := range []string{"192.0.2.7:1, 198.51.100.1:2", "[2001:db9::7]:1", "::ffff:c633:6401"} {
				r.explainsAsEnvoy(200, "GET a.example/", from(client))
			}
			r.answers("200|!> x-forwarded-for: -", "GET a.example/")

			r.answers("200", "GET b.example/", from("198.51.100.1:1"))
			r.answers("200", "GET b.example/", from(spellings[0]))
			pods := map[string]bool{}
			for _, client := range spellings {
				r.answers("429", "GET b.example/", from(client))
			}
			for i := range 40 {
				_, pod, _ := strings.Cut(send(r.request("GET c.example/", "", from(fmt.Sprintf("192.0.2.%d", i)))),
					"pod=")
				r.answers("200|pod="+pod, "GET c.example/", from(fmt.Sprintf("192.0.2.%d:%d", i, 5000+i)))
				pods[pod] = true
			}
			if len(pods) < 2 {
				t.Errorf("all clients reach %v", pods)
			}
		})
	}
}

func TestMeasureClientAddressCPU(t *testing.T) {
	for _, trusted := range []string{"numTrustedHops: 1", "trustedCIDRs: [127.0.0.0/8]"} {
		t.Run(trusted, func(t *testing.T) {
			r := start(t, behind(trusted)+route("a"))
			for _, client := range []string{"192.0.2.7", "192.0.2.7:50123"} {
				t.Logf("%s: %v of Envoy's CPU a request", client, r.requestCPU("GET a.example/",
					"x-forwarded-for: "+client))
			}
		})
	}
}
