package problems

import (
	"bytes"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"slices"
	"sync"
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

	authorities []authority // from the leaf's issuer upwards
	lacks       string      // the name of an intermediate that the chain lacks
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

// Changes returns the times at which the result of FindingAt may change.
func (c Certificate) Changes() []time.Time {
	return append(changesOf(c.authorities), c.From, c.Due(), c.Until)
}

// FindingAt returns a finding if clients may refuse the certificate at the given time or soon, and nil otherwise.
func (c Certificate) FindingAt(now time.Time) *api.Finding { return c.findingAt(now, "clients") }

func (c Certificate) findingAt(now time.Time, peers string) *api.Finding {
	secret, what := refOf(c.Secret, "Secret"), "its certificate"
	if c.Intermediate {
		what = "the intermediate certificate in its chain"
	}
	// The faults of a chain are only warnings, because peers may have their own copies of its CAs.
	switch reason, invalidCA := judge(c.authorities, now); {
	case now.After(c.Until):
		return errorFinding(secret, "CertificateExpired", what+" expired at "+formatTime(c.Until)+
			", so "+peers+" refuse it: renew it")
	case now.Before(c.From):
		return errorFinding(secret, "CertificateNotYetValid", "its certificate is valid only from "+formatTime(c.From)+
			", so "+peers+" refuse it: check the clock of its issuer")
	case now.After(c.Due()):
		return warning(secret, "CertificateExpiresSoon", what+" expires at "+formatTime(c.Until)+": renew it")
	case c.lacks != "":
		return warning(secret, "IntermediateMissing", fmt.Sprintf("its chain lacks the issuer %q, so %s that do not "+
			"have it refuse the certificate: append that issuer to tls.crt, or put it into ca.crt if it is a root",
			c.lacks, peers))
	case reason != "":
		return warning(secret, reason, invalidCA+", so "+peers+" that have no other copy of it refuse the "+
			"certificate: replace that CA in the Secret")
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

// A CertificateCache decrypts each version of a Secret once. It is not safe for concurrent use.
type CertificateCache struct {
	Decrypt func(sealed, additional []byte) ([]byte, error)

	known map[record.Key]cachedCertificate
}

type cachedCertificate struct {
	Certificate
	version string
}

// maxCachedCertificates is the size at which a certificate cache is cleared, which evicts deleted Secrets.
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
	return ReadCertificate(k, ChainOf(plain), s.Issuers)
}

// ChainOf returns the PEM of the chain in the decrypted content of a Secret's record, or nil if it has none.
func ChainOf(plain []byte) []byte {
	var secret tlsv3.Secret
	if proto.Unmarshal(plain, &secret) != nil {
		return nil
	}
	return secret.GetTlsCertificate().GetCertificateChain().GetInlineBytes()
}

// verified holds the results of ReadCertificate by a hash of its input. A signature can cost a millisecond, and a
// single request to the admin API may read all certificates.
var verified struct {
	sync.Mutex
	byHash map[[2][sha256.Size]byte]Certificate
}

// ReadCertificate returns the certificate of a Secret from its chain and from record.Secret.Issuers, or false if there
// is none. It verifies each chain once. Callers must not modify the lists in the result.
func ReadCertificate(k record.Key, chain, issuers []byte) (Certificate, bool) {
	hash := [2][sha256.Size]byte{sha256.Sum256(chain), sha256.Sum256(issuers)}
	verified.Lock()
	out, known := verified.byHash[hash]
	verified.Unlock()
	if !known {
		// Envoy also sends certificates that have the legacy PEM label of OpenSSL.
		parsed := pemfile.Read(bytes.ReplaceAll(chain, []byte(" X509 CERTIFICATE-"), []byte(" CERTIFICATE-")))
		if parsed.Certificates == nil {
			return Certificate{}, false
		}
		out = certificateOf(parsed.Certificates, pemfile.Read(issuers).Certificates)
		verified.Lock()
		if verified.byHash == nil || len(verified.byHash) >= maxCachedCertificates {
			verified.byHash = map[[2][sha256.Size]byte]Certificate{}
		}
		verified.byHash[hash] = out
		verified.Unlock()
	}
	out.Secret = k
	return out, true
}

// maxChainLength limits how many certificates are checked in tls.crt, and in ca.crt, because each may be tried as the
// issuer of every other.
const maxChainLength = 16

func certificateOf(chain, unsent []*x509.Certificate) Certificate {
	chain, unsent = chain[:min(len(chain), maxChainLength)], unsent[:min(len(unsent), maxChainLength)]
	leaf := chain[0]
	out := Certificate{Issuer: shortName(leaf.Issuer), From: leaf.NotBefore, Until: leaf.NotAfter}
	out.authorities, out.lacks = authoritiesOfChain(chain, unsent)
	out.Names = slices.DeleteFunc(leaf.DNSNames, func(name string) bool { return len(name) > maxNameLen })
	// Of the CAs, only the intermediate that issued the leaf is sure to be used.
	if all := out.authorities; len(all) > 0 && !all[0].isRoot && all[0].end().Before(out.Until) {
		out.Until, out.Intermediate = all[0].end(), true
	}
	return out
}
