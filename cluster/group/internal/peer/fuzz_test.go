package peer

import (
	"bytes"
	"crypto/x509"
	"net/url"
	"testing"
)

// FuzzGreeting reads arbitrary bytes as a handshakeRequest on the peer port, which precedes all Raft messages. It is
// accepted only if it names this group, this disk and the replica that the certificate is for.
func FuzzGreeting(f *testing.F) {
	for _, g := range []any{handshakeRequest{Cluster: "g", From: "a-1", To: "b:1#2"},
		handshakeRequest{Cluster: "g/2", From: "b-1", To: "b:1#1"}, handshakeRequest{}, "reason", nil} {
		var b bytes.Buffer
		if err := writeFrame(&b, g); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes())
	}
	f.Add([]byte{0xff, 0xff})
	e := &Port{Self: Self{ID: "b-2", Address: "b:1#2", Cluster: func() string { return "g" }}}
	cert := &x509.Certificate{URIs: []*url.URL{{Scheme: "spiffe", Host: "fleetgate", Path: "/replica/a"}}}
	f.Fuzz(func(t *testing.T, data []byte) {
		var g handshakeRequest
		if err := readFrame(bytes.NewReader(data), &g); err != nil {
			return
		}
		if reason := e.rejectReason(g, cert); reason == "" && (g.Cluster != "g" || g.To != e.Address || g.From != "" &&
			PodOf(g.From) != "a") {
			t.Errorf("let through: %+v", g)
		}
	})
}
