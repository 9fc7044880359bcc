// SPDX-License-Identifier: Apache-2.0

package problems

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// chainOn returns a leaf with a URL for its issuer, its intermediate and its root.
func chainOn(t testing.TB, curve elliptic.Curve) (out [3]string) {
	var parent *x509.Certificate
	var parentKey *ecdsa.PrivateKey
	for i := 2; i >= 0; i-- {
		key, _ := ecdsa.GenerateKey(curve, rand.Reader)
		c := &x509.Certificate{Subject: pkix.Name{CommonName: fmt.Sprint(i)}, IsCA: i > 0, BasicConstraintsValid: true,
			NotAfter: time.Now().AddDate(100, 0, 0), IssuingCertificateURL: []string{"http://ca.example"}}
		if parent == nil {
			parent, parentKey = c, key
		}
		der, err := x509.CreateCertificate(rand.Reader, c, parent, key.Public(), parentKey)
		if err != nil {
			t.Fatal(err)
		}
		out[i] = string(pemfile.File{Certificates: []*x509.Certificate{{Raw: der}}}.Bundle())
		parent, parentKey = c, key
	}
	return out
}

func TestAMissingIntermediateIsOnlyAWarning(t *testing.T) {
	c := chainOn(t, elliptic.P256())
	for name, row := range map[string]struct {
		chain, unsent string
		lacks         bool
	}{
		"whole":                 {chain: c[0] + c[1]},
		"an early label":        {chain: c[0] + strings.ReplaceAll(c[1], "CERTIFICATE", "X509 CERTIFICATE")},
		"self-signed":           {chain: c[2]},
		"the root is in ca.crt": {chain: c[1], unsent: c[2]},
		"only the leaf":         {chain: c[0], lacks: true},
		"the leaf and the root": {chain: c[0] + c[2], lacks: true},
	} {
		got, _ := ReadCertificate(record.Key{}, []byte(row.chain), []byte(row.unsent))
		l := Listener{Certificates: []Certificate{got}}
		found := l.Findings("", time.Now())
		if row.lacks != (len(found) > 0) || l.FirstCertificateError("", time.Now()) != nil {
			t.Errorf("%s: got %v", name, found)
		}
	}
}

// BenchmarkReadCertificate measures the first reading of a chain, and each later one.
func BenchmarkReadCertificate(b *testing.B) {
	for _, curve := range []elliptic.Curve{elliptic.P256(), elliptic.P384()} {
		c := chainOn(b, curve)
		for _, when := range []string{"first", "later"} {
			b.Run(curve.Params().Name+"/"+when, func(b *testing.B) {
				for b.Loop() {
					if when == "first" {
						clear(verified.byHash)
					}
					ReadCertificate(record.Key{}, []byte(c[0]+c[1]), nil)
				}
			})
		}
	}
}

// TestTheCostOfBundlesFollowsTheirSize includes bundles whose CAs all have the same name.
func TestTheCostOfBundlesFollowsTheirSize(t *testing.T) {
	root := chainOn(t, elliptic.P256())[2]
	copies := record.MaxJudgedCAs / len(root)
	periods := 0
	for _, b := range bundlesOf(slices.Repeat([]record.Trust{{PEM: []byte(strings.Repeat(root, copies))}}, 16), true) {
		periods += len(changesOf(b.authorities)) / 2
	}
	if periods != copies {
		t.Errorf("16 bundles of %d CAs keep %d periods", copies, periods)
	}
}
