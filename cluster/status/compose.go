// Package status composes the status of objects in member clusters, and writes it back.
//
// Status is a pure function of committed state (translate/assemble) and of the proxies' ACKs. One replica writes
// it. A Gateway's Programmed condition depends on its own records, never on routes; a route has the condition
// fleetgate.io/Programmed in those entries of status.parents that are ours. Entries of other controllers are kept as
// they are.
package status

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// ConditionRouteProgrammed is the type of the condition, in an entry of a route's status.parents, that says whether the
// proxies of that parent run the route.
const ConditionRouteProgrammed = "fleetgate.io/Programmed"

// Convergence describes how many proxies of a fleet have ACKed an index.
type Convergence struct {
	Counted  int    // proxies that the fleet lists or, if it lists none, that were seen recently
	Acked    int    // of those, how many ACKed everything up to the index
	Silent   int    // of those, how many no replica has reported; they may run it nevertheless
	Rejected string // error of a proxy that rejected it, "" = no rejection
	Early    bool   // Counted is 0 because all replicas have just started, and know no proxies yet
}

// Live reports whether every counted proxy runs it, and there is at least one.
func (c Convergence) Live() bool { return c.Counted > 0 && c.Acked >= c.Counted && c.Rejected == "" }

// lags reports whether nothing but ACKs is missing.
func (c Convergence) lags() bool { return c.Acked < c.Counted && c.Rejected == "" }

// condition returns the condition that describes the convergence. A new leader has no reports yet of proxies whose
// replica hangs or has just started. These proxies still run what they ran before, so a condition that was True for
// this generation stays True.
func (c Convergence) condition(kind string, generation int64, present []metav1.Condition) metav1.Condition {
	out := metav1.Condition{Type: kind, Status: metav1.ConditionFalse, ObservedGeneration: generation,
		Reason:  "Pending",
		Message: fmt.Sprintf("%d of %d proxies", c.Acked, c.Counted)}
	before := meta.FindStatusCondition(present, kind)
	ran := before != nil && before.Status == metav1.ConditionTrue && before.ObservedGeneration == generation
	if c.Early && ran {
		return *before
	}
	switch {
	case c.Rejected != "":
		out.Reason, out.Message = "Rejected", c.Rejected
	case c.Counted == 0:
		out.Message = "no proxy of this Gateway is ready yet"
	case c.Live(), c.Acked+c.Silent == c.Counted && ran:
		out.Status, out.Reason, out.Message = metav1.ConditionTrue, "Programmed",
			fmt.Sprintf("%[1]d of %[1]d proxies", c.Counted)
	}
	return out
}

// Gateway composes a Gateway's status from committed state, the addresses of its fleet, and the fleet's convergence.
func Gateway(s assemble.GatewayStatus, r FleetAddresses, c Convergence, now metav1.Time,
	present gatewayv1.GatewayStatus) gatewayv1.GatewayStatus {
	has := r.assign(s)
	if r.Unknown {
		has = assignment{addresses: present.Addresses}
	}
	out := gatewayv1.GatewayStatus{Addresses: has.addresses}
	programmed := c.condition(string(gatewayv1.GatewayConditionProgrammed), s.Object.Generation, present.Conditions)
	reason, message := r.obstacle(has, s.Routability)
	if !s.Valid {
		reason, message = string(gatewayv1.GatewayReasonInvalid), "the Gateway is not accepted, or has no listener "+
			"that can be served; see its condition Accepted and the listeners' conditions"
	}
	if s.Rejected {
		reason, message = "Rejected", s.Pending
	}
	if reason != "" { // takes precedence over the proxies
		programmed.Status, programmed.Reason, programmed.Message = metav1.ConditionFalse, reason, message
	}
	// Pods that have not connected also explain a missing address: node ports and some load balancers need a ready pod.
	if r.Unconnected != "" && s.Valid && programmed.Status == metav1.ConditionFalse {
		programmed.Message += "; " + r.Unconnected
	}
	conditions := append(slices.Clone(s.Conditions), programmed)
	switch {
	case r.Unknown:
		conditions = append(conditions, onlyType(present.Conditions,
			string(gatewayv1.GatewayConditionAddressesAssigned))...)
	case s.Routability:
		conditions = append(conditions, r.assigned(has, s.Object.Generation, present.Conditions)...)
	}
	out.Conditions = merge(present.Conditions, settleDNS(conditions, nil), now)
	if s.AttachedListenerSets > 0 {
		out.AttachedListenerSets = &s.AttachedListenerSets
	}
	for _, l := range s.Listeners {
		before := listenerConditions(present.Listeners, l.Name)
		l.Conditions = merge(before, withProgrammed(l.Conditions, c, s.Object.Generation, before), now)
		out.Listeners = append(out.Listeners, l)
	}
	return out
}

