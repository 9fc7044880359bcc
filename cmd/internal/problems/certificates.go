package problems

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"slices"
	"strings"
	"time"

	tlsv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/transport_sockets/tls/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Certificate holds the public facts of the first certificate in a Secret. It is kept so that time can pass without the
// certificate being parsed again.
type Certificate struct {
	Secret      record.Key
	Names       []string
	Issuer      string
	From, Until time.Time
	// Intermediate means that Until is the end of its issuer's certificate, which follows it in the Secret.
	Intermediate bool
}

// String describes a certificate by its first names and its end.
func (c Certificate) String() string {
	return fmt.Sprintf("for %q until %s", c.Names[:min(len(c.Names), 5)], clock(c.Until))
}

// Due returns the time from which a certificate expires soon: when both two weeks and a fifth of its lifetime are no
// longer left. cert-manager renews with a third left, so its certificates get there only if that fails.
func (c Certificate) Due() time.Time {
	return c.Until.Add(-min(14*24*time.Hour, c.Until.Sub(c.From)/5))
}

// At returns the finding about a certificate that is not valid at a time or that expires soon, or nil.
func (c Certificate) At(now time.Time) *api.Finding {
	secret, what := refOf(c.Secret, "Secret"), "its certificate"
	if c.Intermediate {
		what = "the intermediate certificate in its chain"
	}
	switch {
	case now.After(c.Until):
		return failure(secret, "CertificateExpired", what+" expired at "+clock(c.Until)+
			", so clients refuse it: renew it")
	case now.Before(c.From):
		return failure(secret, "CertificateNotYetValid", "its certificate is valid only from "+clock(c.From)+
			", so clients refuse it: check the clock of its issuer")
	case now.After(c.Due()):
		return &api.Finding{Severity: api.SeverityWarning, Subject: secret, Reason: "CertificateExpiresSoon",
			Message: what + " expires at " + clock(c.Until) + ": renew it"}
	}
	return nil
}

func clock(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// Reader returns the certificate in a Secret, and false if it has none.
type Reader func(secret record.Key) (Certificate, bool)

// Served returns a Reader of the Secrets that are served. open decrypts them.
func Served(state *assemble.State, open func(sealed, additional []byte) ([]byte, error)) Reader {
	return func(k record.Key) (Certificate, bool) {
		served, _ := state.InEffect("", k)
		sealed, ok := served.Value.(*record.Secret)
		if !ok {
			return Certificate{}, false
		}
		return Unseal(k, sealed, open)
	}
}

// Unseal returns the certificate in the record of a Secret, and false if it has none. open decrypts it.
func Unseal(k record.Key, s *record.Secret, open func(sealed, additional []byte) ([]byte, error)) (Certificate, bool) {
	if len(s.Sealed) == 0 {
		return Certificate{}, false
	}
	plain, err := open(s.Sealed, translate.SecretContext(k))
	if err != nil {
		return Certificate{}, false
	}
	c, ok := Parse(plain)
	c.Secret = k
	return c, ok
}

// Parse returns the certificate in the decrypted content of a Secret's record, without the field Secret.
func Parse(plain []byte) (Certificate, bool) {
	var secret tlsv3.Secret
	if proto.Unmarshal(plain, &secret) != nil {
		return Certificate{}, false
	}
	var chain []*x509.Certificate
	text := secret.GetTlsCertificate().GetCertificateChain().GetInlineBytes()
	for block, rest := pem.Decode(text); block != nil && len(chain) < maxChain; block, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(block.Bytes); err == nil {
			chain = append(chain, c)
		}
	}
	if len(chain) == 0 {
		return Certificate{}, false
	}
	const longest = 253 // of a DNS name
	leaf := chain[0]
	issuer := cmp.Or(leaf.Issuer.CommonName, leaf.Issuer.String())
	out := Certificate{Names: slices.DeleteFunc(leaf.DNSNames, func(name string) bool { return len(name) > longest }),
		Issuer: strings.ToValidUTF8(issuer[:min(len(issuer), longest)], ""), From: leaf.NotBefore, Until: leaf.NotAfter}
	if end := endOfIssuer(chain); !end.IsZero() && end.Before(out.Until) {
		out.Until, out.Intermediate = end, true
	}
	return out, true
}

// maxChain bounds the certificates of a Secret that are read.
const maxChain = 16

// endOfIssuer returns when the last intermediate certificate of a chain ends that may have issued its first, zero =
// there is none. Roots and the certificates above the issuer do not count, since clients may have their own instead.
func endOfIssuer(chain []*x509.Certificate) (end time.Time) {
	for _, c := range chain[1:] {
		if bytes.Equal(c.RawSubject, chain[0].RawIssuer) && !bytes.Equal(c.RawSubject, c.RawIssuer) &&
			c.NotAfter.After(end) {
			end = c.NotAfter
		}
	}
	return end
}
