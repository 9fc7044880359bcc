// SPDX-License-Identifier: Apache-2.0

package probe

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
)

const (
	// requestTimeout includes the connection and the handshake.
	requestTimeout = 3 * time.Second
	maxHeaderBytes = 64 << 10
)

const requestsCall call.Call[[]Request, []Result] = "probe-applications"

// A Request probes the application of a hostname at one address.
type Request struct {
	Address    string // HOST:PORT
	Host, Path string
	TLS        bool `json:",omitempty"`
	// ProxyProtocol means that the Envoys close a connection that does not begin with a PROXY header.
	ProxyProtocol bool `json:",omitempty"`
}

// A Result is the HTTP status of a response, or one of the constants below. No other part of a response leaves the
// voter, because the owner of a Gateway can choose the address that is probed.
type Result int

// These results mean that there was no response.
const (
	NoConnection Result = iota
	NoHandshake
	NoResponse
	NoClientCertificate
)

// String completes the phrase "the probe gets".
func (r Result) String() string {
	switch r {
	case NoConnection:
		return "no connection"
	case NoHandshake:
		return "no TLS handshake with a valid certificate"
	case NoClientCertificate:
		return "a demand for a client certificate"
	case NoResponse:
		return "no response within " + requestTimeout.String()
	}
	return strconv.Itoa(int(r))
}

func (r Result) passes() bool { return r >= http.StatusOK && r < http.StatusBadRequest }

// isRefusal reports whether a policy has denied the probe. A denial says nothing about the application, and must not
// move clients to a Gateway that lacks the policy.
func (r Result) isRefusal() bool {
	return r == NoClientCertificate || r == http.StatusUnauthorized || r == http.StatusForbidden ||
		r == http.StatusTooManyRequests
}

// fails returns false for NoConnection, because the voter may be cut off.
func (r Result) fails() bool { return !r.passes() && !r.isRefusal() && r != NoConnection }

func (p Prober) requestAll(ctx context.Context, requests []Request) ([]Result, error) {
	if len(requests) > RequestsPerRound {
		return nil, errors.New("too many applications to probe")
	}
	return atOnce(p.Log, requests, func(r Request) Result { return p.request(ctx, r) }), ctx.Err()
}

// request sends a probe as a client would. In the voter's own cluster, kube-proxy bypasses the load balancer that would
// add a PROXY header, so a second attempt sends that header itself. It names no client, so Envoy uses the peer's
// address.
func (p Prober) request(ctx context.Context, r Request) Result {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	out := p.get(ctx, r, "")
	if r.ProxyProtocol && (out == NoHandshake || out == NoResponse) {
		return cmp.Or(p.get(ctx, r, "PROXY UNKNOWN\r\n"), out) // After the timeout, it gets NoConnection, which is 0.
	}
	return out
}

// get sends a preface and one GET on a connection of its own, before the deadline of ctx. It uses no proxy, follows no
// redirect, and reads no body.
func (p Prober) get(ctx context.Context, r Request, preface string) (out Result) {
	deadline, _ := ctx.Deadline()
	raw, err := p.dial(ctx, r.Address)
	if err != nil {
		return NoConnection
	}
	defer func() { _ = raw.Close() }() // The result is known.
	conn, err := raw, raw.SetDeadline(deadline)
	if err == nil && preface != "" {
		_, err = io.WriteString(raw, preface)
	}
	if r.TLS {
		config, wantsCertificate := clientTLS(r.Host), false
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			wantsCertificate = true
			return &tls.Certificate{}, nil
		}
		defer func() {
			if wantsCertificate && out < http.StatusOK && time.Now().Before(deadline) {
				out = NoClientCertificate
			}
		}()
		secure := tls.Client(raw, config)
		if secure.HandshakeContext(ctx) != nil {
			return NoHandshake
		}
		conn = secure
	}
	get := &http.Request{Host: r.Host, URL: &url.URL{Path: r.Path}, Close: true,
		Header: http.Header{"User-Agent": {"fleetgate-probe"}, "Accept": {"*/*"}}}
	if err != nil || get.Write(conn) != nil {
		return NoResponse
	}
	for in := bufio.NewReader(io.LimitReader(conn, maxHeaderBytes)); ; {
		response, err := http.ReadResponse(in, get) //nolint:bodyclose // That would read the body.
		if err != nil {
			return NoResponse
		}
		if response.StatusCode >= http.StatusOK {
			return Result(response.StatusCode)
		}
	}
}

// clientTLS checks the name and the dates of a certificate. The replicas do not know which CAs the clients trust.
func clientTLS(host string) *tls.Config {
	return &tls.Config{ServerName: host, InsecureSkipVerify: true,
		VerifyConnection: func(s tls.ConnectionState) error {
			leaf, now := s.PeerCertificates[0], time.Now()
			if now.Before(leaf.NotBefore) || now.After(leaf.NotAfter) {
				return errors.New("the certificate is not valid now")
			}
			return leaf.VerifyHostname(host)
		}}
}
