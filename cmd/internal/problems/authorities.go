// SPDX-License-Identifier: Apache-2.0

package problems

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file checks certificate chains and CA bundles. Signatures are verified once, regardless of validity periods. The
// result is a list of authorities, which is cheap to keep and to check against any time.

// An authority is a CA that handshakes depend on. It is valid while one of its certificates is.
type authority struct {
	name    string
	isRoot  bool
	periods []period
}

type period struct{ from, until time.Time }

func authorityOf(certificates []*x509.Certificate) authority {
	a := authority{name: shortName(certificates[0].Subject), isRoot: slices.ContainsFunc(certificates, isRoot)}
	for _, c := range certificates {
		a.periods = append(a.periods, period{c.NotBefore, c.NotAfter})
	}
	return a
}

// end returns when the last certificate of the authority expires.
func (a authority) end() time.Time {
	return slices.MaxFunc(a.periods, func(a, b period) int { return a.until.Compare(b.until) }).until
}

// judge returns the reason and the description of the first authority that is not valid at a time, or two empty
// strings.
func judge(all []authority, now time.Time) (reason, what string) {
	for _, a := range all {
		if slices.ContainsFunc(a.periods, func(p period) bool { return !now.Before(p.from) && !now.After(p.until) }) {
			continue
		}
		if i := slices.IndexFunc(a.periods, func(p period) bool { return now.Before(p.from) }); i >= 0 {
			return "CANotYetValid", fmt.Sprintf("the CA %q is valid only from %s", a.name, formatTime(a.periods[i].from))
		}
		return "CAExpired", fmt.Sprintf("the CA %q expired at %s", a.name, formatTime(a.end()))
	}
	return "", ""
}

// changesOf returns the times at which the result of judge may change.
func changesOf(all []authority) (out []time.Time) {
	for _, a := range all {
		for _, p := range a.periods {
			out = append(out, p.from, p.until)
		}
	}
	return out
}

// authoritiesOfChain follows a chain from its leaf towards a root. unsent holds the CAs that are in the same Secret,
// but are not sent to peers. lacks is the name of a missing intermediate, or "".
//
// The roots that peers trust are unknown, so a chain may end anywhere. An intermediate counts as missing only if the
// Secret has it elsewhere, or if it is the leaf's issuer and expectsIssuer returns true.
func authoritiesOfChain(chain, unsent []*x509.Certificate) (path []authority, lacks string) {
	for c := chain[0]; !isRoot(c) && len(path) < len(chain); {
		sent, known := issuersOf(c, chain[1:]), issuersOf(c, unsent)
		if roots := slices.DeleteFunc(slices.Concat(sent, known), isIntermediate); len(roots) > 0 {
			return append(path, authorityOf(append(roots, sent...))), ""
		}
		if len(sent) == 0 {
			if len(known) > 0 || len(path) == 0 && expectsIssuer(chain) {
				lacks = shortName(c.Issuer)
			}
			break
		}
		path, c = append(path, authorityOf(sent)), sent[0]
	}
	return path, lacks
}

// expectsIssuer reports whether the leaf says where to download its issuer, as those of public CAs do, or is followed
// by a CA that was meant to be its issuer.
func expectsIssuer(chain []*x509.Certificate) bool {
	return len(chain[0].IssuingCertificateURL) > 0 ||
		slices.ContainsFunc(chain[1:], func(c *x509.Certificate) bool { return c.IsCA })
}

// issuersOf returns the candidates that x509 accepts as the issuer of a certificate, whatever their dates are.
func issuersOf(c *x509.Certificate, candidates []*x509.Certificate) (out []*x509.Certificate) {
	anyTime := time.Unix(0, 0)
	timeless := func(c x509.Certificate) *x509.Certificate {
		c.NotBefore, c.NotAfter = anyTime, anyTime
		c.UnhandledCriticalExtensions = nil // A peer may know them.
		return &c
	}
	for _, candidate := range candidates {
		if !bytes.Equal(candidate.RawSubject, c.RawIssuer) {
			continue
		}
		options := x509.VerifyOptions{Roots: x509.NewCertPool(), CurrentTime: anyTime,
			KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny}}
		options.Roots.AddCert(timeless(*candidate))
		if _, err := timeless(*c).Verify(options); err == nil {
			out = append(out, candidate)
		}
	}
	return out
}

// authoritiesOfBundle returns the authorities of some CAs from a trusted bundle. An invalid CA is harmless while
// another CA of the same name is valid, which is normal during a rotation. But among certificates with the same name
// and key, Envoy uses only the first, regardless of their dates.
func authoritiesOfBundle(some, bundle []*x509.Certificate, forEnvoy bool) (out []authority) {
	listed := map[string]bool{} // the names whose authority has all their certificates
	for _, c := range some {
		var namesakes, twins []*x509.Certificate
		for _, other := range bundle {
			if !bytes.Equal(other.RawSubject, c.RawSubject) {
				continue
			}
			namesakes = append(namesakes, other)
			if bytes.Equal(other.RawSubjectPublicKeyInfo, c.RawSubjectPublicKeyInfo) {
				twins = append(twins, other)
			}
		}
		if forEnvoy && slices.ContainsFunc(twins, func(twin *x509.Certificate) bool { return !twin.Equal(c) }) {
			out = append(out, authorityOf(twins[:1]))
		} else if !listed[string(c.RawSubject)] {
			listed[string(c.RawSubject)] = true
			out = append(out, authorityOf(namesakes))
		}
	}
	return out
}

func isRoot(c *x509.Certificate) bool         { return bytes.Equal(c.RawSubject, c.RawIssuer) }
func isIntermediate(c *x509.Certificate) bool { return !isRoot(c) }

const maxNameLen = 253 // maximum length of a DNS name

func shortName(n pkix.Name) string {
	name := cmp.Or(n.CommonName, n.String())
	return strings.ToValidUTF8(name[:min(len(name), maxNameLen)], "")
}
