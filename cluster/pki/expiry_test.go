package pki

import (
	"os"
	"testing"
	"time"
)

func TestExpiryOfCertificateAndAuthority(t *testing.T) {
	cert, key, ca := issue(t, t.TempDir(), "peers", "a")
	s, err := Load(cert, key, ca)
	if err != nil {
		t.Fatal(err)
	}
	own, authority := s.Expiry()
	if (time.Until(own)-leafLife).Abs() > 24*time.Hour || (time.Until(authority)-authorityLife).Abs() > 24*time.Hour {
		t.Errorf("the certificate expires at %v, and its authority at %v", own, authority)
	}
	var text []byte
	for _, file := range []string{key, cert, ca} {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, content...)
	}
	if got := FirstExpiry(text); !got.Equal(own) || !FirstExpiry(nil).IsZero() {
		t.Errorf("a key, the certificate and its authority expire at %v, want %v", got, own)
	}
}
