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

// portUsers names, for each port, something that connects to it without a PROXY header. That header is a setting of
// the port in Fleetgate, and of one stream in nginx.
type portUsers map[servicePort]string

func (s *stream) port() servicePort {
	return servicePort{s.backend.Namespace, s.backend.Service, s.number}
}

func (c *conversion) findPortUsers(all []*ingress, streams []*stream) portUsers {
	users, k := portUsers{}, c.controller
	for _, s := range streams {
		if s.protocol == corev1.ProtocolTCP && !s.sendsProxy {
			users[s.port()] = fmt.Sprint("the entry ", s.target)
		}
	}
	if to := k.defaultService; to != nil {
		users[servicePort{to.namespace, to.backend.Name, to.backend.Port.Number}] = defaultServiceFlag
	}
	for _, ing := range all {
		urls := []string{ing.values["auth-url"], ing.values["mirror-target"], k.values["global-auth-url"]}
		for _, b := range ing.backends() {
			spec, port := c.service(ing.namespace, b)
			number := cmp.Or(port.Port, b.Port.Number)
			users[servicePort{ing.namespace, b.Name, number}] = ing.object.String()
			if spec.Type == corev1.ServiceTypeExternalName {
				urls = append(urls, fmt.Sprintf("http://%s:%d", spec.ExternalName, number))
			}
		}
		for _, text := range urls {
			if port, ok := portAt(text, ing.namespace); ok {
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

// portAt returns the port of a Service that a URL of nginx may name.
func portAt(text, namespace string) (_ servicePort, ok bool) {
	text, _, _ = strings.Cut(text, "$")
	u, err := url.Parse(text)
	if err != nil {
		return servicePort{}, false
	}
	m := clusterName.FindStringSubmatch(strings.TrimSuffix(strings.ToLower(u.Hostname()), "."))
	if m == nil {
		return servicePort{}, false
	}
	number, _ := strconv.ParseUint(cmp.Or(u.Port(), "80"), 10, 16)
	return servicePort{cmp.Or(m[2], namespace), m[1], int32(number)}, true
}

// conflict says why a stream cannot send its PROXY header, or returns "".
func (users portUsers) conflict(s *stream) string {
	if user := users[s.port()]; user != "" && s.sendsProxy {
		return user + " uses its port without the PROXY header, which all routes to a port get or none. Give it a " +
			"Service of its own"
	}
	return ""
}
