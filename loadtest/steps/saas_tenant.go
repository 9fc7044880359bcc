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
	generation  int64 // of the route
	certificate load.Certificate
	pod         int // index of its backend in platform.pods
}

// version returns the header that the tenant's route sets, which no other route has.
func (t tenant) version() string { return fmt.Sprintf("%d-%d", t.number, t.generation) }

// newTenant returns a tenant that does not exist yet.
func (p *platform) newTenant(number int) (t tenant, err error) {
	t = tenant{number: number, generation: 1, pod: number % len(p.pods)}
	t.route.Host = fmt.Sprintf("t%d.loadtest.example", number)
	t.certificate, err = p.issuer.Issue(t.route.Host)
	return t, err
}

// create creates the objects of a tenant, without its Secret if c is nil.
func (p *platform) create(ctx context.Context, t *tenant, c *load.Certificate) (err error) {
	t.route, err = p.bench.Subject.Load.CreateTenant(ctx, t.route.Host, t.version(), p.endpoints(*t), c)
	return err
}

func (p *platform) endpoints(t tenant) load.Endpoints {
	return load.Endpoints{Port: echoPort, Addresses: []string{p.pods[t.pod].Status.PodIP}}
}

// outcome is what a client sees of a tenant.
type outcome struct {
	code                 int
	serial, version, pod string
	failure              string // why there was no response
	forged               bool   // the certificate was not valid for the hostname
}

func (p *platform) expected(t tenant) outcome {
	return outcome{code: http.StatusOK, serial: t.certificate.Serial, version: t.version(), pod: p.pods[t.pod].Name}
}

func outcomeOf(r probe.Response, err error) outcome {
	if err != nil {
		var invalid *tls.CertificateVerificationError
		return outcome{failure: err.Error(), forged: errors.As(err, &invalid)}
	}
	var echo struct{ Pod string }
	_ = json.Unmarshal(r.Body, &echo) // any other body names no pod, which is wrong too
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
	served  verdict = iota // the desired state
	pending                // the state before the change
	early                  // an error response of a new tenant, part of whose configuration is missing
	wrong
)

// judge classifies what a client got while a tenant changes from before to want. For a new tenant, before is zero.
func judge(got, before, want outcome) verdict {
	isNew := before == outcome{}
	switch {
	case got == want:
		return served
	case got == before, isNew && got.failure != "" && !got.forged:
		return pending
	case isNew && got.code >= http.StatusBadRequest && got.serial == want.serial:
		return early
	default:
		return wrong
	}
}

// count counts an outcome. It returns "" if the tenant is served as desired, and otherwise a description.
func (p *platform) count(t tenant, got, before outcome) string {
	want := p.expected(t)
	v := judge(got, before, want)
	if v == served {
		p.answers.add(1, 0, "")
		return ""
	}
	text := fmt.Sprintf("%s: %v instead of %v", t.route.Host, got, want)
	if v == wrong {
		p.answers.add(1, 1, text)
		return text
	}
	if v == early {
		p.early.Add(1)
	}
	p.answers.add(1, 0, "")
	return text
}

// getter sends one request to a tenant.
type getter func(context.Context) (probe.Response, error)

// anew returns a getter that opens a connection for each request.
func anew(client probe.TLS, t tenant) getter {
	return func(ctx context.Context) (probe.Response, error) { return client.Get(ctx, t.route.Host) }
}

// ask sends one request to a tenant, and counts the outcome unless ctx was cancelled. It returns what count returns.
func (p *platform) ask(ctx context.Context, t tenant, before outcome, get getter) string {
	got := outcomeOf(get(ctx))
	if ctx.Err() != nil {
		return "the request was cancelled"
	}
	return p.count(t, got, before)
}

// untilServed sends requests to a tenant until it is served as desired.
func (p *platform) untilServed(ctx context.Context, t tenant, before outcome, get getter, limit time.Duration) error {
	err := poll(ctx, limit, closely, func() (string, error) { return p.ask(ctx, t, before, get), nil })
	if errors.Is(err, errLate) {
		p.unserved.Add(1)
	}
	return err
}
