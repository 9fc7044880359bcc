// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"
)

// placeholderCertificate is the name of the Secret for the default certificate, if the input names none.
const placeholderCertificate = "default-certificate"

// selfSignedCertificate names the objects for a self-signed default certificate. A common name could make cert-manager
// overwrite a real certificate.
const selfSignedCertificate = "fleetgate-self-signed"

// addPlaceholderCertificate gives a Gateway the listener for a host that nginx serves with its default certificate,
// although the input names none. If nginx makes that certificate itself and cert-manager is in use, the Gateway gets a
// self-signed certificate too. Proxies and tunnels that verify no certificate rely on it.
func (c *conversion) addPlaceholderCertificate(g *gateway, ing *ingress, field string) {
	g.tlsListeners[""] = &listener{gateway: g}
	if !c.controller.exists() || !slices.ContainsFunc(ing.class.ingresses, (*ingress).usesCertManager) {
		ing.markLost(field, "a host has the default certificate of ingress-nginx. Name it with "+
			"--default-certificate")
		return
	}
	ing.markDifferent(field, "a host has the self-signed certificate of ingress-nginx, and gets another one "+
		"from cert-manager. For one that clients trust, pass --default-certificate")
	g.selfSignedSecret = selfSignedCertificate
	const version = "cert-manager.io/v1"
	issuer := c.addObjectOnce(c.controller.notes, version, "Issuer", g.namespace, selfSignedCertificate,
		Map{"selfSigned": Map{}})
	c.addObjectOnce(c.controller.notes, version, "Certificate", g.namespace, selfSignedCertificate,
		Map{"secretName": selfSignedCertificate, "commonName": "ingress.local", "dnsNames": []string{"ingress.local"},
			"issuerRef": Map{"name": issuer}})
}

// fieldRequiringTLS returns the setting for which a host of the Ingress needs a certificate.
func (s *server) fieldRequiringTLS(ing *ingress) string {
	switch {
	case s.coveredByTLS:
		return "spec.tls"
	case s.clientTLS.caSecret != "":
		return "auth-tls-secret"
	case ing.boolean("force-ssl-redirect", false):
		return "force-ssl-redirect"
	}
	return "a snippet's redirect to HTTPS"
}

const rejectHandshakeKey = "ssl-reject-handshake"

// rejectsUnknownHosts reports whether nginx refuses the TLS handshake for the hosts that no Ingress names.
func (k *controller) rejectsUnknownHosts() bool { return k.boolean(rejectHandshakeKey, false) }
