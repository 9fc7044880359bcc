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

// truth says whether a condition of an AccessPolicy holds for a probe. The least of several is their conjunction.
type truth int

const (
	no truth = iota
	maybe
	yes
)

func truthOf(holds bool) truth {
	if holds {
		return yes
	}
	return no
}

// judge evaluates conditions for one request.
type judge struct {
	Request
	client    Probe         // only its From is set, and invalid if the address is unknown
	anonymous bool          // the request has no claims
	vouched   []string      // the headers that a login or a server has set, to values that are unknown
	unknown   []Requirement // what has made a condition maybe
}

func (t *trace) judge(q Request, anonymous bool) *judge {
	return &judge{Request: q, client: Probe{From: t.client}, anonymous: anonymous, vouched: t.vouched}
}

// decide evaluates a marshalled principal. An empty one never holds.
func (j *judge) decide(principal []byte) truth {
	p := new(rbacv3.Principal)
	if len(principal) == 0 || proto.Unmarshal(principal, p) != nil {
		return no
	}
	before := len(j.unknown)
	out := j.holds(p)
	if out != maybe {
		j.unknown = j.unknown[:before]
	}
	return out
}

func (j *judge) holds(p *rbacv3.Principal) (out truth) {
	switch id := p.Identifier.(type) {
	case *rbacv3.Principal_AndIds:
		out = yes
		for _, each := range id.AndIds.Ids {
			out = min(out, j.holds(each))
		}
	case *rbacv3.Principal_OrIds:
		for _, each := range id.OrIds.Ids {
			out = max(out, j.holds(each))
		}
	case *rbacv3.Principal_NotId:
		return yes - j.holds(id.NotId)
	case *rbacv3.Principal_UrlPath:
		return truthOf(matchesText(id.UrlPath.GetPath(), j.Path))
	case *rbacv3.Principal_Header:
		if !slices.Contains(j.vouched, id.Header.Name) {
			return truthOf(j.hasHeader(id.Header))
		}
		j.unknown, out = append(j.unknown, Claims), maybe
	case *rbacv3.Principal_RemoteIp:
		if j.client.From.IsValid() {
			return truthOf(j.client.comesFrom(id.RemoteIp))
		}
		j.unknown, out = append(j.unknown, AllowedAddress), maybe
	case *rbacv3.Principal_SourcedMetadata:
		if !j.anonymous {
			j.unknown, out = append(j.unknown, Claims), maybe
		}
	case *rbacv3.Principal_Any:
		return yes
	}
	return out
}

func (j *judge) hasHeader(h *routev3.HeaderMatcher) bool {
	value, present := j.Header[h.Name]
	switch h.Name {
	case ":method":
		value, present = j.Method, true
	case ":path":
		value, present = j.target(), true
	}
	return present && (h.GetStringMatch() == nil || slices.ContainsFunc(strings.Split(value, "\n"),
		func(line string) bool { return matchesText(h.GetStringMatch(), line) }))
}

// matchesText is matchesString with what only policies use. Go's expressions lack \C, which stands for any byte.
func matchesText(m *matcherv3.StringMatcher, value string) bool {
	switch {
	case m.GetSafeRegex() != nil:
		expr := strings.ReplaceAll(m.GetSafeRegex().Regex, `\C*`, `(?s:.*)`)
		return matchesRegex(&matcherv3.RegexMatcher{Regex: expr}, value)
	case m.IgnoreCase && m.GetExact() != "":
		return strings.EqualFold(m.GetExact(), value)
	}
	return matchesString(m, value)
}

// passRules returns why the rules of a policy refuse a request. It returns "" if some client may pass them, and then
// notes what that depends on.
func (t *trace) passRules(a assemble.Applied, j *judge) (refusal string) {
	if len(a.Guard.Rules) == 0 {
		return ""
	}
	refusal = "no rule of " + policyOf(a).String() + " allows the request"
	mayPass, mayFail, mayBeDenied := false, true, false
	for i, rule := range a.Guard.Rules {
		matches := j.decide(rule.When)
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
	for i := 0; mayFail && i < len(j.unknown); i++ {
		t.require(j.unknown[i])
	}
	return ""
}