func onlyType(all []metav1.Condition, kind string) []metav1.Condition {
	return slices.DeleteFunc(slices.Clone(all), func(c metav1.Condition) bool { return c.Type != kind })
}

// ListenerSet composes a ListenerSet's status; c is the convergence of its Gateway's fleet.
func ListenerSet(s assemble.ListenerSetStatus, c Convergence, now metav1.Time,
	present gatewayv1.ListenerSetStatus) gatewayv1.ListenerSetStatus {
	out := gatewayv1.ListenerSetStatus{Conditions: merge(present.Conditions,
		withProgrammed(s.Conditions, c, s.Object.Generation, present.Conditions), now)}
	before := make([]gatewayv1.ListenerStatus, len(present.Listeners))
	for i, l := range present.Listeners {
		before[i] = gatewayv1.ListenerStatus(l)
	}
	for _, l := range s.Listeners {
		before := listenerConditions(before, l.Name)
		l.Conditions = merge(before, withProgrammed(l.Conditions, c, s.Object.Generation, before), now)
		out.Listeners = append(out.Listeners, l)
	}
	return out
}

// withProgrammed appends the Programmed condition, which is True once all proxies run the configuration. It returns the
// conditions unchanged if the committed state has already determined Programmed.
func withProgrammed(conditions []metav1.Condition, c Convergence, generation int64,
	present []metav1.Condition) []metav1.Condition {
	kind := string(gatewayv1.ListenerConditionProgrammed)
	if slices.ContainsFunc(conditions, func(c metav1.Condition) bool { return c.Type == kind }) {
		return conditions
	}
	return append(slices.Clone(conditions), c.condition(kind, generation, present))
}

func listenerConditions(present []gatewayv1.ListenerStatus, name gatewayv1.SectionName) []metav1.Condition {
	for _, l := range present {
		if l.Name == name {
			return l.Conditions
		}
	}
	return nil
}

// maxParents is the API's limit for status.parents. A route cannot name more parents, but it may have more default
// Gateways (GEP-3793), which come last.
const maxParents = 32

// Route composes a route's status; converge returns the convergence of a parent's fleet on this route.
func Route(s assemble.RouteStatus, converge func(fleet string) Convergence, now metav1.Time,
	present gatewayv1.RouteStatus, ours func(controller gatewayv1.GatewayController) bool) gatewayv1.RouteStatus {
	// A route without parents has an empty list, because API servers reject null.
	out := gatewayv1.RouteStatus{Parents: []gatewayv1.RouteParentStatus{}}
	foreign := slices.DeleteFunc(slices.Clone(present.Parents),
		func(p gatewayv1.RouteParentStatus) bool { return ours(p.ControllerName) })
	for _, p := range s.Parents {
		if len(out.Parents)+len(foreign) >= maxParents {
			break
		}
		entry := gatewayv1.RouteParentStatus{ParentRef: p.Ref,
			ControllerName: gatewayv1.GatewayController(p.Controller)}
		before := parentConditions(present, entry)
		want := append(slices.Clone(p.Conditions), routeProgrammed(s, p, converge, before)...)
		entry.Conditions = merge(before, settleDNS(want, before), now)
		out.Parents = append(out.Parents, entry)
	}
	out.Parents = append(out.Parents, foreign...)
	return out
}

