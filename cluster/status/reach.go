package status

import (
	"net/netip"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// FleetAddresses describes the addresses at which a Gateway is reachable.
type FleetAddresses struct {
	Addresses   []string // at which the fleet is reachable if none are requested
	ClusterIPs  []string // the cluster IPs that are requested, and those among Addresses
	Refused     []string // addresses and load balancers that the cluster refused, with its reason
	Provisioned bool     // Fleetgate runs the fleet, so it must have an address
	Problem     string   // why the fleet is not in its desired state, "" = it is
	Unknown     bool     // Fleetgate runs the fleet but has not checked it yet: the status keeps its addresses
	Unconnected string   // says that pods run but reach no replica, and which address they must reach; or ""
}

const cluster = string(gatewayv1.GatewayAddressRoutabilityCluster)

// assignment says which of the requested addresses a Gateway has.
type assignment struct {
	addresses []gatewayv1.GatewayStatusAddress
	missing   []record.Address
	requested bool
}

// maxAddresses is the API's limit. An API server rejects a status with more addresses, and a fleet may run on more
// nodes than that.
const maxAddresses = 16

// assign matches the addresses that a Gateway requests with the available ones. A Gateway that requests none gets all
// of them (GEP-5093). Without the field routability, that is, in the standard channel, an address without a value
// requests nothing.
func (r FleetAddresses) assign(s assemble.GatewayStatus) assignment {
	requested := s.Requested
	if !s.Routability {
		requested = slices.DeleteFunc(slices.Clone(requested), func(a record.Address) bool {
			return a.Value == "" &&
				a.Routability == ""
		})
	}
	out := assignment{requested: len(requested) > 0}
	if !out.requested {
		for _, a := range r.Addresses[:min(len(r.Addresses), maxAddresses)] {
			out.addresses = append(out.addresses, r.entry(record.Address{}, a, s.Routability))
		}
		return out
	}
	given := r.match(requested)
	for i, a := range requested {
		if given[i] == "" {
			out.missing = append(out.missing, a)
		} else {
			out.addresses = append(out.addresses, r.entry(a, given[i], s.Routability))
		}
	}
	return out
}

// match returns the address assigned to each requested one, "" = none. Requests with a value come first, because
// nothing else satisfies them. Requests for a ClusterIP come next, and take an address that other requests could use
// only as a last resort.
func (r FleetAddresses) match(requested []record.Address) []string {
	given := make([]string, len(requested))
	inside := slices.Clone(r.ClusterIPs)
	slices.SortStableFunc(inside, func(a, b string) int {
		return order(slices.Contains(r.Addresses, a),
			slices.Contains(r.Addresses, b))
	})
	for _, turn := range []func(record.Address) bool{
		func(a record.Address) bool { return a.Value != "" },
		func(a record.Address) bool { return a.Value == "" && a.Routability == cluster },
		func(a record.Address) bool { return a.Value == "" && a.Routability != cluster },
	} {
		for i, a := range requested {
			pool := r.Addresses
			if a.Routability == cluster {
				pool = inside
			}
			fits := func(have string) bool { return !slices.Contains(given, have) && satisfies(have, a) }
			if j := slices.IndexFunc(pool, fits); turn(a) && j >= 0 {
				given[i] = pool[j]
			}
		}
	}
	return given
}

func order(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}

// satisfies reports whether an address has the requested type and value.
func satisfies(have string, asked record.Address) bool {
	if asked.Refused != "" || asked.Type != string(typeOf(have)) {
		return false
	}
	return asked.Value == "" || asked.Value == have || sameIP(asked.Value, have)
}

func sameIP(a, b string) bool {
	x, errX := netip.ParseAddr(a)
	y, errY := netip.ParseAddr(b)
	return errX == nil && errY == nil && x == y
}

func typeOf(address string) gatewayv1.AddressType {
	if _, err := netip.ParseAddr(address); err != nil {
		return gatewayv1.HostnameAddressType
	}
	return gatewayv1.IPAddressType
}

// entry returns an address as an entry of status.addresses. A ClusterIP is always marked as such. If the field
// routability exists, it is set on every address, even if empty.
func (r FleetAddresses) entry(asked record.Address, have string, routability bool) gatewayv1.GatewayStatusAddress {
	out := gatewayv1.GatewayStatusAddress{Type: new(typeOf(have)), Value: have}
	if asked.Value != "" {
		out.Value = asked.Value // the same address, in the author's notation
	}
	if routability {
		out.Routability = new(gatewayv1.GatewayAddressRoutabilityType(asked.Routability))
		if asked.Routability == "" && slices.Contains(r.ClusterIPs, have) {
			*out.Routability = gatewayv1.GatewayAddressRoutabilityCluster
		}
	}
	return out
}

// obstacle returns the reason why a Gateway is not reachable, "" = it is. A Gateway that has some of its addresses is
// reachable at those, and AddressesAssigned reports the others. But the conformance suite expects a requested value
// that is not available to be reported here too.
func (r FleetAddresses) obstacle(a assignment, routability bool) (reason, message string) {
	lacksValue := slices.ContainsFunc(a.missing, func(m record.Address) bool {
		return m.Value != "" &&
			m.Routability == ""
	})
	switch {
	case r.Problem != "":
		return string(gatewayv1.GatewayReasonNoResources), r.Problem
	case len(a.missing) > 0 && len(a.addresses) == 0 && routability:
		return string(gatewayv1.GatewayReasonAddressNotAssigned), r.missingMessage(a)
	case len(a.missing) > 0 && (lacksValue || !routability):
		return string(gatewayv1.GatewayReasonAddressNotUsable), r.missingMessage(a)
	case !a.requested && len(a.addresses) == 0 && len(r.Refused) > 0:
		return string(gatewayv1.GatewayReasonAddressNotAssigned), strings.Join(r.Refused, "; ")
	case r.Provisioned && !a.requested && len(a.addresses) == 0:
		return string(gatewayv1.GatewayReasonAddressNotAssigned), "the Service of this Gateway has no address yet: " +
			"check its events, or choose another service type in the EnvoyFleet of its GatewayClass"
	}
	return "", ""
}

// missingMessage lists the requested addresses that are missing, with the known reasons.
func (r FleetAddresses) missingMessage(a assignment) string {
	var names []string
	for _, m := range a.missing {
		name := m.Type + " " + m.Value
		if m.Value == "" {
			name = "any " + m.Type
		}
		if m.Routability != "" {
			name += " with routability " + m.Routability
		}
		if m.Refused != "" {
			name += " (" + m.Refused + ")"
		}
		names = append(names, name)
	}
	text := "not assigned: " + strings.Join(names, ", ")
	if len(r.Refused) > 0 {
		text += "; rejected by the cluster: " + strings.Join(r.Refused, "; ")
	}
	if len(r.Addresses) > 0 {
		text += "; available: " + strings.Join(r.Addresses, ", ")
	}
	return text + ": change spec.addresses to addresses that are available, or remove it"
}

// assigned returns the condition AddressesAssigned (GEP-5093), or none while there is nothing to report: a load
// balancer, or the Service itself, may still be pending. Its reasons are the constants of the Go module; the text of
// the GEP calls the first one Assigned.
func (r FleetAddresses) assigned(a assignment, generation int64, present []metav1.Condition) []metav1.Condition {
	final := len(r.Addresses) > 0 || len(r.Refused) > 0 ||
		slices.ContainsFunc(a.missing, func(m record.Address) bool { return m.Value != "" || m.Refused != "" })
	hasCondition := slices.ContainsFunc(present, func(c metav1.Condition) bool {
		return c.Type == string(gatewayv1.GatewayConditionAddressesAssigned)
	})
	if len(a.addresses) == 0 && !hasCondition && !final || !r.Provisioned && len(r.Addresses) == 0 {
		return nil
	}
	c := metav1.Condition{Type: string(gatewayv1.GatewayConditionAddressesAssigned), Status: metav1.ConditionFalse,
		ObservedGeneration: generation}
	switch {
	case len(a.addresses) == 0:
		c.Reason, c.Message = string(gatewayv1.GatewayReasonAddressesNotAssigned), "the Gateway has no address yet"
	case len(a.missing) > 0:
		c.Reason = string(gatewayv1.GatewayReasonAddressesPartiallyAssigned)
	default:
		c.Status, c.Reason, c.Message = metav1.ConditionTrue, string(gatewayv1.GatewayReasonAddressesAssigned),
			"all addresses are assigned"
	}
	if len(a.missing) > 0 {
		c.Message = r.missingMessage(a)
	}
	return []metav1.Condition{c}
}
