package record

import (
	"net/netip"
	"slices"
)

// Attached is an AccessPolicy, a TrafficPolicy or a RouteFilter in the record of an object that it applies to.
type Attached struct {
	Policy  Object
	Section string `json:",omitempty"` // the listener, rule or port that it targets, "" = the whole object
	// Rules are the indices of the rules of a route in which it takes part.
	Rules    []int     `json:",omitempty"`
	Settings []Setting `json:",omitempty"`
	Guard    *Guard    `json:",omitempty"` // set for an AccessPolicy, and only then
}

// Setting is one field of a policy. In the record of a route, its effect is part of the matches instead.
type Setting struct {
	Field  string // as in the spec, such as "authentication.jwt"
	Value  string // only for people; never a credential
	Filter string `json:",omitempty"` // the HTTP filter that Config is for
	Config []byte `json:",omitempty"` // google.protobuf.Any
	Action []byte `json:",omitempty"` // envoy.config.route.v3.RouteAction: fields for routes that forward
	// Cluster is an envoy.config.cluster.v3.Cluster with the fields that it changes for backends: see envoy.Tune.
	Cluster []byte `json:",omitempty"`
	// On or Off is set for the fields that Enabled answers for. Read them through Enabled.
	On  bool `json:",omitempty" level:"10"`
	Off bool `json:",omitempty" level:"10"`
}

// Guard is what an AccessPolicy makes requests pass.
type Guard struct {
	// Digest changes whenever the checks do, be it with the policy or with keys from a ConfigMap.
	Digest string `json:",omitempty"`
	// Steps is the number of slots that it takes in a rule before the rule's ExternalAuth filters, and Quota says
	// whether it takes one more after them.
	Steps int  `json:",omitempty"`
	Quota bool `json:",omitempty"`
	// Stages are the configurations of consecutive slots, each a google.protobuf.Any. A route has them in its matches.
	Stages        [][]byte   `json:",omitempty"`
	Addresses     *Addresses `json:",omitempty"` // checked for streams, which have no HTTP filters
	Authenticates bool       `json:",omitempty"` // the policy requires credentials, which only HTTP can carry
	Refs          []Key      `json:",omitempty"` // backends and sealed credentials that the stages use
	Problem       *Problem   `json:",omitempty"` // why nobody may enter, nil = the stages decide
	// Headers says what the stages do with the headers of a request, nil = nothing, or it is not known.
	Headers *GuardHeaders `json:",omitempty" level:"8"`
	// Rules and Anonymous repeat what the stages do, for explanations. Anonymous is a marshalled
	// envoy.config.rbac.v3.Principal for the requests that need no credentials.
	Rules     []AccessRule `json:",omitempty" level:"8"`
	Anonymous []byte       `json:",omitempty" level:"8"`
	// Exceptions are the entries of skipAuthentication. Limits are the rate limits, if one of them has a match.
	Exceptions []AccessRule `json:",omitempty" level:"8"`
	Limits     []AccessRule `json:",omitempty" level:"8"`
	// CountsAddresses means that a rate limit counts each address separately.
	CountsAddresses bool `json:",omitempty" level:"10"`
	// Trial is set for a reporting policy that runs.
	Trial *Trial `json:",omitempty" level:"8"`
	// Reports means that the policy refuses nothing, and replaces no other. Such a policy has no Problem: Idle says why
	// it does not run, or not in all rules.
	Reports bool   `json:",omitempty" level:"8"`
	Idle    string `json:",omitempty" level:"8"`
}

// Trial has the fields that the Guard of a reporting policy would have if it were enforced, for explanations.
type Trial struct {
	Addresses *Addresses   `json:",omitempty"`
	Rules     []AccessRule `json:",omitempty"`
	Anonymous []byte       `json:",omitempty"`
	Limits    []AccessRule `json:",omitempty"`
}

// AccessRule is a rule, an exception or a rate limit of an AccessPolicy.
type AccessRule struct {
	Allows bool   `json:",omitempty"`
	When   []byte `json:",omitempty"` // envoy.config.rbac.v3.Principal
	Text   string `json:",omitempty"` // describes an exception or a limit
	// The other fields repeat its match. A prefix among Paths ends with "/*".
	Paths     []string      `json:",omitempty"`
	Methods   []string      `json:",omitempty"`
	Addresses []string      `json:",omitempty"`
	Headers   []NamedValues `json:",omitempty"`
	Claims    []NamedValues `json:",omitempty"`
}

// NamedValues is a condition on a header or a claim.
type NamedValues struct {
	Name string
	// At most one of the lists is set. Without both, any value will do.
	AnyOf    []string `json:",omitempty"`
	Contains []string `json:",omitempty"` // only for a header
}

