package translate

import (
	"fmt"
	"slices"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/internal/attach"
	"github.com/fleetgate/fleetgate/translate/internal/frozen"
	"github.com/fleetgate/fleetgate/translate/record"
)

// kindBackendTLS is the kind of the policy that makes proxies speak TLS to a Service (GEP-1897).
const kindBackendTLS = "BackendTLSPolicy"

// backendTLS returns the TLS settings for connections to a Service port, or nil for plaintext. refused means that the
// effective policy is invalid. The port then receives no traffic, rather than plaintext traffic.
func backendTLS(v *view, namespace, service string, port servicePort) (_ *record.BackendTLS, refused bool) {
	target := attach.Target{Kind: "Service", Name: service, Section: port.name}
	p := v.candidates(kindBackendTLS, namespace, target).Effective(target)
	if p == nil {
		return nil, false
	}
	tls, problems := compileBackendTLS(v, p)
	return tls.BackendTLS, slices.ContainsFunc(problems, func(p record.Problem) bool { return p.Condition == "Accepted" })
}

// validatedTLS is the result of reading how to validate a backend.
type validatedTLS struct {
	*record.BackendTLS
	sources []record.Trust // the parts of Trust
}

// compileBackendTLS compiles a BackendTLSPolicy, and returns its problems. A problem with the condition Accepted means
// that the policy cannot be applied at all.
func compileBackendTLS(v *view, p *attach.Policy) (validatedTLS, []record.Problem) {
	spec := specOf[gatewayv1.BackendTLSPolicySpec](p)
	out, problems := readValidation(v, p.Object.Namespace, &spec.Validation)
	if len(spec.Options) > 0 {
		problems = append(problems, accepted("Invalid",
			"options are not supported, so nothing is sent to the backend: remove them"))
	}
	return out, problems
}

// readValidation reads the settings for validating a backend's certificate. It resolves references in the given
// namespace.
func readValidation(v *view, namespace string, in *gatewayv1.BackendTLSPolicyValidation) (validatedTLS,
	[]record.Problem) {
	out := validatedTLS{BackendTLS: &record.BackendTLS{ServerName: string(in.Hostname)}}
	problems := readTrustedCAs(v, namespace, in, &out)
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

// readTrustedCAs reads the trusted CA certificates into out. It omits references that cannot be used. If no reference
// remains, it reports an additional problem, because no certificate can be validated.
func readTrustedCAs(v *view, namespace string, in *gatewayv1.BackendTLSPolicyValidation,
	out *validatedTLS) (problems []record.Problem) {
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
		trust, reason := authorities(v, string(ref.Kind), in, string(ref.Name))
		if reason != "" {
			p := unresolved(string(gatewayv1.BackendTLSPolicyReasonInvalidCACertificateRef),
				fmt.Sprintf("%s %s %s", ref.Kind, ref.Name, reason))
			problems = append(problems, v.blame(p, authoritiesCause(string(ref.Kind), in, string(ref.Name))))
			continue
		}
		trust.Source = record.Cause{Kind: string(ref.Kind), Namespace: in, Name: string(ref.Name)}
		out.Trust, out.sources = append(out.Trust, trust.PEM...), append(out.sources, trust)
	}
	if len(out.Trust) == 0 {
		p := accepted(string(gatewayv1.BackendTLSPolicyReasonNoValidCACertificate),
			"none of the CA certificates can be used, so nothing is sent to the backend"+frozen.SeeResolvedRefs)
		p.Code = record.CodeUnresolvedRefs
		problems = append(problems, p)
	}
	return problems
}

func describeTLS(v *view, p *attach.Policy, out *record.Policy) {
	tls, problems := compileBackendTLS(v, p)
	out.Problems, out.Trust = append(out.Problems, problems...), v.trustToJudge(tls.sources)
}

func refuseTLSTarget(v *view, p *attach.Policy, t attach.Target) *record.Problem {
	if !mayTarget(kindBackendTLS, t) {
		return attach.NotFound("target %s is not a core Service: name a Service", t.Name)
	}
	service := fact[serviceFact](v, "Service", p.Object.Namespace, t.Name)
	switch ports := service.portsNamed(t.Section); {
	case service != nil && t.Section != "" && len(ports) == 0:
		return attach.NotFound("Service %s has no port named %s: correct sectionName", t.Name, t.Section)
	case len(ports) > 0 && !slices.ContainsFunc(ports, func(p servicePort) bool { return p.protocol != "UDP" }):
		return attach.NotAccepted(gatewayv1.PolicyReasonInvalid,
			"Service %s has only UDP ports there, and TLS requires TCP: name a TCP port", t.Name)
	}
	return nil
}

// portsNamed returns the ports with the given name, or all ports if name is empty.
func (f *serviceFact) portsNamed(name string) []servicePort {
	if f == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(f.ports), func(p servicePort) bool { return name != "" && p.name != name })
}
