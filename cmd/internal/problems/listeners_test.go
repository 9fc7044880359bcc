package problems

import (
	"testing"
	"time"
)

func TestAHostIsJudgedByItsOwnCertificate(t *testing.T) {
	now := time.Now()
	l := Listener{Certificates: []Certificate{{Names: []string{"a.example"}, From: now, Until: now.Add(time.Hour)},
		{Names: []string{"b.example"}, Until: now.Add(-time.Hour)}}}
	for host, want := range map[string]string{"a.example": "", "b.example": "CertificateExpired",
		"": "CertificateExpired"} {
		got := ""
		if f := l.FirstCertificateError(host, now); f != nil {
			got = f.Reason
		}
		if got != want {
			t.Errorf("%q: got %q, want %q", host, got, want)
		}
	}
}
