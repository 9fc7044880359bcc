package assemble

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/record"
)

// PolicyStatus is the status of a policy as far as it follows from committed records. It applies to each ancestor that
// has no conditions of its own.
type PolicyStatus struct {
	Object     record.Object
	Ancestors  []PolicyAncestor // managed Gateways that the policy names, or whose routes lead to its targets; sorted
	Conditions []metav1.Condition
	Problems   []record.Problem // behind Conditions, with their codes and causes
	// Unserved is the entry that an AccessPolicy or a TrafficPolicy has instead of Ancestors, if there are none.
	Unserved *UnservedPolicy
	// Export is a further entry of an InferencePool that asks to be exported.
	Export *UnservedPolicy
	// Global means that it is a global policy, or that an earlier version is still in force as one.
	Global bool
}

// PolicyAncestor is one Gateway that a policy affects.
type PolicyAncestor struct {
	Gateway    record.Key
	Controller string
	Conditions []metav1.Condition // set if they may differ from those on other Gateways; nil = the policy's
	Problems   []record.Problem   // behind the conditions that the policy has on this Gateway
	// Enforcement is set if the condition Programmed depends on ACKs. If Conditions also has that condition, it applies
	// once the proxies have accepted the policy: see PolicyStatus.Behind.
	Enforcement *Enforcement
}

// PolicyStatus returns the status of a policy.
func (s *State) PolicyStatus(k record.Key) (PolicyStatus, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := liveAs[record.Policy](s.entries[k])
	if p == nil {
		return PolicyStatus{}, false
	}
	p = s.withCollector(s.withSecret(p))
	out := PolicyStatus{Object: p.Object, Conditions: policyConditions(p), Problems: p.Problems,
		Export: s.exportEntryOf(p)}
	if record.HasTargets(p.Object.Kind) {
		out.Ancestors, out.Unserved = s.enforcement(k, p)
		if r := s.rolloutOf(k, p); (r != nil || p.Global != nil) && len(s.config.ControllerNames) > 0 {
			out.Global, out.Unserved = true, s.unserved(&record.Policy{Object: p.Object}, false)
			out.Unserved.Conditions, out.Unserved.Problems = globalConditions(p, r), p.Problems
		}
		return out, true
	}
	for _, g := range s.ancestors(s.entries[k]) {
		here := PolicyAncestor{Gateway: g, Problems: p.Problems,
			Controller: s.fleets[g].gateway.class.ControllerName, Conditions: overruledConditions(p, g)}
		if problem := s.hostnameProblem(s.fleets[g], s.entries[k]); problem != nil {
			here.Problems = append(slices.Clip(p.Problems), *problem)
			here.Conditions = policyConditions(&record.Policy{Object: p.Object, Problems: here.Problems})
		}
		out.Ancestors = append(out.Ancestors, here)
	}
	return out, true
}

// ancestors returns the managed Gateways that a policy names, or that refer to one of its targets, sorted.
func (s *State) ancestors(policy *entry) (out []record.Key) {
	for _, target := range policy.targets() {
		if s.fleets[target] != nil {
			out = append(out, target)
		}
		for backend := range s.used[target].All() {
			out = slices.AppendSeq(out, s.users[backend].All())
		}
	}
	slices.SortFunc(out, record.Key.Compare)
	return slices.Compact(out)
}

// targets returns the records that a policy names, with its Services and XBackends as backendTargetKey returns them.
func (e *entry) targets() (out []record.Key) {
	p := liveAs[record.Policy](e)
	if p == nil {
		return nil
	}
	add := func(kind record.Kind, names []string) {
		for _, name := range names {
			out = append(out, record.Key{Cluster: e.key.Cluster, Namespace: e.key.Namespace, Kind: kind, Name: name})
		}
	}
	add(record.KindGateway, p.Gateways)
	add(record.KindBackend, p.Services)
	for _, t := range p.Targets {
		out = append(out, keyOfTarget(e.key, t))
	}
	return out
}