// GuardHeaders names the request headers that an AccessPolicy depends on or changes, in lower case.
type GuardHeaders struct {
	Reads   []HeaderRead `json:",omitempty"` // as the policy receives them
	Sets    []string     `json:",omitempty"`
	Removes []string     `json:",omitempty"` // credentials that its login does not pass on
	// WouldSet has what the login of a reporting policy would set if it were enforced.
	WouldSet []string `json:",omitempty" level:"10"`
}

// HeaderRead is a header that a field of a policy reads.
type HeaderRead struct{ Field, Header string }

// RefusesStreams returns why an AccessPolicy lets no stream of bytes, or of datagrams, enter; nil = its addresses
// decide.
func (a *Attached) RefusesStreams(datagrams bool) *Problem {
	why := ""
	switch {
	case a.Guard.Problem != nil:
		return a.Guard.Problem
	case a.Guard.Authenticates:
		why = "authentication needs HTTP"
	case len(a.Guard.Rules) > 0:
		why = "rules need HTTP"
	case datagrams && a.Guard.Addresses != nil:
		why = "addresses cannot be checked for UDP"
	default:
		return nil
	}
	return &Problem{Condition: "ResolvedRefs", Reason: "InvalidPolicy", Rule: -1, Message: "all requests are denied, " +
		"because AccessPolicy " + a.Policy.Name + " applies, and " + why + ": give this route or listener another policy"}
}

// Addresses restricts the addresses of clients.
type Addresses struct {
	Allow []netip.Prefix `json:",omitempty"` // none = all
	Deny  []netip.Prefix `json:",omitempty"`
}

// Target is an object that a policy applies to. Its record lists the policy once the policy is compiled into it.
type Target struct {
	Kind, Name string
	Section    string   `json:",omitempty"`
	Problem    *Problem `json:",omitempty"` // why the policy does not apply to it, nil = it does
}

// GuardsOf returns the AccessPolicies that a listener has from its Gateway or ListenerSet: its own, or else those of
// the whole object. It leaves out those that only report.
func GuardsOf(policies []Attached, listener string) (out []*Attached) {
	for _, section := range []string{listener, ""} {
		for i := range policies {
			if a := &policies[i]; a.Enforces() && a.Section == section {
				out = append(out, a)
			}
		}
		if out != nil {
			break
		}
	}
	return out
}

// ReportsOf is like GuardsOf, for the policies that only report. A listener has its own, and those of the whole object
// unless it has a policy that is enforced.
func ReportsOf(policies []Attached, listener string) (out []*Attached) {
	enforced := GuardOf(policies, listener)
	inherits := enforced == nil || enforced.Section == ""
	for i := range policies {
		a := &policies[i]
		listed := slices.ContainsFunc(out, func(b *Attached) bool { return a.Policy == b.Policy })
		if a.Guard != nil && a.Guard.Reports && !listed && (a.Section == listener || a.Section == "" && inherits) {
			out = append(out, a)
		}
	}
	return out
}

// Enforces reports whether a policy is an AccessPolicy that does not only report.
func (a Attached) Enforces() bool { return a.Guard != nil && !a.Guard.Reports }

// GuardOf returns the first of GuardsOf, nil = none.
func GuardOf(policies []Attached, listener string) *Attached {
	if all := GuardsOf(policies, listener); all != nil {
		return all[0]
	}
	return nil
}

// Restricts reports whether a policy is an AccessPolicy that may refuse requests, which a public one does not.
func (a Attached) Restricts() bool {
	return a.Enforces() && (a.Guard.Steps > 0 || a.Guard.Quota || a.Guard.Addresses != nil || a.Guard.Problem != nil)
}

// ReasonNotEnforced is the reason of a problem for which an object is closed in place of its AccessPolicies.
const ReasonNotEnforced = "PolicyNotEnforced"

// AccessOf returns what identifies the AccessPolicies of a route, Gateway or ListenerSet, given the fields Access and
// Problems of its record. It is "" only if no policy is known to restrict access.
func AccessOf(access string, problems []Problem) string {
	if access == "" && slices.ContainsFunc(problems, func(p Problem) bool { return p.Reason == ReasonNotEnforced }) {
		return ReasonNotEnforced
	}
	return access
}

// AccessIn is like AccessOf, for a payload.
func AccessIn(payload []byte) string {
	var v struct {
		Access   string
		Problems []Problem
	}
	_ = Unmarshal(payload, &v)
	return AccessOf(v.Access, v.Problems)
}
