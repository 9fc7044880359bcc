// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/firewall"
	"github.com/fleetgate/fleetgate/translate/format"
)

// startWiretap relays connections to a port. It returns its own port, and the bytes that clients send.
func startWiretap(t *testing.T, port int) (int, *agentLog) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	(&rig{t: t}).must(err)
	t.Cleanup(func() { l.Close() })
	wire := &agentLog{}
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
			if err != nil {
				client.Close()
				continue
			}
			go func() { io.Copy(server, io.TeeReader(client, wire)); server.Close() }()
			go func() { io.Copy(client, server); client.Close() }()
		}
	}()
	return l.Addr().(*net.TCPAddr).Port, wire
}

// isReadableOn reports whether the secret in an attack, which the firewall must refuse, is readable on the wire.
func (r *rig) isReadableOn(wire *agentLog) bool {
	r.t.Helper()
	secret := rand.Text()
	r.answers("403", "GET a.example/?"+traversal, "X-Secret: "+secret)
	return strings.Contains(wire.String(), secret)
}

func TestFirewallChangesToTLSUnderLoad(t *testing.T) {
	t.Parallel()
	f := startFirewall(t)
	for kind, policyWith := range map[string]func(name, fields string) string{"route": protected, "global": everywhere} {
		t.Run(kind, func(t *testing.T) {
			port, wire := startWiretap(t, f.port)
			asking := func(service string) string {
				return policyWith("a", "firewall: {backendRef: {name: "+service+", port: 80}}")
			}
			o := atLevel(format.FirewallTLS - 1)
			o.linger = time.Minute
			r := start(t, route("a")+serviceAt("plain", port)+withFirewallTLS(serviceAt("secure", port)), o)
			r.apply(asking("secure"))
			r.becomes("403", "GET a.example/?"+traversal)
			if !r.isReadableOn(wire) {
				t.Error("Envoy uses TLS before the upgrade is finished")
			}

			ctx, stop := context.WithCancel(t.Context())
			var load sync.WaitGroup
			defer load.Wait()
			defer stop()
			load.Go(func() {
				for ctx.Err() == nil && !t.Failed() {
					r.answers("200", "GET a.example/")
				}
			})
			r.finishUpgrade()
			r.until("the upgrade brings TLS", func() bool { return !r.isReadableOn(wire) })
			r.apply(asking("plain"))
			r.until("the port of earlier releases has plaintext", func() bool { return r.isReadableOn(wire) })
			r.apply(asking("secure"))
			r.until("the other port has TLS", func() bool { return !r.isReadableOn(wire) })
		})
	}
}

func TestBackendTLSPolicyVerifiesAFirewall(t *testing.T) {
	t.Parallel()
	dir, r := t.TempDir(), start(t, route("a"))
	if _, err := firewall.Listen("127.0.0.1:0", dir); err == nil {
		t.Error("the firewall starts without the files of its certificate")
	}
	issue := func(name string) (manifests string) {
		certificate, manifests := selfSigned(t, name, "firewall.example")
		key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
		r.must(err)
		for file, block := range map[string]*pem.Block{"tls.key": {Type: "PRIVATE KEY", Bytes: key},
			"tls.crt": {Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}} {
			r.must(os.WriteFile(filepath.Join(dir, file), pem.EncodeToMemory(block), 0o600))
		}
		return manifests
	}
	trusting := func(name string) string {
		return apiObject("BackendTLSPolicy", "firewall", `targetRefs: [{group: "", kind: Service, name: firewall}], `+
			`validation: {hostname: firewall.example, caCertificateRefs: [{group: "", kind: ConfigMap, name: `+name+"}]}")
	}
	first := issue("first")
	f := startFirewallWith(t, firewall.RuleFiles{}, dir)
	r.apply(first + trusting("first") + withFirewallTLS(f.service) + protected("a", inspected("")))
	r.becomes("403", "GET a.example/?"+traversal)
	_, stranger := selfSigned(t, "stranger", "firewall.example")
	r.apply(stranger + trusting("stranger"))
	r.becomes("503", "GET a.example/")
	r.apply(issue("renewed") + trusting("renewed"))
	r.becomes("200", "GET a.example/")
}
