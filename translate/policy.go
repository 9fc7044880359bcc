package translate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/record"
)

// A BackendTLSPolicy (GEP-1897) and its target Service share a namespace. The unit that compiles the backend therefore
// reads the policy, and the backend's record holds its effect. The policy's own record only serves its status.

// tlsPolicies returns the BackendTLSPolicies of a namespace that target a Service, each with the port name that it
// targets ("" = all ports). The policy with the highest precedence comes first.
func tlsPolicies(v *view, namespace, service string) (out []policyTarget) {
	for _, p := range set[policyFact](v, input{inputTLS, namespace, service}) {
		for _, t := range p.spec.TargetRefs {
			if isService(t) && string(t.Name) == service {
				out = append(out, policyTarget{p, string(value(t.SectionName))})
			}
		}
	}
	slices.SortStableFunc(out, func(a, b policyTarget) int {
		return older(a.policy.identity, b.policy.identity)
	})
	return out
}

// older orders policies of a namespace that have the same target by precedence (GEP-713): the oldest first, then by
// name.
func older(a, b identity) int {
	return cmp.Or(a.created.Compare(b.created), strings.Compare(a.object.Name, b.object.Name))
}

// setTargetCondition sets the condition of problems that exclude a policy from some of its targets. If other targets
// remain, the policy still applies to these, and the condition is PartiallyInvalid.
func setTargetCondition(excluded []record.Problem, targets int) []record.Problem {
	if len(excluded) < targets {
		for i := range excluded {
			excluded[i].Condition = "PartiallyInvalid"
		}
	}
	return excluded
}

type policyTarget struct {
	policy  *policyFact
	section string
}

func isService(t gatewayv1.LocalPolicyTargetReferenceWithSectionName) bool {
	return t.Group == "" && t.Kind == "Service"
}

// backendTLS returns how to speak TLS with a port of a Service, or nil for plaintext. refused means that the effective
// policy is invalid: the port then receives no traffic, rather than plaintext.
func backendTLS(v *view, namespace, service string, port servicePort) (_ *record.BackendTLS, refused bool) {
	targets := tlsPolicies(v, namespace, service)
	i := slices.IndexFunc(targets, func(t policyTarget) bool { return t.section != "" && t.section == port.name })
	if i < 0 {
		i = slices.IndexFunc(targets, func(t policyTarget) bool { return t.section == "" })
	}
	if i < 0 {
		return nil, false
	}
	tls, problems := policyTLS(v, targets[i].policy)
	return tls, slices.ContainsFunc(problems, func(p record.Problem) bool { return p.Condition == "Accepted" })
}

// policyTLS reads a policy, and returns its problems. A problem with the condition Accepted means that the policy
// cannot be applied at all.
func policyTLS(v *view, f *policyFact) (*record.BackendTLS, []record.Problem) {
	out, problems := readValidation(v, f.object.Namespace, &f.spec.Validation)
	if len(f.spec.Options) > 0 {
		problems = append(problems, accepted("Invalid",
			"options are not supported, so nothing is sent to the backend: remove them"))
	}
	return out, problems
}

// readValidation reads how to validate a backend's certificate. References are resolved in the given namespace.
func readValidation(v *view, namespace string, in *gatewayv1.BackendTLSPolicyValidation) (*record.BackendTLS,
	[]record.Problem) {
	out := &record.BackendTLS{ServerName: string(in.Hostname)}
	problems := readTrust(v, namespace, in, out)
	if !preciseHostname(out.ServerName) {
		problems = append(problems, accepted("Invalid", fmt.Sprintf("validation.hostname %q is not a DNS name: "+
			"correct it",
			in.Hostname)))
	}
	for _, san := range in.SubjectAltNames {
		switch san.Type {
		case gatewayv1.HostnameSubjectAltNameType:
			out.Names = append(out.Names, record.SubjectName{Value: string(san.Hostname)})
		case gatewayv1.URISubjectAltNameType:
			out.Names = append(out.Names, record.SubjectName{URI: true, Value: string(san.URI)})
		default:
			problems = append(problems, accepted("Invalid",
				fmt.Sprintf("subjectAltNames of type %s are not supported: use Hostname or URI", san.Type)))
		}
	}
	return out, problems
}

func preciseHostname(h string) bool {
	return len(h) <= 253 && hostname.MatchString(h) && !strings.HasPrefix(h, "*")
}

