package record

import (
	"net/netip"
	"slices"
)

// Attached describes an AccessPolicy, TrafficPolicy or RouteFilter within the record of an object that it applies to.
type Attached struct {
	Policy  Object
	Section string `json:",omitempty"` // the targeted listener, rule or port; "" for the whole object
	// Rules lists the indices of the route rules that the policy applies to.
	Rules    []int     `json:",omitempty"`
	Settings []Setting `json:",omitempty"`
	Guard    *Guard    `json:",omitempty"` // set only for an AccessPolicy
}

// Setting is one field of a policy. In a route's record, the compiled configuration is in the matches and not in the
// Setting.
type Setting struct {
	Field  string // as in the spec, such as "authentication.jwt"
	Value  string // for display only; never a credential
	Filter string `json:",omitempty"` // the HTTP filter that Config is for
	Config []byte `json:",omitempty"` // google.protobuf.Any
	Action []byte `json:",omitempty"` // envoy.config.route.v3.RouteAction with fields for forwarding routes
	// Cluster is an envoy.config.cluster.v3.Cluster with the fields that the setting changes for backends: see
	// envoy.MarshalPatch.
	Cluster []byte `json:",omitempty"`
	// On means that the setting turns its feature on. Off means that it only cancels a less specific policy. Older
	// records have neither, so call Enabled instead of reading them. See Enabled for the policy fields that set On and
	// Off.
	On  bool `json:",omitempty" level:"10"`
	Off bool `json:",omitempty" level:"10"`
	// Timeouts is the value of the field timeouts, in the record of a Gateway or a ListenerSet.
	Timeouts *Timeouts `json:",omitempty" level:"10"`
}

// Guard is a compiled AccessPolicy: the checks that requests must pass.
type Guard struct {
	// Digest changes whenever the checks change, whether through the policy or through keys from a ConfigMap.
	Digest string `json:",omitempty"`
	// Steps is the number of filter slots that the policy occupies before a rule's ExternalAuth filters. Quota is true
	// if the policy has global rate limits, which occupy one more slot after those filters.
	Steps int  `json:",omitempty"`
	Quota bool `json:",omitempty"`
	// Stages holds the policy's checks, as the configurations of consecutive Envoy filter slots. Each is a marshalled
	// google.protobuf.Any. In a route's record Stages is empty, because the route's matches hold the configurations.
	Stages        [][]byte   `json:",omitempty"`
	Addresses     *Addresses `json:",omitempty"` // checked for L4 routes, which have no HTTP filters
	Authenticates bool       `json:",omitempty"` // the policy requires credentials, which only HTTP can carry
	Refs          []Key      `json:",omitempty"` // backends and encrypted credentials that the stages use
	Problem       *Problem   `json:",omitempty"` // why all requests are denied; nil if the stages decide
	// Headers lists the request headers that the stages use. Nil means that there are none, or that they are unknown.
	Headers *GuardHeaders `json:",omitempty" level:"8"`
	// Rules and Anonymous describe the policy's checks for package explain. Anonymous is a marshalled
	// envoy.config.rbac.v3.Principal that matches the requests that need no credentials.
	Rules     []AccessRule `json:",omitempty" level:"8"`
	Anonymous []byte       `json:",omitempty" level:"8"`
	// Exceptions holds the entries of skipAuthentication. Limits holds the rate limits, but only if at least one has a
	// match.
	Exceptions []AccessRule `json:",omitempty" level:"8"`
	Limits     []AccessRule `json:",omitempty" level:"8"`
	// CountsAddresses means that a rate limit counts each address separately.
	CountsAddresses bool `json:",omitempty" level:"10"`
	// Trial describes what a policy in Report mode would enforce. It is nil if the policy is enforced, or cannot run.
	Trial *Trial `json:",omitempty" level:"8"`
	// Reports means that the policy is in Report mode: it denies nothing, and overrides no other policy. Such a policy
	// never has a Problem, which would deny requests. If it cannot run for some or all route rules, Idle gives the
	// reason.
	Reports bool   `json:",omitempty" level:"8"`
	Idle    string `json:",omitempty" level:"8"`
}

// Trial describes the checks that an AccessPolicy in Report mode would enforce, for package explain. Its fields have
// the same meaning as in Guard.
type Trial struct {
	Addresses *Addresses   `json:",omitempty"`
	Rules     []AccessRule `json:",omitempty"`
	Anonymous []byte       `json:",omitempty"`
	Limits    []AccessRule `json:",omitempty"`
}

// AccessRule describes a rule, a skipAuthentication entry (an exception) or a rate limit of an AccessPolicy.
type AccessRule struct {
	Allows bool   `json:",omitempty"`
	When   []byte `json:",omitempty"` // envoy.config.rbac.v3.Principal
	Text   string `json:",omitempty"` // describes an exception or a limit
	// The remaining fields copy the match from the spec. In Paths, a prefix ends with "/*".
	Paths     []string      `json:",omitempty"`
	Methods   []string      `json:",omitempty"`
	Addresses []string      `json:",omitempty"`
	Headers   []NamedValues `json:",omitempty"`
	Claims    []NamedValues `json:",omitempty"`
}

