// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// withPorts returns ingress-nginx with an Ingress for a.example, and with other ports in its Service.
func (k *suiteController) withPorts(ports string) string {
	const usual = "{name: http, port: 80, targetPort: http}, {name: https, port: 443, targetPort: https}"
	k.cases = []*suiteCase{{name: "a"}}
	k.cases[0].addIngress("Prefix / one")
	return strings.NewReplacer(usual, ports, "a-one", "web").Replace(k.manifests())
}

// udpEcho returns the Service echo, which sends each datagram back.
func udpEcho(t *testing.T) string {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for datagram := make([]byte, 64); ; {
			n, from, err := conn.ReadFrom(datagram)
			if err != nil {
				return
			}
			conn.WriteTo(datagram[:n], from)
		}
	}()
	return strings.ReplaceAll(serviceAt("echo", conn.LocalAddr().(*net.UDPAddr).Port), "[{port:",
		"[{protocol: UDP, port:")
}

// TestConvertedStreams sends TCP and UDP through a Gateway that blocks the client's HTTP requests, as nginx does.
func TestConvertedStreams(t *testing.T) {
	t.Parallel()
	tcp, udp := freeport.Take(t), freeport.Take(t)
	k := suiteController{keys: map[string]string{"block-cidrs": "127.0.0.1", "block-user-agents": "Scraper"},
		flags: []string{"--tcp-services-configmap=shop/tcp", "--udp-services-configmap=shop/udp"}}
	result := convertSuite(t, k.withPorts(fmt.Sprintf("{port: 80}, {port: %d, targetPort: 9000}, "+
		"{port: %d, targetPort: 9000, protocol: UDP}", tcp, udp))+`---
{apiVersion: v1, kind: ConfigMap, metadata: {name: tcp}, data: {"9000": "shop/web:80"}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: udp}, data: {"9000": "shop/echo:80"}}
`)
	if !result.Complete() {
		t.Errorf("the conversion is incomplete: %v", result.Findings)
	}
	const namespace = "---\n{apiVersion: v1, kind: Namespace, metadata: {name: shop, labels: " +
		"{kubernetes.io/metadata.name: shop}}}\n"
	shared := start(t, udpEcho(t)+namespace+onTestPorts(t, string(result.Manifests), 0))
	r := &nginxRig{shared, &nginxBackends{}, 0, "a.example"}
	r.wants(t, "403", "GET /")
	resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/", tcp))
	r.must(err)
	resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Errorf("the TCP service answers %s", resp.Status)
	}
	conn, err := net.Dial("udp", fmt.Sprintf("127.0.0.1:%d", udp))
	r.must(err)
	defer conn.Close()
	r.must(conn.SetDeadline(time.Now().Add(patience)))
	fmt.Fprint(conn, "ping")
	answer := make([]byte, 4)
	if _, err := conn.Read(answer); err != nil || string(answer) != "ping" {
		t.Errorf("the UDP service answers %q, %v", answer, err)
	}
}

// TestConvertedRedirectServer has a load balancer that ends TLS, and sends port 80 to a server of the http-snippet.
func TestConvertedRedirectServer(t *testing.T) {
	t.Parallel()
	k := suiteController{keys: map[string]string{
		"http-snippet": "server { listen 2443; return 308 https://$host$request_uri; }"}}
	result := convertSuite(t, k.withPorts("{port: 80, targetPort: 2443}, {port: 443, targetPort: http}"))
	if !result.Complete() {
		t.Errorf("the conversion is incomplete: %v", result.Findings)
	}
	offloaded := freeport.Take(t)
	r := &nginxRig{start(t, onTestPorts(t, string(result.Manifests), offloaded)), &nginxBackends{}, 0, "a.example"}
	r.wants(t, "308|location: https://a.example/b?c\n", "GET /b?c")
	r.port = offloaded
	r.wants(t, "200", "GET /b?c")
}
