package nginx

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/fleetgate/fleetgate/cmd/internal/convert"
)

// balancer is how clients reach ingress-nginx, and so how they will reach the Gateways.
//
// A Gateway never becomes reachable for more clients than ingress-nginx is. Whatever may limit who reaches it is either
// carried over, or the Gateways get no load balancer until a person has looked: see withhold.
type balancer struct {
	notes      *convert.Notes // nil if the input says nothing
	service    Map            // spec.service of the EnvoyFleet of the GatewayClass
	allowed    []netip.Prefix // for the AccessPolicies of the Gateways
	offloaded  bool           // the load balancer ends TLS, and sends port 443 to nginx's port for HTTP
	toRedirect bool           // it sends port 80 to the server of the http-snippet
	withheld   bool
	class      string // the GatewayClass
}

// redirectsHTTP reports whether all requests on port 80 are redirected, and the Ingresses are served on port 443.
func (b *balancer) redirectsHTTP() bool { return b.offloaded && b.toRedirect }

// withhold makes the Gateways' Services ClusterIP, because the input does not show who may reach ingress-nginx. It
// reports the field as not converted, with the reason.
func (b *balancer) withhold(field, why string) {
	b.withheld = true
	b.notes.NotConverted(field, why+". So that nothing becomes public, the Gateway gets no load balancer. Check "+
		"service in the EnvoyFleet "+fleetNamespace+"/"+b.class+", and set its type to LoadBalancer")
}

// fleetNamespace holds the EnvoyFleet of the GatewayClass, which only those who run Fleetgate should change.
const fleetNamespace = "fleetgate-system"

// entrance is a Service of ingress-nginx.
type entrance struct {
	convert.Object
	service corev1.Service
}

// readBalancer converts the Service of ingress-nginx to a GatewayClass with an EnvoyFleet, unless the defaults do.
func (c *conversion) readBalancer(k *controller, served []*ingress) *balancer {
	b := &balancer{service: Map{}, class: convert.Name(c.GatewayClass, c.Gateway.Namespace, c.Gateway.Name)}
	all, invalid := c.entrances(k)
	switch {
	case !k.found() && c.hasWorkload():
		b.notes = k.notes
		b.withhold("Service", "the controller in the input does not serve these Ingresses")
	case invalid != nil:
		b.notes = c.out.About(*invalid)
		b.withhold("", "it is no valid Service")
	case len(all) > 0:
		b.notes = c.out.About(all[0].Object)
		b.readService(k, all[0])
		b.reportOthers(k, all[1:])
	case k.hostNetwork || slices.ContainsFunc(k.ports, func(p corev1.ContainerPort) bool { return p.HostPort != 0 }):
		b.notes = c.out.About(k.Object)
		b.readHostPorts(k)
	case k.found():
		b.notes = c.out.About(k.Object)
		b.withhold("Service", "the input has no Service for these pods, so who reaches them is unknown")
	}
	for _, ing := range served {
		if k.found() && ing.named && !c.serves(k.workload, ing.className) {
			b.withhold("class "+ing.className, k.String()+" may not serve it. Convert it with --ingress-class, and "+
				"its own controller")
		}
	}
	if b.withheld {
		b.service["type"] = "ClusterIP"
	}
	if len(b.service) == 0 {
		b.class = c.GatewayClass
		return b
	}
	b.notes.Add(convert.New(convert.Fleetgate, "EnvoyFleet", fleetNamespace, b.class, Map{"service": b.service}))
	b.notes.Add(convert.New(convert.GatewayAPI, "GatewayClass", "", b.class, Map{
		"controllerName": convert.ControllerName, "parametersRef": Map{"group": convert.FleetgateGroup,
			"kind": "EnvoyFleet", "namespace": fleetNamespace, "name": b.class}}))
	return b
}

