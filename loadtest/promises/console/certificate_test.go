package console

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
)

// certificate returns a Secret of the namespace shop that is valid for a host until some days from today.
func certificate(t *testing.T, name, host string, days int) string {
	pair, err := certs.New(&x509.Certificate{Subject: pkix.Name{CommonName: "Example CA"}, DNSNames: []string{host},
		NotBefore: time.Now().AddDate(0, 0, days-90), NotAfter: time.Now().AddDate(0, 0, days)}, nil)
	must(t, err)
	return fmt.Sprintf("---\n{apiVersion: v1, kind: Secret, type: kubernetes.io/tls, "+
		"metadata: {name: %s, namespace: shop}, stringData: {tls.crt: %q, tls.key: %q}}\n", name, pair.PEM, pair.KeyPEM)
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
	p.WaitForText("h1", "Certificate shop/acme")
	p.WaitForText(".callout.bad", "CertificateExpired")
	p.WaitForText("dd", "acme.example.com")
	p.WaitForText("dd", "Example CA")
	p.WaitForText("dd .badge.bad", "ago")

	save(t, in.west, "tenant.yaml", acme+certificate(t, "acme", "acme.example.com", 60))
	p.WaitForText("td .badge.good", "Valid")
	p.Click("td a", "ListenerSet shop/acme")
	p.WaitForText("h1", "ListenerSet shop/acme")
	p.Click("td a[href^='#/certificate']", "shop/acme")
	p.WaitForText("dd .badge.good", "days")
	save(t, in.west, "tenant.yaml", "")
	p.WaitForText(".callout.warn", "No listener serves")
	in.awaitStart(t)
}
