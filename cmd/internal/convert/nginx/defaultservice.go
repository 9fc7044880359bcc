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

// readDefaultService finds the Service's first port, which is the one that ingress-nginx uses.
func (c *conversion) readDefaultService(k *controller) {
	namespace, name := qualified(k.args[defaultServiceFlag[2:]], "")
	backend := networkingv1.IngressServiceBackend{Name: name}
	switch spec, _ := c.service(namespace, &backend); {
	case name == "", k.hides(namespace, k.notes, defaultServiceFlag):
	case len(spec.Ports) == 0 || spec.Type == corev1.ServiceTypeExternalName:
		k.lose(defaultServiceFlag, "the input has no such Service with pods and a port, so requests without a route "+
			"get an empty 404. Add it, or a route without hostnames")
	default:
		backend.Port.Number = spec.Ports[0].Port
		k.defaultService = &defaultService{namespace, backend}
		k.differs(defaultServiceFlag, "it gets the requests that no Ingress covers, but no errors of other backends. "+
			"Without a ready pod, they get 503 and not 404")
	}
}

// addDefaultService serves "/" of a host that lacks it. As in nginx, the annotations of the host's first Ingress apply.
func (s *server) addDefaultService() {
	ing, root := s.ingresses[0], locationKey{path: "/"}
	to := ing.controller.defaultService
	if to == nil || s.host == "" || s.byKey[root] != nil {
		return
	}
	if s.first("ssl-passthrough") != nil || !slices.Contains([]string{"", "HTTP"}, ing.protocol()) {
		ing.notes.Different("host "+s.host, "its other paths get 404, and do not reach "+defaultServiceFlag)
		return
	}
	s.addLocation(&location{locationKey: root, ingress: ing, written: "/", fallback: true, backend: &to.backend,
		namespace: to.namespace}, false)
}

// writeDefaultRoute adds the route for the hosts that no Ingress names.
func (c *conversion) writeDefaultRoute(g *gateway) {
	k := c.controller
	to := k.defaultService
	switch {
	case to == nil || g.profile != profile{} || slices.ContainsFunc(g.ingresses, (*ingress).servesAllHosts):
		return
	case k.inServers.answer != nil || k.inServers.locations != nil || k.inLocations.answer != nil:
		k.lose(defaultServiceFlag, "the ConfigMap answers some requests for other hosts, so all requests for other "+
			"hosts get an empty 404. Add a route without hostnames")
		return
	}
	from := &ingress{namespace: to.namespace}
	parents := g.plainParents(from)
	if g.listeners[""] != nil {
		parents = append(parents, g.parent("https", from))
	}
	rule := Map{"backendRefs": []Map{{"name": to.backend.Name, "port": to.backend.Port.Number}}}
	request := slices.Concat(k.inLocations.input, k.request, k.inLocations.request)
	response := k.response.around(k.inServers.response).around(k.inLocations.response)
	for _, f := range slices.Concat(request.filters("Request"), response.filters("Response")) {
		known, _ := rule["filters"].([]Map)
		rule["filters"] = append(known, f.standard)
	}
	c.once(k.notes, convert.GatewayAPI, "HTTPRoute", to.namespace, g.name+"-default",
		Map{"parentRefs": parents, "rules": []Map{rule}})
}

// servesAllHosts reports whether the Ingress shares a server that has the path "/" for all other hosts.
func (ing *ingress) servesAllHosts() bool {
	return slices.ContainsFunc(ing.servers, func(s *server) bool {
		return s.host == "" && s.byKey[locationKey{path: "/"}] != nil
	})
}

// isDefaultService reports whether a backend stands for the flag. No annotation of an Ingress tunes that one.
func (k *controller) isDefaultService(b *networkingv1.IngressServiceBackend) bool {
	return k.defaultService != nil && b == &k.defaultService.backend
}
