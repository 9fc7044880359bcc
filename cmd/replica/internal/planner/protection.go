package planner

import (
	"fmt"
	"net/netip"
	"path"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// findLosses lists the checks that a request has to pass before the change, but not after it.
func (c *comparison) findLosses(before, after passage, r plan.Request) {
	route := objectOf(after.Route)
	// The requests of a deleted route may fall to one that has always been open, and that serves something else.
	fallsThrough := route != objectOf(before.Route) && !c.changed[route] && !shareBackend(before.Answer, after.Answer)
	if fallsThrough || !slices.ContainsFunc(after.Outcomes, serves) {
		return
	}
	for _, lost := range lostChecks(before, after) {
		if c.isNew([2]string{route, lost}) {
			c.result.Protection.Add(plan.Loss{Route: route, Lost: lost, Request: r})
		}
	}
}

// passage is the way of a request through a Gateway.
type passage struct {
	explain.Answer
	edge *record.Edge
	// sampled means that other passages stand for the requests which its policies tell from this one. Otherwise it
	// stands for all requests of its match.
	sampled bool
}

func (s side) passage(gateway record.Key, a explain.Answer, sampled bool) passage {
	return passage{a, s.edge(gateway), sampled}
}

// lostChecks describes the checks of one passage that another lacks, or has in a form that may admit more.
func lostChecks(before, after passage) []string {
	out := slices.Concat(lostSettings(before, after), lostRequirements(before.Answer, after.Answer))
	if slices.Contains(before.Requires, explain.AllowedAddress) && !reflect.DeepEqual(before.edge, after.edge) {
		out = append(out, "the way in which the client's address is determined")
	}
	return out
}

// serves reports whether an outcome gives the client something, or will once the backend has a pod.
func serves(o explain.Outcome) bool { return o.Backend != nil || o.Status/100 == 2 }

func shareBackend(a, b explain.Answer) bool {
	return slices.ContainsFunc(a.Outcomes, func(x explain.Outcome) bool {
		return slices.ContainsFunc(b.Outcomes, func(y explain.Outcome) bool {
			return x.Backend != nil && y.Backend != nil && x.Backend.String() == y.Backend.String()
		})
	})
}

func lostRequirements(before, after explain.Answer) (out []string) {
	for _, r := range before.Requires {
		name := map[explain.Requirement]string{explain.ClientCertificate: "the check of client certificates",
			explain.Authorization: "external authorization"}[r]
		if name != "" && !slices.Contains(after.Requires, r) {
			out = append(out, name)
		}
	}
	if asksOtherwise(before, after) {
		out = append(out, "the settings of external authorization")
	}
	if status := before.Taken.GetDirectResponse().GetStatus(); status/100 == 4 && !isLoginPath(before) {
		out = append(out, fmt.Sprint("the fixed response ", status))
	}
	return out
}

// isLoginPath reports whether a request is for a path that an AccessPolicy answers itself, such as its callback.
func isLoginPath(a explain.Answer) bool {
	return strings.HasPrefix(path.Base(a.Taken.GetName()), "policy-")
}

// asksOtherwise reports whether two answers have ExternalAuth filters with different settings.
func asksOtherwise(a, b explain.Answer) bool {
	return a.Authorizers != "" && b.Authorizers != "" && a.Authorizers != b.Authorizers
}

// edge returns what a Gateway trusts to name its clients, nil = nothing.
func (s side) edge(gateway record.Key) *record.Edge {
	served, _ := s.InEffect(fleetOf(gateway), gateway)
	if g, ok := served.Value.(*record.Gateway); ok && g.Infrastructure != nil {
		return g.Infrastructure.Edge
	}
	return nil
}

// lostSettings describes the settings of AccessPolicies that no setting after the change is as strict as.
func lostSettings(before, after passage) (out []string) {
	values := valuesOf(after.Answer, record.AccessPolicy)
	for _, p := range before.Policies {
		if p.Kind != record.AccessPolicy || p.ReplacedBy != "" || onlyReports(p) {
			continue
		}
		stays := func(q explain.Policy) bool {
			return q.String() == p.String() && q.ReplacedBy == "" && !onlyReports(q)
		}
		if p.Problem != "" && !slices.ContainsFunc(after.Policies, stays) {
			out = append(out, p.String()+", which admits nobody today")
		}
		out = append(out, newWaysIn(p, before, after)...)
		for _, s := range p.Settings {
			now := values[s.Field]
			switch {
			case s.Field == "public" || admitsMore(s) || closesWay(p, s, after):
			case s.Field == fieldRules && keepsRules(p, before, after):
			case slices.ContainsFunc(now, func(v string) bool { return asStrict(s, v) }):
			default:
				out = append(out, describeLoss(p, s, before.Answer, now))
			}
		}
	}
	return out
}

// describeLoss describes a lost setting of a policy, given the values of its field after the change. What another
// policy has had all along does not take its place.
func describeLoss(p explain.Policy, s explain.Setting, before explain.Answer, now []string) string {
	earlier := valuesOf(before, record.AccessPolicy)[s.Field]
	instead := slices.DeleteFunc(slices.Clone(now), func(v string) bool { return slices.Contains(earlier, v) })
	text := fmt.Sprintf("%s: %s (%s)", p, s.Field, s.Value)
	if len(instead) > 0 {
		text += " becomes " + strings.Join(instead, "; ")
	}
	return text
}

// onlyReports reports whether a policy has the mode Report. Its other settings then have names of their own.
func onlyReports(p explain.Policy) bool {
	return slices.ContainsFunc(p.Settings, func(s explain.Setting) bool { return s.Field == "mode" })
}

// admitsMore reports whether a setting weakens a login, so that gaining it is the loss.
func admitsMore(s explain.Setting) bool {
	return slices.Contains([]string{fieldSatisfy, fieldExceptions, "authentication.jwt.optional",
		"authentication.jwt.otherIssuers"}, s.Field)
}

const fieldSatisfy = "satisfy"

// waysOf returns the logins and the ranges of addresses of which a client needs one to pass a policy.
func waysOf(p explain.Policy) []string {
	var logins, ranges []string
	for _, s := range p.Settings {
		switch login := loginOf(s); {
		case s.Field == fieldSatisfy:
			return strings.Split(strings.TrimPrefix(s.Value, "any of "), ", ")
		case s.Field == "addresses.allow":
			ranges = strings.Split(s.Value, ", ")
		case login != "":
			logins = append(logins, login)
		}
	}
	if logins == nil {
		return ranges
	}
	return logins
}

// loginOf returns the field of authentication that a setting belongs to, "" = none.
func loginOf(s explain.Setting) string {
	if parts := strings.Split(s.Field, "."); parts[0] == "authentication" && len(parts) > 1 {
		return parts[1]
	}
	return ""
}

// closesWay reports whether a setting of a policy concerns only ways to enter that the change closes, while each client
// still needs one of the policy's other ways.
func closesWay(p explain.Policy, s explain.Setting, after passage) bool {
	concerned := []string{loginOf(s)}
	if strings.HasPrefix(s.Field, "claims.") {
		concerned = []string{"jwt", "oidc"}
	}
	return concerned[0] != "" && slices.ContainsFunc(after.Policies, func(q explain.Policy) bool {
		left := waysOf(q)
		return q.ReplacedBy == "" && len(left) > 0 && within(left, waysOf(p)) &&
			!slices.ContainsFunc(left, func(way string) bool { return slices.Contains(concerned, way) })
	})
}

// newWaysIn describes how requests can avoid the login of a policy after the change, but not before it. There are none
// if any policy has such a login without them.
func newWaysIn(p explain.Policy, before, after passage) (out []string) {
	shared := func(s explain.Setting) bool {
		return strings.HasPrefix(s.Field, "authentication.") && !admitsMore(s) && slices.Contains(p.Settings, s)
	}
	for _, q := range after.Policies {
		if q.ReplacedBy != "" || !slices.ContainsFunc(q.Settings, shared) {
			continue
		}
		found := len(out)
		for _, s := range q.Settings {
			if s.Field == fieldExceptions && !opens(s.Value, before.rules(p, s.Field), after.rules(q, s.Field)) {
				continue
			}
			if s.Field == fieldSatisfy && within(waysOf(q), waysOf(p)) {
				continue
			}
			if admitsMore(s) && !slices.Contains(p.Settings, s) {
				out = append(out, fmt.Sprintf("%s: authentication, by %s (%s)", p, s.Field, s.Value))
			}
		}
		if len(out) == found {
			return nil
		}
	}
	return out
}

// asStrict reports whether a value of a setting admits no client that the old one refuses. A rate limit admits all.
func asStrict(old explain.Setting, value string) bool {
	was, now := strings.Split(old.Value, ", "), strings.Split(value, ", ")
	switch {
	case old.Field == "addresses.allow", old.Field == "authentication.jwt.audiences",
		strings.HasPrefix(old.Field, "claims."):
		return within(now, was)
	case old.Field == "addresses.deny":
		return within(was, now)
	case old.Field == "authentication.oidc.sessionLifetime":
		before, _ := time.ParseDuration(old.Value) // the compiler has checked both
		after, _ := time.ParseDuration(value)
		return after <= before
	}
	return old.Field == fieldLimits || old.Value == value
}

// within reports whether each inner value is one of the outer ones, or a part of one that is a range of addresses.
func within(inner, outer []string) bool {
	return !slices.ContainsFunc(inner, func(value string) bool {
		part := rangeOf(value)
		return !slices.ContainsFunc(outer, func(other string) bool {
			whole := rangeOf(other)
			return value == other || whole.Contains(part.Addr()) && whole.Bits() <= part.Bits()
		})
	})
}

// rangeOf reads an address or a range. For other text, it returns one that contains nothing.
func rangeOf(text string) netip.Prefix {
	if address, err := netip.ParseAddr(text); err == nil {
		return netip.PrefixFrom(address, address.BitLen())
	}
	prefix, _ := netip.ParsePrefix(text)
	return prefix
}
