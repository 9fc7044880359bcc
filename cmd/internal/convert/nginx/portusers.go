// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"cmp"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

// servicePort is a TCP port of a Service.
type servicePort struct {
	namespace, service string
	number             int32
}

// portUsersWithoutProxyProtocol maps a Service port to the name of one Ingress, TCP service or flag that sends traffic
// to it without a PROXY protocol header. A TCP service that wants the header cannot use such a port, because Fleetgate
// enables the header for a whole Service port, whereas nginx enables it per TCP service.
type portUsersWithoutProxyProtocol map[servicePort]string

func (s *stream) backendServicePort() servicePort {
	return servicePort{s.backend.Namespace, s.backend.Service, s.backendPort}
}

func (c *conversion) findPortUsersWithoutProxyProtocol(all []*ingress,
	streams []*stream) portUsersWithoutProxyProtocol {
	users, k := portUsersWithoutProxyProtocol{}, c.controller
	for _, s := range streams {
		if s.protocol == corev1.ProtocolTCP && !s.sendsProxyHeader {
			users[s.backendServicePort()] = fmt.Sprint("the entry ", s.listenPort)
		}
	}
	if to := k.defaultService; to != nil {
		users[servicePort{to.namespace, to.backend.Name, to.backend.Port.Number}] = defaultServiceFlag
	}
	for _, ing := range all {
		urls := []string{ing.values["auth-url"], ing.values["mirror-target"], k.values["global-auth-url"]}
		for _, b := range ing.backends() {
			spec, port := c.lookupService(ing.namespace, b)
			number := cmp.Or(port.Port, b.Port.Number)
			users[servicePort{ing.namespace, b.Name, number}] = ing.object.String()
			if spec.Type == corev1.ServiceTypeExternalName {
				urls = append(urls, fmt.Sprintf("http://%s:%d", spec.ExternalName, number))
			}
		}
		for _, text := range urls {
			if port, ok := servicePortOfURL(text, ing.namespace); ok {
				users[port] = ing.object.String()
			}
		}
	}
	return users
}

// backends returns the Services that the spec names.
func (ing *ingress) backends() (all []*networkingv1.IngressServiceBackend) {
	if b := ing.spec.DefaultBackend; b != nil && b.Service != nil {
		all = append(all, b.Service)
	}
	for _, rule := range ing.spec.Rules {
		for _, p := range cmp.Or(rule.HTTP, &networkingv1.HTTPIngressRuleValue{}).Paths {
			if p.Backend.Service != nil {
				all = append(all, p.Backend.Service)
			}
		}
	}
	return all
}

// servicePortOfURL returns the Service port that a URL in an nginx setting may refer to.
func servicePortOfURL(text, namespace string) (_ servicePort, ok bool) {
	text, _, _ = strings.Cut(text, "$")
	u, err := url.Parse(text)
	if err != nil {
		return servicePort{}, false
	}
	m := serviceDNSNameRegexp.FindStringSubmatch(strings.TrimSuffix(strings.ToLower(u.Hostname()), "."))
	if m == nil {
		return servicePort{}, false
	}
	number, _ := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
	return servicePort{cmp.Or(m[2], namespace), m[1], int32(number)}, true
}

// proxyHeaderConflict returns the reason why a stream cannot send its PROXY header, or "".
func (users portUsersWithoutProxyProtocol) proxyHeaderConflict(s *stream) string {
	if user := users[s.backendServicePort()]; user != "" && s.sendsProxyHeader {
		return user + " uses its port without the PROXY header, which all routes to a port get or none. Give it a " +
			"Service of its own"
	}
	return ""
}
