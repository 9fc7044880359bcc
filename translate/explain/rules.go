package explain

import (
	"fmt"
	"slices"
	"strings"

	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/assemble"
)

// tristate says whether a condition of an AccessPolicy holds for a probe: no, maybe or yes. The values are ordered so
// that min is AND, and max is OR.
type tristate int

const (
	no tristate = iota
	maybe
	yes
)

func tristateOf(holds bool) tristate {
	if holds {
		return yes
	}
	return no
}

// conditionEvaluator evaluates the conditions of AccessPolicies for one request.
type conditionEvaluator struct {
	Request
	client                Probe         // only From is set; it is invalid if the address is unknown
	anonymous             bool          // the request is not authenticated, so it has no token claims
	authHeaders           []string      // the headers that auth checks have set, to unknown values
	undecidedRequirements []Requirement // the requirements that have made a condition evaluate to maybe
}

func (t *trace) newEvaluator(q Request, anonymous bool) *conditionEvaluator {
	return &conditionEvaluator{Request: q, client: Probe{From: t.client}, anonymous: anonymous,
		authHeaders: t.authHeaders}
}

// evalMarshalled evaluates a marshalled RBAC principal. An empty principal never holds.
func (j *conditionEvaluator) evalMarshalled(principal []byte) tristate {
	p := new(rbacv3.Principal)
	if len(principal) == 0 || proto.Unmarshal(principal, p) != nil {
		return no
	}
	before := len(j.undecidedRequirements)
	out := j.eval(p)
	if out != maybe {
		j.undecidedRequirements = j.undecidedRequirements[:before]
	}
	return out
}

func (j *conditionEvaluator) eval(p *rbacv3.Principal) (out tristate) {
	switch id := p.Identifier.(type) {
	case *rbacv3.Principal_AndIds:
		out = yes
		for _, each := range id.AndIds.Ids {
			out = min(out, j.eval(each))
		}
	case *rbacv3.Principal_OrIds:
		for _, each := range id.OrIds.Ids {
			out = max(out, j.eval(each))
		}
	case *rbacv3.Principal_NotId:
		return yes - j.eval(id.NotId)
	case *rbacv3.Principal_UrlPath:
		return tristateOf(matchesPolicyString(id.UrlPath.GetPath(), j.Path))
	case *rbacv3.Principal_Header:
		if !slices.Contains(j.authHeaders, id.Header.Name) {
			return tristateOf(j.matchesHeader(id.Header))
		}
		j.undecidedRequirements, out = append(j.undecidedRequirements, Claims), maybe
	case *rbacv3.Principal_RemoteIp:
		if j.client.From.IsValid() {
			return tristateOf(j.client.comesFromRange(id.RemoteIp))
		}
		j.undecidedRequirements, out = append(j.undecidedRequirements, AllowedAddress), maybe
	case *rbacv3.Principal_SourcedMetadata:
		if !j.anonymous {
			j.undecidedRequirements, out = append(j.undecidedRequirements, Claims), maybe
		}
	case *rbacv3.Principal_Any:
		return yes
	}
	return out
}

func (j *conditionEvaluator) matchesHeader(h *routev3.HeaderMatcher) bool {
	value, present := j.Header[h.Name]
	switch h.Name {
	case ":method":
		value, present = j.Method, true
	case ":path":
		value, present = j.target(), true
	}
	return present && (h.GetStringMatch() == nil || slices.ContainsFunc(strings.Split(value, "\n"),
		func(line string) bool { return matchesPolicyString(h.GetStringMatch(), line) }))
}

// matchesPolicyString is like matchesString, but also supports the matchers that only policies use.
func matchesPolicyString(m *matcherv3.StringMatcher, value string) bool {
	if m.IgnoreCase && m.GetExact() != "" {
		return strings.EqualFold(m.GetExact(), value)
	}
	return matchesString(m, value)
}

// checkRules returns why the rules of a policy deny a request. If the rules may allow it, checkRules returns "", and
// adds to the answer what a client then needs, such as token claims or an allowed address.
func (t *trace) checkRules(a assemble.Applied, j *conditionEvaluator) (refusal string) {
	if len(a.Guard.Rules) == 0 {
		return ""
	}
	refusal = "no rule of " + policyOf(a).String() + " allows the request"
	mayPass, mayFail, mayBeDenied := false, true, false
	for i, rule := range a.Guard.Rules {
		matches := j.evalMarshalled(rule.When)
		mayPass = mayPass || matches != no && rule.Allows
		if matches == yes {
			refusal = fmt.Sprintf("rule %d of %s denies the request", i, policyOf(a))
			mayFail = !rule.Allows || mayBeDenied
			break
		}
		mayBeDenied = mayBeDenied || matches == maybe && !rule.Allows
	}
	if !mayPass {
		return refusal
	}
	for i := 0; mayFail && i < len(j.undecidedRequirements); i++ {
		t.addRequirement(j.undecidedRequirements[i])
	}
	return ""
}