// overruledConditions returns the conditions of a policy for a Gateway where another policy takes precedence, or nil if
// none does. The policy is not accepted there at all, whatever its state elsewhere.
func overruledConditions(p *record.Policy, gateway record.Key) []metav1.Condition {
	why, overruled := p.Overruled[gateway.Name]
	if !overruled {
		return nil
	}
	there := *p
	there.Problems = []record.Problem{why}
	for _, q := range p.Problems {
		if q.Reason != why.Reason { // problems with that reason repeat why, or concern other Gateways
			there.Problems = append(there.Problems, q)
		}
	}
	return policyConditions(&there)
}

// withSecret adds the problem of an XBackend's client certificate, if there is one, to the problems of its policy.
func (s *State) withSecret(p *record.Policy) *record.Policy {
	if p.Secret == nil {
		return p
	}
	secret := liveAs[record.Secret](s.entries[*p.Secret])
	if secret == nil || secret.Problem == nil {
		return p
	}
	out := *p
	out.Problems = append(slices.Clip(out.Problems),
		record.Problem{Condition: string(gatewayv1.PolicyConditionAccepted), Reason: secret.Problem.Reason, Rule: -1,
			Message: "tls.clientCertificateRef: " + secret.Problem.Message, Code: secret.Problem.Code,
			Cause: secret.Problem.Cause})
	return &out
}

// withCollector adds a problem to a policy whose tracing backend is missing, which is known only from the backend's
// record.
func (s *State) withCollector(p *record.Policy) *record.Policy {
	if p.Collector == nil {
		return p
	}
	b := liveAs[record.Backend](s.entries[*p.Collector])
	if b == nil || !b.Missing && !b.Unverified() {
		return p
	}
	why := whyUnserved(*p.Collector, b)
	if !b.Missing {
		why = unverifiedRefusal(*p.Collector, collectorsAreVerified).Message
	}
	out := *p
	out.Problems = append(slices.Clip(out.Problems),
		causedByBackend(record.Problem{Condition: string(gatewayxv1alpha1.TelemetryPolicyConditionResolvedRefs),
			Reason: string(gatewayxv1alpha1.TelemetryPolicyReasonBackendNotFound), Rule: -1,
			Message: "nothing is traced, because tracing.provider cannot be used: " + why}, b))
	return &out
}

// Policies returns the records of all policies, sorted.
func (s *State) Policies() []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return sortedRecords(s.policies)
}

// PoliciesOf returns the records of the policies of one namespace, sorted.
func (s *State) PoliciesOf(cluster, namespace string) []record.Key {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(s.policies[space{cluster, namespace}].All(), record.Key.Compare)
}

// policyConditions returns the conditions of a policy.
func policyConditions(p *record.Policy) []metav1.Condition {
	generation := p.Object.Generation
	message := "the policy is in effect"
	isBackend := backendref.Named(p.Object.Kind).HasStatus == backendref.Yes
	if isBackend {
		message = "the backend is valid"
	} else if record.HasTargets(p.Object.Kind) {
		message = "the policy is valid"
	}
	accepted := condition(string(gatewayv1.PolicyConditionAccepted), true, string(gatewayv1.PolicyReasonAccepted),
		message, generation)
	resolved := condition(string(gatewayv1.BackendTLSPolicyConditionResolvedRefs), true,
		string(gatewayv1.BackendTLSPolicyReasonResolvedRefs), "all references are resolved", generation)
	if reason, message, bad := summary(p.Problems, accepted.Type); bad {
		accepted = condition(accepted.Type, false, reason, message, generation)
	}
	if reason, message, bad := summary(p.Problems, resolved.Type); bad {
		resolved = condition(resolved.Type, false, reason, message, generation)
	}
	out := []metav1.Condition{accepted, resolved}
	known := []string{accepted.Type, resolved.Type}
	if p.Object.Kind == record.InferencePool {
		return out // The condition Exported has an entry of its own.
	}
	if p.Object.Kind == "XBackendTrafficPolicy" || isBackend {
		// the API defines no other condition for these
		out, known = out[:1], known[:1]
	}
	return append(out, others(p.Problems, generation, known...)...)
}
