// Package pki loads the certificates of a replica. Its errors say what is wrong with them. Replaced files take effect
// at the next handshake, so renewing a certificate breaks no connection.
//
// It also contains the small certificate authority that `fleetgate dev` creates for itself. Peers and proxies have
// separate authorities, which never mix: the holder of a proxy's certificate must not be able to speak Raft, so every
// Source has its own trusted authorities.
package pki

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// ErrInvalidCertificate is wrapped by every error of Load that is about the content of the files, not about reading
// them.
var ErrInvalidCertificate = errors.New("invalid certificate")

// Source is a certificate, its key and the authorities that it trusts, read from files and read again when the files
// change. Its methods are safe for concurrent use.
type Source struct {
	certFile, keyFile, caFile string
	uses                      []x509.ExtKeyUsage

	loaded  atomic.Pointer[material]
	mu      sync.Mutex // one reload at a time
	problem atomic.Pointer[error]
	other   atomic.Pointer[Source] // the Source of another port: see CheckSeparateAuthorities
}

// material is the content of the three files, read together.
type material struct {
	stamp [3]stamp
	cert  tls.Certificate
	roots *x509.CertPool

	authorityExpiry time.Time
}

// stamp detects that a file was replaced, without reading it.
type stamp struct {
	modified time.Time
	size     int64
}

// Load loads a certificate (with its intermediates), its key and the authorities to trust, all PEM. It rejects a key
// that does not belong to the certificate, a certificate that its own authority does not verify, an expired one, and
// one that does not allow each of uses. The error names the file and the remedy.
func Load(certFile, keyFile, caFile string, uses ...x509.ExtKeyUsage) (*Source, error) {
	s := &Source{certFile: certFile, keyFile: keyFile, caFile: caFile, uses: uses}
	m, err := s.read()
	if err != nil {
		return nil, err
	}
	s.loaded.Store(m)
	return s, nil
}

// ServerConfig returns a configuration for mutual TLS 1.3: a client without a certificate from our authority fails the
// handshake. Every handshake checks whether the files have changed.
func (s *Source) ServerConfig(alpn ...string) *tls.Config {
	build := func() *tls.Config {
		m := s.current()
		return &tls.Config{
			MinVersion:   tls.VersionTLS13,
			Certificates: []tls.Certificate{m.cert},
			ClientAuth:   tls.RequireAndVerifyClientCert,
			ClientCAs:    m.roots,
			NextProtos:   alpn,
			// A resumed session would skip verification, even if the authorities have been replaced in the meantime.
			SessionTicketsDisabled: true,
		}
	}
	c := build()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return build(), nil }
	return c
}

// PublicServerConfig returns a configuration that presents our certificate and requests none from clients, which
// authenticate inside the connection.
func (s *Source) PublicServerConfig(alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion:     tls.VersionTLS13,
		NextProtos:     alpn,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &s.current().cert, nil },
	}
}

// ClientConfig returns the configuration for one dial. It verifies the server's certificate against our authorities and
// serverName, and presents our certificate. Create a new configuration for each dial, so that replaced authorities take
// effect. A replaced certificate takes effect at the next handshake in any case.
func (s *Source) ClientConfig(serverName string, alpn ...string) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13,
		ServerName: serverName,
		RootCAs:    s.current().roots,
		NextProtos: alpn,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return &s.current().cert, nil
		},
	}
}

// Leaf returns the certificate in use.
func (s *Source) Leaf() *x509.Certificate { return s.current().cert.Leaf }

// CheckSeparateAuthorities returns an error if the authority of one source verifies the certificate of the other:
// clients that are allowed at one port could then connect to the other port too. After a successful check, neither
// source picks up files that would mix the two.
func CheckSeparateAuthorities(a, b *Source) error {
	if err := a.checkSeparate(a.current(), b, b.current()); err != nil {
		return err
	}
	a.other.Store(b)
	b.other.Store(a)
	return nil
}

// checkSeparate does the work of CheckSeparateAuthorities for the given material of both sources.
func (s *Source) checkSeparate(mine *material, other *Source, theirs *material) error {
	for _, c := range []struct {
		caFile, certFile string
		roots            *x509.CertPool
		cert             tls.Certificate
	}{{s.caFile, other.certFile, mine.roots, theirs.cert}, {other.caFile, s.certFile, theirs.roots, mine.cert}} {
		if verify(c.cert, c.roots, x509.ExtKeyUsageAny) == nil {
			return fmt.Errorf("%w: authority %s has also signed %s, which is for another port: use one authority "+
				"for replicas and another one for proxies", ErrInvalidCertificate, c.caFile, c.certFile)
		}
	}
	return nil
}

// Problem returns why the files on disk are not in use, or nil if they are. While they are invalid, the last valid
// material stays in use.
func (s *Source) Problem() error {
	s.current()
	if p := s.problem.Load(); p != nil {
		return *p
	}
	return nil
}

