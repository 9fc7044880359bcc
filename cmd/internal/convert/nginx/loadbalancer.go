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

// loadBalancer describes how clients reach ingress-nginx, and therefore how they will reach the Gateways.
//
// The conversion never exposes a Gateway to more clients than can reach ingress-nginx. If a setting may limit who
// reaches ingress-nginx and cannot be converted, the Gateways get Services of type ClusterIP until the user has checked
// that setting. See forceClusterIP.
type loadBalancer struct {
	notes        *convert.Notes // nil if the input does not show how ingress-nginx is exposed
	service      Map            // spec.service of the EnvoyFleet of the GatewayClass
	serviceName  string         // name of the Service of ingress-nginx; "" if there is none
	sourceRanges []string       // its loadBalancerSourceRanges
	nodePorts    []Map          // its fixed node ports, as the entries of an EnvoyFleet
	tlsOffloaded bool           // the load balancer terminates TLS, and forwards port 443 to nginx's HTTP port
	// the load balancer forwards port 80 to a redirecting server block in the ConfigMap's http-snippet
	usesRedirectServer bool
	clusterIPOnly      bool
	gatewayClassName   string // name of the GatewayClass
}

// redirectsHTTP reports whether all requests on port 80 are redirected, and the Ingresses are served on port 443.
func (b *loadBalancer) redirectsHTTP() bool { return b.tlsOffloaded && b.usesRedirectServer }

// forceClusterIP sets the type of the Gateways' Services to ClusterIP, because the input does not show who may reach
// ingress-nginx. It reports the field as not converted, with the reason.
func (b *loadBalancer) forceClusterIP(field, why string) {
	b.clusterIPOnly = true
	b.notes.NotConverted(field, why+". So that nothing becomes public, the Gateway gets no load balancer. Check "+
		"who would reach it, and set "+convert.SetLoadBalancer.String()+" "+classFleetNamespace+"/"+b.gatewayClassName)
}

// classFleetNamespace is the namespace of the GatewayClass's EnvoyFleet, which only Fleetgate's operators should
// change.
const classFleetNamespace = "fleetgate-system"

// controllerService is a Service that exposes ingress-nginx.
type controllerService struct {
	convert.Object
	service corev1.Service
}

// convertControllerService reads how ingress-nginx is exposed.
func (c *conversion) convertControllerService(k *controller, served []*ingress) *loadBalancer {
	b := &loadBalancer{service: Map{}, gatewayClassName: convert.Name(c.GatewayClass, c.Gateway.Namespace,
		c.Gateway.Name)}
	all, invalid := c.controllerServices(k)
	switch {
	case !k.exists() && c.hasControllerWorkload():
		b.notes = k.notes
		b.forceClusterIP("Service", "the controller in the input does not serve these Ingresses")
	case invalid != nil:
		b.notes = c.out.NotesFor(*invalid)
		b.forceClusterIP("", "it is no valid Service")
	case len(all) > 0:
		b.notes = c.out.NotesFor(all[0].Object)
		b.readService(k, all[0])
		b.reportOtherServices(k, all[1:])
	case k.hostNetwork || slices.ContainsFunc(k.ports, func(p corev1.ContainerPort) bool { return p.HostPort != 0 }):
		b.notes = c.out.NotesFor(k.Object)
		b.readHostPorts(k)
	case k.exists():
		b.notes = c.out.NotesFor(k.Object)
		b.forceClusterIP("Service", "the input has no Service for these pods, so who reaches them is unknown")
	}
	for _, ing := range served {
		if k.exists() && ing.hasExplicitClass && !c.servesClass(k.workload, ing.className) {
			b.forceClusterIP("class "+ing.className, k.String()+" may not serve it. Convert it with --ingress-class, "+
				"and its own controller")
		}
	}
	return b
}

func (b *loadBalancer) readHostPorts(k *controller) {
	k.exposeStreamsOnNodes()
	if !k.opensHTTPOnNodes() {
		b.forceClusterIP("host ports", "the ports for HTTP are not open on all addresses of the nodes, as those of "+
			"an Envoy would be")
	}
}

