package policytest

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// greeter starts a backend that speaks first, as SSH and MySQL do, and then returns what it gets.
func greeter(t *testing.T) (port int) {
	lis, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { lis.Close() })
	go func() {
		for c, err := lis.Accept(); err == nil; c, err = lis.Accept() {
			go func() { defer c.Close(); fmt.Fprintln(c, "hello"); io.Copy(c, c) }()
		}
	}()
	return lis.Addr().(*net.TCPAddr).Port
}

// dialFrom connects from another loopback address.
func dialFrom(from string, port int) (net.Conn, error) {
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}}
	c, err := d.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err == nil {
		c.SetDeadline(time.Now().Add(patience))
	}
	return c, err
}

func greets(from string, port int) bool {
	c, err := dialFrom(from, port)
	if err != nil {
		return false
	}
	defer c.Close()
	line, _ := bufio.NewReader(c).ReadString('\n')
	return line == "hello\n"
}

func shakesHands(from string, port int, name string) bool {
	c, err := dialFrom(from, port)
	if err != nil {
		return false
	}
	defer c.Close()
	return tls.Client(c, &tls.Config{ServerName: name, InsecureSkipVerify: true}).Handshake() == nil
}

func streamRoute(kind, name, more, service string) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: %s
metadata: {name: %s}
spec: {parentRefs: [{name: edge}], %s rules: [{backendRefs: [{name: %s, port: 80}]}]}
`, kind, name, more, service)
}

func streamGateway(tcp, passthrough int) string {
	return fmt.Sprintf(`---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: envoy
  listeners:
  - {name: tcp, port: %d, protocol: TCP}
  - {name: tls, port: %d, protocol: TLS, tls: {mode: Passthrough}}
`, tcp, passthrough)
}

// TestAddressesOfStreams: refused clients hear nothing of the backend, and no change of a policy ends a connection.
func TestAddressesOfStreams(t *testing.T) {
	t.Parallel()
	secure := httptest.NewTLSServer(http.NotFoundHandler())
	defer secure.Close()
	tcp, passthrough := freeport.Take(t), freeport.Take(t)
	r := start(t, streamGateway(tcp, passthrough)+serviceAt("greeter", greeter(t))+
		serviceAt("secure", secure.Listener.Addr().(*net.TCPAddr).Port)+streamRoute("TCPRoute", "db", "", "greeter")+
		streamRoute("TLSRoute", "a", "hostnames: [a.example],", "secure")+
		streamRoute("TLSRoute", "b", "hostnames: [b.example],", "secure"))
	kept, err := dialFrom("127.0.0.2", tcp)
	r.must(err)
	defer kept.Close()
	answers := bufio.NewReader(kept)
	_, err = answers.ReadString('\n')
	r.must(err)
	enter := func(want string) {
		t.Helper()
		r.until("those who enter are "+want, func() bool {
			var got []string
			for _, from := range []string{"2", "3"} {
				for what, ok := range []bool{greets("127.0.0."+from, tcp),
					shakesHands("127.0.0."+from, passthrough, "a.example"),
					shakesHands("127.0.0."+from, passthrough, "b.example")} {
					if ok {
						got = append(got, from+[]string{"db", "a", "b"}[what])
					}
				}
			}
			return strings.Join(got, " ") == want
		})
	}
	r.apply(policy("AccessPolicy", "db", "TCPRoute/db", "addresses: {allow: [127.0.0.2]}") +
		policy("AccessPolicy", "a", "TLSRoute/a", "addresses: {deny: [127.0.0.2]}"))
	enter("2db 2b 3a 3b")
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge", "addresses: {allow: [127.0.0.0/8], deny: [127.0.0.3]}"))
	enter("2db 2b")
	r.apply(policy("AccessPolicy", "db", "TCPRoute/db", `addresses: {allow: ["2001:db8::/32"]}`))
	enter("2b")
	r.remove("AccessPolicy", "db")
	r.apply(policy("AccessPolicy", "edge", "Gateway/edge/tls", "authentication: {basic: {secretRef: {name: users}}}"))
	enter("2db 3db")

	fmt.Fprintln(kept, "still")
	if line, err := answers.ReadString('\n'); line != "still\n" {
		t.Errorf("the kept connection answers %q, %v", line, err)
	}
}

// TestStreamArrivesWithItsPolicy: the endpoints of a new route are not sent before the chain that refuses clients.
func TestStreamArrivesWithItsPolicy(t *testing.T) {
	t.Parallel()
	tcp := freeport.Take(t)
	r := start(t, streamGateway(tcp, freeport.Take(t))+serviceAt("greeter", greeter(t))+
		policy("AccessPolicy", "db", "TCPRoute/db", "addresses: {allow: [127.0.0.2]}"))
	r.commit(r.compiler.Apply(r.parse(streamRoute("TCPRoute", "db", "", "greeter"))))
	for limit := time.Now().Add(patience); !greets("127.0.0.2", tcp); {
		if greets("127.0.0.3", tcp) || time.Now().After(limit) {
			t.Fatal("a refused client was greeted, or the allowed one never")
		}
	}
	if greets("127.0.0.3", tcp) {
		t.Error("a refused client was greeted")
	}
}
