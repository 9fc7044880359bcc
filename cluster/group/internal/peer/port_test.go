package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/cluster/pki"
)

// newSelf returns the replica a-1 of group g, with a certificate from an authority of its own.
func newSelf(t *testing.T) Self {
	t.Helper()
	dir := t.TempDir()
	a, err := pki.NewAuthority(dir, "peers")
	if err != nil {
		t.Fatal(err)
	}
	cert, key, err := a.Issue(dir, "a", []string{"127.0.0.1"}, []string{pki.ReplicaURI("a")}, true, true)
	if err != nil {
		t.Fatal(err)
	}
	certs, err := pki.Load(cert, key, a.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	return Self{ID: "a-1", Address: "a:17000#1", Cluster: func() string { return "g" }, Certs: certs, Network: TCP{},
		Log: slog.New(slog.DiscardHandler)}
}

// newPort returns a port that answers CallHello, and its host:port.
func newPort(t *testing.T) (*Port, string) {
	t.Helper()
	p, err := Listen(newSelf(t), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := NewCaller(p)
	c.Handle(CallHello, func(context.Context, string, []byte) ([]byte, error) { return nil, nil })
	t.Cleanup(func() { _ = p.Close(); c.Close() })
	return p, p.listener.Addr().String()
}

func TestHandshakeRejects(t *testing.T) {
	p, address := newPort(t)
	good := handshakeRequest{Cluster: p.Cluster(), From: p.ID, To: p.Address}
	for _, c := range []struct {
		name string
		edit func(*handshakeRequest)
		says string
	}{
		{"nothing wrong", func(*handshakeRequest) {}, ""},
		{"another group", func(g *handshakeRequest) { g.Cluster = "another" }, "belongs to group"},
		{"another incarnation", func(g *handshakeRequest) { g.To = HostPort(p.Address) + "#00000000" },
			"the disk was replaced"},
		{"certificate of another replica", func(g *handshakeRequest) { g.From = "fleetgate-7-00000000" },
			"the certificate is for"},
	} {
		t.Run(c.name, func(t *testing.T) {
			conn, err := p.dial(t.Context(), target{hostport: address, protocol: protocolRaft, timeout: RaftTimeout})
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			g, reason := good, ""
			c.edit(&g)
			if err := errors.Join(writeFrame(conn, g), readFrame(conn, &reason)); err != nil {
				t.Fatal(err)
			}
			if (reason == "") != (c.says == "") || !strings.Contains(reason, c.says) {
				t.Errorf("answered %q, want %q", reason, c.says)
			}
		})
	}
	t.Run("another authority", func(t *testing.T) {
		config := newSelf(t).Certs.ClientConfig("127.0.0.1", protocolRaft)
		config.InsecureSkipVerify = true
		conn, err := tls.Dial("tcp", address, config)
		if err == nil {
			defer conn.Close()
			var reason string
			err = errors.Join(writeFrame(conn, good), readFrame(conn, &reason))
		}
		if err == nil || !strings.Contains(err.Error(), "certificate") && !strings.Contains(err.Error(), "reset") {
			t.Errorf("got %v, want the TLS handshake to fail", err)
		}
	})
}