// current returns the newest valid material. While the files are invalid, as in the middle of a renewal (a new key next
// to the old certificate), it returns the last valid material, and the next call reads the files again.
func (s *Source) current() *material {
	m := s.loaded.Load()
	if at, err := s.stamps(); err == nil && at == m.stamp {
		s.problem.Store(nil)
		return m
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	fresh, err := s.read()
	if err != nil {
		s.problem.Store(&err)
		return s.loaded.Load()
	}
	s.problem.Store(nil)
	s.loaded.Store(fresh)
	return fresh
}

func (s *Source) stamps() (at [3]stamp, err error) {
	for n, file := range []string{s.certFile, s.keyFile, s.caFile} {
		info, err := os.Stat(file)
		if err != nil {
			return at, err
		}
		at[n] = stamp{info.ModTime(), info.Size()}
	}
	return at, nil
}

func (s *Source) read() (*material, error) {
	at, err := s.stamps() // before the content, so that a change in between is detected next time
	if err != nil {
		return nil, fmt.Errorf("reading certificate files: %w: check that the path is right and that this user may "+
			"read it",
			err)
	}
	cert, err := s.readPair()
	if err != nil {
		return nil, err
	}
	roots, err := s.readRoots()
	if err != nil {
		return nil, err
	}
	if err := s.check(cert, roots); err != nil {
		return nil, err
	}
	m := &material{stamp: at, cert: cert, roots: roots, authorityExpiry: authorityExpiry(cert, roots)}
	if other := s.other.Load(); other != nil {
		return m, s.checkSeparate(m, other, other.loaded.Load())
	}
	return m, nil
}

func (s *Source) readPair() (tls.Certificate, error) {
	certPEM, err := os.ReadFile(s.certFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("certificate: %w", err)
	}
	keyPEM, err := os.ReadFile(s.keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("private key: %w", err)
	}
	cert, err := tls.X509KeyPair(pemfile.Read(certPEM).Bundle(), pemfile.Read(keyPEM).Tidied)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf(
			"%w: certificate %s with key %s: %v: use the PEM files that were issued together",
			ErrInvalidCertificate, s.certFile, s.keyFile, err)
	}
	if cert.Leaf == nil {
		if cert.Leaf, err = x509.ParseCertificate(cert.Certificate[0]); err != nil {
			return tls.Certificate{}, fmt.Errorf("%w: %s: %v: issue it again", ErrInvalidCertificate, s.certFile, err)
		}
	}
	return cert, nil
}

func (s *Source) readRoots() (*x509.CertPool, error) {
	raw, err := os.ReadFile(s.caFile)
	if err != nil {
		return nil, fmt.Errorf("certificate authority: %w", err)
	}
	pool, file := x509.NewCertPool(), pemfile.Read(raw)
	for i, block := range file.Blocks {
		if i == len(file.Certificates) || !bytes.Equal(block.Bytes, file.Certificates[i].Raw) {
			return nil, fmt.Errorf(
				"%w: %s holds a %s, which is not a certificate: leave only the authority's PEM certificates in it",
				ErrInvalidCertificate, s.caFile, block.Type)
		}
		pool.AddCert(file.Certificates[i])
	}
	if len(file.Certificates) == 0 {
		return nil, fmt.Errorf("%w: %s holds no PEM certificate: use the authority's certificate (it begins with "+
			"-----BEGIN CERTIFICATE-----)", ErrInvalidCertificate, s.caFile)
	}
	return pool, nil
}

// verify checks a certificate against authorities.
func verify(cert tls.Certificate, roots *x509.CertPool, use x509.ExtKeyUsage) error {
	_, err := chainsOf(cert, roots, use)
	return err
}

func chainsOf(cert tls.Certificate, roots *x509.CertPool, use x509.ExtKeyUsage) ([][]*x509.Certificate, error) {
	intermediates := x509.NewCertPool()
	for _, raw := range cert.Certificate[1:] {
		if c, err := x509.ParseCertificate(raw); err == nil {
			intermediates.AddCert(c)
		}
	}
	return cert.Leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates,
		KeyUsages: []x509.ExtKeyUsage{use}})
}

func (s *Source) check(cert tls.Certificate, roots *x509.CertPool) error {
	err := verify(cert, roots, x509.ExtKeyUsageAny)
	if err == nil {
		return s.checkUses(cert, roots)
	}
	var invalid x509.CertificateInvalidError
	if errors.As(err, &invalid) && invalid.Reason == x509.Expired {
		return fmt.Errorf("%w: %s is only valid from %s to %s: renew it, or correct this machine's clock",
			ErrInvalidCertificate,
			s.certFile,
			cert.Leaf.NotBefore.UTC().Format(time.RFC3339), cert.Leaf.NotAfter.UTC().Format(time.RFC3339))
	}
	return fmt.Errorf("%w: authority %s has not signed %s: %v: issue the certificate with this authority, or use "+
		"the one that issued it", ErrInvalidCertificate, s.caFile, s.certFile, err)
}

// useNames are the extended key usages, as the tools that issue certificates name them.
var useNames = map[x509.ExtKeyUsage]string{x509.ExtKeyUsageClientAuth: "clientAuth",
	x509.ExtKeyUsageServerAuth: "serverAuth"}

func (s *Source) checkUses(cert tls.Certificate, roots *x509.CertPool) error {
	for _, use := range s.uses {
		if err := verify(cert, roots, use); err != nil {
			return fmt.Errorf("%w: %s cannot be used as %s (%v): issue it with that extended key usage",
				ErrInvalidCertificate,
				s.certFile, useNames[use], err)
		}
	}
	return nil
}
