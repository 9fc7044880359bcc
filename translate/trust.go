package translate

import (
	"cmp"
	"fmt"

	certificatesv1 "k8s.io/api/certificates/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/recordname"
	"github.com/fleetgate/fleetgate/translate/pemfile"
	"github.com/fleetgate/fleetgate/translate/record"
)

// compileGatewayTLS resolves spec.tls of a Gateway: how it validates clients, and which certificate it presents to
// backends.
func compileGatewayTLS(v *view, f *gatewayFact, out *record.Gateway) {
	if f.spec.TLS == nil {
		return
	}
	if front := f.spec.TLS.Frontend; front != nil {
		out.Frontend = &record.Frontend{Default: clientValidation(v, f.object, front.Default.Validation)}
		for _, p := range front.PerPort {
			out.Frontend.PerPort = append(out.Frontend.PerPort, record.PortValidation{Port: int32(p.Port),
				Clients: clientValidation(v, f.object, p.TLS.Validation)})
		}
	}
	if back := f.spec.TLS.Backend; back != nil && back.ClientCertificateRef != nil {
		key, problem := resolveCertificate(v, f.object, *back.ClientCertificateRef)
		if problem != nil {
			if problem.Reason == "InvalidCertificateRef" {
				problem.Reason = string(gatewayv1.GatewayReasonInvalidClientCertificateRef)
			}
			problem.Message = "tls.backend.clientCertificateRef: " + problem.Message
			out.Problems = append(out.Problems, *problem)
			return
		}
		out.Client, out.ClientKey = secretName(key), &key
	}
}

// clientValidation resolves the authorities of client certificates. It omits references that cannot be used, and adds a
// problem for every listener of the port. If the referenced object itself is missing or invalid, its own record reports
// that.
func clientValidation(v *view, from record.Object, in *gatewayv1.FrontendTLSValidation) *record.ClientValidation {
	if in == nil {
		return nil
	}
	out := &record.ClientValidation{AllowInsecure: in.Mode == gatewayv1.AllowInsecureFallback}
	if !out.AllowInsecure && in.Mode != "" && in.Mode != gatewayv1.AllowValidOnly {
		out.Problems = append(out.Problems, accepted("UnsupportedValue",
			fmt.Sprintf("tls.frontend: mode %s is not supported: use AllowValidOnly or AllowInsecureFallback",
				in.Mode)))
	}
	for _, ref := range in.CACertificateRefs {
		key, problem := resolveAuthority(v, from, ref)
		if problem != nil {
			out.Problems = append(out.Problems, *problem)
			continue
		}
		out.Trust = append(out.Trust, key)
	}
	return out
}

func resolveAuthority(v *view, from record.Object, ref gatewayv1.ObjectReference) (record.Key, *record.Problem) {
	if bad := v.checkCAKind(ref.Group, ref.Kind); bad != "" {
		p := unresolved(string(gatewayv1.ListenerReasonInvalidCACertificateKind),
			fmt.Sprintf("tls.frontend: caCertificateRef %s %s", ref.Name, bad))
		return record.Key{}, &p
	}
	if ref.Kind == kindTrustBundle {
		if ref.Namespace != nil {
			p := unresolved(string(gatewayv1.ListenerReasonInvalidCACertificateRef),
				fmt.Sprintf("tls.frontend: ClusterTrustBundle %s is cluster-scoped: remove namespace from the "+
					"caCertificateRef", ref.Name))
			return record.Key{}, &p
		}
		return v.key(record.KindTrust, "", record.Join(kindTrustBundle, string(ref.Name))), nil
	}
	to, problem := v.refer(from, string(ref.Kind), ref.Namespace, ref.Name,
		string(gatewayv1.ListenerReasonInvalidCACertificateRef))
	if problem != nil {
		return record.Key{}, problem
	}
	return to.key(record.KindTrust, record.Join(string(ref.Kind), to.name)), nil
}

// kindTrustBundle is the kind of CA certificates for the whole cluster (GEP-5075). It is built into Kubernetes 1.37,
// and is a beta in some earlier versions. References need no ReferenceGrant, because every user may read it.
const kindTrustBundle = "ClusterTrustBundle"

