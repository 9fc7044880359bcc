// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

// These are the Gateway's ports. Requests to odd-numbered tenants use TLS. The last port needs a client certificate.
const httpPort, httpsPort, mutualTLSPort = 8080, 8443, 9443

// In every probeInterval, each Envoy gets the next probesPerInterval probes of a fixed cycle, plus the probes that
// would reveal a pending change.
const probeInterval, probesPerInterval = 300 * time.Millisecond, 2

// witnessesPerInterval limits the requests for disposables that an Envoy gets in one probeInterval.
const witnessesPerInterval = 10

// prober sends the requests to one Envoy.
type prober struct {
	envoy  string
	judge  *judge.Judge
	client *http.Client
	// These clients open a connection for each request, because an open connection has already passed the certificate
	// check.
	withCert, withoutCert *http.Client

	mu        sync.Mutex        // serializes requests, as the judge requires
	witnesses []followedWitness // the next to be asked comes first
}

type followedWitness struct {
	*judge.Witness
	request witnessRequest
}

func (r *rig) newProber(e *envoy) *prober {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		_, port, _ := net.SplitHostPort(address)
		ctx, cancel := context.WithTimeout(ctx, r.limits.request)
		defer cancel()
		return r.cluster.host.Dial(ctx, network, net.JoinHostPort(e.Host.IP.String(), port))
	}
	client := func(reconnects bool, own ...tls.Certificate) *http.Client {
		return &http.Client{Timeout: r.limits.request, Transport: &http.Transport{DialContext: dial,
			DisableKeepAlives: reconnects, TLSClientConfig: &tls.Config{RootCAs: r.tenants.issuer.Roots, Certificates: own}}}
	}
	return &prober{envoy: e.name, judge: r.judge, client: client(false), withoutCert: client(true),
		withCert: client(true, r.tenants.clientCert)}
}

// run sends requests until ctx is cancelled.
func (p *prober) run(ctx context.Context) {
	defer p.client.CloseIdleConnections()
	for n := 0; pause(ctx, probeInterval); {
		for tenant := range tenantCount {
			for _, probe := range p.judge.PendingProbes(p.envoy, tenant) {
				p.send(ctx, tenant, probe)
			}
		}
		p.askWitnesses(ctx)
		for range probesPerInterval {
			p.send(ctx, n%tenantCount, judge.Probes[n/tenantCount%len(judge.Probes)])
			n++
			if n%(tenantCount*len(judge.Probes)) == 0 {
				// Reconnect, because a removed listener keeps serving its open connections for a while.
				p.client.CloseIdleConnections()
			}
		}
	}
}

// sendAllProbes sends every probe for every tenant, without pauses. It returns an error as soon as a request is lost.
func (p *prober) sendAllProbes(ctx context.Context) error {
	for _, probe := range judge.Probes {
		for tenant := range tenantCount {
			if !p.send(ctx, tenant, probe) {
				return fmt.Errorf("Envoy %s does not serve", p.envoy)
			}
		}
	}
	return nil
}

// betweenRequests calls do while no request is in flight.
func (p *prober) betweenRequests(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	do()
}

func (p *prober) send(ctx context.Context, tenant int, probe judge.Probe) (served bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	q := p.judge.Request(p.envoy, tenant, probe)
	a := judge.Answer{Sent: time.Now(), Backend: -1}
	a.Err = p.roundTrip(ctx, q, &a)
	return ctx.Err() == nil && p.judge.CheckAnswer(p.envoy, q, a)
}

func (p *prober) roundTrip(ctx context.Context, q judge.Request, a *judge.Answer) error {
	url := fmt.Sprintf("http://%s:%d", tenantHost(q.Tenant), httpPort)
	if q.Tenant%2 == 1 {
		url = fmt.Sprintf("https://%s:%d", tenantHost(q.Tenant), httpsPort)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+routePath(q.Probe.Route()), nil)
	if err != nil {
		return err
	}
	switch q.Probe {
	case judge.ProbeValidUser:
		req.SetBasicAuth("keeper", password)
	case judge.ProbeRevokedUser, judge.ProbeNextRevoked:
		req.SetBasicAuth(userName(q.User), password)
	}
	return readAnswer(p.client, req, a)
}

func readAnswer(client *http.Client, req *http.Request, a *judge.Answer) error {
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	body, err := io.ReadAll(resp.Body)
	a.Status, a.Body = resp.StatusCode, string(body)
	_, _ = fmt.Sscan(resp.Header.Get("x-route"), &a.Tenant, &a.Route) // The judge detects missing values.
	_, _ = fmt.Sscan(string(body), &a.Backend)
	a.Version, _ = strconv.Atoi(resp.Header.Get("x-version"))
	return errors.Join(err, resp.Body.Close())
}

// follow adds the request of a witness to the steady requests.
func (p *prober) follow(w *judge.Witness, q witnessRequest) {
	p.betweenRequests(func() { p.witnesses = append(p.witnesses, followedWitness{w, q}) })
}

func (p *prober) forgetWitnesses() { p.betweenRequests(func() { p.witnesses = nil }) }

// askWitnesses sends the requests of the next witnesses. It stops after a slow one, so that the probes go on.
func (p *prober) askWitnesses(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	began := time.Now()
	for n := 0; n < min(len(p.witnesses), witnessesPerInterval) && time.Since(began) < probeInterval; n++ {
		w := p.witnesses[0]
		p.witnesses = append(p.witnesses[1:], w)
		if a := p.ask(ctx, w.request); ctx.Err() == nil {
			p.judge.CheckWitness(p.envoy, w.Witness, a)
		}
	}
}

// ask sends the request of a witness.
func (p *prober) ask(ctx context.Context, q witnessRequest) judge.Answer {
	a := judge.Answer{Sent: time.Now()}
	req, _ := http.NewRequestWithContext(ctx, http.MethodGet, q.url, nil) // the URL is valid
	client := p.client
	switch mutual := req.URL.Scheme == "https"; {
	case mutual && q.credentials:
		client = p.withCert
	case mutual:
		client = p.withoutCert
	case q.credentials:
		req.SetBasicAuth("keeper", password)
	}
	a.Err = readAnswer(client, req, &a)
	return a
}