func (b *balancer) readHostPorts(k *controller) {
	k.exposeStreamsOnNodes()
	if !k.opensHTTPOnNodes() {
		b.withhold("host ports", "the ports for HTTP are not open on all addresses of the nodes, as a NodePort would "+
			"be")
		return
	}
	b.service["type"], b.service["externalTrafficPolicy"] = "NodePort", "Local"
	b.notes.Different("host ports", "Envoys open no ports of their nodes. The Gateway gets a Service of type NodePort")
}

// entrances returns the Services that lead clients to ingress-nginx, the one that it publishes first. It also returns
// one that cannot be read, if there is any.
func (c *conversion) entrances(k *controller) (all []entrance, invalid *convert.Object) {
	for _, o := range c.in.All("", "Service") {
		e := entrance{Object: o}
		if !k.hasService(o) {
			continue
		}
		if o.Decode(&e.service) != nil {
			return nil, &o
		}
		if slices.ContainsFunc(e.service.Spec.Ports, func(p corev1.ServicePort) bool { return k.schemeOf(p) != "" }) ||
			!k.found() && e.service.Spec.Type == corev1.ServiceTypeLoadBalancer {
			all = append(all, e)
		}
	}
	rank := func(e entrance) int {
		if k.publishes(e.Object) {
			return 2
		}
		return slices.Index([]corev1.ServiceType{corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer},
			e.service.Spec.Type)
	}
	slices.SortStableFunc(all, func(a, b entrance) int { return cmp.Compare(rank(b), rank(a)) })
	return all, nil
}

func (w workload) publishes(service convert.Object) bool {
	return w.args["publish-service"] == service.GetNamespace()+"/"+service.GetName()
}

// hasService reports whether a Service selects the pods. Without them, only its labels tell.
func (w workload) hasService(o convert.Object) bool {
	spec, _ := o.Object["spec"].(Map)
	written, _ := spec["selector"].(Map)
	if !w.found() || len(written) == 0 {
		component := cmp.Or(o.GetLabels()["app.kubernetes.io/component"], "controller")
		return w.publishes(o) || ofController(o) && component == "controller" &&
			(!w.found() || o.GetNamespace() == w.GetNamespace())
	}
	selector := labels.Set{}
	for key, value := range written {
		selector[key] = scalar(value)
	}
	return w.publishes(o) ||
		o.GetNamespace() == w.GetNamespace() && labels.SelectorFromValidatedSet(selector).Matches(w.podLabels)
}

// targetOf returns the port of the pods to which a port of a Service leads, or 0 if the pods lack its name.
func (w workload) targetOf(p corev1.ServicePort) int32 {
	if p.TargetPort.Type != intstr.String {
		return cmp.Or(p.TargetPort.IntVal, p.Port)
	}
	for _, own := range w.ports {
		if own.Name == p.TargetPort.StrVal {
			return own.ContainerPort
		}
	}
	return 0
}

// schemeOf returns what nginx speaks at the target of a port: http, https, or "" for anything else.
func (w workload) schemeOf(p corev1.ServicePort) string {
	number := w.targetOf(p)
	if number == 0 {
		return map[string]string{"http": "http", "https": "https"}[p.TargetPort.StrVal]
	}
	return map[string]string{cmp.Or(w.args["http-port"], "80"): "http",
		cmp.Or(w.args["https-port"], "443"): "https"}[strconv.Itoa(int(number))]
}

func (b *balancer) reportOthers(k *controller, others []entrance) {
	for _, other := range others {
		switch {
		case cmp.Or(other.service.Spec.Type, corev1.ServiceTypeClusterIP) == corev1.ServiceTypeClusterIP:
			b.notes.Different(other.String(),
				"it goes on leading to ingress-nginx. Its clients need the Gateway's Service")
		case k.found():
			b.notes.NotConverted(other.String(), "it leads to ingress-nginx too, and a Gateway has one Service. Add a "+
				"Gateway of another class for it")
		default:
			b.withhold(other.String(), "it may be the Service of this ingress-nginx instead, which only its "+
				"Deployment tells")
		}
	}
}

