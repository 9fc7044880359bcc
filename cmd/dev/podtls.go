// SPDX-License-Identifier: Apache-2.0

package dev

import (
	"bufio"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"sync"
)

// optionalTLS lets a simulated pod accept connections with and without TLS. Like an endpoint picker, the pod has a
// self-signed certificate.
type optionalTLS struct{ net.Listener }

// tlsHandshake is the first byte that a client of TLS sends.
const tlsHandshake = 22

var podCertificate = sync.OnceValues(func() (*tls.Certificate, error) {
	public, key, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
})

var podTLS = &tls.Config{NextProtos: []string{"h2", "http/1.1"},
	GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return podCertificate() }}

func (l optionalTLS) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return sniffedConn{conn, sync.OnceValue(func() net.Conn {
		buffered := bufferedConn{conn, bufio.NewReader(conn)}
		if first, err := buffered.reader.Peek(1); err == nil && first[0] == tlsHandshake {
			return tls.Server(buffered, podTLS)
		}
		return buffered
	})}, nil
}

// sniffedConn decides about TLS when it is first used, so that a silent client does not block the listener.
type sniffedConn struct {
	net.Conn
	decided func() net.Conn
}

func (c sniffedConn) Read(b []byte) (int, error)  { return c.decided().Read(b) }
func (c sniffedConn) Write(b []byte) (int, error) { return c.decided().Write(b) }

type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c bufferedConn) Read(b []byte) (int, error) { return c.reader.Read(b) }
