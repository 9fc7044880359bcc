package nginx

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

const experimentalGroup = "gateway.networking.x-k8s.io"

// lookupService returns the spec of a backend's Service, and the port that the backend refers to. Each result is zero
// if the input lacks it.
func (c *conversion) lookupService(namespace string, b *networkingv1.IngressServiceBackend) (corev1.ServiceSpec,
	corev1.ServicePort) {
	var service struct{ Spec corev1.ServiceSpec }
	if o, ok := c.in.Get("", "Service", namespace, b.Name); !ok || o.Decode(&service) != nil {
		return corev1.ServiceSpec{}, corev1.ServicePort{}
	}
	ports := service.Spec.Ports
	i := slices.IndexFunc(ports, func(p corev1.ServicePort) bool {
		return b.Port.Name != "" && p.Name == b.Port.Name || b.Port.Number == p.Port
	})
	if i < 0 { // ingress-nginx also accepts the target port
		i = slices.IndexFunc(ports, func(p corev1.ServicePort) bool {
			return p.TargetPort.String() == cmp.Or(b.Port.Name, strconv.Itoa(int(b.Port.Number)))
		})
	}
	if i < 0 {
		return service.Spec, corev1.ServicePort{}
	}
	return service.Spec, ports[i]
}

// backendRef returns a reference to a backend, or nil if the backend cannot be converted. The last argument is the kind
// of the generated object that will hold the reference, such as HTTPRoute or AccessPolicy.
func (c *conversion) backendRef(ing *ingress, namespace string, b *networkingv1.IngressServiceBackend,
	referrerKind string) Map {
	spec, port := c.lookupService(namespace, b)
	number := int(cmp.Or(port.Port, b.Port.Number))
	switch {
	case number == 0 && len(spec.Ports) > 0 && spec.Type != corev1.ServiceTypeExternalName:
		ing.notes.Different("Service "+b.Name, fmt.Sprintf("it has no port %q, so its rules answer 500 where nginx "+
			"answers 503", b.Port.Name))
		return nil
	case number == 0:
		ing.markLost("Service "+b.Name, fmt.Sprintf("routes name ports by number, and the input does not have the "+
			"port %q, so its rules answer 500. Add the Service to the input", b.Port.Name))
		return nil
	case spec.Type == corev1.ServiceTypeExternalName && c.controller.flagEnabled("disable-svc-external-name"):
		ing.notes.Different("Service "+b.Name, "its rules answer 500, where --disable-svc-external-name gives 503")
		return nil
	case spec.Type == corev1.ServiceTypeExternalName:
		u := &url.URL{Scheme: "http", Host: net.JoinHostPort(spec.ExternalName, strconv.Itoa(number))}
		if ing.usesBackendTLS() && referrerKind != "AccessPolicy" {
			u.Scheme = "https"
			ing.compareServerName(spec.ExternalName)
		}
		ref, err := c.backendForURL(ing, u, referrerKind)
		if err != nil {
			ing.markLost("Service "+b.Name, "its rules answer 500, because "+err.Error())
		}
		return ref
	case referrerKind == "AccessPolicy":
		ing.compareAppProtocol(b.Name, port, "HTTP")
	case !c.controller.isDefaultService(b):
		ing.compareAppProtocol(b.Name, port, ing.backendProtocol())
		c.addBackendPolicies(ing, convert.Port{Namespace: namespace, Service: b.Name, Name: port.Name}, spec)
	}
	return c.serviceRef(ing, namespace, b.Name, number, referrerKind)
}

func (c *conversion) serviceRef(ing *ingress, namespace, name string, port int, referrerKind string) Map {
	ref := Map{"name": name, "port": port}
	if namespace != ing.namespace {
		ref["namespace"] = namespace
		c.addReferenceGrant(ing.notes, referrerKind, ing.namespace, "Service", namespace, name)
	}
	return ref
}

var serviceDNSNameRegexp = regexp.MustCompile(`^([-a-z0-9]+)(?:\.([-a-z0-9]+)(\.svc(?:\.[-a-z0-9.]+)?)?)?$`)

