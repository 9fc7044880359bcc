// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
	"github.com/fleetgate/fleetgate/translate/explain"
)

// ruleOnListener is a rule of an HTTPRoute, as one listener serves it.
type ruleOnListener struct {
	listener  *listener
	hostnames []string // "*" stands for all hosts
	rule      Map
	login     *securityPolicy // the policy with OIDC that applies to the rule, or nil
}

// withdrawLogoutPaths removes the logout path from each converted login that would take it from another rule. It
// only warns of such a callback path, which is registered at the provider.
//
// Envoy Gateway logs a user out only if a protected rule matches the path. Fleetgate claims the path for the whole
// host, where it may be the logout of a public application.
func (c *converter) withdrawLogoutPaths() {
	all := c.rulesOnListeners()
	var logins []*securityPolicy
	protected := map[*securityPolicy][]ruleOnListener{}
	for _, r := range all {
		if r.login != nil && protected[r.login] == nil {
			logins = append(logins, r.login)
		}
		protected[r.login] = append(protected[r.login], r)
	}
	for _, s := range logins {
		path, source := scalarText(s.oidc()["logoutPath"]), s.root().at("oidc.logoutPath")
		isUsed := source.isSet() ||
			slices.ContainsFunc(protected[s], func(r ruleOnListener) bool { return r.rank(path) > 0 })
		isTaken := func(path string) bool {
			return slices.ContainsFunc(all, func(other ruleOnListener) bool {
				return other.login != s && other.takes(path, protected[s])
			})
		}
		if callback := scalarText(s.oidc()["callbackPath"]); isTaken(callback) {
			s.notes.Warn("spec.oidc.redirectURL", "the login takes "+callback+" from another rule of its hosts. If "+
				"that rule needs the path, choose another one, and convert again")
		}
		if isUsed && !isTaken(path) {
			continue
		}
		delete(s.oidc(), "logoutPath")
		s.retractExact(source.path)
		s.notes.Warn(source.path, convert.SetLogoutPath.After(path+" does not lead to this login on all its hosts, "+
			"so users log out at /oauth2/NAMESPACE/NAME/logout, with the names of the AccessPolicy"))
	}
}

// oidc returns the converted login of a policy, or nil. s may be nil.
func (s *securityPolicy) oidc() Map {
	if s == nil {
		return nil
	}
	login, _ := valueAt(s.accessPolicySpec, "authentication", "oidc").(Map)
	return login
}

func (c *converter) rulesOnListeners() (all []ruleOnListener) {
	for _, r := range c.routes {
		if r.GetKind() != "HTTPRoute" {
			continue
		}
		for _, l := range r.listeners() {
			inherited, _ := c.inheritedSecurityPolicy(l)
			for _, rule := range mapsIn(r.spec["rules"]) {
				own := refTo(r.Object)
				s := mostSpecificPolicy(c.securityPolicies, own.withSection(scalarText(rule["name"])), own)
				if s == nil || s.mergesWithParent && s.oidc() == nil {
					s = inherited
				}
				if s.oidc() == nil {
					s = nil
				}
				all = append(all, ruleOnListener{l, r.hostnamesOn(l), rule, s})
			}
		}
	}
	return all
}

func (r *route) hostnamesOn(l *listener) (names []string) {
	listed, _ := r.spec["hostnames"].([]any)
	for _, name := range listed {
		names = append(names, scalarText(name))
	}
	if names == nil {
		return []string{cmp.Or(l.hostname, "*")}
	}
	return names
}

// takes reports whether the rule serves a path on some host of the protected rules.
func (r ruleOnListener) takes(path string, protected []ruleOnListener) bool {
	rank := r.rank(path)
	if rank == 0 {
		return false
	}
	best := map[string]int{} // the highest rank of a protected rule, by hostname
	for _, p := range protected {
		for _, host := range p.hostnames {
			if p.listener == r.listener {
				best[host] = max(best[host], p.rank(path))
			}
		}
	}
	for host, protectedRank := range best {
		covers := func(own string) bool { return own == "*" || explain.MatchesDomain(own, host) }
		if slices.Contains(r.hostnames, host) && rank >= protectedRank ||
			protectedRank == 0 && slices.ContainsFunc(r.hostnames, covers) {
			return true
		}
	}
	return false
}

// rank returns the precedence of the rule's best match for a path, or 0 if the rule cannot match the path.
func (r ruleOnListener) rank(path string) (best int) {
	matches := mapsIn(r.rule["matches"])
	if matches == nil {
		return 1
	}
	for _, m := range matches {
		value := cmp.Or(scalarText(valueAt(m, "path", "value")), "/")
		switch prefix := strings.TrimSuffix(value, "/"); valueAt(m, "path", "type") {
		case "Exact":
			if value == path {
				best = len(path) + 3
			}
		case "RegularExpression":
			if matched, _ := regexp.MatchString("^(?:"+value+")$", path); matched { // An invalid one matches nothing.
				best = max(best, len(path)+2)
			}
		default:
			if strings.HasPrefix(path+"/", prefix+"/") {
				best = max(best, len(prefix)+1)
			}
		}
	}
	return best
}
