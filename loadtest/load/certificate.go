// SPDX-License-Identifier: Apache-2.0

package load

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"time"
)

// Certificate is a server's certificate with its private key.
type Certificate struct {
	Serial   string // in decimal
	PEM, Key []byte
}

// Issuer issues certificates, each with a new ECDSA P-256 key. RSA keys for thousands of tenants would take minutes.
type Issuer struct {
	Roots *x509.CertPool // verifies the certificates

	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// NewIssuer returns an issuer with a new CA.
func NewIssuer() (*Issuer, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	ca := template("loadtest")
	ca.IsCA, ca.KeyUsage = true, x509.KeyUsageCertSign
	if ca, err = sign(ca, ca, key, key); err != nil {
		return nil, err
	}
	i := &Issuer{Roots: x509.NewCertPool(), certificate: ca, key: key}
	i.Roots.AddCert(ca)
	return i, nil
}

// Issue returns a new certificate for a hostname.
func (i *Issuer) Issue(host string) (Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Certificate{}, err
	}
	leaf := template(host)
	leaf.DNSNames, leaf.ExtKeyUsage = []string{host}, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	if leaf, err = sign(leaf, i.certificate, key, i.key); err != nil {
		return Certificate{}, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return Certificate{
		Serial: leaf.SerialNumber.String(),
		PEM:    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Raw}),
		Key:    pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, err
}

// template has no serial number, so the certificate gets a random one.
func template(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		KeyUsage: x509.KeyUsageDigitalSignature, NotBefore: time.Now().Add(-time.Hour),
		NotAfter: time.Now().AddDate(0, 0, 90)}
}

func sign(c, parent *x509.Certificate, key, signer *ecdsa.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, c, parent, &key.PublicKey, signer)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}
