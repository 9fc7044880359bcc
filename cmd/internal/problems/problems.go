// Package problems finds the causes of failing requests that no condition shows, such as a certificate that clients
// refuse, a backend without ready endpoints, or a Gateway whose class does not exist. It words each of them once, for
// all commands, for events and for the console.
package problems

import (
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// OfClass returns the finding about a Gateway whose class does not exist, or nil. Such a Gateway has no status, because
// it belongs to no controller. A Gateway of another controller's class has no record, and therefore no finding.
func OfClass(state *assemble.State, k record.Key) *api.Finding {
	served, _ := state.InEffect("", k)
	g, ok := served.Value.(*record.Gateway)
	if !ok {
		return nil
	}
	for _, p := range g.Problems {
		if p.Condition == "Accepted" && p.Reason == "Pending" { // Below format.Causes, the problem has no code.
			f := failure(refOf(k, "Gateway"), "ClassNotFound", p.Message)
			f.Code, f.Cause = record.CodeClassNotFound, record.Cause{Kind: "GatewayClass", Name: g.Class}
			return f
		}
	}
	return nil
}

// OfOrphan returns the finding about a Gateway whose class, or a ListenerSet whose Gateway, does not exist; otherwise
// nil. No controller gives such an object a status.
func OfOrphan(state *assemble.State, k record.Key) *api.Finding {
	gateway, exists, isSet := state.ParentOf(k)
	switch {
	case !isSet:
		return OfClass(state, k)
	case exists:
		return nil
	}
	f := failure(refOf(k, "ListenerSet"), "GatewayNotFound", fmt.Sprintf(
		"Gateway %s/%s does not exist: create it, or correct parentRef", gateway.Namespace, gateway.Name))
	f.Code, f.Cause = record.CodeParentNotFound, record.Cause{Namespace: gateway.Namespace, Name: gateway.Name}
	return f
}

// OfRefusedGateway returns the finding about a Gateway that is not accepted for a reason of its own, and not for one of
// its listeners; otherwise nil.
func OfRefusedGateway(state *assemble.State, k record.Key) *api.Finding {
	if k.Kind != record.KindGateway {
		return nil
	}
	s, _ := state.GatewayStatus(k)
	c := api.FindCondition(statusview.Conditions(s.Conditions, s.Problems[""]), "Accepted")
	if c.Status != "False" || c.Reason == "ListenersNotValid" || c.Severity() != api.SeverityError {
		return nil
	}
	return ofCondition(refOf(k, "Gateway"), c, "")
}

// OfParent returns what OfOrphan finds for a parent of a route, or for the Gateway of that parent.
func OfParent(state *assemble.State, cluster string, p record.Parent) *api.Finding {
	k := record.Key{Cluster: cluster, Namespace: p.Namespace, Name: p.Name,
		Kind: map[string]record.Kind{"Gateway": record.KindGateway, "ListenerSet": record.KindListenerSet}[p.Kind]}
	if gateway, exists, _ := state.ParentOf(k); exists {
		k = gateway
	}
	return OfOrphan(state, k)
}

// RefusingPolicies returns the BackendTLSPolicies of a backend that cannot be used because of one of them.
func RefusingPolicies(state *assemble.State, k record.Key) (out []record.Key) {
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

const checkPods = "check that its pods run, are ready, and have its targetPort"

// BackendRef returns the Service, or other backend, of a record.
func BackendRef(k record.Key) api.Ref {
	b := explain.BackendOf(k)
	return api.Ref{Cluster: k.Cluster, Kind: b.Kind, Namespace: b.Namespace, Name: b.Name}
}

// OfEmptyBackend returns the finding about a backend without a ready endpoint. first is one of the n routes that lead
// to it.
func OfEmptyBackend(k record.Key, first api.Ref, n int) *api.Finding {
	b, routes := explain.BackendOf(k), fmt.Sprintf("%s %s/%s", first.Kind, first.Namespace, first.Name)
	if n > 1 {
		routes += fmt.Sprintf(" and %d more", n-1)
	}
	return &api.Finding{Severity: api.SeverityError, Graph: &first, Reason: "NoEndpoints", Subject: BackendRef(k),
		Message: fmt.Sprintf("%s has no ready endpoint; it is a backend of %s: %s", b, routes, checkPods)}
}

// ownReasons are those of the errors that this package finds. An edge replica adds the errors of conditions.
var ownReasons = []string{"NoEndpoints", "CertificateExpired", "CertificateNotYetValid", "HostnameNotCovered",
	"ClassNotFound", "GatewayNotFound", "NoBackend", "CredentialsRemoved"}

// ForRollout returns a view in which the failures that no condition shows are warnings. Those who wait for an
// installation or a rollout must not wait for a backend that its tenant has scaled to zero.
func ForRollout(v api.View) api.View {
	v.Failures, v.Unexamined = slices.Clone(v.Failures), 0
	for i := range v.Failures {
		if slices.Contains(ownReasons, v.Failures[i].Reason) {
			v.Failures[i].Severity = api.SeverityWarning
		}
	}
	return v
}

// distinct removes the findings that read the same as an earlier one.
func distinct(all []api.Finding) []api.Finding {
	known := map[string]bool{}
	return slices.DeleteFunc(all, func(f api.Finding) bool {
		line := f.String()
		repeats := known[line]
		known[line] = true
		return repeats
	})
}

func failure(subject api.Ref, reason, message string) *api.Finding {
	return &api.Finding{Severity: api.SeverityError, Subject: subject, Reason: reason, Message: message}
}

// ofCondition returns the error that a condition shows. prefix begins its message.
func ofCondition(subject api.Ref, c api.Condition, prefix string) *api.Finding {
	f := failure(subject, c.Reason, prefix+c.Message)
	f.Code, f.Cause = c.Code, c.Cause
	return f
}

func refOf(k record.Key, kind string) api.Ref {
	return api.Ref{Cluster: k.Cluster, Kind: kind, Namespace: k.Namespace, Name: k.Name}
}
