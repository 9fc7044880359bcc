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
	"encoding/base64"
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

// TestEveryRejectedCertificateIsReported includes many certificates that arrive together. Envoy rejects a certificate
// without a name.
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

// TestEveryRejectedCABundleIsReported includes many bundles that arrive together. Envoy rejects extensions in a
// certificate of version 2, and Go does not.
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
		first += manifests
		renewed += fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {ca.crt: %q}}\n", name,
			certificateFile(der))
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

// waysToSave are the changes that editors and templates make to a file.
var waysToSave = []func(string) string{
	func(text string) string { return text },
	func(text string) string { return "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n") },
	func(text string) string { return "  " + strings.ReplaceAll(text, "\n", "\n  ") },
	func(text string) string { return "\xff\xfe" + strings.Join(strings.Split(text, ""), "\x00") + "\x00" },
	func(text string) string { return "\xfe\xff\x00" + strings.Join(strings.Split(text, ""), "\x00") },
}

// TestFilesMayBeJoinedAsTheyWereSaved tries all pairs of waysToSave on a chain, and each one on a key and on a client
// CA.
func TestFilesMayBeJoinedAsTheyWereSaved(t *testing.T) {
	t.Parallel()
	own, _ := selfSigned(t, "a")
	issuer, _ := selfSigned(t, "issuer")
	der, _ := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	key, encode := string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})), base64.StdEncoding.EncodeToString
	var manifests, bundle string
	var listeners []string
	var clients []tls.Certificate
	for i, first := range waysToSave {
		client, _ := selfSigned(t, fmt.Sprint("visitor", i))
		clients, bundle = append(clients, client), bundle+first(certificateFile(client.Certificate[0]))
		for _, second := range waysToSave {
			name := fmt.Sprint("l", len(listeners))
			chain := first(certificateFile(own.Certificate[0])) + second(certificateFile(issuer.Certificate[0]))
			manifests += fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, metadata: {name: %s}, type: kubernetes.io/tls, "+
				"data: {tls.crt: %q, tls.key: %q}}\n", name, encode([]byte(chain)), encode([]byte(second(key))))
			listeners = append(listeners, listenerWithSecret(name))
		}
	}
	manifests += fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: client}, binaryData: {ca.crt: %q}}\n",
		encode([]byte(bundle)))
	r := start(t, manifests+fleetWith("")+edgeWith(strings.Join(listeners, ", "), validatesClients("AllowValidOnly")))
	for i := range listeners {
		config := clientOf(fmt.Sprint("l", i))
		config.Certificates = []tls.Certificate{clients[i%len(clients)]}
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
