// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The AccessPolicies of a listener or rule replace those of the whole object, so a policy that only adds a rate limit
// also removes the object's authentication. This file finds the checks that are removed without a successor, and
// without a public policy. The result is only in the records of the policies, so it changes statuses and no traffic.

// checkKinds is a set of the kinds of checks that deny requests. A rate limit is not one of them.
type checkKinds uint8

const (
	checkAuthentication checkKinds = 1 << iota
	checkAllowList
	checkDenyList
	checkRules
	checkFirewall
	allChecks = checkFirewall<<1 - 1
)

// checkFields names the field of each kind, in the order of the constants.
var checkFields = []string{"authentication", "addresses.allow", "addresses.deny", "rules", "firewall"}

func (k checkKinds) String() string {
	var names []string
	for i, name := range checkFields {
		if k&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return strings.Join(names, " and ")
}

func (k checkKinds) when(ok bool) checkKinds {
	if ok {
		return k
	}
	return 0
}

func checksIn(s *policyv1.AccessPolicySpec) checkKinds {
	addresses := value(s.Addresses)
	return checkAuthentication.when(s.Authentication != nil) | checkAllowList.when(len(addresses.Allow) > 0) |
		checkDenyList.when(len(addresses.Deny) > 0) | checkRules.when(len(s.Rules) > 0) |
		checkFirewall.when(s.Firewall != nil)
}

// checksReplacedBy returns the kinds of checks that a section's own policy replaces on purpose. A deny list does not
// replace an allow list, because it admits all other addresses.
func checksReplacedBy(p *attach.Policy, stream bool) checkKinds {
	s := specOf[policyv1.AccessPolicySpec](p)
	own, denied := checksIn(s), value(s.Addresses).Deny
	deniesAll := p.Unreadable != "" || slices.Contains(denied, "0.0.0.0/0") && slices.Contains(denied, "::/0") ||
		len(s.Rules) > 0 && !slices.ContainsFunc(s.Rules, func(r policyv1.AccessRule) bool {
			return r.Action == policyv1.ActionAllow
		})
	// A stream fails closed with any check but addresses, so an allow list is the most that it can have.
	if s.Public || deniesAll || stream && own&^checkDenyList != 0 {
		return allChecks
	}
	return own | checkDenyList.when(own&checkAllowList != 0)
}

// checksLost returns the checks of a policy whose kinds are not replaced. With satisfy: Any, a client needs either an
// allowed address or credentials, so one of the two replaces both.
func checksLost(s *policyv1.AccessPolicySpec, replaced checkKinds) checkKinds {
	const either = checkAuthentication | checkAllowList
	own := checksIn(s)
	return own &^ replaced &^ either.when(s.Satisfy == policyv1.SatisfyAny && own&replaced&either != 0)
}

// section is a listener or a route rule, with the checks that it has apart from the policies that target it.
type section struct {
	name       string
	stream     bool     // It carries TLS, TCP or UDP.
	authorizes bool     // It has an ExternalAuth filter.
	named      []string // the AccessPolicies in its ExtensionRef filters
}

// sectionsWithChecks returns those listeners or rules of an object that run AccessPolicies.
func sectionsWithChecks(object any) (out []section) {
	for _, l := range listenersIn(object) {
		if l.Protocol != EastWest {
			out = append(out, section{name: string(l.Name), stream: schemes[l.Protocol] == "",
				authorizes: len(value(l.Filters).Requests) > 0})
		}
	}
	f, isRoute := object.(*routeFact)
	if !isRoute {
		return out
	}
	if streamOf(f) != nil {
		for _, name := range sectionsOf(f) {
			out = append(out, section{name: name, stream: true})
		}
		return out
	}
	for _, r := range lower(f).rules {
		out = append(out, section{name: string(value(r.Name)), named: accessPolicyNamesInFilters(&r),
			authorizes: slices.ContainsFunc(r.Filters, func(f gatewayv1.HTTPRouteFilter) bool {
				return f.Type == gatewayv1.HTTPRouteFilterExternalAuth
			})})
	}
	return out
}

// maxLosses bounds the problems of one policy, so that its record stays small.
const maxLosses = 8

// lostCheckProblems returns a problem for each section in which a policy loses checks, or removes those of another.
func lostCheckProblems(v *view, p *attach.Policy) (out []record.Problem) {
	if !v.c.cfg.Allows(format.LostChecks) || v.isReportOnly(p) {
		return nil
	}
	// The policy's record does not wait for other policies. It is compiled again when they arrive.
	defer func(incomplete bool) { v.incomplete = incomplete }(v.incomplete)
	for _, t := range p.Targets {
		if t.Kind == "Service" { // The policy is refused there, and policiesTargeting cannot read it.
			continue
		}
		owner := record.Object{Kind: t.Kind, Namespace: p.Object.Namespace, Name: t.Name}
		all := v.enforcedPolicies(v.policiesTargeting(kindAccess, owner))
		if len(all) < 2 {
			continue
		}
		for _, s := range sectionsWithChecks(v.read(input{owner.Kind, owner.Namespace, owner.Name})) {
			if s.name == "" || t.Section != "" && t.Section != s.name {
				continue
			}
			out = append(out, v.lossesIn(s, all, p, t)...)
			if len(out) >= maxLosses {
				return out[:maxLosses]
			}
		}
	}
	return out
}

// lossesIn returns the problems that a policy has in one section of its target. all holds the enforced policies of the
// target's object.
func (v *view) lossesIn(s section, all attach.Candidates, p *attach.Policy, t attach.Target) (out []record.Problem) {
	at := t
	at.Section = s.name
	replacing := all.ForTarget(at)
	if len(replacing) == 0 {
		return nil
	}
	running := slices.Clone(replacing)
	for _, name := range s.named {
		named := fact[attach.Policy](v, kindAccess, p.Object.Namespace, name)
		if named == nil {
			return nil // The rule fails closed.
		}
		running = append(running, named)
	}
	wider, replaced := all.ForTarget(t.WithoutSection()), checkAuthentication.when(s.authorizes)
	for _, q := range v.enforcedPolicies(running) {
		// A policy for the whole object that the section names again does not replace the checks of another such
		// policy.
		if !slices.Contains(wider, q) || specOf[policyv1.AccessPolicySpec](q).Public {
			replaced |= checksReplacedBy(q, s.stream)
		}
	}
	for _, w := range wider {
		lost := checksLost(specOf[policyv1.AccessPolicySpec](w), replaced)
		switch {
		case lost == 0 || slices.Contains(running, w):
		case t.Section != "":
			out = append(out, lossProblem(at, w, p, lost))
		case w == p:
			out = append(out, lossProblem(at, w, replacing[0], lost))
		}
	}
	return out
}

func lossProblem(at attach.Target, wider, replacing *attach.Policy, lost checkKinds) record.Problem {
	return record.Problem{Condition: "PartiallyInvalid", Reason: "ChecksRemoved", Rule: -1, Message: fmt.Sprintf(
		"%[1]s, is served without the %[2]s of AccessPolicy %[3]s, because AccessPolicy %[4]s replaces that policy "+
			"there: add a target with sectionName: %[5]s to %[3]s, or, if this is intended, target the section with "+
			"one more AccessPolicy that has only public: true",
		at, lost, wider.Object.Name, replacing.Object.Name, at.Section)}
}
