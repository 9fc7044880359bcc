// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// reportBackendHandshake gives verdicts to the TLS versions and protocols for backends that agree with Fleetgate's.
// Any other value remains a loss.
func reportBackendHandshake(tls field) {
	tls.at("minVersion").ignoreIfOneOf("1.2")
	tls.at("maxVersion").ignoreIfOneOf("1.3")
	if list, _ := tls.at("alpnProtocols").value.([]any); slices.Contains(list, any("http/1.1")) {
		tls.at("alpnProtocols").markDifferent(backendALPNNote)
	}
}

// readBackendTLS reads the backendTLS field of an EnvoyProxy.
func (k *gatewayClass) readBackendTLS(tls field) {
	reportBackendHandshake(tls)
	f, namespace := tls.at("clientCertificateRef"), tls.object.GetNamespace()
	if secret := parseRef(f.value, "Secret", namespace); secret.namespace != namespace || secret.name == "" {
		f.markLost("Envoy Gateway reads only a Secret of the EnvoyProxy's namespace. Move it there, and convert again")
		return
	}
	k.backendCertificate = f
	f.warn("it moves to spec.tls.backend of the Gateways. Keep its Secret in " + namespace +
		" when you uninstall Envoy Gateway")
}

// addBackendCertificate gives a Gateway's spec the client certificate of its EnvoyProxy. As in Envoy Gateway, the
// Gateway's own tls.backend wins.
func (c *converter) addBackendCertificate(g *parent, spec Map) {
	f := g.class.backendCertificate
	tls, _ := spec["tls"].(Map)
	if !f.isSet() || tls["backend"] != nil {
		return
	}
	secret := parseRef(f.value, "Secret", f.object.GetNamespace())
	c.addReferenceGrant(f.notes, convert.GatewayGroup, "Gateway", g.GetNamespace(), "", secret)
	spec["tls"] = mergeMaps(tls,
		Map{"backend": Map{"clientCertificateRef": Map{"name": secret.name, "namespace": secret.namespace}}})
}

// reportBackendsWithoutCertificate marks the client certificates of EnvoyProxies as not converted if a Backend with
// TLS does not get them. It runs after all Backends are converted.
func (c *converter) reportBackendsWithoutCertificate() {
	var names []string
	for source, b := range c.backends {
		if b != nil && b.usesTLS && (b.xBackendSpec != nil || b.skipsTLSVerification) {
			names = append(names, source.String())
		}
	}
	if names == nil {
		return
	}
	for _, k := range c.classes {
		k.backendCertificate.markLost("only verified Services get it. Check that these need none: " +
			strings.Join(sortedSet(names), ", "))
	}
}
