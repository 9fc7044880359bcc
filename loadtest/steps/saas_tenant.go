// SPDX-License-Identifier: Apache-2.0

package steps

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/probe"
)

// tenant is the desired state of a tenant.
type tenant struct {
	number      int
	route       load.Route
	generation  int64 // the generation of the route
	certificate load.Certificate
	pod         int    // index of its backend in platform.pods
	padding     string // makes its route larger
}

// version returns the response header value that the tenant's route sets. No other route has the same value.
func (t tenant) version() string { return fmt.Sprintf("%d-%d%s", t.number, t.generation, t.padding) }

// newTenant returns a tenant that does not exist yet.
func (p *platform) newTenant(number int) (t tenant, err error) {
	t = tenant{number: number, generation: 1, pod: number % len(p.pods)}
	t.route.Host = fmt.Sprintf("t%d.loadtest.example", number)
	t.certificate, err = p.issuer.Issue(t.route.Host)
	return t, err
}

// createTenant creates the objects of a tenant, without its Secret if c is nil.
func (p *platform) createTenant(ctx context.Context, t *tenant, c *load.Certificate) (err error) {
	t.route, err = p.bench.Subject.Load.CreateTenant(ctx, t.route.Host, t.version(), p.endpoints(*t), c)
	return err
}

func (p *platform) endpoints(t tenant) load.Endpoints {
	return load.Endpoints{Port: echoPort, Addresses: []string{p.pods[t.pod].Status.PodIP}}
}

// outcome is the result of a request to a tenant, as the client sees it.
type outcome struct {
	code                 int
	serial, version, pod string
	failure              string // why there was no response
	invalidCert          bool   // the certificate was not valid for the hostname
}

func (p *platform) expectedOutcome(t tenant) outcome {
	return outcome{code: http.StatusOK, serial: t.certificate.Serial, version: t.version(), pod: p.pods[t.pod].Name}
}

func outcomeOf(r probe.Response, err error) outcome {
	if err != nil {
		var invalid *tls.CertificateVerificationError
		return outcome{failure: err.Error(), invalidCert: errors.As(err, &invalid)}
	}
	var echo struct{ Pod string }
	_ = json.Unmarshal(r.Body, &echo) // Any other body leaves Pod empty, which also counts as wrong.
	return outcome{code: r.Code, serial: r.Serial, version: r.Headers.Get(load.VersionHeader), pod: echo.Pod}
}

func (o outcome) String() string {
	if o.failure != "" {
		return o.failure
	}
	return fmt.Sprintf("%d from route %q and pod %q with certificate %s", o.code, o.version, o.pod, o.serial)
}

// verdict classifies an outcome.
type verdict int

const (
	verdictServed     verdict = iota // the desired state
	verdictPending                   // the state before the change
	verdictEarlyError                // an error response for a new tenant whose configuration is still incomplete
	verdictWrong
)

// classifyOutcome classifies the outcome of a request sent while a tenant changes from before to want. For a new
// tenant, before is the zero value.
func classifyOutcome(got, before, want outcome) verdict {
	isNew := before == outcome{}
	switch {
	case got == want:
		return verdictServed
	case got == before, isNew && got.failure != "" && !got.invalidCert:
		return verdictPending
	case isNew && got.code >= http.StatusBadRequest && got.serial == want.serial:
		return verdictEarlyError
	default:
		return verdictWrong
	}
}

// countOutcome adds an outcome to the counters. It returns "" if the tenant is served as desired, and a description of
// the difference otherwise.
func (p *platform) countOutcome(t tenant, got, before outcome) string {
	want := p.expectedOutcome(t)
	v := classifyOutcome(got, before, want)
	if v == verdictServed {
		p.answers.add(1, 0, "")
		return ""
	}
	text := fmt.Sprintf("%s: %v instead of %v", t.route.Host, got, want)
	if v == verdictWrong {
		p.answers.add(1, 1, text)
		return text
	}
	if v == verdictEarlyError {
		p.earlyErrors.Add(1)
	}
	p.answers.add(1, 0, "")
	return text
}

// getter sends one request to a tenant.
type getter func(context.Context) (probe.Response, error)

// newConnGetter returns a getter that opens a connection for each request.
func newConnGetter(client probe.TLS, t tenant) getter {
	return func(ctx context.Context) (probe.Response, error) { return client.Get(ctx, t.route.Host) }
}

// probeTenant sends one request to a tenant, and counts the outcome unless ctx was cancelled. It returns the result of
// countOutcome.
func (p *platform) probeTenant(ctx context.Context, t tenant, before outcome, get getter) string {
	got := outcomeOf(get(ctx))
	if ctx.Err() != nil {
		return "the request was cancelled"
	}
	return p.countOutcome(t, got, before)
}

// awaitServed sends requests to a tenant until it is served as desired.
func (p *platform) awaitServed(ctx context.Context, t tenant, before outcome, get getter, limit time.Duration) error {
	err := poll(ctx, limit, fastInterval, func() (string, error) { return p.probeTenant(ctx, t, before, get), nil })
	if errors.Is(err, errTimeout) {
		p.unservedTenants.Add(1)
	}
	return err
}
