package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Traffic is the certificate authority for connections between Envoys of different clusters. It is separate from the
// authorities of replicas and proxies: replicas do not accept its certificates, and Envoys accept no others for traffic
// between clusters.
//
// Its key is derived from a secret that all replicas of a group share. So there is nothing to create, store or copy,
// and each replica can issue certificates that the proxies of all others accept.
type Traffic struct {
	cert  *x509.Certificate
	key   *ecdsa.PrivateKey
	root  []byte // PEM of the roots to trust, beginning with that of this authority
	chain []byte // PEM of the intermediate authority; empty = the root issues the certificates
}

// NewTraffic derives the authority from a secret.
func NewTraffic(secret []byte) (*Traffic, error) {
	key, err := deriveKey(secret)
	if err != nil {
		return nil, fmt.Errorf("deriving the authority for traffic between clusters: %w", err)
	}
	c := &x509.Certificate{
		SerialNumber: big.NewInt(1),
		Subject:      pkix.Name{CommonName: "Fleetgate traffic", Organization: []string{"Fleetgate"}},
		// The dates are fixed, because replicas share only the secret, which has no date.
		NotBefore: time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(2120, 1, 1, 0, 0, 0, 0, time.UTC),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	t := &Traffic{key: key}
	if t.cert, t.root, err = sign(c, c, &key.PublicKey, key); err != nil {
		return nil, fmt.Errorf("creating the authority for traffic between clusters: %w", err)
	}
	return t, nil
}

// deriveKey derives a private key from a secret. It retries, because one in four billion 32-byte numbers is not a valid
// key.
func deriveKey(secret []byte) (*ecdsa.PrivateKey, error) {
	for try := 0; ; try++ {
		raw, err := hkdf.Key(sha256.New, secret, nil, fmt.Sprintf("fleetgate traffic %d", try), 32)
		if err != nil {
			return nil, err
		}
		if key, err := ecdsa.ParseRawPrivateKey(elliptic.P256(), raw); err == nil {
			return key, nil
		}
	}
}

func sign(c, parent *x509.Certificate, public *ecdsa.PublicKey, key *ecdsa.PrivateKey) (*x509.Certificate, []byte,
	error) {
	raw, err := x509.CreateCertificate(rand.Reader, c, parent, public, key)
	if err != nil {
		return nil, nil, err
	}
	made, err := x509.ParseCertificate(raw)
	return made, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}), err
}

// delegationLife is how long the authority of a cluster is valid. Its edge replicas get a new one whenever they connect
// to the group.
const delegationLife = 365 * 24 * time.Hour

// Delegate returns an authority for one cluster, with its key, in PEM. The certificates that it issues are valid only
// if their SPIFFE IDs are in the given trust domain.
func (t *Traffic) Delegate(domain string) ([]byte, error) {
	c, err := template("Fleetgate traffic of "+domain, delegationLife)
	if err != nil {
		return nil, fmt.Errorf("delegating traffic of %s: %w", domain, err)
	}
	c.IsCA, c.BasicConstraintsValid, c.MaxPathLenZero, c.KeyUsage = true, true, true, x509.KeyUsageCertSign
	c.PermittedDNSDomainsCritical, c.PermittedURIDomains = true, []string{domain}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("delegating traffic of %s: %w", domain, err)
	}
	_, cert, err := sign(c, t.cert, &key.PublicKey, t.key)
	if err != nil {
		return nil, fmt.Errorf("delegating traffic of %s: %w", domain, err)
	}
	private, err := encodeKey(key)
	return slices.Concat(private, cert, t.root), err
}

// OpenTraffic decodes an authority that Delegate returned.
func OpenTraffic(delegated []byte) (*Traffic, error) {
	private, rest := pem.Decode(delegated)
	cert, root := pem.Decode(rest)
	if private == nil || cert == nil {
		return nil, errNoPEM
	}
	key, err := x509.ParsePKCS8PrivateKey(private.Bytes)
	own, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, errors.Join(ErrInvalidCertificate, err)
	}
	parsed, err := x509.ParseCertificate(cert.Bytes)
	return &Traffic{cert: parsed, key: own, root: root, chain: pem.EncodeToMemory(cert)}, err
}

// Trusting returns the same authority, whose proxies also accept the certificates of another.
func (t *Traffic) Trusting(other *Traffic) *Traffic {
	both := *t
	both.root = slices.Concat(t.root, other.root)
	return &both
}

// ID returns an identifier of the roots, which is the same on all replicas of a group.
func (t *Traffic) ID() string {
	roots, _ := ParseCertificates(t.root)
	ids := make([]string, len(roots))
	for i, root := range roots {
		sum := sha256.Sum256(root.RawSubjectPublicKeyInfo)
		ids[i] = hex.EncodeToString(sum[:8])
	}
	return strings.Join(ids, "+")
}

func encodeKey(key *ecdsa.PrivateKey) ([]byte, error) {
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}), err
}

// Root returns the root certificates to trust, in PEM.
func (t *Traffic) Root() []byte { return t.root }

// Issue returns a new certificate with its chain, and its key, both in PEM. The certificate carries the SPIFFE ID id,
// and is valid for clients and servers.
func (t *Traffic) Issue(id string, until time.Time) (chain, key []byte, err error) {
	who, err := url.Parse(id)
	if err != nil {
		return nil, nil, fmt.Errorf("issuing a certificate for traffic between clusters: %w", err)
	}
	c, err := template("", 0)
	if err != nil {
		return nil, nil, fmt.Errorf("issuing a certificate for %s: %w", id, err)
	}
	c.Subject = pkix.Name{Organization: []string{"Fleetgate"}}
	c.NotAfter, c.URIs, c.KeyUsage = until, []*url.URL{who}, x509.KeyUsageDigitalSignature
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth}
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, fmt.Errorf("issuing a certificate for %s: %w", id, err)
	}
	_, leaf, err := sign(c, t.cert, &private.PublicKey, t.key)
	if err != nil {
		return nil, nil, fmt.Errorf("issuing a certificate for %s: %w", id, err)
	}
	key, err = encodeKey(private)
	return append(leaf, t.chain...), key, err
}