// controllerServices returns the Services that expose ingress-nginx, with the Service of --publish-service first. If a
// Service cannot be decoded, it returns only that Service, as invalid.
func (c *conversion) controllerServices(k *controller) (all []controllerService, invalid *convert.Object) {
	for _, o := range c.in.All("", "Service") {
		e := controllerService{Object: o}
		if !k.isSelectedBy(o) {
			continue
		}
		if o.Decode(&e.service) != nil {
			return nil, &o
		}
		if slices.ContainsFunc(e.service.Spec.Ports,
			func(p corev1.ServicePort) bool { return k.schemeOfServicePort(p) != "" }) ||
			!k.exists() && e.service.Spec.Type == corev1.ServiceTypeLoadBalancer {
			all = append(all, e)
		}
	}
	rank := func(e controllerService) int {
		if k.publishesService(e.Object) {
			return 2
		}
		return slices.Index([]corev1.ServiceType{corev1.ServiceTypeNodePort, corev1.ServiceTypeLoadBalancer},
			e.service.Spec.Type)
	}
	slices.SortStableFunc(all, func(a, b controllerService) int { return cmp.Compare(rank(b), rank(a)) })
	return all, nil
}

func (w workload) publishesService(service convert.Object) bool {
	return w.flags["publish-service"] == service.GetNamespace()+"/"+service.GetName()
}

// isSelectedBy reports whether a Service selects the controller's pods. If the input lacks the workload, or the Service
// has no selector, it judges by the Service's labels.
func (w workload) isSelectedBy(o convert.Object) bool {
	spec, _ := o.Object["spec"].(Map)
	written, _ := spec["selector"].(Map)
	if !w.exists() || len(written) == 0 {
		component := cmp.Or(o.GetLabels()["app.kubernetes.io/component"], "controller")
		return w.publishesService(o) || hasControllerLabels(o) && component == "controller" &&
			(!w.exists() || o.GetNamespace() == w.GetNamespace())
	}
	selector := labels.Set{}
	for key, value := range written {
		selector[key] = scalarText(value)
	}
	return w.publishesService(o) ||
		o.GetNamespace() == w.GetNamespace() && labels.SelectorFromValidatedSet(selector).Matches(w.podLabels)
}

