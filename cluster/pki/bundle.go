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

	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// While a CA is being rotated, its certificate file and its key file are PEM bundles. The certificates are ordered
// oldest first, and all of them are trusted. The first key signs the replicas' certificates.

// Pair is a CA certificate with its private key.
type Pair struct {
	Certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// Fingerprint returns the first 16 hex digits of a certificate's SHA-256 fingerprint.
func Fingerprint(c *x509.Certificate) string {
	sum := sha256.Sum256(c.Raw)
	return hex.EncodeToString(sum[:8])
}

// Issued returns when Fleetgate created a certificate. For a certificate from another issuer, the result may be up to
// an hour too late.
func Issued(c *x509.Certificate) time.Time { return c.NotBefore.Add(backdating) }

// ParseCertificates decodes a PEM bundle of at least one certificate.
func ParseCertificates(text []byte) (all []*x509.Certificate, err error) {
	file := pemfile.Read(text)
	if len(file.Blocks) > len(file.Certificates) {
		return nil, fmt.Errorf("%w: a PEM block is no certificate", ErrInvalidCertificate)
	}
	if len(file.Certificates) == 0 {
		return nil, fmt.Errorf("%w: %w", ErrInvalidCertificate, errNoPEM)
	}
	return file.Certificates, nil
}

// ParsePairs returns the CAs that have both a certificate in certPEM and a key in keyPEM, in the order of the keys. The
// first key must have a certificate. Later keys may have none, because the two files cannot be replaced atomically.
func ParsePairs(certPEM, keyPEM []byte) (pairs []Pair, err error) {
	certs, err := ParseCertificates(certPEM)
	if err != nil {
		return nil, err
	}
	for _, block := range pemfile.Read(keyPEM).Blocks {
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

// Successor generates a CA with the given name to replace p. The serial number in the new CA's subject is the
// fingerprint of p. So the holder of a certificate that p signed can tell from the CA bundle alone that p has been
// replaced, and that the certificate must be renewed.
func (p Pair) Successor(name string) (Pair, error) {
	cert, key, err := newRoot(name, Fingerprint(p.Certificate))
	if err != nil {
		return Pair{}, fmt.Errorf("generating certificate authority %q: %w", name, err)
	}
	return Pair{cert, key}, nil
}

// Superseded reports whether bundle holds both the CA that signed leaf and the successor of that CA.
func Superseded(leaf *x509.Certificate, bundle []*x509.Certificate) bool {
	for _, ca := range bundle {
		replaces := func(next *x509.Certificate) bool { return next.Subject.SerialNumber == Fingerprint(ca) }
		if slices.ContainsFunc(bundle, replaces) && leaf.CheckSignatureFrom(ca) == nil {
			return true
		}
	}
	return false
}

// OpenNewest is like OpenAuthority, but loads the CA's successor if there is one and the client that requests a
// certificate trusts it. The callback reports whether that client trusts the CA with a given fingerprint. A certificate
// from the new CA therefore proves that its holder trusts the new CA.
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