func (b *balancer) readService(k *controller, e entrance) {
	spec := e.service.Spec
	if e.Doubt != "" {
		b.withhold("the manifest", e.Doubt)
	}
	b.set("type", string(cmp.Or(spec.Type, corev1.ServiceTypeClusterIP)), "LoadBalancer")
	if spec.Type == corev1.ServiceTypeNodePort || spec.Type == corev1.ServiceTypeLoadBalancer {
		b.set("externalTrafficPolicy", string(spec.ExternalTrafficPolicy), "Cluster")
	}
	if spec.LoadBalancerClass != nil {
		b.set("loadBalancerClass", *spec.LoadBalancerClass, "")
	}
	if spec.IPFamilyPolicy != nil {
		b.set("ipFamilyPolicy", string(*spec.IPFamilyPolicy), "SingleStack")
	}
	if len(spec.ExternalIPs) > 0 {
		b.notes.NotConverted("spec.externalIPs", "ingress-nginx keeps them. Request others in the Gateway's addresses")
	}
	if spec.SessionAffinity == corev1.ServiceAffinityClientIP {
		b.notes.Different("spec.sessionAffinity", "a client's connections may reach several Envoys")
	}
	b.readPorts(k, spec)
	annotations := b.readAnnotations(e.service)
	b.readSourceRanges(k, spec, annotations)
	if len(annotations) > 0 {
		b.service["annotations"] = annotations
	}
}

// set copies a field of the Service's spec, unless it has the default of an EnvoyFleet.
func (b *balancer) set(field, value, otherwise string) {
	if value == "" {
		return
	}
	b.notes.Exact("spec." + field)
	if value != otherwise {
		b.service[field] = value
	}
}

func (b *balancer) readPorts(k *controller, spec corev1.ServiceSpec) {
	missing := map[int32]bool{80: true, 443: true}
	for _, p := range spec.Ports {
		field := fmt.Sprint("port ", p.Port)
		switch scheme := k.schemeOf(p); {
		case k.exposeStream(p): // The verdict is on the entry of the stream.
		case p.Port == 443 && scheme == "http":
			b.offloaded = true
			b.notes.Different(field, "the load balancer ends TLS, so the listener has HTTP, and spec.tls is not used")
		case p.Port == 80 && scheme == "" && k.inHTTP.server != nil && k.inHTTP.server.port == k.targetOf(p):
			b.toRedirect = true
			b.notes.Exact(field)
		case p.Port == 80 && scheme == "http", p.Port == 443 && scheme == "https":
			b.notes.Exact(field)
		default:
			b.notes.NotConverted(field, "the Gateway has HTTP on port 80, and HTTPS on 443. Change or add a listener")
		}
		delete(missing, p.Port)
		if spec.Type == corev1.ServiceTypeNodePort {
			b.notes.Different(field, "the Gateway's Service gets another node port")
		}
	}
	for _, port := range slices.Sorted(maps.Keys(missing)) {
		b.notes.Different(fmt.Sprint("port ", port), "this Service lacks it, but a Gateway with such a listener has it")
	}
}

var (
	// aboutNginx matches the annotations that controllers write, and those that describe the pods.
	aboutNginx = regexp.MustCompile(`(?i)neg-status|allocated-from-pool|vipHost|cattle\.io/|prometheus\.io/|` +
		`digitalocean.com/load-balancer-id|^service\.kubernetes\.io/(backend-|firewall-|healthcheck|\w+-forwarding-)`)
	probing = regexp.MustCompile(`(?i)health-?(check|probe)`)
	// identifying matches the annotations that name one load balancer, or its addresses. With them, a second Service
	// would take these from ingress-nginx.
	identifying = regexp.MustCompile(`(?i)^external-dns\.|(balancer[-.]?|/)(name|id|ips?|ipv[46]|hostname)$|` +
		`eip-allocations|port-id|ip(v[46])?-addresses|pip-name|pls-name|dns-label-name|shared-ip|sharing-key|ipam-ips`)
	// existing matches those among them that name something which was made elsewhere, and may be private.
	existing = regexp.MustCompile(`(?i)[-./]id$|ip-addresses$`)
	// internal matches the annotations with which clouds make a load balancer internal, or choose a pool of addresses.
	internal = regexp.MustCompile(`(?i)(load-balancer-(internal|private)|internal-load-balancer|` +
		`disable-public-network|cloud/internal)=(true|0\.0\.0\.0/0)$|` +
		`balancer-(scheme|type|address-type|ip-type|network)=(internal|intranet|private)$|` +
		`^metallb\.[.\w]+/address-pool=`)
	// carrierNAT is shared address space (RFC 6598), which the internet does not reach either.
	carrierNAT = netip.MustParsePrefix("100.64.0.0/10")
)

