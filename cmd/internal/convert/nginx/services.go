package nginx

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// tuneBackend adds the policies for how a port is reached. spec is zero if the input lacks the Service.
func (c *conversion) tuneBackend(ing *ingress, p convert.Port, spec corev1.ServiceSpec) {
	if ing.flag("service-upstream", false) && spec.ClusterIP != corev1.ClusterIPNone {
		c.servicePolicies.Of(p, ing.notes, c.name)["sendTo"] = "ClusterIP"
	}
	if !ing.speaksTLS() {
		return
	}
	if len(spec.Ports) == 0 {
		ing.notes.Different("Service "+p.Service, "the input lacks it, so all its ports get TLS. Add it to the input")
	}
	if from := ing.verifier(); from != nil {
		c.addBackendTLS(ing, from, p)
		return
	}
	c.servicePolicies.Of(p, ing.notes, c.name)["unverifiedTLS"] = Map{}
}

// verifier returns the Ingress whose proxy-ssl-secret applies to the backends, or nil. An Ingress without one has the
// first of its host. Such backends are always verified, since only then do they get the client certificate.
func (ing *ingress) verifier() *ingress {
	candidates := []*ingress{ing}
	if !ing.own("proxy-ssl-secret") && !ing.inherited.flag("proxy-ssl-location-only", false) {
		for _, s := range ing.servers {
			candidates = append(candidates, s.first("proxy-ssl-secret"))
		}
	}
	for _, from := range candidates {
		if from != nil && from.own("proxy-ssl-secret") {
			return from
		}
	}
	return nil
}

func (ing *ingress) needsUnverifiedTLS() bool { return ing.speaksTLS() && ing.verifier() == nil }

// addBackendTLS adds the policy that verifies a port. If it cannot read the authority, it names a ConfigMap that is
// missing, so that nothing is sent.
func (c *conversion) addBackendTLS(ing, from *ingress, p convert.Port) {
	authority := Map{"group": "", "kind": "ConfigMap", "name": convert.Name(p.Service, "ca")}
	if namespace, secret := qualified(from.text("proxy-ssl-secret"), from.namespace); namespace == p.Namespace {
		authority["kind"], authority["name"] = "Secret", secret
	} else {
		ing.lose("proxy-ssl-secret", fmt.Sprintf("a policy reads only its own namespace, so the rules answer 500 "+
			"until the ConfigMap %s/%s has the authority in ca.crt. Create it", p.Namespace, authority["name"]))
	}
	validation := Map{"hostname": cmp.Or(ing.text("proxy-ssl-name"), from.text("proxy-ssl-name"),
		p.Service+"."+p.Namespace+".svc"), "caCertificateRefs": []Map{authority}}
	if first := c.backendTLS[p]; first != nil {
		if fingerprint(first) != fingerprint(validation) {
			ing.notes.Different("Service "+p.Service, "it is verified as another Ingress demands")
		}
		return
	}
	c.backendTLS[p] = validation
	c.once(ing.notes, convert.GatewayAPI, "BackendTLSPolicy", p.Namespace, p.Service,
		Map{"targetRefs": []Map{p.Target()}, "validation": validation})
}
