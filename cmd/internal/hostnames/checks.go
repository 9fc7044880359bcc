// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"fmt"
	"net/netip"
	"path"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Checks is a set of the kinds of checks that requests must pass. Their settings, such as the users or the addresses,
// usually differ between clusters, and are not compared. DNSEndpoints store the values, so they must not change.
type Checks uint8

const (
	authentication Checks = 1 << iota
	addressList
	accessRules
	firewall // It allows by default, so it keeps no Gateway out of DNS.
	clientCertificate
	unknownCheck // The match fails closed, and may stand for any check or a rate limit.
	rateLimit    // Also a check that denies only some clients. It keeps no Gateway out of DNS.
	forwards     // Not a check. A match that does not forward has nothing to protect.
)

var checkNames = []string{"authentication", "an address list", "access rules", "a firewall",
	"client certificates", "an AccessPolicy"}

var checksByField = map[string]Checks{"authentication": authentication, "addresses": addressList, "rules": accessRules,
	"claims": accessRules, record.FieldFirewall: firewall, "rateLimits": rateLimit}

func checksOf(a record.Attached) (out Checks) {
	if !a.Enforces() {
		return 0
	}
	if a.Guard.Problem != nil {
		out = unknownCheck
	}
	for _, s := range a.Settings {
		field, _, _ := strings.Cut(s.Field, ".")
		isDenyList := s.Field == "addresses.deny" && (a.Guard.Addresses == nil || namesClients(a.Guard.Addresses.Deny))
		if isDenyList || field == "rules" && deniesOnlySomeClients(a.Guard.Rules) {
			out |= rateLimit
		} else {
			out |= checksByField[field]
		}
	}
	return out
}

// deniesOnlySomeClients reports whether rules end by allowing all requests, and each deny rule names specific clients.
func deniesOnlySomeClients(rules []record.AccessRule) bool {
	allowsAll := false
	for _, r := range rules {
		if !r.Allows && !namesClients(r.Addresses) && len(r.Headers)+len(r.Claims) == 0 {
			return false
		}
		allowsAll = len(r.Addresses)+len(r.Headers)+len(r.Claims)+len(r.Paths)+len(r.Methods) == 0
	}
	return allowsAll
}

// namesClients reports whether there are address ranges, and none of them covers all addresses.
func namesClients[Range string | netip.Prefix](ranges []Range) bool {
	isAnybody := func(r Range) bool { return strings.HasSuffix(fmt.Sprint(r), "/0") }
	return len(ranges) > 0 && !slices.ContainsFunc(ranges, isAnybody)
}

// compared returns the checks that refuse a client by default. No other check keeps a Gateway out of DNS.
func (c Checks) compared() Checks { return c &^ (firewall | rateLimit | forwards) }

// listenerChecks reads the records, so that a listener keeps its checks while it is invalid.
func listenerChecks(state *assemble.State, at assemble.Binding, tls bool) (out Checks) {
	served, _ := state.InEffect("", at.Gateway)
	gateway := record.AsGateway(served.Value)
	guards := record.GuardsOf(gateway.Policies, at.Listener)
	if at.Set != nil {
		served, _ = state.InEffect("", *at.Set)
		guards = append(record.GuardsOf(gateway.Policies, ""),
			record.GuardsOf(record.PoliciesIn(served.Value), path.Base(at.Listener))...)
	}
	for _, a := range guards {
		out |= checksOf(*a)
	}
	if len(problems.FilterAuthServers(state, at)) > 0 {
		out |= authentication
	}
	if f := gateway.Frontend; f != nil && tls {
		clients := f.Default
		if i := slices.IndexFunc(f.PerPort, func(p record.PortValidation) bool { return p.Port == at.Port }); i >= 0 {
			clients = f.PerPort[i].Clients
		}
		if clients != nil && !clients.AllowInsecure {
			out |= clientCertificate
		}
	}
	return out
}

// lacksOf returns the checks in other that c lacks.
func (c Checks) lacksOf(other Checks) Checks {
	switch {
	case c&forwards == 0 || c&unknownCheck != 0:
		return 0
	case c != forwards:
		c |= unknownCheck
	}
	return other.compared() &^ c
}

// FirstUnchecked returns a check that o lacks for some request, although every other offer with a route for that
// request requires one. The result is a phrase such as "access rules for / on port 80", or "".
func (o *Offer) FirstUnchecked(others ...*Offer) string {
	if slices.ContainsFunc(others, o.IsLike) {
		return ""
	}
	for _, source := range append(slices.Clip(others), o) {
		for _, a := range source.answers {
			own, _ := o.Lookup(a.Match)
			for i, lacks := 0, lackedEverywhere(a.Match, own.Checks, others); lacks != 0; i, lacks = i+1, lacks>>1 {
				if lacks&1 != 0 {
					return checkNames[i] + " for " + a.String()
				}
			}
		}
	}
	return ""
}

// FirstUnfiltered is like FirstUnchecked, for the checks that allow requests by default.
func (o *Offer) FirstUnfiltered(other *Offer) string {
	for _, a := range other.answers {
		switch own, _ := o.Lookup(a.Match); {
		case own.Checks&(forwards|unknownCheck) != forwards:
		case a.Checks&^own.Checks&firewall != 0:
			return "a firewall for " + a.String()
		case a.Checks&^own.Checks&rateLimit != 0:
			return "a deny list or rate limit for " + a.String()
		}
	}
	return ""
}

func lackedEverywhere(m Match, own Checks, others []*Offer) (lacks Checks) {
	for _, other := range others {
		if theirs, routed := other.Lookup(m); routed {
			lacks = own.lacksOf(theirs.Checks)
			if lacks == 0 {
				break
			}
		}
	}
	return lacks
}
