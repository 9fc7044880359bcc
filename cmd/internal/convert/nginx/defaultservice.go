// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// defaultService is the Service of --default-backend-service, which gets the requests that no Ingress covers.
type defaultService struct {
	namespace string
	backend   networkingv1.IngressServiceBackend
}

const defaultServiceFlag = "--default-backend-service"

// readDefaultService resolves --default-backend-service to the Service's first port, which ingress-nginx uses.
func (c *conversion) readDefaultService(k *controller) {
	namespace, name := splitNamespacedName(k.flags[defaultServiceFlag[2:]], "")
	backend := networkingv1.IngressServiceBackend{Name: name}
	switch spec, _ := c.lookupService(namespace, &backend); {
	case name == "", k.reportIfUnwatched(namespace, k.notes, defaultServiceFlag):
	case len(spec.Ports) == 0 || spec.Type == corev1.ServiceTypeExternalName:
		k.markLost(defaultServiceFlag, "the input has no such Service with pods and a port, so requests without a "+
			"route get an empty 404. Add it, or a route without hostnames")
	default:
		backend.Port.Number = spec.Ports[0].Port
		k.compareAppProtocol(name, spec.Ports[0], "HTTP")
		k.defaultService = &defaultService{namespace, backend}
		k.markDifferent(defaultServiceFlag, "it gets the requests that no Ingress covers, but no errors of other "+
			"backends. Without a ready pod, they get 503 and not 404")
	}
}

// addDefaultService routes "/" to the default Service if the host has no such path. As in nginx, the annotations of the
// host's first Ingress apply.
func (s *server) addDefaultService() {
	ing, root := s.ingresses[0], locationKey{path: "/"}
	to := ing.controller.defaultService
	if to == nil || s.host == "" || s.locationsByKey[root] != nil {
		return
	}
	if s.oldestIngressWith("ssl-passthrough") != nil || !slices.Contains([]string{"", "HTTP"}, ing.backendProtocol()) {
		ing.notes.Different("host "+s.host, "its other paths get 404, and do not reach "+defaultServiceFlag)
		return
	}
	s.addLocation(&location{locationKey: root, ingress: ing, originalPath: "/", isFallback: true, backend: &to.backend,
		backendNamespace: to.namespace}, false)
}

// writeDefaultRoute adds the route for the hosts that no Ingress names.
func (c *conversion) writeDefaultRoute(g *gateway) {
	k := c.controller
	to := k.defaultService
	switch {
	case to == nil || g.tlsProfile != tlsProfile{} || slices.ContainsFunc(g.ingresses, (*ingress).servesAllHosts):
		return
	case k.serverSnippet.localReply != nil || k.serverSnippet.locations != nil || k.locationSnippet.localReply != nil:
		k.markLost(defaultServiceFlag, "the ConfigMap answers some requests for other hosts, so all requests for "+
			"other hosts get an empty 404. Add a route without hostnames")
		return
	}
	from := &ingress{namespace: to.namespace}
	parents := g.httpParentRefs(from)
	if g.tlsListeners[""] != nil && !k.rejectsUnknownHosts() {
		parents = append(parents, g.parentRef("https", from))
	}
	rule := Map{"backendRefs": []Map{{"name": to.backend.Name, "port": to.backend.Port.Number}}}
	request := slices.Concat(k.locationSnippet.inputHeaderEdits, k.requestHeaderEdits,
		k.locationSnippet.requestHeaderEdits)
	response := k.responseHeaderEdits.withInnerBlock(k.serverSnippet.responseHeaderEdits).
		withInnerBlock(k.locationSnippet.responseHeaderEdits)
	for _, f := range slices.Concat(request.modifierFilters("Request"), response.modifierFilters("Response")) {
		known, _ := rule["filters"].([]Map)
		rule["filters"] = append(known, f.standard)
	}
	c.addObjectOnce(k.notes, convert.GatewayAPI, "HTTPRoute", to.namespace, g.name+"-default",
		Map{"parentRefs": parents, "rules": []Map{rule}})
}

// servesAllHosts reports whether the Ingress contributes to nginx's catch-all server, which handles the hosts that no
// rule names, and that server has a location for "/". The location may come from another Ingress.
func (ing *ingress) servesAllHosts() bool {
	return slices.ContainsFunc(ing.servers, func(s *server) bool {
		return s.host == "" && s.locationsByKey[locationKey{path: "/"}] != nil
	})
}

// isDefaultService reports whether a backend is the one from --default-backend-service. Ingress annotations do not
// configure that backend.
func (k *controller) isDefaultService(b *networkingv1.IngressServiceBackend) bool {
	return k.defaultService != nil && b == &k.defaultService.backend
}
