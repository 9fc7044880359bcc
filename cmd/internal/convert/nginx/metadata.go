package nginx

import (
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// owner is who reads an annotation that is not ingress-nginx's.
type owner int

const (
	anybody owner = iota
	certManager
	externalDNS
	otherController
)

// controllerWords occur in the prefixes of the annotations of Ingress controllers.
var controllerWords = []string{"ingress", "nginx", "traefik", "haproxy", "konghq", "contour", "apisix", "zalando.org",
	"networking.gke.io", "higress", "pomerium", "tailscale"}

func ownerOf(annotation string) owner {
	prefix, _, _ := strings.Cut(strings.ToLower(annotation), "/")
	switch {
	case strings.HasSuffix(prefix, "cert-manager.io"), annotation == "kubernetes.io/tls-acme":
		return certManager
	case strings.HasPrefix(prefix, "external-dns."):
		return externalDNS
	case slices.ContainsFunc(controllerWords, func(word string) bool { return strings.Contains(prefix, word) }):
		return otherController
	}
	return anybody
}

// mayBeForNginx reports whether a controller whose class is called nginx may read an annotation: F5's, or an
// ingress-nginx with its earlier prefix.
func mayBeForNginx(annotation string) bool {
	return strings.Contains(strings.ToLower(annotation), "nginx") || strings.HasPrefix(annotation, earlierPrefix)
}

// annotationsFor returns the annotations that some owners read.
func (ing *ingress) annotationsFor(owners ...owner) map[string]string {
	out := maps.Clone(ing.others)
	maps.DeleteFunc(out, func(key, _ string) bool { return !slices.Contains(owners, ownerOf(key)) })
	return convert.WithoutOwners(out)
}

// managed reports whether cert-manager issues the certificates, for the hosts that spec.tls lists.
func (ing *ingress) managed() bool { return len(ing.annotationsFor(certManager)) > 0 }

// add adds an object with the labels of the Ingress, and the annotations that some owners read. The object's own
// annotations stay.
func (ing *ingress) add(u *unstructured.Unstructured, owners ...owner) {
	annotations := ing.annotationsFor(owners...)
	maps.DeleteFunc(annotations, func(key, _ string) bool { return isDNSTarget(key) || isForSolver(key) })
	if own := u.GetAnnotations(); len(annotations) > 0 {
		maps.Copy(annotations, own)
		u.SetAnnotations(annotations)
	}
	u.SetLabels(convert.WithoutOwners(ing.object.GetLabels()))
	ing.notes.Add(u)
}

// isForSolver reports whether an annotation configures the Ingress that answers an HTTP-01 challenge.
func isForSolver(annotation string) bool {
	return annotation == "acme.cert-manager.io/http01-edit-in-place" ||
		strings.HasPrefix(annotation, "acme.cert-manager.io/http01-ingress-")
}

const needsRouteSource = "external-dns needs the source gateway-httproute to read it"

// reportTools records verdicts for the annotations of cert-manager and external-dns.
func (ing *ingress) reportTools() {
	for _, key := range slices.Sorted(maps.Keys(ing.annotationsFor(certManager, externalDNS))) {
		switch {
		case isDNSTarget(key):
			ing.reportDNSTarget(key)
		case ownerOf(key) == externalDNS:
			ing.notes.Different(key, needsRouteSource)
		case isForSolver(key):
			ing.notes.NoEffect(key, "the solver gatewayHTTPRoute creates a route of its own")
		case len(ing.listeners) == 0:
			ing.notes.NoEffect(key, "the Ingress has no certificate that an older one does not have")
		default:
			ing.notes.Different(key, "it is on the ListenerSet, which cert-manager reads from version 1.20")
		}
	}
}
