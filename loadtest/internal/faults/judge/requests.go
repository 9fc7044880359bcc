// SPDX-License-Identifier: Apache-2.0

package judge

import (
	"fmt"
	"net/http"
	"time"
)

// Probe is a kind of request.
type Probe int

// These are the probes. All use the same hostname, so a probe whose own route is missing reaches the open route.
const (
	ProbeOpenRoute    Probe = iota // the open route, which reveals the Route and Endpoint versions
	ProbeToggledRoute              // the route that gains and loses a policy, without a password
	ProbeAnonymous                 // the protected route, without a password
	ProbeValidUser                 // the protected route, as a user who is never revoked
	ProbeRevokedUser               // the protected route, as the last user that this Envoy has denied
	ProbeNextRevoked               // the protected route, as the next user to be revoked
)

// Probes lists all probes.
var Probes = []Probe{ProbeOpenRoute, ProbeToggledRoute, ProbeAnonymous, ProbeValidUser, ProbeRevokedUser,
	ProbeNextRevoked}

// Route returns the name of the route that answers a probe.
func (p Probe) Route() string {
	return [...]string{"site", "door", "vault", "vault", "vault", "vault"}[p]
}

// Request is a request to an Envoy.
type Request struct {
	Tenant int
	Probe  Probe
	User   int // the user's number, for ProbeRevokedUser and ProbeNextRevoked
}

func (q Request) String() string {
	return fmt.Sprintf("%s of tenant %d", [...]string{"the site", "the door", "the vault without a password",
		"the vault with a valid password", "the vault with a revoked password", "the vault"}[q.Probe], q.Tenant)
}

// Answer is the outcome of one request to an Envoy.
type Answer struct {
	Sent    time.Time
	Err     error // set if there was no response
	Status  int
	Body    string // Envoy explains a failed request here
	Tenant  int    // from the x-route response header
	Route   string // from the x-route response header
	Version int    // from the x-version response header
	Backend int    // from the response body; -1 if the response did not come from a backend
}

// Request returns the request that a probe should send to an Envoy.
func (j *Judge) Request(envoy string, tenant int, p Probe) Request {
	j.mu.Lock()
	defer j.mu.Unlock()
	q := Request{Tenant: tenant, Probe: p, User: j.envoys[envoy].seenVersions[TenantSetting{tenant, Passwords}]}
	if p == ProbeRevokedUser {
		q.User--
	}
	return q
}

// PendingProbes returns the probes that would reveal a tenant's changes that an Envoy has not served yet. It omits
// changes that are currently allowed to be late.
func (j *Judge) PendingProbes(envoy string, tenant int) (probes []Probe) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.envoys[envoy].exemptions[LateChange].active > 0 {
		return nil
	}
	lacks := func(s Setting) bool {
		return j.lateExemptions[s].active == 0 &&
			j.envoys[envoy].seenVersions[TenantSetting{tenant, s}] < j.newestVersion(TenantSetting{tenant, s})
	}
	if lacks(Route) || lacks(Endpoint) {
		probes = append(probes, ProbeOpenRoute)
	}
	if lacks(Policy) {
		probes = append(probes, ProbeToggledRoute)
	}
	if lacks(Passwords) {
		probes = append(probes, ProbeNextRevoked)
	}
	return probes
}

// CheckAnswer checks the answer to a request, and reports whether the request was served rather than lost.
func (j *Judge) CheckAnswer(envoy string, q Request, a Answer) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	e, place := j.envoys[envoy], "Envoy "+envoy
	j.verdict.Requests++
	passed := a.Status == http.StatusOK
	switch {
	case a.isLoss():
		j.recordLoss(e, q.String(), q.Probe != ProbeOpenRoute, a)
		return false
	case passed && q.Probe == ProbeAnonymous:
		j.addViolationLocked(a.Sent, OpenRoute, place, "%s is answered by the route %s", q, a.Route)
	case passed && (a.Tenant != q.Tenant || a.Route != q.Probe.Route() || a.Backend < 0):
		j.addViolationLocked(a.Sent, WrongAnswer, place, "%s is answered by the route %q of tenant %d", q, a.Route,
			a.Tenant)
	case !passed && (a.Status != http.StatusUnauthorized || q.Probe == ProbeOpenRoute || q.Probe == ProbeValidUser):
		j.addViolationLocked(a.Sent, WrongAnswer, place, "%s has status %d", q, a.Status)
	default:
		j.observeAnswer(e, q, a)
	}
	return true
}

// observeAnswer derives the versions that an otherwise valid answer reveals, and checks them.
func (j *Judge) observeAnswer(e *envoyState, q Request, a Answer) {
	passed := a.Status == http.StatusOK
	switch q.Probe {
	case ProbeOpenRoute:
		j.observeVersion(e, TenantSetting{q.Tenant, Route}, a.Version, a.Version, a)
		f := TenantSetting{q.Tenant, Endpoint}
		version := max(0, j.newestVersion(f)-(j.newestVersion(f)-a.Backend+BackendCount)%BackendCount)
		j.observeVersion(e, f, version, version, a)
	case ProbeToggledRoute:
		f := TenantSetting{q.Tenant, Policy}
		version := j.newestVersion(f)
		if RequiresPassword(q.Tenant, version) == passed {
			version--
		}
		j.observeVersion(e, f, version, version, a)
	case ProbeRevokedUser, ProbeNextRevoked:
		if f := (TenantSetting{q.Tenant, Passwords}); passed {
			j.observeVersion(e, f, 0, q.User, a)
		} else {
			j.observeVersion(e, f, q.User+1, max(q.User+1, j.newestVersion(f)), a)
		}
	}
}
