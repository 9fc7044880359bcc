package nginx

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// annotationOwner identifies the tool that reads an annotation which does not belong to ingress-nginx.
type annotationOwner int

const (
	unknownOwner annotationOwner = iota
	certManager
	externalDNS
	otherController
)

// ingressControllerWords lists words that occur in the annotation prefixes of Ingress controllers.
var ingressControllerWords = []string{"ingress", "nginx", "traefik", "haproxy", "konghq", "contour", "apisix",
	"zalando.org",
	"networking.gke.io", "higress", "pomerium", "tailscale"}

func ownerOfAnnotation(annotation string) annotationOwner {
	prefix, _, _ := strings.Cut(strings.ToLower(annotation), "/")
	switch {
	case strings.HasSuffix(prefix, "cert-manager.io"), annotation == "kubernetes.io/tls-acme":
		return certManager
	case strings.HasPrefix(prefix, "external-dns."):
		return externalDNS
	case slices.ContainsFunc(ingressControllerWords, func(word string) bool { return strings.Contains(prefix, word) }):
		return otherController
	}
	return unknownOwner
}

// mayBeForOtherNginx reports whether an annotation may be meant for another controller whose class is also called
// nginx: F5's NGINX Ingress Controller, or an ingress-nginx that uses the legacy annotation prefix.
func mayBeForOtherNginx(annotation string) bool {
	return strings.Contains(strings.ToLower(annotation), "nginx") || strings.HasPrefix(annotation, legacyAnnotationPrefix)
}

// annotationsFor returns the annotations of the Ingress that the given tools read.
func (ing *ingress) annotationsFor(owners ...annotationOwner) map[string]string {
	out := maps.Clone(ing.otherAnnotations)
	maps.DeleteFunc(out, func(key, _ string) bool { return !slices.Contains(owners, ownerOfAnnotation(key)) })
	return convert.WithoutOwnerKeys(out)
}

// usesCertManager reports whether cert-manager issues the certificates for the hosts in spec.tls.
func (ing *ingress) usesCertManager() bool { return len(ing.annotationsFor(certManager)) > 0 }

// addObject adds an object to the output. The object gets the labels of the Ingress, and the Ingress's annotations for
// the given tools. The object's own annotations take precedence.
func (ing *ingress) addObject(u *unstructured.Unstructured, owners ...annotationOwner) {
	annotations := ing.annotationsFor(owners...)
	maps.DeleteFunc(annotations, func(key,
		_ string) bool {
		return isDNSTargetAnnotation(key) || isACMESolverAnnotation(key)
	})
	if own := u.GetAnnotations(); len(annotations) > 0 {
		maps.Copy(annotations, own)
		u.SetAnnotations(annotations)
	}
	u.SetLabels(convert.WithoutOwnerKeys(ing.object.GetLabels()))
	ing.notes.Add(u)
}

// isACMESolverAnnotation reports whether an annotation configures the Ingress that answers an HTTP-01 challenge.
func isACMESolverAnnotation(annotation string) bool {
	return annotation == "acme.cert-manager.io/http01-edit-in-place" ||
		strings.HasPrefix(annotation, "acme.cert-manager.io/http01-ingress-")
}

const externalDNSSourceNote = "external-dns needs the source gateway-httproute to read it"

// reportToolAnnotations records verdicts for the annotations of cert-manager and external-dns.
func (ing *ingress) reportToolAnnotations() {
	for _, key := range slices.Sorted(maps.Keys(ing.annotationsFor(certManager, externalDNS))) {
		switch {
		case isDNSTargetAnnotation(key):
			ing.reportDNSTarget(key)
		case ownerOfAnnotation(key) == externalDNS:
			ing.notes.Different(key, externalDNSSourceNote)
		case isACMESolverAnnotation(key):
			ing.notes.NoEffect(key, "the solver gatewayHTTPRoute creates a route of its own")
		case len(ing.tlsListeners) == 0:
			ing.notes.NoEffect(key, "the Ingress has no certificate that an older one does not have")
		default:
			ing.notes.Different(key, "it is on the ListenerSet, which cert-manager reads from version 1.20")
		}
	}
}
