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

// Limits for requests to identity providers. Providers are not trusted, because anyone who can create an AccessPolicy
// chooses their URLs.
const (
	providerTimeout        = 15 * time.Second
	maxProviderBodySize    = 256 << 10
	maxProviderRedirects   = 3
	maxProviderConnections = 32 // per policy and host
)

// identityProviders is the part of the agent that talks to identity providers.
type identityProviders struct {
	log           *slog.Logger
	now           func() time.Time
	allowLoopback bool // providers may have loopback addresses
	credentials   *Credentials
	keySets       *fetchCache[keySet]
	refreshes     *refreshCache
	absentClaims  *traffic.AbsentClaims
	logins        *traffic.Logins
	health        providerHealth
}

// registerIdentityProviderHandlers registers the agent's handlers for remote JWKS and OIDC logins.
func (a *Agent) registerIdentityProviderHandlers(c Config) {
	p := &identityProviders{log: a.log, now: c.Now, allowLoopback: c.Loopback, credentials: &a.Credentials,
		keySets: newFetchCache[keySet](maxKeySets), absentClaims: cmp.Or(c.AbsentClaims, new(traffic.AbsentClaims))}
	if p.now == nil {
		p.now = time.Now
	}
	a.providers, p.logins = p, cmp.Or(c.Logins, new(traffic.Logins))
	p.refreshes = newRefreshCache(p.now)
	a.checkers[login.Check] = p.checkOIDCSession
	a.mux.HandleFunc("GET "+login.KeysPath, p.serveJWKS)
}

// newHTTPClient returns a client that trusts the given CA certificates, or the system roots if there are none. The
// client uses no HTTP proxy, because a proxy would hide the provider's address from rejectReservedAddress.
func (p *identityProviders) newHTTPClient(authorities []byte) (*http.Client, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if len(authorities) > 0 {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(authorities) {
			return nil, errors.New("the authorities have no certificate")
		}
	}
	dialer := &net.Dialer{Timeout: providerTimeout,
		ControlContext: func(_ context.Context, _, to string,
			_ syscall.RawConn) error {
			return p.rejectReservedAddress(to)
		}}
	transport := &http.Transport{DialContext: dialer.DialContext, TLSClientConfig: config, DisableKeepAlives: true,
		TLSHandshakeTimeout: providerTimeout, MaxConnsPerHost: maxProviderConnections, MaxResponseHeaderBytes: 64 << 10}
	return &http.Client{Timeout: providerTimeout, CheckRedirect: checkRedirect,
		Transport: providerTransport{p.allowLoopback, transport}}, nil
}

// rejectReservedAddress rejects reserved IP addresses. It is called for each connection, after DNS resolution.
func (p *identityProviders) rejectReservedAddress(to string) error {
	at, err := netip.ParseAddrPort(to)
	if err != nil {
		return err
	}
	if kind := address.Reserved(at.Addr()); kind != "" && (kind != address.Loopback || !p.allowLoopback) {
		return fmt.Errorf("%s is a reserved address (%s), which no provider may have", at.Addr(), kind)
	}
	return nil
}

func checkRedirect(_ *http.Request, via []*http.Request) error {
	if len(via) > maxProviderRedirects || via[0].Method != http.MethodGet { // A POST carries the client secret.
		return http.ErrUseLastResponse
	}
	return nil
}

// providerTransport checks every URL, including URLs from redirects and discovery, and limits the size of responses.
type providerTransport struct {
	allowLoopback bool
	next          http.RoundTripper
}

func (t providerTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if err := login.CheckURL(req.URL, t.allowLoopback); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, fmt.Errorf("the URL %w", err)
	}
	resp, err := t.next.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxProviderBodySize)
	return resp, nil
}