// routeProgrammed returns the condition that is True once all proxies of a parent run the route. It returns no
// condition if the route is neither attached nor rolled back.
//
// The API has no condition for a route that is accepted but served nowhere because an earlier route takes precedence.
// Its standard conditions therefore stay True, as the conformance suite requires, and this one is False.
func routeProgrammed(s assemble.RouteStatus, p assemble.ParentStatus, converge func(fleet string) Convergence,
	present []metav1.Condition) []metav1.Condition {
	if !p.Attached && p.Overruled == "" && !s.RolledBack {
		return nil
	}
	c := metav1.Condition{Type: ConditionRouteProgrammed, Status: metav1.ConditionFalse, Reason: "Overruled",
		Message: p.Overruled, ObservedGeneration: s.Object.Generation}
	switch pending := cmp.Or(p.Pending, s.Pending); {
	case s.RolledBack:
		c.Reason, c.Message = "RolledBack", pending
		c.Reason = cmp.Or(s.Held, c.Reason)
	case p.Rejected || s.Rejected:
		c.Reason, c.Message = "Rejected", pending
	case pending != "":
		c.Reason, c.Message = "Pending", pending
	case p.Closed != "":
		c.Reason, c.Message = cmp.Or(p.ClosedReason, record.ReasonNotEnforced), p.Closed
	case p.Attached:
		convergence := converge(p.Fleet)
		c = convergence.condition(c.Type, c.ObservedGeneration, present)
		kept := convergence.Early && c.Status == metav1.ConditionTrue // The present condition has its whole message.
		if p.Overruled != "" && !kept {
			c.Message += "; " + p.Overruled
		}
	}
	return []metav1.Condition{c}
}

func parentConditions(present gatewayv1.RouteStatus, entry gatewayv1.RouteParentStatus) []metav1.Condition {
	want := asJSON(entry.ParentRef)
	for _, p := range present.Parents {
		if p.ControllerName == entry.ControllerName && asJSON(p.ParentRef) == want {
			return p.Conditions
		}
	}
	return nil
}

// merge truncates messages to the API server's limit, keeps the last transition time of conditions whose status is
// unchanged, and keeps foreign conditions in their places: the wanted ones fill the positions around them.
func merge(present, want []metav1.Condition, now metav1.Time) []metav1.Condition {
	out := make([]metav1.Condition, 0, len(want))
	for _, c := range want {
		c.LastTransitionTime, c.Message = now, assemble.Limit(c.Message)
		for _, p := range present {
			if p.Type == c.Type && p.Status == c.Status {
				c.LastTransitionTime = p.LastTransitionTime
			}
		}
		out = append(out, c)
	}
	for i, p := range present {
		if !slices.ContainsFunc(out, func(c metav1.Condition) bool { return c.Type == p.Type }) && foreign(p.Type) {
			out = slices.Insert(out, min(i, len(out)), p)
		}
	}
	return out
}

// foreign reports whether neither the Gateway API nor Fleetgate defines a condition type. Such conditions belong to
// others, and are kept.
func foreign(kind string) bool {
	switch kind {
	case "Accepted", "SupportedVersion", "Programmed", "ResolvedRefs", "Conflicted", "PartiallyInvalid",
		"OverlappingTLSConfig", "AddressesAssigned", ConditionRouteProgrammed,
		record.ConditionHeadersEffective, record.ConditionSettingsLimited, record.ConditionHTTP3,
		record.ConditionUnverifiedTLS, record.ConditionDNS,
		"InsecureFrontendValidationMode", "DefaultGateway": // the last three are removed when they do not apply
		return false
	}
	return true
}

func asJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(b)
}