// backendForURL returns a reference to the host of a URL: a Service, or an XBackend if the host is outside the cluster.
func (c *conversion) backendForURL(ing *ingress, u *url.URL, referrerKind string) (Map, error) {
	host := strings.TrimSuffix(strings.ToLower(u.Hostname()), ".")
	port, _ := strconv.Atoi(cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme]))
	if m := serviceDNSNameRegexp.FindStringSubmatch(host); m != nil && host != "localhost" {
		namespace := cmp.Or(m[2], ing.namespace)
		if _, known := c.in.Get("", "Service", namespace, m[1]); known || m[2] == "" || m[3] != "" {
			if u.Scheme != "http" {
				return nil, errors.New("TLS to " + host + " needs its authority. Create a BackendTLSPolicy, and name " +
					"the Service yourself")
			}
			if referrerKind == "AccessPolicy" {
				_, declared := c.lookupService(namespace, &networkingv1.IngressServiceBackend{Name: m[1],
					Port: networkingv1.ServiceBackendPort{Number: int32(port)}})
				ing.compareAppProtocol(m[1], declared, "HTTP")
			}
			return c.serviceRef(ing, namespace, m[1], port, referrerKind), nil
		}
	}
	if port == 0 || !validHost(host) || host == "localhost" || net.ParseIP(host) != nil {
		return nil, fmt.Errorf("%q is no hostname with a port. Create a Service with an EndpointSlice for it", u.Host)
	}
	spec := Map{"type": "ExternalHostname", "externalHostname": Map{"hostname": host}, "port": Map{"number": port}}
	if u.Scheme == "https" {
		spec["tls"] = Map{"mode": "ServerOnly",
			"validation": Map{"hostname": host, "wellKnownCACertificates": "System"}}
		ing.notes.Different(host, "it must present a certificate of a public authority, which nginx does not check")
	}
	name := c.addObjectOnce(ing.notes, experimentalGroup+"/v1alpha1", "XBackend", ing.namespace, host, spec)
	return Map{"group": experimentalGroup, "kind": "XBackend", "name": name}, nil
}

func (ing *ingress) backendProtocol() string { return strings.ToUpper(ing.text("backend-protocol")) }

func (ing *ingress) usesBackendTLS() bool {
	return ing.backendProtocol() == "HTTPS" || ing.backendProtocol() == "GRPCS"
}

// The values of appProtocol for which Envoy speaks HTTP/2, or TLS.
var (
	http2AppProtocols = []string{"kubernetes.io/h2c", "grpc"}
	tlsAppProtocols   = []string{"https", "kubernetes.io/https", "kubernetes.io/wss"}
)

// compareAppProtocol reports a port whose appProtocol makes Envoy speak another protocol than nginx, which never reads
// that field. spoken is nginx's protocol, as backend-protocol names it.
func (s *settings) compareAppProtocol(service string, port corev1.ServicePort, spoken string) {
	if port.AppProtocol == nil {
		return
	}
	field, declared := "Service "+service, "its port has appProtocol "+*port.AppProtocol
	switch {
	case slices.Contains(tlsAppProtocols, *port.AppProtocol) && spoken != "HTTPS" && spoken != "GRPCS":
		s.markLost(field, declared+", so its rules answer 500 where nginx sends plain HTTP. Remove the appProtocol")
	case slices.Contains(http2AppProtocols, *port.AppProtocol) && !strings.HasPrefix(spoken, "GRPC"):
		s.notes.Warn(field, declared+", so it gets HTTP/2 where nginx sends HTTP/1.1. If the backend or its "+
			"WebSockets need HTTP/1.1, remove the appProtocol")
	}
}

// readBackendProtocol decides whether an Ingress becomes HTTPRoutes or GRPCRoutes. An HTTPRoute can carry gRPC too, if
// the Service port declares a suitable appProtocol.
func (c *conversion) readBackendProtocol(ing *ingress) {
	switch ing.backendProtocol() {
	case "", "HTTP", "HTTPS":
		return
	case "FCGI", "AUTO_HTTP":
		ing.markLost("backend-protocol", "the backend gets plain HTTP. Make sure that it understands that")
		return
	case "GRPC", "GRPCS":
	default:
		ing.markInvalid("backend-protocol", "a protocol that it knows")
		return
	}
	declared, expressible := true, !ing.isSet("rewrite-target") && !ing.isSet("upstream-vhost") &&
		!ing.isSet("permanent-redirect") && !ing.isSet("temporal-redirect") && !ing.isSet("app-root")
	for _, s := range ing.servers {
		// Do not use a GRPCRoute if a snippet sends a redirect or a direct response: the GRPCRoute would take
		// precedence over the HTTPRoute rules that send it.
		expressible = expressible && !s.hasSnippetReply()
		for _, l := range s.locationsOf[ing] {
			if l.backend != nil {
				_, port := c.lookupService(ing.namespace, l.backend)
				declared = declared && port.AppProtocol != nil &&
					slices.Contains(http2AppProtocols, *port.AppProtocol)
				expressible = expressible && !s.usesRegex && grpcPathRegexp.MatchString(l.originalPath)
			}
		}
	}
	ing.usesGRPCRoute = !declared && expressible
	if ing.usesGRPCRoute {
		ing.markDifferent("backend-protocol", "a GRPCRoute takes only gRPC calls, by whole names of services "+
			"and methods")
	} else if !declared {
		ing.markLost("backend-protocol", "a GRPCRoute cannot have these paths or filters. Set appProtocol: "+
			"kubernetes.io/h2c in the Service's port")
	}
}

// grpcPathRegexp matches the paths that select all gRPC calls, one service, or one method.
var grpcPathRegexp = regexp.MustCompile(`^/(?:([A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*)(?:/([A-Za-z_]\w*)?)?)?$`)
