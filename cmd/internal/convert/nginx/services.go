package nginx

import (
	"cmp"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// addBackendPolicies adds the policies that control how Envoy connects to a Service port. spec is zero if the input
// lacks the Service.
func (c *conversion) addBackendPolicies(ing *ingress, p convert.Port, spec corev1.ServiceSpec) {
	if ing.boolean("service-upstream", false) && spec.ClusterIP != corev1.ClusterIPNone {
		c.servicePolicies.Of(p, ing.notes, c.uniqueName)["sendTo"] = "ClusterIP"
	}
	if !ing.usesBackendTLS() {
		return
	}
	if len(spec.Ports) == 0 {
		ing.notes.Different("Service "+p.Service, "the input lacks it, so all its ports get TLS. Add it to the input")
	}
	if from := ing.backendTLSSource(); from != nil {
		c.addBackendTLS(ing, from, p)
		return
	}
	c.addUnverifiedTLS(ing, p)
}

// backendTLSSource returns the Ingress whose proxy-ssl-secret applies to this Ingress's backends, or nil. An Ingress
// without the annotation inherits it from the oldest Ingress on the same host that has one.
//
// If a proxy-ssl-secret applies, the output always verifies the backends, because Fleetgate presents a client
// certificate only to backends that it verifies.
func (ing *ingress) backendTLSSource() *ingress {
	candidates := []*ingress{ing}
	if !ing.isSet("proxy-ssl-secret") && !ing.inherited.boolean("proxy-ssl-location-only", false) {
		for _, s := range ing.servers {
			candidates = append(candidates, s.oldestIngressWith("proxy-ssl-secret"))
		}
	}
	for _, from := range candidates {
		if from != nil && from.isSet("proxy-ssl-secret") {
			return from
		}
	}
	return nil
}

func (ing *ingress) needsUnverifiedTLS() bool {
	return ing.usesBackendTLS() && ing.backendTLSSource() == nil
}

// addBackendTLS adds the BackendTLSPolicy for a Service port. If the CA Secret is in another namespace, which the
// policy cannot read, the policy names a ConfigMap instead. No request reaches the backend until the user creates that
// ConfigMap.
func (c *conversion) addBackendTLS(ing, from *ingress, p convert.Port) {
	authority := Map{"group": "", "kind": "ConfigMap", "name": convert.Name(p.Service, "ca")}
	if namespace, secret := splitNamespacedName(from.text("proxy-ssl-secret"), from.namespace); namespace == p.Namespace {
		authority["kind"], authority["name"] = "Secret", secret
	} else {
		ing.markLost("proxy-ssl-secret", fmt.Sprintf("a policy reads only its own namespace, so the rules answer 500 "+
			"until the ConfigMap %s/%s has the authority in ca.crt. Create it", p.Namespace, authority["name"]))
	}
	validation := Map{"hostname": cmp.Or(ing.text("proxy-ssl-name"), from.text("proxy-ssl-name"),
		p.Service+"."+p.Namespace+".svc"), "caCertificateRefs": []Map{authority}}
	ing.compareServerName(scalarText(validation["hostname"]))
	if first := c.backendTLS[p]; first != nil {
		if fingerprint(first) != fingerprint(validation) {
			ing.notes.Different("Service "+p.Service, "it is verified as another Ingress demands")
		}
		return
	}
	c.backendTLS[p] = validation
	c.addObjectOnce(ing.notes, convert.GatewayAPI, "BackendTLSPolicy", p.Namespace, p.Service,
		Map{"targetRefs": []Map{p.Target()}, "validation": validation})
}
