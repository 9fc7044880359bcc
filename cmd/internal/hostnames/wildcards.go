// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/assemble"
)

// A wildcardBinding is a listener that serves a route for a wildcard, on a Gateway that takes part in DNS.
type wildcardBinding struct {
	assemble.Binding
	failure *api.Finding // why clients refuse the certificate for the names that have none of their own
}

// certificateFailure says why the clients of a hostname, or of any name below a wildcard, refuse a certificate.
func (r *Reader) certificateFailure(at assemble.Binding, hostname string) *api.Finding {
	for _, l := range r.Listeners(*cmp.Or(at.Set, &at.Gateway)) {
		switch {
		case l.Name != path.Base(at.Listener):
		case IsPattern(hostname):
			return l.WildcardError(hostname, r.Now)
		default:
			return l.FirstCertificateError(hostname, r.Now)
		}
	}
	return nil
}

// Offer is like NewOffer, but also works for a Gateway that has no route for the hostname itself.
func (r *Reader) Offer(hostname string, uses func(hostname string) []*Use) *Offer {
	if len(uses(hostname)) > 0 {
		return NewOffer(hostname, uses)
	}
	return NewOffer(hostname, func(name string) (out []*Use) {
		for _, u := range uses(name) {
			out = append(out, r.Narrow(u, hostname))
		}
		return out
	})
}

// Narrow returns what a route for a wildcard answers for one hostname below it. The hostname may lack a certificate, or
// belong to another listener.
func (r *Reader) Narrow(u *Use, hostname string) *Use {
	out := *u
	out.Answers = slices.Clone(u.Answers)
	for port, at := range u.wildcards {
		owner := r.State.HostPolicies(at.Gateway, at.Port, at.UDP, hostname).Hostname
		if !slices.Contains(slices.Collect(Covering(at.Hostname)), owner) {
			out.Answers = slices.DeleteFunc(out.Answers, func(a Answer) bool { return a.Port == port })
		}
		failure := r.certificateFailure(at.Binding, hostname)
		for i, a := range out.Answers {
			if a.Port == port {
				out.Answers[i].Failure = cmp.Or(a.Failure, failure)
			}
		}
	}
	return &out
}

// A Hiding holds the names that a deeper hostname's record takes away from a wildcard. A name exists in DNS once a
// deeper one does, and a wildcard answers neither for a name that exists nor below it (RFC 4592).
type Hiding struct {
	wildcard string
	names    []string
}

// FindHiding returns the first names that a hostname's record hides, or nil if there are none.
func FindHiding(hostname string, hasRecord func(name string) bool) *Hiding {
	_, name, _ := strings.Cut(hostname, ".")
	for wildcard := range Wildcards(name) {
		if !hasRecord(wildcard) {
			continue
		}
		for ; strings.HasSuffix(name, wildcard[1:]); _, name, _ = strings.Cut(name, ".") {
			// Any record hides the names below it. That is too common for a warning.
			if !hasRecord(name) {
				return &Hiding{wildcard, slices.DeleteFunc([]string{name, "*." + name}, hasRecord)}
			}
		}
		break
	}
	return nil
}

// String returns a sentence about the deeper hostname, with the cure.
func (h Hiding) String() string {
	return fmt.Sprintf("its record keeps %s from answering for %s: add what clients use to the hostnames of the "+
		"wildcard's route", h.wildcard, strings.Join(h.names, " and "))
}
