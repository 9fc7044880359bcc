// SPDX-License-Identifier: Apache-2.0

package translate

import "github.com/fleetgate/fleetgate/translate/event"

// inputIssued is a suffix of the kind: the Gateways or ListenerSets that ask cert-manager for one Secret.
const inputIssued = "/issued"

// asksCertManager reports whether the annotations of a Gateway or a ListenerSet ask cert-manager for the certificates
// of its listeners.
func asksCertManager(o event.Object) bool {
	annotations := o.GetAnnotations()
	return annotations["cert-manager.io/issuer"] != "" || annotations["cert-manager.io/cluster-issuer"] != ""
}

// issuedSets returns a set for each Secret for which cert-manager creates a Certificate with the same name. It skips
// listeners without a hostname, and Secrets of other namespaces.
func issuedSets(kind, namespace string, fact any) (out []input) {
	for _, l := range listenersIn(fact) {
		if l.TLS == nil || value(l.Hostname) == "" {
			continue
		}
		for _, ref := range l.TLS.CertificateRefs {
			// The name is shown in a command, so it must be a valid one.
			if (ref.Namespace == nil || string(*ref.Namespace) == namespace) && isName(string(ref.Name)) {
				out = append(out, input{kind + inputIssued, namespace, string(ref.Name)})
			}
		}
	}
	return out
}

// issued reports whether cert-manager is asked for a Secret. That only changes advice, so an unknown Gateway does not
// make the unit incomplete.
func (v *view) issued(namespace, secret string) (asked bool) {
	for _, kind := range []string{"Gateway", "ListenerSet"} {
		in := input{kind + inputIssued, namespace, secret}
		v.reads.Add(in)
		asked = asked || len(v.c.sets[in]) > 0
	}
	return asked
}
