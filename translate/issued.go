// SPDX-License-Identifier: Apache-2.0

package translate

import "github.com/fleetgate/fleetgate/translate/event"

// inputCertManagerSuffix is appended to "Gateway" or "ListenerSet" to form an input kind. Such an input is the set of
// objects of that kind which ask cert-manager to issue a given Secret.
const inputCertManagerSuffix = "/issued"

// asksCertManager reports whether the annotations of a Gateway or a ListenerSet ask cert-manager for the certificates
// of its listeners.
func asksCertManager(o event.Object) bool {
	annotations := o.GetAnnotations()
	return annotations["cert-manager.io/issuer"] != "" || annotations["cert-manager.io/cluster-issuer"] != ""
}

// certManagerSecretInputs returns one input for each Secret that a Gateway or a ListenerSet asks cert-manager to issue.
// cert-manager creates a Certificate with the name of each such Secret. Listeners without a hostname, and Secrets in
// other namespaces, are skipped.
func certManagerSecretInputs(kind, namespace string, fact any) (out []input) {
	for _, l := range listenersIn(fact) {
		if l.TLS == nil || value(l.Hostname) == "" {
			continue
		}
		for _, ref := range l.TLS.CertificateRefs {
			// A status message shows the name in a shell command, so the name must be valid.
			if (ref.Namespace == nil || string(*ref.Namespace) == namespace) && isName(string(ref.Name)) {
				out = append(out, input{kind + inputCertManagerSuffix, namespace, string(ref.Name)})
			}
		}
	}
	return out
}

// issued reports whether any Gateway or ListenerSet requests a Secret from cert-manager. Unlike other lookups, it does
// not mark the compilation as incomplete if a Gateway's existence is unknown, because the result changes only the
// advice in a message.
func (v *view) issued(namespace, secret string) (asked bool) {
	for _, kind := range []string{"Gateway", "ListenerSet"} {
		in := input{kind + inputCertManagerSuffix, namespace, secret}
		v.reads.Add(in)
		asked = asked || len(v.c.sets[in]) > 0
	}
	return asked
}
