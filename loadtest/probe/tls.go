// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// TLS opens HTTPS connections to one address. Unlike an http.Client, it never replaces a closed connection, so the
// caller notices every close.
type TLS struct {
	Address string // HOST:PORT
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	Roots   *x509.CertPool
}

// Conn is an HTTP/1.1 connection for one hostname, over which one request at a time is sent.
type Conn struct {
	host   string
	conn   *tls.Conn
	reader *bufio.Reader
}

// Response is the response to a request on a Conn.
type Response struct {
	Serial  string // the serial number of the server's certificate, in decimal
	Code    int
	Headers http.Header
	Body    []byte
	Closing bool // the server accepts no further request on the connection
}

// connTimeout is how long a handshake or a request may take.
const connTimeout = time.Minute

// Open connects and performs a full TLS handshake for a hostname. If the certificate is not valid for the hostname, the
// error wraps a *tls.CertificateVerificationError.
func (t TLS) Open(ctx context.Context, host string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, connTimeout)
	defer cancel()
	raw, err := t.Dial(ctx, "tcp", t.Address)
	if err != nil {
		return nil, err
	}
	// The default curves add a post-quantum key to each handshake, which would take CPU time from the system under
	// test.
	conn := tls.Client(raw, &tls.Config{ServerName: host, RootCAs: t.Roots,
		CurvePreferences: []tls.CurveID{tls.X25519}})
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, fmt.Errorf("handshake: %w", err)
	}
	return &Conn{host: host, conn: conn, reader: bufio.NewReader(conn)}, nil
}

// Get sends one request on a new connection.
func (t TLS) Get(ctx context.Context, host string) (Response, error) {
	c, err := t.Open(ctx, host)
	if err != nil {
		return Response{}, err
	}
	defer c.Close()
	return c.Get(ctx)
}

// Get requests the path /. If ctx is cancelled meanwhile, the connection is closed.
func (c *Conn) Get(ctx context.Context) (Response, error) {
	ctx, cancel := context.WithTimeout(ctx, connTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, c.Close)()
	if _, err := fmt.Fprintf(c.conn, "GET / HTTP/1.1\r\nHost: %s\r\n\r\n", c.host); err != nil {
		return Response{}, err
	}
	r, err := http.ReadResponse(c.reader, nil)
	if err != nil {
		return Response{}, err
	}
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	return Response{Serial: c.conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), Code: r.StatusCode,
		Headers: r.Header, Body: body, Closing: r.Close}, err
}

// Close closes the connection.
func (c *Conn) Close() { _ = c.conn.Close() }
