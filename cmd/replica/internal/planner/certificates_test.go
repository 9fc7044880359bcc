// SPDX-License-Identifier: Apache-2.0

package planner

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestAPlanOfOnlyAClientCANotesItsDates(t *testing.T) {
	s := newSite(t, map[string]string{"east": fleet(t) + certificates(t) + fmt.Sprintf(ownGateway,
		"tls: {frontend: {default: {validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: one}]}}}},",
		"", "")})
	for from, want := range map[int]string{2000: "ClientCAExpired", 2200: "CANotYetValid"} {
		public, private, _ := ed25519.GenerateKey(nil)
		ca := &x509.Certificate{Subject: pkix.Name{CommonName: "staff"}, IsCA: true, BasicConstraintsValid: true,
			NotBefore: time.Date(from, 1, 1, 0, 0, 0, 0, time.UTC), NotAfter: time.Date(from+1, 1, 1, 0, 0, 0, 0, time.UTC)}
		der, err := x509.CreateCertificate(rand.Reader, ca, ca, public, private)
		if err != nil {
			t.Fatal(err)
		}
		text := s.plan(t, fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: one, namespace: shop}, "+
			"data: {ca.crt: %q}}", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})), "", "").Text()
		if !strings.Contains(text, want) {
			t.Errorf("the plan of a CA from %d lacks %q:\n%s", from, want, text)
		}
	}
}