// readTrust reads the trusted authorities into out. It omits references that cannot be used. If none remains, no
// certificate can be validated, which is a problem of its own.
func readTrust(v *view, namespace string, in *gatewayv1.BackendTLSPolicyValidation,
	out *record.BackendTLS) (problems []record.Problem) {
	if len(in.CACertificateRefs) == 0 {
		switch known := value(in.WellKnownCACertificates); known {
		case gatewayv1.WellKnownCACertificatesSystem:
			return nil
		case "":
			return []record.Problem{accepted("Invalid",
				"no CA certificates are configured: set caCertificateRefs or wellKnownCACertificates")}
		default:
			return []record.Problem{accepted("Invalid",
				fmt.Sprintf("wellKnownCACertificates %s is not supported: use System or caCertificateRefs", known))}
		}
	}
	for _, ref := range in.CACertificateRefs {
		if bad := v.checkCAKind(ref.Group, ref.Kind); bad != "" {
			problems = append(problems, unresolved(string(gatewayv1.BackendTLSPolicyReasonInvalidKind),
				fmt.Sprintf("caCertificateRef %s %s", ref.Name, bad)))
			continue
		}
		in := namespace
		if ref.Kind == kindTrustBundle {
			in = ""
		}
		bundle, reason := authorities(v, string(ref.Kind), in, string(ref.Name))
		if reason != "" {
			problems = append(problems, unresolved(string(gatewayv1.BackendTLSPolicyReasonInvalidCACertificateRef),
				fmt.Sprintf("%s %s %s", ref.Kind, ref.Name, reason)))
			continue
		}
		out.Trust = append(out.Trust, bundle...)
	}
	if len(out.Trust) == 0 {
		problems = append(problems, accepted(string(gatewayv1.BackendTLSPolicyReasonNoValidCACertificate),
			"none of the CA certificates can be used, so nothing is sent to the backend; see ResolvedRefs"))
	}
	return problems
}

// policyCompilers maps each kind of policy to the function that compiles its record.
var policyCompilers = map[string]func(v *view, namespace, name string) record.Policy{
	"BackendTLSPolicy": compileTLSPolicy,
	kindTraffic:        compileTrafficPolicy,
	kindTelemetry:      compileTelemetryPolicy,
	kindXBackend:       compileXBackendPolicy,
}

// compilePolicy compiles the record of a policy.
func compilePolicy(v *view, k record.Key) compiled {
	kind, name := splitRoute(k.Name)
	return compiled{value: policyCompilers[kind](v, k.Namespace, name)}
}

// compileTLSPolicy compiles the record of a BackendTLSPolicy.
func compileTLSPolicy(v *view, namespace, name string) record.Policy {
	f := fact[policyFact](v, "BackendTLSPolicy", namespace, name)
	out := record.Policy{Object: f.object}
	var excluded []record.Problem
	for _, t := range f.spec.TargetRefs {
		if p := f.target(v, namespace, t); p != nil {
			excluded = append(excluded, *p)
		}
		if isService(t) && !slices.Contains(out.Services, string(t.Name)) {
			out.Services = append(out.Services, string(t.Name))
		}
	}
	_, problems := policyTLS(v, f)
	out.Problems = append(setTargetCondition(excluded, len(f.spec.TargetRefs)), problems...)
	return out
}

// target returns the reason why a policy does not apply to one of its targets, or nil if it does.
func (f *policyFact) target(v *view, namespace string,
	t gatewayv1.LocalPolicyTargetReferenceWithSectionName) *record.Problem {
	var p record.Problem
	if !isService(t) {
		p = accepted(string(gatewayv1.PolicyReasonTargetNotFound),
			fmt.Sprintf("target %s is not a core Service: name a Service", t.Name))
		return &p
	}
	service, section := fact[serviceFact](v, "Service", namespace, string(t.Name)), string(value(t.SectionName))
	switch ports := service.named(section); {
	case service != nil && section != "" && len(ports) == 0:
		p = accepted(string(gatewayv1.PolicyReasonTargetNotFound),
			fmt.Sprintf("Service %s has no port named %s: correct sectionName", t.Name, section))
	case len(ports) > 0 && !slices.ContainsFunc(ports, func(p servicePort) bool { return p.protocol != "UDP" }):
		p = accepted(string(gatewayv1.PolicyReasonInvalid),
			fmt.Sprintf("Service %s has only UDP ports there, and TLS requires TCP: name a TCP port", t.Name))
	default:
		winner := tlsWinner(v, namespace, t)
		if winner == f {
			return nil
		}
		p = conflicted(winner.object, t.LocalPolicyTargetReference)
	}
	return &p
}

// named returns the ports with a name, or all ports if name is "".
func (f *serviceFact) named(name string) []servicePort {
	if f == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.ports), func(p servicePort) bool { return name != "" && p.name != name })
}

func tlsWinner(v *view, namespace string, t gatewayv1.LocalPolicyTargetReferenceWithSectionName) *policyFact {
	for _, other := range tlsPolicies(v, namespace, string(t.Name)) {
		if other.section == string(value(t.SectionName)) {
			return other.policy
		}
	}
	return nil
}

func conflicted(winner record.Object, t gatewayv1.LocalPolicyTargetReference) record.Problem {
	return accepted(string(gatewayv1.PolicyReasonConflicted),
		fmt.Sprintf("%s %s takes precedence for %s %s: remove one of the two", winner.Kind, winner.Name, t.Kind,
			t.Name))
}
