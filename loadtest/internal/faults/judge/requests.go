// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"fmt"
	"net/http"
	"time"
)

// Probe is a kind of request.
type Probe int

// The probes. All but Site go to paths of the same host, so they reach the open route if their own is missing.
const (
	Site      Probe = iota // the open route, which shows Route and Endpoint
	Door                   // the route that gets and loses a policy, without a password
	Stranger               // the protected route, without a password
	Keeper                 // the protected route, as a user who is never revoked
	Revoked                // the protected route, as the last user whom this Envoy has refused
	Candidate              // the protected route, as the next user to be revoked
)

// Probes lists all probes.
var Probes = []Probe{Site, Door, Stranger, Keeper, Revoked, Candidate}

// Route returns the name of the route that answers a probe.
func (p Probe) Route() string {
	return [...]string{"site", "door", "vault", "vault", "vault", "vault"}[p]
}

// Request is a request to an Envoy.
type Request struct {
	Tenant int
	Probe  Probe
	User   int // for Revoked and Candidate
}

func (q Request) String() string {
	return fmt.Sprintf("%s of tenant %d", [...]string{"the site", "the door", "the vault without a password",
		"the vault with a valid password", "the vault with a revoked password", "the vault"}[q.Probe], q.Tenant)
}

// Answer is what an Envoy has answered.
type Answer struct {
	Sent    time.Time
	Err     error // there was no response
	Status  int
	Tenant  int    // from the header that the route sets
	Route   string // likewise
	Version int    // likewise
	Backend int    // from the body; -1 if no backend has written it
}

// Request returns the request of a probe for an Envoy.
func (j *Judge) Request(envoy string, tenant int, p Probe) Request {
	j.mu.Lock()
	defer j.mu.Unlock()
	q := Request{Tenant: tenant, Probe: p, User: j.envoys[envoy].floor[Fact{tenant, Passwords}]}
	if p == Revoked {
		q.User--
	}
	return q
}

// Pending returns the probes of a tenant that would show changes which an Envoy has not shown yet. There are
// none while changes may be late.
func (j *Judge) Pending(envoy string, tenant int) (probes []Probe) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.envoys[envoy].excuses[Late].open > 0 {
		return nil
	}
	lacks := func(s Setting) bool {
		return j.holds[s].open == 0 && j.envoys[envoy].floor[Fact{tenant, s}] < j.newest(Fact{tenant, s})
	}
	if lacks(Route) || lacks(Endpoint) {
		probes = append(probes, Site)
	}
	if lacks(Policy) {
		probes = append(probes, Door)
	}
	if lacks(Passwords) {
		probes = append(probes, Candidate)
	}
	return probes
}

// Answered judges an answer, and reports whether the request was served rather than lost.
func (j *Judge) Answered(envoy string, q Request, a Answer) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	e, place := j.envoys[envoy], "Envoy "+envoy
	j.verdict.Requests++
	passed := a.Status == http.StatusOK
	switch {
	case a.Err != nil || a.Status >= http.StatusInternalServerError || a.Status == http.StatusForbidden:
		j.verdict.Lost++
		if !e.excused(Lost, a.Sent) && (q.Probe == Site || !e.excused(Refused, a.Sent)) {
			j.violate(a.Sent, Lost, place, "%s: status %d, error %v", q, a.Status, a.Err)
		}
		return false
	case passed && q.Probe == Stranger:
		j.violate(a.Sent, OpenRoute, place, "%s is answered by the route %s", q, a.Route)
	case passed && (a.Tenant != q.Tenant || a.Route != q.Probe.Route() || a.Backend < 0):
		j.violate(a.Sent, WrongAnswer, place, "%s is answered by the route %q of tenant %d", q, a.Route, a.Tenant)
	case !passed && (a.Status != http.StatusUnauthorized || q.Probe == Site || q.Probe == Keeper):
		j.violate(a.Sent, WrongAnswer, place, "%s has status %d", q, a.Status)
	default:
		j.versions(e, q, a)
	}
	return true
}

// versions observes the versions that a plausible answer shows.
func (j *Judge) versions(e *envoy, q Request, a Answer) {
	passed := a.Status == http.StatusOK
	switch q.Probe {
	case Site:
		j.observe(e, Fact{q.Tenant, Route}, a.Version, a.Version, a)
		f := Fact{q.Tenant, Endpoint}
		version := max(0, j.newest(f)-(j.newest(f)-a.Backend+Backends)%Backends)
		j.observe(e, f, version, version, a)
	case Door:
		f := Fact{q.Tenant, Policy}
		version := j.newest(f)
		if Closed(q.Tenant, version) == passed {
			version--
		}
		j.observe(e, f, version, version, a)
	case Revoked, Candidate:
		if f := (Fact{q.Tenant, Passwords}); passed {
			j.observe(e, f, 0, q.User, a)
		} else {
			j.observe(e, f, q.User+1, max(q.User+1, j.newest(f)), a)
		}
	}
}
