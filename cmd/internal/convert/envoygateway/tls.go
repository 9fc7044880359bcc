// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// convertTLSSettings returns the tls field of an EnvoyFleet. It omits settings that would have no effect, such as
// cipher suites with TLS 1.3, because Fleetgate rejects those.
func convertTLSSettings(f field) Map {
	if alpn := f.at("alpnProtocols"); !slices.Equal(alpn.takeTexts(), []string{"h2", "http/1.1"}) {
		alpn.markDifferent("listeners always offer h2 and http/1.1")
	}
	oldest, newest := omitDefault(f.at("minVersion").takeText(), "Auto"),
		omitDefault(f.at("maxVersion").takeText(), "Auto")
	var ciphers []string
	if oldest == "1.3" {
		f.at("ciphers").markNoEffect("the suites of TLS 1.3 cannot be chosen")
	} else {
		ciphers = supportedTLSAlgorithms(f.at("ciphers"), v1alpha1.CipherSuites)
	}
	if (oldest == "1.0" || oldest == "1.1") &&
		!slices.ContainsFunc(ciphers, func(name string) bool { return strings.HasSuffix(name, "-SHA") }) {
		oldest = ""
		f.at("minVersion").markDifferent("it becomes 1.2, since no cipher suite works with an older version")
	}
	return deleteEmptyValuesOrNil(Map{"minVersion": oldest, "maxVersion": newest, "cipherSuites": ciphers,
		"ecdhCurves": supportedTLSAlgorithms(f.at("ecdhCurves"), v1alpha1.Curves)})
}

// supportedTLSAlgorithms returns the cipher suite or curve names in f that Fleetgate supports. It flattens Envoy's
// [A|B] syntax for names of equal preference.
//
// Dropping some names allows no additional clients. If all are dropped, the output denies requests, because Fleetgate's
// defaults would apply and might allow more clients.
func supportedTLSAlgorithms(f field, known []string) (out []string) {
	var unknown []string
	for _, name := range strings.FieldsFunc(strings.Join(f.takeTexts(), "|"), func(r rune) bool {
		return strings.ContainsRune("[|]", r)
	}) {
		if !slices.Contains(known, name) {
			unknown = append(unknown, name)
		} else {
			out = append(out, name)
		}
	}
	remedy := "Fleetgate does not offer " + strings.Join(unknown, ", ") + ". Check that clients have another one"
	if out == nil && unknown != nil {
		f.markLost(remedy)
	} else if unknown != nil {
		f.markLostNoDeny(remedy)
	}
	return distinct(out)
}

// convertClientValidation returns the client certificate validation for a Gateway's tls.frontend, or nil if there is
// none.
func convertClientValidation(f field) Map {
	if !f.isSet() {
		return nil
	}
	optional := convert.SetInsecureFallback.After("optional certificates are not verified here, so the backends " +
		"must check the forwarded certificate")
	switch mode := f.at("mode").takeText(); {
	case mode == "Request" || mode == "VerifyIfGiven" || mode == "" && f.at("optional").isSet():
		// There is no need to deny requests: clients without a certificate were already allowed, and now every client
		// is treated as having none.
		f.markLostNoDeny(optional)
		return nil
	case mode != "" && mode != "RequireAndVerify":
		f.markLost(optional)
		return nil
	}
	var authorities []Map
	for _, ca := range f.at("caCertificateRefs").items() {
		authority := deleteEmptyValues(Map{"kind": parseRef(ca.takeValue(), "Secret", "").kind,
			"name":      ca.at("name").peekText(),
			"namespace": ca.at("namespace").peekText()})
		authority["group"] = ""
		if authority["kind"] == "ClusterTrustBundle" {
			authority["group"] = "certificates.k8s.io"
		}
		if namespace := ca.at("namespace").peekText(); namespace != "" && namespace != f.object.GetNamespace() {
			ca.markDifferent("it needs a ReferenceGrant from the kind Gateway")
		}
		authorities = append(authorities, authority)
	}
	return Map{"caCertificateRefs": authorities}
}
