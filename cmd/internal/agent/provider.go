package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/traffic"
	"github.com/fleetgate/fleetgate/translate/address"
	"github.com/fleetgate/fleetgate/translate/login"
)

// Limits for requests to identity providers, whose URLs tenants choose.
const (
	providerTimeout     = 15 * time.Second
	providerBody        = 256 << 10
	providerRedirects   = 3
	providerConnections = 32 // connections of one policy to one host
)

// providers is the part of the agent that talks to identity providers.
type providers struct {
	log         *slog.Logger
	now         func() time.Time
	loopback    bool // providers may have loopback addresses
	credentials *Credentials
	keys        *fetchedByKey[keySet]
	renewals    *renewals
	absent      *traffic.AbsentClaims
}

// registerProviders adds remote keys and logins to what the agent serves.
func (a *Agent) registerProviders(c Config) {
	p := &providers{log: a.log, now: c.Now, loopback: c.Loopback, credentials: &a.Credentials,
		keys: newFetchedByKey[keySet](maxKeySets), absent: cmp.Or(c.AbsentClaims, new(traffic.AbsentClaims))}
	if p.now == nil {
		p.now = time.Now
	}
	p.renewals = newRenewals(p.now)
	a.checkers[login.Check] = p.checkLogin
	a.pages.HandleFunc("GET "+login.KeysPath, p.serveKeys)
}

// client returns a client that trusts some authorities, none = those of the system. It uses no HTTP proxy, which would
// hide the provider's address from checkAddress.
func (p *providers) client(authorities []byte) (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(authorities) > 0 {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, errors.New("the authorities have no certificate")
		}
	}
	dialer := &net.Dialer{Timeout: providerTimeout,
		ControlContext: func(_ context.Context, _, to string, _ syscall.RawConn) error { return p.checkAddress(to) }}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: config, DisableKeepAlives: true,
		TLSHandshakeTimeout: providerTimeout, MaxConnsPerHost: providerConnections, MaxResponseHeaderBytes: 64 << 10}
	return &http.Client{Timeout: providerTimeout, CheckRedirect: checkRedirect,
		Transport: providerTransport{p.loopback, transport}}, nil
}

// checkAddress is called for each connection, after its name was resolved.
func (p *providers) checkAddress(to string) error {
	at, err := netip.ParseAddrPort(to)
	if err != nil {
		return err
	}
	if kind := address.Reserved(at.Addr()); kind != "" && (kind != address.Loopback || !p.loopback) {
		return fmt.Errorf("%s is a reserved address (%s), which no provider may have", at.Addr(), kind)
	}
	return nil
}

func checkRedirect(_ *http.Request, via []*http.Request) error {
	if len(via) > providerRedirects || via[0].Method != http.MethodGet { // a POST has the client secret
		return http.ErrUseLastResponse
	}
	return nil
}

// providerTransport checks each URL, also those of redirects and of discovery, and bounds each response.
type providerTransport struct {
	loopback bool
	next     http.RoundTripper
}

func (t providerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := login.CheckURL(req.URL, t.loopback); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, fmt.Errorf("the URL %w", err)
	}
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, providerBody)
	return resp, nil
}