// targetPort returns the container port to which a Service port forwards, or 0 if the pods have no port of that name.
func (w workload) targetPort(p corev1.ServicePort) int32 {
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

// schemeOfServicePort returns "http" or "https" if a Service port forwards to nginx's HTTP or HTTPS port, and ""
// otherwise.
func (w workload) schemeOfServicePort(p corev1.ServicePort) string {
	number := w.targetPort(p)
	if number == 0 {
		return map[string]string{"http": "http", "https": "https"}[p.TargetPort.StrVal]
	}
	return map[string]string{cmp.Or(w.flags["http-port"], "80"): "http",
		cmp.Or(w.flags["https-port"], "443"): "https"}[strconv.Itoa(int(number))]
}

func (b *loadBalancer) reportOtherServices(k *controller, others []controllerService) {
	for _, other := range others {
		switch {
		case cmp.Or(other.service.Spec.Type, corev1.ServiceTypeClusterIP) == corev1.ServiceTypeClusterIP:
			b.notes.Different(other.String(),
				"it goes on leading to ingress-nginx. Its clients need the Gateway's Service")
		case k.exists():
			b.notes.NotConverted(other.String(), "it leads to ingress-nginx too, and a Gateway has one Service. Add a "+
				"Gateway of another class for it")
		default:
			b.forceClusterIP(other.String(), "it may be the Service of this ingress-nginx instead, which only its "+
				"Deployment tells")
		}
	}
}

func (b *loadBalancer) readService(k *controller, e controllerService) {
	spec := e.service.Spec
	b.serviceName = e.GetName()
	if e.Uncertainty != "" {
		b.forceClusterIP("the manifest", e.Uncertainty)
	}
	b.copyServiceField("type", string(cmp.Or(spec.Type, corev1.ServiceTypeClusterIP)), "LoadBalancer")
	if spec.Type == corev1.ServiceTypeNodePort || spec.Type == corev1.ServiceTypeLoadBalancer {
		b.readTrafficPolicy(spec)
	}
	if spec.LoadBalancerClass != nil {
		b.copyServiceField("loadBalancerClass", *spec.LoadBalancerClass, "")
	}
	if spec.IPFamilyPolicy != nil && !k.boolean("disable-ipv6", false) {
		b.copyServiceField("ipFamilyPolicy", string(*spec.IPFamilyPolicy), "SingleStack")
	}
	if len(spec.ExternalIPs) > 0 {
		b.notes.NotConverted("spec.externalIPs",
			convert.SetAddresses.After("ingress-nginx keeps them, so choose others"))
	}
	if spec.SessionAffinity == corev1.ServiceAffinityClientIP {
		b.notes.Different("spec.sessionAffinity", "a client's connections may reach several Envoys")
	}
	b.readPorts(k, spec)
	annotations := b.convertServiceAnnotations(e.service)
	b.readSourceRanges(spec)
	if len(annotations) > 0 {
		b.service["annotations"] = annotations
	}
}

// readTrafficPolicy copies the Service's externalTrafficPolicy, because a new fleet has a different default. Only a
// load balancer can tell which nodes run an Envoy, so a NodePort Service keeps the policy Cluster.
func (b *loadBalancer) readTrafficPolicy(spec corev1.ServiceSpec) {
	const field = "externalTrafficPolicy"
	switch {
	case spec.ExternalTrafficPolicy != "":
		b.copyServiceField(field, string(spec.ExternalTrafficPolicy), "")
	case spec.Type == corev1.ServiceTypeNodePort:
		b.service[field] = string(corev1.ServiceExternalTrafficPolicyCluster)
	default:
		b.notes.Different("spec."+field, "the Gateway's Service gets Local, so the Envoys see no addresses of nodes")
	}
}

// copyServiceField copies a field of the Service's spec to the EnvoyFleet, unless the value is the EnvoyFleet's
// default.
func (b *loadBalancer) copyServiceField(field, value, defaultValue string) {
	if value == "" {
		return
	}
	b.notes.Exact("spec." + field)
	if value != defaultValue {
		b.service[field] = value
	}
}

func (b *loadBalancer) readPorts(k *controller, spec corev1.ServiceSpec) {
	missing := map[int32]bool{80: true, 443: true}
	for _, p := range spec.Ports {
		field := fmt.Sprint("port ", p.Port)
		switch scheme := k.schemeOfServicePort(p); {
		case k.exposeStreamOnServicePort(p):
			// The port belongs to a TCP or UDP service, which is reported under its own ConfigMap entry.
		case p.Port == 443 && scheme == "http":
			b.tlsOffloaded = true
			b.notes.Different(field, "the load balancer ends TLS, so the listener has HTTP, and spec.tls is not used")
		case p.Port == 80 && scheme == "" && k.httpSnippet.redirectServer != nil &&
			k.httpSnippet.redirectServer.port == k.targetPort(p):
			b.usesRedirectServer = true
			b.notes.Exact(field)
		case p.Port == 80 && scheme == "http", p.Port == 443 && scheme == "https":
			b.notes.Exact(field)
		default:
			b.notes.NotConverted(field, "the Gateway has HTTP on port 80, and HTTPS on 443. Change or add a listener")
		}
		delete(missing, p.Port)
		if spec.Type == corev1.ServiceTypeNodePort && p.NodePort != 0 {
			b.nodePorts = append(b.nodePorts,
				Map{"port": p.Port, "protocol": cmp.Or(p.Protocol, corev1.ProtocolTCP), "nodePort": p.NodePort})
		} else if spec.Type == corev1.ServiceTypeNodePort {
			b.notes.Different(field, "the Gateway's Service gets another node port")
		} else if p.NodePort != 0 { // It is not copied, because the API server gives every load balancer some.
			b.notes.Different("node ports", fmt.Sprintf("port %d gets another node port than %d. If something "+
				"connects to it, set %s", p.Port, p.NodePort, convert.SetNodePorts))
		}
	}
	for _, port := range slices.Sorted(maps.Keys(missing)) {
		b.notes.Different(fmt.Sprint("port ", port), "this Service lacks it, but a Gateway with such a listener has it")
	}
}

var (
	// descriptiveAnnotation matches the Service annotations that configure no load balancer: those in which cloud
	// controllers record their state, and those that describe the pods.
	descriptiveAnnotation = regexp.MustCompile(`(?i)neg-status|allocated-from-pool|vipHost|cattle\.io/|prometheus\.io/|` +
		`digitalocean.com/load-balancer-id|^service\.kubernetes\.io/(backend-|firewall-|healthcheck|\w+-forwarding-)`)
	healthCheckAnnotation = regexp.MustCompile(`(?i)health-?(check|probe)`)
	// balancerIdentityAnnotation matches the annotations that identify one load balancer or its addresses. They are not
	// copied, because a second Service with the same annotations would take the load balancer or the addresses away
	// from ingress-nginx.
	balancerIdentityAnnotation = regexp.MustCompile(
		`(?i)^external-dns\.|(balancer[-.]?|/)(name|id|ips?|ipv[46]|hostname)$|` +
			`eip-allocations|port-id|ip(v[46])?-addresses|pip-name|pls-name|dns-label-name|shared-ip|sharing-key|ipam-ips`)
	// existingResourceAnnotation matches the annotations that bind a Service to an existing load balancer or to
	// existing addresses. Those were created elsewhere, so the input does not show whether they are private.
	existingResourceAnnotation = regexp.MustCompile(`(?i)[-./]id$|ip-addresses$`)
	// internalLoadBalancerAnnotation matches the KEY=VALUE pairs that make a cloud load balancer internal, or choose an
	// address pool.
	internalLoadBalancerAnnotation = regexp.MustCompile(`(?i)(load-balancer-(internal|private)|internal-load-balancer|` +
		`disable-public-network|cloud/internal)=(true|0\.0\.0\.0/0)$|` +
		`balancer-(scheme|type|address-type|ip-type|network)=(internal|intranet|private)$|` +
		`^metallb\.[.\w]+/address-pool=`)
	// carrierNATRange is the shared address space of RFC 6598. Like private addresses, it is unreachable from the
	// internet.
	carrierNATRange = netip.MustParsePrefix("100.64.0.0/10")
)

// convertServiceAnnotations returns the annotations of ingress-nginx's Service to copy to the Gateways' Services. It
// leaves out the annotations that pin a load balancer or an address, and reports that the Gateways get new addresses.
func (b *loadBalancer) convertServiceAnnotations(service corev1.Service) map[string]string {
	all, kept, pins := convert.WithoutOwnerKeys(service.Annotations), map[string]string{}, map[string]string{}
	staysInternal, ports := false, convert.PortNames{}
	for _, p := range service.Spec.Ports {
		ports.Add(p.Name, string(p.Protocol), fmt.Sprint(p.Port))
	}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		switch {
		case descriptiveAnnotation.MatchString(key):
			b.notes.NoEffect(key, "it describes ingress-nginx, and configures no load balancer")
		case healthCheckAnnotation.MatchString(key):
			b.notes.Different(key, "it is left out, since Envoy has no /healthz. The provider's default check applies")
		case balancerIdentityAnnotation.MatchString(key):
			pins[key] = all[key]
		default:
			kept[key] = ports.Rewrite(key, all[key])
			staysInternal = staysInternal || internalLoadBalancerAnnotation.MatchString(key+"="+all[key])
			b.notes.Exact(key)
		}
	}
	if service.Spec.LoadBalancerIP != "" {
		pins["spec.loadBalancerIP"] = service.Spec.LoadBalancerIP
	}
	if given := service.Status.LoadBalancer.Ingress; len(given) > 0 &&
		!slices.ContainsFunc(given, func(i corev1.LoadBalancerIngress) bool { return !isPrivateAddress(i.IP) }) {
		pins["status.loadBalancer"] = given[0].IP
	}
	for _, key := range slices.Sorted(maps.Keys(pins)) {
		if service.Spec.Type == corev1.ServiceTypeLoadBalancer && !staysInternal &&
			(existingResourceAnnotation.MatchString(key) || slices.ContainsFunc(splitList(pins[key]), isPrivateAddress)) {
			b.forceClusterIP(key, "ingress-nginx keeps this address, and nothing says that a new one would be "+
				"as private")
		} else {
			b.notes.Different(key, "ingress-nginx keeps it, so that both can run. The Gateway gets a new address")
		}
	}
	return kept
}

func isPrivateAddress(text string) bool {
	address, err := netip.ParseAddr(text)
	return err == nil && (address.IsPrivate() || carrierNATRange.Contains(address))
}

const sourceRangesField = "spec.loadBalancerSourceRanges"

func (b *loadBalancer) readSourceRanges(spec corev1.ServiceSpec) {
	list := strings.Join(spec.LoadBalancerSourceRanges, ",")
	switch allowed, err := parseIPRanges(list); {
	case list == "":
	case spec.Type != corev1.ServiceTypeLoadBalancer:
		b.notes.NoEffect(sourceRangesField, "the Service has no load balancer")
	case err != nil:
		b.sourceRanges = spec.LoadBalancerSourceRanges
		b.forceClusterIP(sourceRangesField, err.Error())
	default:
		for _, prefix := range allowed {
			b.sourceRanges = append(b.sourceRanges, prefix.String())
		}
		b.notes.Exact(sourceRangesField)
	}
}
