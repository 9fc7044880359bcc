package replica

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// TestUnauthenticatedConnectionsAreLimited: anyone who reaches the certificate port and the admin port can stay silent,
// send too much, or use an old version of TLS.
func TestUnauthenticatedConnectionsAreLimited(t *testing.T) {
	certs, err := pki.NewAuthorities(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	if err := certs.IssueReplica(dir, "a"); err != nil {
		t.Fatal(err)
	}
	source, err := pki.Load(dir+"/xds.crt", dir+"/xds.key", certs.Proxies.CertFile(), x509.ExtKeyUsageServerAuth)
	if err != nil {
		t.Fatal(err)
	}
	ca, err := os.ReadFile(certs.Proxies.CertFile())
	if err != nil {
		t.Fatal(err)
	}
	trust := &tls.Config{ServerName: pki.ServerName, RootCAs: x509.NewCertPool()}
	trust.RootCAs.AppendCertsFromPEM(ca)
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, "hello") })
	listen := func() net.Listener {
		lis, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		return lis
	}
	forCertificates, forAdmin := listen(), listen()
	server := certificateServer(hello)
	go func() {
		_ = server.Serve(tls.NewListener(forCertificates, enroll.TLS(source.ServerConfig("http/1.1"))))
	}()
	t.Cleanup(func() { _ = server.Close() })
	port, stop, err := (&replica{log: slog.New(slog.DiscardHandler)}).serveAdmin(forAdmin)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	port.Open([]admin.Endpoint{{Route: "GET /", Handler: admin.Raw("text/plain", hello)}}, nil)
	encrypted := func() (net.Conn, error) { return tls.Dial("tcp", forCertificates.Addr().String(), trust) }
	plain := func() (net.Conn, error) { return net.Dial("tcp", forAdmin.Addr().String()) }

	old := trust.Clone()
	old.MaxVersion = tls.VersionTLS12
	if c, err := tls.Dial("tcp", forCertificates.Addr().String(), old); err == nil {
		t.Errorf("TLS 1.2 is accepted: %v", c.Close())
	}
	for _, c := range []struct {
		name string
		dial func() (net.Conn, error)
		say  string
		want string
	}{
		{"an honest request for a certificate", encrypted, "GET / HTTP/1.1\r\nHost: localhost\r\n\r\n", "HTTP/1.1 200"},
		{"a header without end at the certificate port", encrypted, "GET / HTTP/1.1\r\nHost: localhost\r\nX: " +
			strings.Repeat("x", 40<<10), "HTTP/1.1 431"},
		{"a request for a certificate that never ends", encrypted, "GET / HTTP/1.1\r\nHost:", ""},
		{"no handshake", func() (net.Conn, error) { return net.Dial("tcp", forCertificates.Addr().String()) }, "", ""},
		{"an honest request for a view", plain, "GET / HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n",
			"HTTP/1.1 200"},
		{"a header without end at the admin port", plain, "GET / HTTP/1.1\r\nHost: localhost\r\nX: " +
			strings.Repeat("x", 80<<10), "HTTP/1.1 431"},
		{"a request to the admin port that never ends", plain, "GET / HTTP/1.1\r\nHost:", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			conn, err := c.dial()
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = conn.Close() }()
			_, _ = io.WriteString(conn, c.say) // the server may close before it has read everything
			_ = conn.SetReadDeadline(time.Now().Add(time.Minute))
			answer, err := io.ReadAll(conn)
			if errors.Is(err, os.ErrDeadlineExceeded) || !strings.HasPrefix(string(answer), c.want) || c.want == "" &&
				strings.Contains(string(answer), " 200 ") {
				t.Errorf("answered %.100q, %v; want %q and the end of the connection", answer, err, c.want)
			}
		})
	}
}

// TestOldestConnectionMakesRoom: a client that opens thousands of connections must not lock out others.
func TestOldestConnectionMakesRoom(t *testing.T) {
	server := &http.Server{}
	limitConnections(server)
	first, theirs := net.Pipe()
	server.ConnState(first, http.StateNew)
	for range 10_000 {
		one, _ := net.Pipe()
		server.ConnState(one, http.StateNew)
		server.ConnState(one, http.StateClosed)
	}
	if err := theirs.SetReadDeadline(time.Now()); err != nil {
		t.Fatal(err)
	}
	if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("closed although all others were gone: %v", err)
	}
	for range 10_000 {
		one, _ := net.Pipe()
		server.ConnState(one, http.StateNew)
	}
	if _, err := theirs.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the oldest of 10,000 connections is still open: %v", err)
	}
}
