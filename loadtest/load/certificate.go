// SPDX-License-Identifier: Apache-2.0

package load

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/certs"
)

// Certificate is a server's certificate with its private key.
type Certificate struct {
	Serial   string // in decimal
	PEM, Key []byte
}

// Issuer issues certificates, each with a new ECDSA P-256 key. RSA keys for thousands of tenants would take minutes.
type Issuer struct {
	Roots *x509.CertPool // verifies the certificates

	ca certs.Pair
}

// NewIssuer returns an issuer with a new CA.
func NewIssuer() (*Issuer, error) {
	root := certificateTemplate("loadtest")
	root.IsCA, root.KeyUsage = true, x509.KeyUsageCertSign
	ca, err := certs.New(root, nil)
	if err != nil {
		return nil, err
	}
	i := &Issuer{Roots: x509.NewCertPool(), ca: ca}
	i.Roots.AddCert(ca.Leaf)
	return i, nil
}

// Issue returns a new certificate for a hostname.
func (i *Issuer) Issue(host string) (Certificate, error) {
	leaf := certificateTemplate(host)
	leaf.DNSNames, leaf.ExtKeyUsage = []string{host}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	p, err := certs.New(leaf, &i.ca.Certificate)
	if err != nil {
		return Certificate{}, err
	}
	return Certificate{Serial: p.Leaf.SerialNumber.String(), PEM: p.PEM, Key: p.KeyPEM}, nil
}

// certificateTemplate returns a template without a serial number, so that the certificate gets a random serial.
func certificateTemplate(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().AddDate(0, 0, 90)}
}