// NamedValues is a condition on a header or a claim.
type NamedValues struct {
	Name string
	// At most one of the lists is set. If neither is set, any value matches.
	AnyOf    []string `json:",omitempty"`
	Contains []string `json:",omitempty"` // only for a header
}

// GuardHeaders names the request headers that an AccessPolicy depends on or changes, in lower case.
type GuardHeaders struct {
	Reads   []HeaderRead `json:",omitempty"` // headers that the policy reads before it changes any
	Sets    []string     `json:",omitempty"`
	Removes []string     `json:",omitempty"` // credential headers that authentication does not forward
	// WouldSet lists the headers that a policy in Report mode would set if it were enforced.
	WouldSet []string `json:",omitempty" level:"10"`
	// Lists are the headers in Sets that are copied from a claim that may be a list. A list becomes base64-encoded
	// JSON.
	Lists []string `json:",omitempty" level:"11"`
	// Denies are the headers in Reads whose values make the policy deny or limit requests.
	Denies []string `json:",omitempty" level:"11"`
	// Trusts are the Reads of a global policy, except for headers whose mere presence makes it deny or limit requests.
	Trusts []string `json:",omitempty" level:"11"`
	// Hides lists all headers that may hold credentials which the policy does not forward.
	Hides []string `json:",omitempty" level:"11"`
}

// HeaderRead is a header that a field of a policy reads.
type HeaderRead struct{ Field, Header string }

// RefusesStreams returns the reason why an AccessPolicy denies all traffic on an L4 route. It returns nil if the policy
// can be enforced there, in which case only its allowed and denied client addresses apply. datagrams is true for UDP.
func (a *Attached) RefusesStreams(datagrams bool) *Problem {
	why := ""
	switch {
	case a.Guard.Problem != nil:
		return a.Guard.Problem
	case a.Guard.Authenticates:
		why = "authentication needs HTTP"
	case len(a.Guard.Rules) > 0:
		why = "rules need HTTP"
	case a.hasFirewall():
		why = "a firewall needs HTTP"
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
	Allow []netip.Prefix `json:",omitempty"` // empty allows all addresses
	Deny  []netip.Prefix `json:",omitempty"`
}

// Target is an object that a policy applies to. The target's record lists the policy once the policy is compiled into
// it.
type Target struct {
	Kind, Name string
	Section    string   `json:",omitempty"`
	Problem    *Problem `json:",omitempty"` // why the policy does not apply to the target; nil if it applies
}

// GuardsOf returns the enforced AccessPolicies of a listener, given the policies of its Gateway or ListenerSet. These
// are the policies that target the listener or, if there are none, the policies that target the whole object.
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

// ReportsOf returns the AccessPolicies in Report mode that apply to a listener, given the policies of its Gateway or
// ListenerSet. These are the ones that target the listener. Unless an enforced policy targets the listener itself, they
// also include the ones that target the whole object.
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

// Enforces reports whether the policy is an AccessPolicy that is not in Report mode.
func (a Attached) Enforces() bool { return a.Guard != nil && !a.Guard.Reports }

// GuardOf returns the first enforced AccessPolicy of a listener, or nil if there is none. See GuardsOf.
func GuardOf(policies []Attached, listener string) *Attached {
	if all := GuardsOf(policies, listener); all != nil {
		return all[0]
	}
	return nil
}

// Restricts reports whether the policy is an AccessPolicy that may deny requests. It is false for a public policy.
func (a Attached) Restricts() bool {
	return a.Enforces() && (a.Guard.Steps > 0 || a.Guard.Quota || a.Guard.Addresses != nil || a.Guard.Problem != nil)
}

// ReasonNotEnforced is the reason of a problem that makes an object fail closed because its AccessPolicies cannot be
// enforced.
const ReasonNotEnforced = "PolicyNotEnforced"

// AccessOf returns a string that identifies the AccessPolicies of a route, Gateway or ListenerSet, given the Access and
// Problems fields of its record. The result is normally the Access field. If that is empty but a problem says that
// policies cannot be enforced, the result is ReasonNotEnforced. So "" means that no policy is known to restrict access.
func AccessOf(access string, problems []Problem) string {
	if access == "" && slices.ContainsFunc(problems, func(p Problem) bool { return p.Reason == ReasonNotEnforced }) {
		return ReasonNotEnforced
	}
	return access
}

// AccessIn is like AccessOf, but reads the Access and Problems fields from an encoded record.
func AccessIn(payload []byte) string {
	var v struct {
		Access   string
		Problems []Problem
	}
	_ = Unmarshal(payload, &v)
	return AccessOf(v.Access, v.Problems)
}
