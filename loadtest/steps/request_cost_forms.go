// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"maps"
	"net/http"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// These are the names of the result.Policies that need more than a route.
const overHTTP2, addressesBehindProxies = "http2", "trusted-addresses"

// requestForm is a request, and the statuses with which the backend may answer it.
type requestForm struct {
	method, target, body string
	header               http.Header
	statuses             []int
}

var bareGET = requestForm{method: http.MethodGet, target: "/", statuses: []int{http.StatusOK}}

// everydayForms has the requests of the result.Policies that stand for a kind of request to a route without a policy.
var everydayForms = map[string]requestForm{
	"browser": {method: http.MethodGet, target: "/?size=42&colour=red&page=2", statuses: bareGET.statuses,
		header: http.Header{
			"Accept": {"text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"}, "Cache-Control": {"max-age=0"},
			"Accept-Encoding": {"gzip, deflate, br, zstd"}, "Accept-Language": {"en-GB,en;q=0.9"},
			"Cookie": {"basket=7f3a9c1e5b; theme=dark"}, "Referer": {"https://shop.example/shoes"},
			"Sec-Ch-Ua": {`"Chromium";v="140"`}, "Sec-Ch-Ua-Mobile": {"?0"}, "Sec-Ch-Ua-Platform": {`"Linux"`},
			"Sec-Fetch-Dest": {"document"}, "Sec-Fetch-Mode": {"navigate"}, "Sec-Fetch-Site": {"same-origin"},
			"User-Agent": {"Mozilla/5.0 (X11; Linux x86_64) Chrome/140.0.0.0 Safari/537.36"}}},
	"post": {method: http.MethodPost, target: "/", body: strings.Repeat("x", 500),
		statuses: []int{http.StatusOK, http.StatusMethodNotAllowed}}, // nginx takes no POST for a file.
	"missing": {method: http.MethodGet, target: "/missing", statuses: []int{http.StatusNotFound}},
}

// sender sends one form of request to one host, over connections that it keeps.
type sender struct {
	requestForm
	origin, host string
	transport    *http.Transport
}

// newSender returns a sender for HOST:PORT. With a TLS configuration, it uses HTTP/2.
func newSender(b *study.Bench, address, host string, form requestForm, secure *tls.Config) *sender {
	s := &sender{form, "http://" + address, host,
		&http.Transport{DialContext: b.Subject.Dial, MaxIdleConnsPerHost: 100, ResponseHeaderTimeout: stepTimeout}}
	if secure != nil {
		s.origin, s.transport.TLSClientConfig, s.transport.Protocols = "https://"+address, secure, &http.Protocols{}
		s.transport.Protocols.SetHTTP2(true)
	}
	return s
}

func (s *sender) status(ctx context.Context) (int, error) {
	req, err := http.NewRequestWithContext(ctx, s.method, s.origin+s.target, strings.NewReader(s.body))
	if err != nil {
		return 0, err
	}
	req.Host = s.host
	maps.Copy(req.Header, s.header)
	resp, err := s.transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, errors.Join(err, resp.Body.Close())
}

// newTenantSender creates an HTTPS tenant on a local subject, and returns a sender for it once it answers.
func newTenantSender(ctx context.Context, b *study.Bench) (*sender, error) {
	const host = "tenant.loadtest.example"
	endpoints, errEndpoints := b.Subject.Load.Endpoints(ctx)
	issuer, err := load.NewIssuer()
	if err := errors.Join(errEndpoints, err); err != nil {
		return nil, err
	}
	certificate, err := issuer.Issue(host)
	if err != nil {
		return nil, err
	}
	err = addPort(ctx, b, load.HTTPSPort, func() error {
		_, err := b.Subject.Load.CreateTenant(ctx, host, "", endpoints, &certificate)
		return err
	})
	if err != nil {
		return nil, err
	}
	address, err := singleProxyAddress(ctx, b, load.HTTPSPort)
	if err != nil {
		return nil, err
	}
	s := newSender(b, address, host, bareGET, &tls.Config{ServerName: host, RootCAs: issuer.Roots})
	return s, poll(ctx, stepTimeout, slowInterval, func() (string, error) {
		if code, err := s.status(ctx); err != nil || !isAdmitted(code) {
			return "the HTTPS tenant does not answer", nil
		}
		return "", nil
	})
}
