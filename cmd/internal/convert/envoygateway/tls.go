// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
)

// tlsSettings returns the field tls of an EnvoyFleet. It leaves out what has no effect, since Fleetgate refuses that.
func tlsSettings(f field) Map {
	if alpn := f.at("alpnProtocols"); !slices.Equal(alpn.texts(), []string{"h2", "http/1.1"}) {
		alpn.different("listeners always offer h2 and http/1.1")
	}
	oldest, newest := unless(f.at("minVersion").text(), "Auto"), unless(f.at("maxVersion").text(), "Auto")
	var ciphers []string
	if oldest == "1.3" {
		f.at("ciphers").needless("the suites of TLS 1.3 cannot be chosen")
	} else {
		ciphers = supported(f.at("ciphers"), v1alpha1.CipherSuites)
	}
	if (oldest == "1.0" || oldest == "1.1") &&
		!slices.ContainsFunc(ciphers, func(name string) bool { return strings.HasSuffix(name, "-SHA") }) {
		oldest = ""
		f.at("minVersion").different("it becomes 1.2, since no cipher suite works with an older version")
	}
	return orNil(Map{"minVersion": oldest, "maxVersion": newest, "cipherSuites": ciphers,
		"ecdhCurves": supported(f.at("ecdhCurves"), v1alpha1.Curves)})
}

// supported returns the names in a list that Fleetgate knows. Fewer of them admit no further client, but none would
// mean the default. Envoy takes [A|B] for two names that it prefers equally.
func supported(f field, known []string) (out []string) {
	var unknown []string
	for _, name := range strings.FieldsFunc(strings.Join(f.texts(), "|"), func(r rune) bool {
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
		f.lose(remedy)
	} else if unknown != nil {
		f.forgo(remedy)
	}
	return distinct(out)
}

// clientValidation returns the validation for tls.frontend of a Gateway, nil if there is none.
func clientValidation(f field) Map {
	if !f.isSet() {
		return nil
	}
	const optional = "optional certificates are not verified here. If the backends check the forwarded certificate, " +
		"set the mode AllowInsecureFallback in tls.frontend of the Gateway"
	switch mode := f.at("mode").text(); {
	case mode == "Request" || mode == "VerifyIfGiven" || mode == "" && f.at("optional").isSet():
		f.forgo(optional) // clients without a certificate were admitted, and all now count as such
		return nil
	case mode != "" && mode != "RequireAndVerify":
		f.lose(optional)
		return nil
	}
	var authorities []Map
	for _, ca := range f.at("caCertificateRefs").items() {
		authority := compact(Map{"kind": referent(ca.take(), "Secret", "").kind, "name": ca.at("name").peek(),
			"namespace": ca.at("namespace").peek()})
		authority["group"] = ""
		if authority["kind"] == "ClusterTrustBundle" {
			authority["group"] = "certificates.k8s.io"
		}
		if namespace := ca.at("namespace").peek(); namespace != "" && namespace != f.object.GetNamespace() {
			ca.different("it needs a ReferenceGrant from the kind Gateway")
		}
		authorities = append(authorities, authority)
	}
	return Map{"caCertificateRefs": authorities}
}
