package pki

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/fleetgate/fleetgate/translate/pemfile"
)

// Expiry returns when the certificate expires, and the earliest expiry among the CAs in its chain.
func (s *Source) Expiry() (certificate, authority time.Time) {
	m := s.current()
	return m.cert.Leaf.NotAfter, m.authorityExpiry
}

// authorityExpiry returns the last time at which all CAs in at least one of the certificate's chains are valid. It
// returns zero if the certificate has no chain.
func authorityExpiry(cert tls.Certificate, roots *x509.CertPool) (last time.Time) {
	chains, _ := chainsOf(cert, roots, x509.ExtKeyUsageAny)
	for _, chain := range chains {
		first := chain[len(chain)-1].NotAfter
		for _, c := range chain[1:] {
			if c.NotAfter.Before(first) {
				first = c.NotAfter
			}
		}
		if first.After(last) {
			last = first
		}
	}
	return last
}

// FirstExpiry returns the expiry of the certificate that comes first in a PEM text, or zero if there is none. It skips
// other blocks, such as a key.
func FirstExpiry(text []byte) (expiry time.Time) {
	if all := pemfile.Read(text).Certificates; all != nil {
		return all[0].NotAfter
	}
	return expiry
}
