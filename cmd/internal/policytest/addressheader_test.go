// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func trustingHeader(name, cidr, more string) string {
	return fmt.Sprintf("clientIPDetection: {header: {name: %s, trustedCIDRs: [%s]}%s}", name, cidr, more)
}

// TestClientAddressFromAHeader draws requests with true and forged addresses. Address ranges, the access log, the
// headers of backends and explanations must all name the same client.
func TestClientAddressFromAHeader(t *testing.T) {
	t.Parallel()
	const unknown, denied = "0.0.0.0", "192.0.2.7"
	values := [][2]string{{denied, denied}, {denied + ":80", denied}, {"::ffff:" + denied, denied},
		{"198.51.100.1", "198.51.100.1"}, {"[2001:db8::7]:443", "2001:db8::7"}, {"2001:db8::7", "2001:db8::7"},
		{"127.0.0.9", "127.0.0.9"}, {"", unknown}, {"unknown", unknown}, {denied + ", 198.51.100.1", unknown},
		{"2001:db8::7:50123", unknown}, {"%REQ(x-forwarded-for)%", unknown}, {"\xff\xfe", unknown}}
	for _, c := range []struct{ name, cidr, more string }{
		{"CF-Connecting-IP", "127.0.0.0/8", ""}, {"CF-Connecting-IP", "10.0.0.0/8", ""},
		{"X-Real-IP", "127.0.0.1/32", ", trust: Address"}, {strings.Repeat("a", 64), "10.0.0.0/8", ""},
	} {
		t.Run(c.name+" from "+c.cidr, func(t *testing.T) {
			t.Parallel()
			log := filepath.Join(t.TempDir(), "access.log")
			r := start(t, fleetWith(trustingHeader(c.name, c.cidr, c.more)+", headers: {setForwarded: true}")+
				edgeWith(httpListener, "")+route("open")+route("a")+
				limited("b", "{requests: 1, per: Day, by: {type: Address}}")+
				policy("AccessPolicy", "a", "HTTPRoute/a", "addresses: {deny: ["+denied+"]}"),
				options{accessLog: log, flags: []string{"--file-flush-interval-msec", "10"}})
			trusted, name := strings.HasPrefix(c.cidr, "127."), strings.ToLower(c.name)
			random, counted := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
			var logged []string
			for i := range 60 {
				client, headers := unknown, []string(nil)
				for n := range []int{0, 1, 1, 1, 2}[random.IntN(5)] {
					v := values[random.IntN(len(values))]
					client, headers = []string{v[1], unknown}[n], append(headers, name+": "+v[0])
				}
				if len(headers) == 2 && strings.HasSuffix(headers[0], ": ") { // Envoy may drop an empty line.
					continue
				}
				for _, forged := range []string{"x-forwarded-for", "x-envoy-ip-tags", "x-envoy-external-address"} {
					if random.IntN(2) == 0 {
						headers = append(headers, forged+": 203.0.113.1")
					}
				}
				forwarded := "|> x-forwarded-for: " + client + ","
				if !trusted { // Envoy appends an address of its own in place of a loopback peer.
					client, forwarded = "127.0.0.1", "|!203.0.113.1"
				}
				want := "200|> x-real-ip: " + client + "\n|!ip-tags" + forwarded
				if !trusted {
					want += "|!> " + name
				} else if len(headers) > 0 && strings.HasPrefix(headers[0], name) {
					want += "|> " + name + ": " + client + "\n"
				}
				r.answers(want, fmt.Sprint("GET open.example/", i), headers...)
				logged = append(logged, fmt.Sprintf(`] %s "GET /%d `, client, i))
				status := map[bool]int{false: 200, true: 403}[client == denied || client == unknown]
				r.explainsAsEnvoy(status, "GET a.example/", headers...)
				r.answers(map[bool]string{false: "200", true: "429"}[counted[client]], "GET b.example/", headers...)
				counted[client] = true
			}
			for _, line := range logged {
				r.until("the log has "+line, func() bool {
					text, _ := os.ReadFile(log)
					return strings.Contains(string(text), line)
				})
			}
		})
	}
}

// TestAddressHeaderBehindProxyProtocol: the header counts only if the address in the PROXY header is trusted too.
func TestAddressHeaderBehindProxyProtocol(t *testing.T) {
	t.Parallel()
	r := start(t, fleetWith("proxyProtocol: {}, "+trustingHeader("X-Client", "127.0.0.1/32, 10.0.0.0/8", ""))+
		edgeWith(httpListener, "")+route("a"))
	for source, want := range map[string]string{"10.0.0.1": "192.0.2.7,10.0.0.1", "198.51.100.1": "198.51.100.1"} {
		conn, err := net.Dial("tcp", r.edgeAddress())
		r.must(err)
		r.must(conn.SetDeadline(time.Now().Add(patience)))
		fmt.Fprintf(conn, "PROXY TCP4 %s 127.0.0.1 1000 80\r\nGET / HTTP/1.1\r\nHost: a.example\r\n"+
			"X-Client: 192.0.2.7\r\nConnection: close\r\n\r\n", source)
		got, _ := io.ReadAll(conn)
		r.must(conn.Close())
		if !strings.Contains(string(got), "> x-forwarded-for: "+want+"\n") {
			t.Errorf("from %s, want %s in\n%s", source, want, got)
		}
	}
}

// TestAddressHeaderHasOneSpelling: many applications read underscores as dashes.
func TestAddressHeaderHasOneSpelling(t *testing.T) {
	t.Parallel()
	wanted := map[string]string{"127.0.0.0/8": "> cf-connecting-ip: 192.0.2.7", "10.0.0.0/8": "!192.0.2.7"}
	for cidr, want := range wanted {
		t.Run(cidr, func(t *testing.T) {
			t.Parallel()
			r := start(t, fleetWith(trustingHeader("CF-Connecting-IP", cidr, "")+
				", headers: {withUnderscoresAction: Allow}")+edgeWith(httpListener, "")+route("a"))
			r.answers("200|> a_b: c|!203.0.113.1|"+want, "GET a.example/", "a_b: c", "cf-connecting-ip: 192.0.2.7",
				"CF_Connecting_IP: 203.0.113.1", "cf-connecting_ip: 203.0.113.1", "cf_connecting-ip: 203.0.113.1")
		})
	}
}
