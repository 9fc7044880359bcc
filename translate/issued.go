// SPDX-License-Identifier: Apache-2.0

package translate

import "github.com/fleetgate/fleetgate/translate/event"

// inputIssued is the suffix of the input kind for the set of Gateways or ListenerSets that request one Secret from
// cert-manager.
const inputIssued = "/issued"

// asksCertManager reports whether the annotations of a Gateway or a ListenerSet ask cert-manager for the certificates
// of its listeners.
func asksCertManager(o event.Object) bool {
	annotations := o.GetAnnotations()
	return annotations["cert-manager.io/issuer"] != "" || annotations["cert-manager.io/cluster-issuer"] != ""
}

// certManagerSets returns an input set for each Secret for which cert-manager creates a Certificate of the same name.
// It skips listeners without a hostname, and Secrets in other namespaces.
func certManagerSets(kind, namespace string, fact any) (out []input) {
	for _, l := range listenersIn(fact) {
		if l.TLS == nil || value(l.Hostname) == "" {
			continue
		}
		for _, ref := range l.TLS.CertificateRefs {
			// A status message shows the name in a shell command, so the name must be valid.
			if (ref.Namespace == nil || string(*ref.Namespace) == namespace) && isName(string(ref.Name)) {
				out = append(out, input{kind + inputIssued, namespace, string(ref.Name)})
			}
		}
	}
	return out
}

// issued reports whether a Gateway or a ListenerSet requests a Secret from cert-manager. The result changes only the
// advice in a message, so an unknown Gateway does not make the unit incomplete.
func (v *view) issued(namespace, secret string) (asked bool) {
	for _, kind := range []string{"Gateway", "ListenerSet"} {
		in := input{kind + inputIssued, namespace, secret}
		v.reads.Add(in)
		asked = asked || len(v.c.sets[in]) > 0
	}
	return asked
}