// TrustBundles is the name under which a source reports, as if it were a CRD, that its cluster serves
// ClusterTrustBundles.
const TrustBundles = "clustertrustbundles." + certificatesv1.GroupName

// checkCAKind returns why objects of a kind cannot provide CA certificates, or "" if they can.
func (v *view) checkCAKind(group gatewayv1.Group, kind gatewayv1.Kind) string {
	switch {
	case group == "" && kind == "Secret" && !v.c.cfg.Allows(format.SecretAuthorities):
		return "is a Secret, which can be used " + afterUpgrade
	case group == "" && (kind == "ConfigMap" || kind == "Secret"):
		return ""
	case group != certificatesv1.GroupName || kind != kindTrustBundle:
		return "is not a core ConfigMap or Secret, nor a ClusterTrustBundle: name a ConfigMap or a Secret with a key " +
			"ca.crt, or a ClusterTrustBundle of certificates.k8s.io"
	case v.c.cfg.OnDemand && !v.defined(TrustBundles):
		return "is a ClusterTrustBundle, which this cluster does not serve: enable that API in the API server, or " +
			"name a ConfigMap with a key ca.crt"
	}
	return ""
}

// compileTrust compiles the CA certificates that another record refers to.
func compileTrust(v *view, k record.Key) compiled {
	kind, name := recordname.Split(k.Name)
	trust, reason := authorities(v, kind, k.Namespace, name)
	if reason == "" {
		if !v.c.cfg.Allows(format.JudgedCertificates) {
			trust.Ignored = ""
		}
		return compiled{value: trust}
	}
	cause := authoritiesCause(kind, k.Namespace, name)
	if k.Namespace != "" {
		name = k.Namespace + "/" + name
	}
	p := unresolved(string(gatewayv1.ListenerReasonInvalidCACertificateRef),
		fmt.Sprintf("%s %s %s", kind, name, reason))
	return compiled{value: record.Trust{Problem: new(v.blame(p, cause))}}
}

// authorities returns the CA certificates of a ConfigMap, a Secret or a ClusterTrustBundle, or the reason why there are
// none. The result is stored without being sealed, so it must contain nothing but certificates.
func authorities(v *view, kind, namespace, name string) (_ record.Trust, reason string) {
	f := fact[authoritiesFact](v, kind, namespace, name)
	if secret := fact[secretFact](v, kind, namespace, name); secret != nil {
		f = &authoritiesFact{pem: secret.authorities}
	}
	field, place := "ca.crt", "key ca.crt"
	if kind == kindTrustBundle {
		field, place = "spec.trustBundle", "spec.trustBundle"
	}
	if f == nil {
		return record.Trust{}, v.absence(kind, namespace, name)
	}
	if f.pem == "" {
		return record.Trust{}, fmt.Sprintf("has no %s: put PEM certificates there", place)
	}
	return cleanBundle(pemfile.Read([]byte(f.pem)), field)
}

// cleanBundle returns only the certificates of a PEM bundle. It rejects a bundle with a malformed certificate, because
// Envoy would reject the whole resource.
func cleanBundle(in pemfile.File, place string) (_ record.Trust, reason string) {
	if p, found := malformedCertificate(in); found {
		return record.Trust{}, fmt.Sprintf("holds a malformed certificate (%v): correct %s", p.Err, place)
	}
	if len(in.Certificates) > 0 {
		return record.Trust{PEM: in.Bundle(), Ignored: in.Warning()}, ""
	}
	if why := cmp.Or(whyNotPEM(place, in), whyOtherFormat(place, in)); why != "" {
		return record.Trust{}, "holds no certificate, because " + why
	}
	return record.Trust{}, "holds no certificate: put PEM certificates into " + place
}

// trustToJudge returns what the record of a policy keeps of the CAs that the policy names.
func (v *view) trustToJudge(all []record.Trust) (out []record.Trust) {
	if !v.c.cfg.Allows(format.JudgedCertificates) {
		return nil
	}
	size := 0 // The limit is for the sum, so that warnings cannot make the record too large.
	for _, t := range all {
		if size+len(t.PEM) > record.MaxJudgedCAs {
			t.PEM = nil
		}
		out, size = append(out, t), size+len(t.PEM)
	}
	return out
}
