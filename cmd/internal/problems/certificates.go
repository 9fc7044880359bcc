package problems

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Certificate holds the public fields of the first certificate in a Secret. Callers keep it so that they can check the
// validity later without parsing the certificate again.
type Certificate struct {
	Secret      record.Key
	Names       []string
	Issuer      string
	From, Until time.Time
	// Intermediate is set if Until is the expiry of the intermediate certificate that issued the leaf, because that
	// certificate expires first.
	Intermediate bool
}

// String describes a certificate by its first five names and its expiry.
func (c Certificate) String() string {
	return fmt.Sprintf("for %q until %s", c.Names[:min(len(c.Names), 5)], formatTime(c.Until))
}

// Due returns the time from which a certificate counts as expiring soon: two weeks before expiry, or a fifth of its
// lifetime before expiry if that is shorter. cert-manager renews when a third remains, so its certificates reach this
// time only if renewal fails.
func (c Certificate) Due() time.Time {
	return c.Until.Add(-min(14*24*time.Hour, c.Until.Sub(c.From)/5))
}

// FindingAt returns a finding if the certificate is not valid at the given time or expires soon, and nil otherwise.
func (c Certificate) FindingAt(now time.Time) *api.Finding {
	secret, what := refOf(c.Secret, "Secret"), "its certificate"
	if c.Intermediate {
		what = "the intermediate certificate in its chain"
	}
	switch {
	case now.After(c.Until):
		return errorFinding(secret, "CertificateExpired", what+" expired at "+formatTime(c.Until)+
			", so clients refuse it: renew it")
	case now.Before(c.From):
		return errorFinding(secret, "CertificateNotYetValid", "its certificate is valid only from "+formatTime(c.From)+
			", so clients refuse it: check the clock of its issuer")
	case now.After(c.Due()):
		return &api.Finding{Severity: api.SeverityWarning, Subject: secret, Reason: "CertificateExpiresSoon",
			Message: what + " expires at " + formatTime(c.Until) + ": renew it"}
	}
	return nil
}

func formatTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// CertificateReader returns the certificate in a Secret, or false if the Secret has none.
type CertificateReader func(secret record.Key) (Certificate, bool)

// ServedCertificates returns a CertificateReader for the Secrets that are currently served. The function argument
// decrypts a Secret.
func ServedCertificates(state *assemble.State, decrypt func(sealed, additional []byte) ([]byte,
	error)) CertificateReader {
	return func(k record.Key) (Certificate, bool) {
		served, _ := state.InEffect("", k)
		sealed, ok := served.Value.(*record.Secret)
		if !ok {
			return Certificate{}, false
		}
		return UnsealCertificate(k, sealed, decrypt)
	}
}

// A CertificateCache decrypts and parses each version of a Secret once. It is not safe for concurrent use.
type CertificateCache struct {
	Decrypt func(sealed, additional []byte) ([]byte, error)

	known map[record.Key]cachedCertificate
}

type cachedCertificate struct {
	Certificate
	version string
}

// maxCachedCertificates is the size at which a CertificateCache starts anew, which drops the deleted Secrets.
const maxCachedCertificates = 50_000

// Reader is like ServedCertificates, but uses the cache.
func (c *CertificateCache) Reader(state *assemble.State) CertificateReader {
	return func(k record.Key) (Certificate, bool) {
		served, _ := state.InEffect("", k)
		sealed, ok := served.Value.(*record.Secret)
		if !ok {
			return Certificate{}, false
		}
		if known, ok := c.known[k]; ok && known.version == served.Hash {
			return known.Certificate, true
		}
		if c.known == nil || len(c.known) >= maxCachedCertificates {
			c.known = map[record.Key]cachedCertificate{}
		}
		out, ok := UnsealCertificate(k, sealed, c.Decrypt)
		if ok {
			c.known[k] = cachedCertificate{out, served.Hash}
		}
		return out, ok
	}
}

// UnsealCertificate decrypts a Secret's record with the given function, and returns its certificate, or false if there
// is none.
func UnsealCertificate(k record.Key, s *record.Secret,
	decrypt func(sealed, additional []byte) ([]byte, error)) (Certificate, bool) {
	if len(s.Sealed) == 0 {
		return Certificate{}, false
	}
	plain, err := decrypt(s.Sealed, translate.SecretContext(k))
	if err != nil {
		return Certificate{}, false
	}
	c, ok := ParseCertificate(plain)
	c.Secret = k
	return c, ok
}

// ParseCertificate returns the certificate in the decrypted content of a Secret's record. It leaves the Secret field
// unset.
func ParseCertificate(plain []byte) (Certificate, bool) {
	var secret tlsv3.Secret
	if proto.Unmarshal(plain, &secret) != nil {
		return Certificate{}, false
	}
	chain := pemfile.Read(secret.GetTlsCertificate().GetCertificateChain().GetInlineBytes()).Certificates
	if len(chain) == 0 {
		return Certificate{}, false
	}
	const maxNameLen = 253 // maximum length of a DNS name
	leaf := chain[0]
	issuer := cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String())
	out := Certificate{Names: slices.DeleteFunc(leaf.DNSNames, func(name string) bool { return len(name) > maxNameLen }),
		Issuer: strings.ToValidUTF8(issuer[:min(len(issuer), maxNameLen)], ""), From: leaf.NotBefore, Until: leaf.NotAfter}
	if end := issuerExpiry(chain); !end.IsZero() && end.Before(out.Until) {
		out.Until, out.Intermediate = end, true
	}
	return out, true
}

// issuerExpiry returns the latest expiry among the intermediate certificates that may have issued the leaf of a chain,
// or the zero time if there are none. Roots and certificates above the issuer do not count, because clients may use
// their own copies instead.
func issuerExpiry(chain []*x509.Certificate) (end time.Time) {
	for _, c := range chain[1:] {
		if bytes.Equal(c.RawSubject, chain[0].RawIssuer) && !bytes.Equal(c.RawSubject, c.RawIssuer) &&
			c.NotAfter.After(end) {
			end = c.NotAfter
		}
	}
	return end
}
