// Package problems finds causes of failing requests that no status condition shows. Examples are a certificate that
// clients reject, a backend without ready endpoints, and a Gateway whose class does not exist. The commands, events and
// the console all take their messages for these problems from this package.
package problems

import (
	"fmt"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// MissingClassFinding returns a finding if a Gateway's GatewayClass does not exist, and nil otherwise. No status shows
// this problem, because no controller is responsible for such a Gateway. For a Gateway whose class belongs to another
// controller, the result is nil, because Fleetgate stores no record of it.
func MissingClassFinding(state *assemble.State, k record.Key) *api.Finding {
	served, _ := state.InEffect("", k)
	g, ok := served.Value.(*record.Gateway)
	if !ok {
		return nil
	}
	for _, p := range g.Problems {
		// Recognize the missing class by the problem's reason rather than by its code, because records written at
		// format levels below format.Causes have no codes.
		if p.Condition == "Accepted" && p.Reason == "Pending" {
			f := errorFinding(refOf(k, "Gateway"), "ClassNotFound", p.Message)
			f.Code, f.Cause = record.CodeClassNotFound, record.Cause{Kind: "GatewayClass", Name: g.Class}
			return f
		}
	}
	return nil
}

// OrphanFinding returns a finding if a Gateway's class or a ListenerSet's Gateway does not exist, and nil otherwise. No
// controller writes a status for an orphaned object.
func OrphanFinding(state *assemble.State, k record.Key) *api.Finding {
	gateway, exists, isSet := state.ParentOf(k)
	switch {
	case !isSet:
		return MissingClassFinding(state, k)
	case exists:
		return nil
	}
	f := errorFinding(refOf(k, "ListenerSet"), "GatewayNotFound", fmt.Sprintf(
		"Gateway %s/%s does not exist: create it, or correct parentRef", gateway.Namespace, gateway.Name))
	f.Code, f.Cause = record.CodeParentNotFound, record.Cause{Namespace: gateway.Namespace, Name: gateway.Name}
	return f
}

// RefusedGatewayFinding returns a finding if a Gateway is not accepted because of the Gateway itself rather than one of
// its listeners. Otherwise it returns nil.
func RefusedGatewayFinding(state *assemble.State, k record.Key) *api.Finding {
	if k.Kind != record.KindGateway {
		return nil
	}
	s, _ := state.GatewayStatus(k)
	c := api.FindCondition(statusview.Conditions(s.Conditions, s.Problems[""]), "Accepted")
	if c.Status != "False" || c.Reason == "ListenersNotValid" || c.Severity() != api.SeverityError {
		return nil
	}
	return conditionFinding(refOf(k, "Gateway"), c, "")
}

// OrphanedParentFinding returns a finding if a route's parent depends on an object that does not exist, and nil
// otherwise. A Gateway depends on its GatewayClass. A ListenerSet depends on its Gateway, and on that Gateway's class.
func OrphanedParentFinding(state *assemble.State, cluster string, p record.Parent) *api.Finding {
	k := record.Key{Cluster: cluster, Namespace: p.Namespace, Name: p.Name,
		Kind: map[string]record.Kind{"Gateway": record.KindGateway, "ListenerSet": record.KindListenerSet}[p.Kind]}
	if gateway, exists, _ := state.ParentOf(k); exists {
		k = gateway
	}
	return OrphanFinding(state, k)
}

// BlockingTLSPolicies returns a backend's BackendTLSPolicies if one of them makes the backend unusable, and nil
// otherwise.
func BlockingTLSPolicies(state *assemble.State, k record.Key) (out []record.Key) {
	served, _ := state.InEffect("", k)
	if b, ok := served.Value.(*record.Backend); !ok || !b.Missing || b.TLS == nil || b.Problem != nil {
		return nil
	}
	_, name := k.BackendObject()
	for _, policy := range state.PoliciesOf(k.Cluster, k.Namespace) {
		served, _ := state.InEffect("", policy)
		if p, ok := served.Value.(*record.Policy); ok && p.Object.Kind == "BackendTLSPolicy" &&
			slices.Contains(p.Services, name) {
			out = append(out, policy)
		}
	}
	return out
}

const checkPodsHint = "check that its pods run, are ready, and have its targetPort"

// BackendRef returns a reference to the Service or other backend object that a record was compiled from.
func BackendRef(k record.Key) api.Ref {
	b := explain.BackendOf(k)
	return api.Ref{Cluster: k.Cluster, Kind: b.Kind, Namespace: b.Namespace, Name: b.Name}
}

// EmptyBackendFinding returns the finding for a backend without a ready endpoint. The message names the route passed as
// first, and counts the other routes. n is the total number of routes that use the backend.
func EmptyBackendFinding(k record.Key, first api.Ref, n int) *api.Finding {
	b, routes := explain.BackendOf(k), fmt.Sprintf("%s %s/%s", first.Kind, first.Namespace, first.Name)
	if n > 1 {
		routes += fmt.Sprintf(" and %d more", n-1)
	}
	what := "a backend"
	switch k.Role() {
	case record.RolePicker:
		what = "the endpoint picker of a pool"
	case record.RoleProcessor:
		what = "the external processor"
	}
	return &api.Finding{Severity: api.SeverityError, Graph: &first, Reason: "NoEndpoints", Subject: BackendRef(k),
		Message: fmt.Sprintf("%s has no ready endpoint; it is %s of %s: %s", b, what, routes, checkPodsHint)}
}

// EmptyPickerFinding returns the warning for a picker without a ready endpoint that no route of its cluster needs,
// because its pool fails open or is only imported. It returns nil for other backends, and if no Gateway has the picker.
func EmptyPickerFinding(state *assemble.State, k record.Key) *api.Finding {
	if _, n := state.RoutesTo(k); k.Role() != record.RolePicker || n == 0 && len(state.AllRoutesTo(k)) > 0 {
		return nil
	}
	return &api.Finding{Severity: api.SeverityWarning, Reason: "NoEndpoints", Subject: BackendRef(k),
		Message: fmt.Sprintf("%s has no ready endpoint; it is the endpoint picker of a pool, whose requests fail open or "+
			"go to other clusters: %s", explain.BackendOf(k), checkPodsHint)}
}

// reasonsNotInConditions lists the reasons of the errors that this package finds and no status condition shows. The
// list tells these errors apart from those that come from status conditions, because an edge replica puts both kinds in
// api.View.Failures.
var reasonsNotInConditions = []string{"NoEndpoints", "CertificateExpired", "CertificateNotYetValid",
	"HostnameNotCovered", reasonClientCAExpired,
	"ClassNotFound", "GatewayNotFound", ReasonNoBackend, "CredentialsRemoved"}

// These are the reasons of failures that several packages must tell apart.
const (
	ReasonNoBackend      = "NoBackend"
	ReasonDeniedGlobally = "DeniedGlobally"
	ReasonBackendFailing = "BackendFailing"
)

// IsInConditions reports whether the conditions of a route show one of its failures.
func IsInConditions(f *api.Finding) bool {
	return strings.HasSuffix(f.Subject.Kind, "Route") && f.Reason != ReasonNoBackend ||
		f.Reason == record.ReasonNotEnforced
}

// ForRollout returns a copy of the view in which the failures that no status condition shows are downgraded to
// warnings. A command that waits for an installation or a rollout uses it, so that the command is not blocked by, for
// example, a backend that a tenant has scaled to zero.
func ForRollout(v api.View) api.View {
	v.Failures, v.Unexamined = slices.Clone(v.Failures), 0
	for i := range v.Failures {
		if slices.Contains(reasonsNotInConditions, v.Failures[i].Reason) {
			v.Failures[i].Severity = api.SeverityWarning
		}
	}
	v.HostFindings, v.ProviderFindings = asWarnings(v.HostFindings), asWarnings(v.ProviderFindings)
	return v
}

func asWarnings(all []api.Finding) []api.Finding {
	out := slices.Clone(all)
	for i := range out {
		out[i].Severity = api.SeverityWarning
	}
	return out
}

// Distinct removes each finding that has the same text as an earlier finding.
func Distinct(all []api.Finding) []api.Finding {
	known := map[string]bool{}
	return slices.DeleteFunc(all, func(f api.Finding) bool {
		line := f.String()
		repeats := known[line]
		known[line] = true
		return repeats
	})
}

func errorFinding(subject api.Ref, reason, message string) *api.Finding {
	return &api.Finding{Severity: api.SeverityError, Subject: subject, Reason: reason, Message: message}
}

func warning(subject api.Ref, reason, message string) *api.Finding {
	return &api.Finding{Severity: api.SeverityWarning, Subject: subject, Reason: reason, Message: message}
}

// conditionFinding converts a condition to an error finding, and prepends prefix to the message.
func conditionFinding(subject api.Ref, c api.Condition, prefix string) *api.Finding {
	f := errorFinding(subject, c.Reason, prefix+c.Message)
	f.Code, f.Cause = c.Code, c.Cause
	return f
}

func refOf(k record.Key, kind string) api.Ref {
	return api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: k.Namespace, Name: k.Name}
}
