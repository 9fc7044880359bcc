// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/translate/record"
)

// TestACertificateIsServedOrRefusedAtOnce tries every encoding of a key under every label, and key usages.
func TestACertificateIsServedOrRefusedAtOnce(t *testing.T) {
	t.Parallel()
	long, _ := rsa.GenerateKey(rand.Reader, 2048)
	curve, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	sec1, _ := x509.MarshalECPrivateKey(curve)
	var manifests string
	var listeners []string
	for key, plain := range map[crypto.Signer][]byte{long: x509.MarshalPKCS1PrivateKey(long), curve: sec1} {
		wrapped, _ := x509.MarshalPKCS8PrivateKey(key)
		for _, der := range [][]byte{plain, wrapped} {
			for _, label := range []string{"", "RSA ", "EC ", "ECDSA "} {
				for _, usage := range []x509.KeyUsage{0, x509.KeyUsageKeyEncipherment, x509.KeyUsageKeyAgreement} {
					name, c := fmt.Sprint("l", len(listeners)), &x509.Certificate{KeyUsage: usage, DNSNames: []string{"a"}}
					manifests += secretWithKey(name, c, key, label, der)
					listeners = append(listeners, listenerWithSecret(name))
				}
			}
		}
	}
	r := start(t, manifests+fleetWith("")+edgeWith(strings.Join(listeners, ", "), ""))
	status, _ := r.state.GatewayStatus(record.Key{Cluster: r.cluster, Namespace: "shop", Kind: record.KindGateway,
		Name: "edge"})
	refused := 0
	for _, l := range status.Listeners {
		if strings.Contains(fmt.Sprint(l.Conditions), "InvalidCertificateRef") {
			refused++
			continue
		}
		client := &http.Transport{TLSClientConfig: clientOf(string(l.Name)), DisableKeepAlives: true}
		r.becomesBy(client, "404", "GET "+string(l.Name)+".example/")
	}
	if want := len(listeners) / 3; refused != want || len(status.Listeners) != len(listeners) {
		t.Errorf("%d of %d are refused, want the %d with an ECDSA key that may not sign", refused,
			len(status.Listeners), want)
	}
}

// TestEveryRejectedCertificateIsReported, also if many arrive together. Envoy rejects one without a name.
func TestEveryRejectedCertificateIsReported(t *testing.T) {
	t.Parallel()
	key, _ := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	der, _ := x509.MarshalPKCS8PrivateKey(key)
	var first, renewed string
	var listeners []string
	for i := range 8 {
		name, names := fmt.Sprint("l", i), []string{"renewed"}
		if i%2 == 1 {
			names = nil
		}
		first += secretWithKey(name, &x509.Certificate{DNSNames: []string{"first"}}, key, "", der)
		renewed += secretWithKey(name, &x509.Certificate{DNSNames: names}, key, "", der)
		listeners = append(listeners, listenerWithSecret(name))
	}
	r := start(t, first+fleetWith("")+edgeWith(strings.Join(listeners, ", "), ""))
	r.commit(r.compiler.Apply(r.parse(renewed)))
	r.until("four are rejected", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.report.Rejected) == 4
	})
	for i := range 8 {
		r.until("the newest good certificate is served", func() bool {
			c, err := tls.Dial("tcp", fmt.Sprint("127.0.0.1:", r.port), clientOf(fmt.Sprint("l", i)))
			r.must(err)
			defer c.Close()
			return c.ConnectionState().PeerCertificates[0].DNSNames[0] == []string{"renewed", "first"}[i%2]
		})
	}
}

// TestEveryRejectedCABundleIsReported, also if many arrive together. Envoy rejects extensions in a certificate of
// version 2, and Go does not.
func TestEveryRejectedCABundleIsReported(t *testing.T) {
	t.Parallel()
	const count = 8
	var first, renewed string
	var listeners, perPort []string
	for i := range count {
		name, port := fmt.Sprint("l", i), fmt.Sprint(freeport.Take(t))
		_, manifests := selfSigned(t, name)
		next, _ := selfSigned(t, name)
		der := next.Certificate[0]
		if i%2 == 1 {
			der = bytes.Replace(der, []byte{0xa0, 3, 2, 1, 2}, []byte{0xa0, 3, 2, 1, 1}, 1)
		}
		first, renewed = first+manifests, renewed+authorities(name, certificateFile(der))
		listeners = append(listeners, strings.Replace(listenerWithSecret(name), "$PORT", port, 1))
		perPort = append(perPort, fmt.Sprintf(
			`{port: %s, tls: {validation: {caCertificateRefs: [{group: "", kind: ConfigMap, name: %s}]}}}`, port, name))
	}
	r := start(t, first+fleetWith("")+edgeWith(strings.Join(listeners, ", ")+", {name: http, port: $PORT, protocol: HTTP}",
		"tls: {frontend: {default: {}, perPort: ["+strings.Join(perPort, ", ")+"]}}"))
	r.commit(r.compiler.Apply(r.parse(renewed)))
	r.until("half are rejected", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.report.Rejected) == count/2
	})
}

// TestFilesMayBeJoinedWithTheirByteOrderMarks tries a mark before each block of a chain, a key and a CA bundle.
func TestFilesMayBeJoinedWithTheirByteOrderMarks(t *testing.T) {
	t.Parallel()
	const mark, combinations = "\ufeff", 8
	own, _ := selfSigned(t, "a")
	issuer, _ := selfSigned(t, "issuer")
	client, _ := selfSigned(t, "visitor")
	key, _ := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	manifests := authorities("client", mark+strings.TrimSpace(certificateFile(issuer.Certificate[0]))+mark+
		certificateFile(client.Certificate[0]))
	var listeners []string
	for i := range combinations {
		before := func(bit int) string { return strings.Repeat(mark, i>>bit&1) }
		manifests += fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: l%d}, type: kubernetes.io/tls, "+
			"stringData: {tls.crt: %q, tls.key: %q}}\n", i,
			before(0)+certificateFile(own.Certificate[0])+before(1)+certificateFile(issuer.Certificate[0]),
			before(2)+string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})))
		listeners = append(listeners, listenerWithSecret(fmt.Sprint("l", i)))
	}
	r := start(t, manifests+fleetWith("")+edgeWith(strings.Join(listeners, ", "), validatesClients("AllowValidOnly")))
	for i := range combinations {
		config := clientOf(fmt.Sprint("l", i))
		config.Certificates = []tls.Certificate{client}
		config.VerifyConnection = func(s tls.ConnectionState) error {
			if n := len(s.PeerCertificates); n != 2 {
				return fmt.Errorf("a chain of %d", n)
			}
			return nil
		}
		r.becomesBy(&http.Transport{TLSClientConfig: config, DisableKeepAlives: true}, "404",
			"GET "+config.ServerName+"/")
	}
}

func certificateFile(der []byte) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

func authorities(name, text string) string {
	return fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {ca.crt: %q}}\n", name, text)
}

// secretWithKey returns a Secret with a self-signed certificate, and an encoding of its key under a label.
func secretWithKey(name string, c *x509.Certificate, key crypto.Signer, label string, der []byte) string {
	cert, _ := x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)
	return fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: %s}, type: kubernetes.io/tls, "+
		"stringData: {tls.crt: %q, tls.key: %q}}\n", name, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		pem.EncodeToMemory(&pem.Block{Type: label + "PRIVATE KEY", Bytes: der}))
}

func listenerWithSecret(name string) string {
	return fmt.Sprintf("{name: %s, port: $PORT, protocol: HTTPS, hostname: %[1]s.example, "+
		"tls: {certificateRefs: [{name: %[1]s}]}}", name)
}
