package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
)

// Lifetimes of the certificates that Fleetgate issues. Replicas reissue their own at every start, and once a day.
const (
	authorityLife = 10 * 365 * 24 * time.Hour
	leafLife      = 365 * 24 * time.Hour
)

// backdating is how long before their creation certificates become valid, to tolerate clock skew.
const backdating = time.Hour

// ReplicaURI returns the URI SAN of a replica's peer certificate. A certificate with such a URI is valid for that pod
// only; one without any is valid for every replica that holds it.
func ReplicaURI(pod string) string { return "spiffe://fleetgate/replica/" + pod }

// errNoPEM means that a file contains no PEM data, as can happen if the node lost power before the file was synced.
// NewAuthority then creates a new authority, because the old one is lost.
var errNoPEM = errors.New("not a PEM file")

// Authority is a certificate authority that is stored in two files.
type Authority struct {
	certFile, keyFile string
	cert              *x509.Certificate
	key               *ecdsa.PrivateKey
}

// OpenAuthority loads an authority from its two PEM files. If they hold several, it is that of the first key.
func OpenAuthority(certFile, keyFile string) (*Authority, error) {
	a := &Authority{certFile: certFile, keyFile: keyFile}
	if err := a.load(); err != nil {
		return nil, fmt.Errorf("certificate authority: %w", err)
	}
	return a, nil
}

// NewAuthority loads the authority called name from dir, or creates it there.
func NewAuthority(dir, name string) (*Authority, error) {
	a := &Authority{certFile: filepath.Join(dir, name+"-ca.crt"), keyFile: filepath.Join(dir, name+"-ca.key")}
	err := a.load()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, errNoPEM) {
		err = a.create(name)
	}
	if err != nil {
		return nil, fmt.Errorf("certificate authority %q in %s: %w", name, dir, err)
	}
	return a, nil
}

// CertFile returns the path of the authority's certificate, which others need to trust the authority.
func (a *Authority) CertFile() string { return a.certFile }

// Sign returns a PEM client certificate for a public key and an identity, valid between two times.
func (a *Authority) Sign(key any, who *url.URL, from, until time.Time) ([]byte, error) {
	t, err := template("", 0)
	if err != nil {
		return nil, fmt.Errorf("signing a certificate for %s: %w", who, err)
	}
	t.NotBefore, t.NotAfter, t.URIs = from, until, []*url.URL{who}
	t.Subject = pkix.Name{Organization: []string{"Fleetgate"}} // no common name: it could pass for a second identity
	t.KeyUsage, t.ExtKeyUsage = x509.KeyUsageDigitalSignature, []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	raw, err := x509.CreateCertificate(rand.Reader, t, a.cert, key, a.key)
	if err != nil {
		return nil, fmt.Errorf("signing a certificate for %s: %w", who, err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: raw}), nil
}

// Issue writes a new certificate and key for name into dir, and returns their paths. hosts are DNS names and IP
// addresses, uris are URI SANs; client and server select the extended key usages. Both files are replaced by rename,
// the key first.
func (a *Authority) Issue(dir, name string, hosts, uris []string, client, server bool) (certFile, keyFile string,
	err error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", "", fmt.Errorf("issuing certificate %q: %w", name, err)
	}
	template, err := leaf(name, hosts, uris, client, server)
	if err != nil {
		return "", "", fmt.Errorf("issuing certificate %q: %w", name, err)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return "", "", fmt.Errorf("issuing certificate %q: %w", name, err)
	}
	raw, err := x509.CreateCertificate(rand.Reader, template, a.cert, &key.PublicKey, a.key)
	if err != nil {
		return "", "", fmt.Errorf("issuing certificate %q: %w", name, err)
	}
	certFile, keyFile = filepath.Join(dir, name+".crt"), filepath.Join(dir, name+".key")
	if err := writePair(certFile, raw, keyFile, key); err != nil {
		return "", "", fmt.Errorf("issuing certificate %q: %w", name, err)
	}
	return certFile, keyFile, nil
}

func leaf(name string, hosts, uris []string, client, server bool) (*x509.Certificate, error) {
	c, err := template(name, leafLife)
	if err != nil {
		return nil, err
	}
	c.KeyUsage = x509.KeyUsageDigitalSignature
	if client {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	if server {
		c.ExtKeyUsage = append(c.ExtKeyUsage, x509.ExtKeyUsageServerAuth)
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			c.IPAddresses = append(c.IPAddresses, ip)
		} else {
			c.DNSNames = append(c.DNSNames, host)
		}
	}
	for _, raw := range uris {
		u, err := url.Parse(raw)
		if err != nil {
			return nil, fmt.Errorf("URI %q: %w", raw, err)
		}
		c.URIs = append(c.URIs, u)
	}
	return c, nil
}

func template(name string, life time.Duration) (*x509.Certificate, error) {
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return nil, err
	}
	now := time.Now()
	return &x509.Certificate{
		SerialNumber: serial,
		Subject:      pkix.Name{CommonName: name, Organization: []string{"Fleetgate"}},
		NotBefore:    now.Add(-backdating),
		NotAfter:     now.Add(life),
	}, nil
}

func (a *Authority) create(name string) error {
	if err := os.MkdirAll(filepath.Dir(a.certFile), 0o700); err != nil {
		return err
	}
	cert, key, err := newRoot(name, "")
	if err != nil {
		return err
	}
	a.cert, a.key = cert, key
	return writePair(a.certFile, cert.Raw, a.keyFile, key)
}

// newRoot generates an authority. replaces is the fingerprint of its predecessor, "" = there is none.
func newRoot(name, replaces string) (*x509.Certificate, *ecdsa.PrivateKey, error) {
	c, err := template("Fleetgate "+name, authorityLife)
	if err != nil {
		return nil, nil, err
	}
	c.Subject.SerialNumber = replaces
	c.IsCA, c.BasicConstraintsValid, c.KeyUsage = true, true, x509.KeyUsageCertSign|x509.KeyUsageCRLSign
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	cert, _, err := sign(c, c, &key.PublicKey, key)
	return cert, key, err
}

// load reads the authority of the first key in keyFile.
func (a *Authority) load() error {
	pairs, err := a.readPairs()
	if err == nil {
		a.cert, a.key = pairs[0].Certificate, pairs[0].key
	}
	return err
}

func (a *Authority) readPairs() ([]Pair, error) {
	certPEM, err := os.ReadFile(a.certFile)
	if err != nil {
		return nil, err
	}
	keyPEM, err := os.ReadFile(a.keyFile)
	if err != nil {
		return nil, err
	}
	pairs, err := ParsePairs(certPEM, keyPEM)
	if err != nil {
		return nil, fmt.Errorf("%s and %s: %w: delete both, and a new authority is created", a.certFile, a.keyFile, err)
	}
	return pairs, nil
}

func writePair(certFile string, cert []byte, keyFile string, key *ecdsa.PrivateKey) error {
	raw, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: raw}),
		0o600); err != nil {
		return err
	}
	return atomicfile.Write(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o644)
}
