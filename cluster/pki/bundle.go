package pki

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/hex"
	"encoding/pem"
	"fmt"
	"slices"
	"time"
)

// While an authority is rotated, its two files are bundles. The certificates are in the order of their age, oldest
// first, and all of them are trusted. The first key signs the certificates of replicas.

// Pair is the certificate of an authority, with its key.
type Pair struct {
	Certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// Fingerprint returns the first 16 hex digits of a certificate's SHA-256 fingerprint.
func Fingerprint(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:8])
}

// Issued returns when Fleetgate created a certificate. For those of other issuers, it may be up to an hour late.
func Issued(c *x509.Certificate) time.Time { return c.NotBefore.Add(backdating) }

// ParseCertificates decodes a PEM bundle of at least one certificate.
func ParseCertificates(text []byte) (all []*x509.Certificate, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		cert, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrInvalidCertificate, err)
		}
		all = append(all, cert)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%w: %w", ErrInvalidCertificate, errNoPEM)
	}
	return all, nil
}

// ParsePairs returns the authorities for which two PEM bundles hold both a certificate and a key, in the order of the
// keys. The first key must have a certificate. Others may lack theirs, since two files cannot be replaced at once.
func ParsePairs(certPEM, keyPEM []byte) (pairs []Pair, err error) {
	certs, err := ParseCertificates(certPEM)
	if err != nil {
		return nil, err
	}
	for block, rest := pem.Decode(keyPEM); block != nil; block, rest = pem.Decode(rest) {
		parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("reading a key: %w", err)
		}
		key, ok := parsed.(*ecdsa.PrivateKey)
		i := slices.IndexFunc(certs, func(c *x509.Certificate) bool { return ok && key.PublicKey.Equal(c.PublicKey) })
		if i >= 0 {
			pairs = append(pairs, Pair{certs[i], key})
		} else if len(pairs) == 0 {
			return nil, fmt.Errorf("%w: the key is not the key of the certificate", ErrInvalidCertificate)
		}
	}
	if len(pairs) == 0 {
		return nil, fmt.Errorf("%w: %w", ErrInvalidCertificate, errNoPEM)
	}
	return pairs, nil
}

// CertificatePEM returns the certificate in PEM.
func (p Pair) CertificatePEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate.Raw})
}

// KeyPEM returns the key in PEM.
func (p Pair) KeyPEM() ([]byte, error) { return encodeKey(p.key) }

// Successor generates the authority called name that is to replace p. The serial number in its subject is the
// fingerprint of p, so that holders of a certificate see from the bundle alone that they should renew it.
func (p Pair) Successor(name string) (Pair, error) {
	cert, key, err := newRoot(name, Fingerprint(p.Certificate))
	if err != nil {
		return Pair{}, fmt.Errorf("generating certificate authority %q: %w", name, err)
	}
	return Pair{cert, key}, nil
}

// Superseded reports whether a bundle holds both the authority that has signed a certificate, and its successor.
func Superseded(leaf *x509.Certificate, bundle []*x509.Certificate) bool {
	for _, ca := range bundle {
		replaces := func(next *x509.Certificate) bool { return next.Subject.SerialNumber == Fingerprint(ca) }
		if slices.ContainsFunc(bundle, replaces) && leaf.CheckSignatureFrom(ca) == nil {
			return true
		}
	}
	return false
}

// OpenNewest is like OpenAuthority, but loads the successor of the authority if there is one, and a client trusts its
// fingerprint. So a certificate from a new authority proves that its holder trusts that authority.
func OpenNewest(certFile, keyFile string, trusts func(fingerprint string) bool) (*Authority, error) {
	a := &Authority{certFile: certFile, keyFile: keyFile}
	pairs, err := a.readPairs()
	if err != nil {
		return nil, fmt.Errorf("certificate authority: %w", err)
	}
	best := pairs[0]
	for _, p := range pairs[1:] {
		if p.Certificate.Subject.SerialNumber == Fingerprint(best.Certificate) && trusts(Fingerprint(p.Certificate)) {
			best = p
		}
	}
	a.cert, a.key = best.Certificate, best.key
	return a, nil
}
