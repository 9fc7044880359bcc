package console

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"math/big"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// certificate returns a Secret of the namespace shop that is valid for a host until some days from today.
func certificate(t *testing.T, name, host string, days int) string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Example CA"},
		DNSNames: []string{host}, NotBefore: time.Now().AddDate(0, 0, days-90), NotAfter: time.Now().AddDate(0, 0, days)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	must(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must(t, err)
	return fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, "+
		"metadata: {name: %s, namespace: shop}, stringData: {tls.crt: %q, tls.key: %q}}\n", name,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}))
}

// tenant returns a ListenerSet that serves NAME.example.com with the Secret NAME.
func tenant(name string, port int) string {
	return fmt.Sprintf("---\n{apiVersion: gateway.networking.k8s.io/v1, kind: ListenerSet, "+
		"metadata: {name: %s, namespace: shop}, spec: {parentRef: {name: edge}, listeners: [{name: https, "+
		"protocol: HTTPS, port: %d, hostname: %[1]s.example.com, tls: {certificateRefs: [{name: %[1]s}]}}]}}\n",
		name, port)
}

func (in installation) showCertificate(t *testing.T) {
	acme := tenant("acme", freeport.Take(t))
	save(t, in.west, "tenant.yaml", acme+certificate(t, "acme", "acme.example.com", -2))
	p := open(t, in.browser, in.proxy)
	p.Click(".findings a", "Secret shop/acme")
	p.See("h1", "Certificate shop/acme")
	p.See(".callout.bad", "CertificateExpired")
	p.See("dd", "acme.example.com")
	p.See("dd", "Example CA")
	p.See("dd .badge.bad", "ago")

	save(t, in.west, "tenant.yaml", acme+certificate(t, "acme", "acme.example.com", 60))
	p.See("td .badge.good", "Valid")
	p.Click("td a", "ListenerSet shop/acme")
	p.See("h1", "ListenerSet shop/acme")
	p.Click("td a[href^='#/certificate']", "shop/acme")
	p.See("dd .badge.good", "days")
	save(t, in.west, "tenant.yaml", "")
	p.See(".callout.warn", "No listener serves")
	in.awaitStart(t)
}
