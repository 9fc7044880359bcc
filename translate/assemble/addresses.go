package assemble

import (
	"fmt"
	"slices"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A policy that reads the client's address depends on how its Gateway finds that address. If the Gateway does not know
// how, such a policy admits nobody. If it may find another address than the client's, the policy's status says so.

// addressing is what a Gateway knows about the addresses of its clients.
type addressing struct {
	unknown bool  // see record.ReasonAddressesUnknown
	doubt   lapse // why they may not be found as the Gateway asks, zero = they are
	// ofRequests and ofStreams say why the fleet's Service hides them, if Fleetgate runs the fleet; "" = it does not.
	ofRequests, ofStreams string
}

const hiddenByService = "its Service has externalTrafficPolicy Cluster, so the Envoys may see a node's address in " +
	"place of the client's: set service.externalTrafficPolicy to Local in the EnvoyFleet of its class, or set "

// addressingOf takes the content of a Gateway that is served, and the newest one.
func addressingOf(l live, cur *decoded) (out addressing) {
	r := l.value.(*record.Gateway)
	if newest, ok := cur.value.(*record.Gateway); ok && cur.err == nil && !edgeOf(r).FindsClientsAs(edgeOf(newest)) {
		out.doubt = lapse{reason: notLive(l).reason, message: "the Gateway's newest version, which finds the " +
			"addresses of clients otherwise, is not served: see its status"}
	}
	invalid := func(result string) lapse {
		return lapse{reason: string(gatewayv1.GatewayReasonInvalidParameters),
			message: "the Gateway's parameters are invalid, so " + result + ": see its status"}
	}
	for _, p := range r.Problems {
		switch p.Reason {
		case record.ReasonAddressesUnknown:
			out.unknown, out.doubt = true, invalid("the addresses of clients are unknown, so all requests are denied")
		case record.ReasonAddressesAssumed:
			out.doubt = invalid("it finds the addresses of clients as the last valid ones said")
		}
	}
	ofRequests, ofStreams := r.Infrastructure.HidesClients()
	if ofStreams {
		out.ofStreams = hiddenByService + "proxyProtocol, since TCP and TLS listeners have no X-Forwarded-For"
	}
	if ofRequests {
		out.ofRequests = hiddenByService + "proxyProtocol or clientIPDetection"
		out.ofStreams = out.ofRequests
	}
	return out
}

func edgeOf(r *record.Gateway) *record.Edge {
	if r.Infrastructure == nil {
		return nil
	}
	return r.Infrastructure.Edge
}

// tieToRanges makes the chain of direct clients change with the trusted ranges, so that Envoy drains it then. Otherwise
// a balancer that has just become trusted would keep its connections there, on which all clients have its address.
func (g *gateway) tieToRanges(c *listenerv3.FilterChain) {
	ranges := g.edge().TrustedRanges
	if len(ranges) == 0 || len(c.GetFilterChainMatch().GetDirectSourcePrefixRanges()) > 0 ||
		!g.applies(format.ClientAddresses) {
		return
	}
	hash := structpb.NewStringValue(record.Hash(fmt.Append(nil, ranges)))
	c.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{
		"fleetgate": {Fields: map[string]*structpb.Value{"trusted": hash}}}}
}

// closes reports whether a policy admits nobody for lack of addresses.
func (a addressing) closes(p *record.Attached) bool {
	return a.unknown && p.Enforces() && p.Guard.ReadsAddress()
}

func (a addressing) problem(p *record.Attached) record.Problem {
	return notEnforced(fmt.Sprintf("AccessPolicy %s depends on the client's address, but %s", p.Policy.Name,
		a.doubt.message))
}

// closeListener closes the filters of a listener if one of its policies lacks addresses, and returns them. f may be
// nil.
func (a addressing) closeListener(f *listenerFilters) *listenerFilters {
	if f != nil {
		if at := slices.IndexFunc(f.policies.access, a.closes); at >= 0 {
			f.close(a.problem(f.policies.access[at]))
		}
	}
	return f
}

// closesRule reports whether a policy of a route's rule lacks addresses.
func (a addressing) closesRule(r *record.Route, rule int) bool {
	return a.unknown && slices.ContainsFunc(r.Policies, func(p record.Attached) bool {
		return slices.Contains(p.Rules, rule) && a.closes(&p)
	})
}

// closedRules returns a problem for each policy of a route that lacks addresses.
func (a addressing) closedRules(r *record.Route) (out []record.Problem) {
	for i := range r.Policies {
		if p := &r.Policies[i]; len(p.Rules) > 0 && a.closes(p) {
			out = append(out, a.problem(p))
		}
	}
	return out
}

// closeGlobal returns a global policy as the Gateway runs it: one that lacks addresses refuses all that it checks.
func (a addressing) closeGlobal(p *record.GlobalPolicy) *record.GlobalPolicy {
	if !a.closes(&p.Attached) {
		return p
	}
	out := *p
	out.Filters = [][]byte{refuseAll}
	out.Attached.Guard = &record.Guard{Problem: new(a.problem(&p.Attached))}
	if p.Attached.Guard.Addresses != nil {
		out.Attached.Guard.Addresses = &record.Addresses{Deny: everybody}
	}
	return &out
}

// refuseAll is the marshalled Any of an HTTP filter that answers 403, because none of its policies allows a request.
var refuseAll = func() []byte {
	packed, err := envoy.Any(&httprbacv3.RBAC{Rules: &rbacv3.RBAC{Action: rbacv3.RBAC_ALLOW}})
	if err != nil {
		panic(err) // a constant of this package is wrong
	}
	b, _ := proto.Marshal(packed) // An Any has only a name and bytes.
	return b
}()

func readsAddress(entries []record.Attached) bool {
	return slices.ContainsFunc(entries, func(a record.Attached) bool { return a.Guard.ReadsAddress() })
}

// hiddenFrom returns why the fleet's Service hides the addresses that the entries of a policy read, "" = it does not.
func (g *gateway) hiddenFrom(u use, l live, entries []record.Attached) string {
	switch {
	case !readsAddress(entries):
		return ""
	case entries[0].Guard.Addresses == nil:
	case u.key.Kind == record.KindRoute && isStream(l.route()),
		u.key.Kind != record.KindRoute && slices.ContainsFunc(g.of(g.setsByKey[u.key]), func(l *listener) bool {
			return l.streams() && g.policiesFor(l).has(entries[0].Policy)
		}):
		return g.addressing.ofStreams
	}
	return g.addressing.ofRequests
}

// Behind returns the status as it is if Fleetgate runs the fleets for which provisioned is true, behind its own
// Services.
func (s PolicyStatus) Behind(provisioned func(fleet string) bool) PolicyStatus {
	s.Ancestors = slices.Clone(s.Ancestors)
	for i, a := range s.Ancestors {
		k := a.Gateway
		if e := a.Enforcement; e == nil || e.hidden == "" ||
			!provisioned(record.FleetName(k.Cluster, k.Namespace, k.Name)) {
			continue
		}
		why := lapse{reason: record.ReasonNotEnforced,
			message: fmt.Sprintf("Gateway %s/%s: %s", k.Namespace, k.Name, a.Enforcement.hidden)}
		s.Ancestors[i].Enforcement = nil
		s.Ancestors[i].Conditions = append(slices.Clip(a.Conditions), why.condition(s.Object))
	}
	return s
}