// readAnnotations returns the annotations to copy, and judges the addresses that the Gateway will not have.
func (b *balancer) readAnnotations(service corev1.Service) map[string]string {
	all, kept, pins := convert.WithoutOwners(service.Annotations), map[string]string{}, map[string]string{}
	staysInternal := false
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case aboutNginx.MatchString(key):
			b.notes.NoEffect(key, "it describes ingress-nginx, and configures no load balancer")
		case probing.MatchString(key):
			b.notes.Different(key, "it is left out, since Envoy has no /healthz. The provider's default check applies")
		case identifying.MatchString(key):
			pins[key] = all[key]
		default:
			kept[key] = all[key]
			staysInternal = staysInternal || internal.MatchString(key+"="+all[key])
			b.notes.Exact(key)
		}
	}
	if service.Spec.LoadBalancerIP != "" {
		pins["spec.loadBalancerIP"] = service.Spec.LoadBalancerIP
	}
	if given := service.Status.LoadBalancer.Ingress; len(given) > 0 &&
		!slices.ContainsFunc(given, func(i corev1.LoadBalancerIngress) bool { return !isPrivate(i.IP) }) {
		pins["status.loadBalancer"] = given[0].IP
	}
	for _, key := range slices.Sorted(maps.Keys(pins)) {
		if service.Spec.Type == corev1.ServiceTypeLoadBalancer && !staysInternal &&
			(existing.MatchString(key) || slices.ContainsFunc(split(pins[key]), isPrivate)) {
			b.withhold(key, "ingress-nginx keeps this address, and nothing says that a new one would be as private")
		} else {
			b.notes.Different(key, "ingress-nginx keeps it, so that both can run. The Gateway gets a new address")
		}
	}
	return kept
}

func isPrivate(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && (address.IsPrivate() || carrierNAT.Contains(address))
}

// readSourceRanges converts loadBalancerSourceRanges, which an EnvoyFleet lacks. Clouds also read the ranges from an
// annotation, but kube-proxy does not. So the Gateway checks them too, which it can only if it sees the sender.
func (b *balancer) readSourceRanges(k *controller, spec corev1.ServiceSpec, annotations map[string]string) {
	const field = "spec.loadBalancerSourceRanges"
	list := strings.Join(spec.LoadBalancerSourceRanges, ",")
	allowed, err := ranges(list)
	switch {
	case list == "":
		return
	case spec.Type != corev1.ServiceTypeLoadBalancer:
		b.notes.NoEffect(field, "the Service has no load balancer")
		return
	case slices.Contains(allowed, netip.MustParsePrefix("0.0.0.0/0")) && len(allowed) == 1:
		b.notes.NoEffect(field, "it admits all addresses")
		return
	case err != nil || spec.ExternalTrafficPolicy != corev1.ServiceExternalTrafficPolicyLocal ||
		k.proxyProtocol() || k.trustsAddresses():
		b.withhold(field, "it became an annotation that only some providers read, and Envoy does not see the sender")
	default:
		b.allowed = allowed
		b.notes.Different(field, "it became an annotation for the provider, and the Gateway's AccessPolicy, which "+
			"also applies to clients in the cluster")
	}
	annotations[corev1.AnnotationLoadBalancerSourceRangesKey] = list
}
