package translate

import (
	"fmt"
	"net/netip"
	"slices"

	"google.golang.org/protobuf/proto"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	policyv1 "github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/address"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The consumers of backends: see backendref.Name.
const (
	consumerAuto     = backendref.ConsumerAuto
	consumerOwnRetry = backendref.ConsumerOwnRetry
	consumerH2       = backendref.ConsumerH2
	consumerTCP      = backendref.ConsumerTCP
	consumerUDP      = backendref.ConsumerUDP
)

// withOwnRetry returns the consumer for requests that must not have the default retry policy.
func withOwnRetry(consumer string) string {
	if consumer == consumerAuto {
		return consumerOwnRetry
	}
	return consumer
}

// buildCluster returns the marshalled cluster of an HTTP backend. It completes the description with the facts that do
// not depend on the kind of the backend.
func (v *view) buildCluster(k record.Key, u upstream.Cluster) []byte {
	name := nameOfBackend(k)
	u.Name, u.Role, u.Level = record.ClusterName(k), upstream.RoleOf(name), v.c.cfg.Level
	if u.Role == upstream.Route || u.Role == upstream.Pool {
		u.OwnRetry = name.Consumer == consumerOwnRetry ||
			name.Consumer == consumerH2 && (!v.c.cfg.Allows(format.UnsentRetries) || v.retriesByPolicy(k))
	}
	if u.Role != upstream.Pool && u.Role != upstream.Picker {
		u.Budget = retryBudget(v, k)
	}
	return mustBuild(u)
}

// mustBuild is like mustBytes, for a cluster.
func mustBuild(u upstream.Cluster) []byte {
	b, err := envoy.BuildCluster(u)
	if err != nil {
		panic(err)
	}
	return b
}

// InvalidCluster is the cluster name that routes use for a backend that cannot be used, so that Envoy answers 500. No
// cluster can have this name, because all real names contain slashes.
const InvalidCluster = "invalid"

// tlsProtocols are the values of appProtocol that mean TLS.
var tlsProtocols = []string{"https", "kubernetes.io/https", "kubernetes.io/wss"}

// h2Protocols are the values of appProtocol that mean HTTP/2 with prior knowledge.
var h2Protocols = []string{"kubernetes.io/h2c", "grpc"}

// socketProtocols are the values of appProtocol that mean WebSocket, which cannot carry gRPC.
var socketProtocols = []string{"kubernetes.io/ws", "kubernetes.io/wss"}

// reasonServiceType is the reason for ResolvedRefs=False if a Service exists, but has an unsupported type. The API
// defines no reason for this case.
const reasonServiceType = "UnsupportedServiceType"

// backendName returns the name of a backend without policies or a role. It leaves out the port if the kind needs none.
func backendName(kind *backendref.Kind, object string, port int32, consumer string) backendref.Name {
	if kind.NeedsPort == backendref.No {
		port = 0
	}
	return backendref.Name{Kind: kind.Name, Object: record.Join(object), Port: port, Consumer: consumer}
}

// nameOfBackend returns the name of a backend or its endpoints. For other records, it returns a name without an object.
func nameOfBackend(k record.Key) backendref.Name {
	name, _ := backendref.Parse(k.Name)
	if name.Consumer == "" {
		return backendref.Name{Kind: backendref.Service.Name}
	}
	return name
}

// serviceOfKey returns the Service of a backend. For other kinds, it returns a name that no Service can have.
func serviceOfKey(k record.Key) string { return backendref.TargetOf(k.Name) }

// backendObject returns the object that a backend record is compiled from.
func backendObject(k record.Key) input {
	name := nameOfBackend(k)
	return input{name.Kind, k.Namespace, name.Object}
}

// authority returns the Host header for requests that the proxy itself originates, such as authorization checks. It is
// the hostname of an external XBackend, or else a name in the cluster. It must be a valid host name, because some
// servers, Envoy among them, close the connection otherwise.
func authority(v *view, k record.Key) string {
	if f := xbackendOf(v, k); f != nil && f.external() {
		return f.host()
	}
	in := backendObject(k)
	return in.name + "." + in.namespace
}

// withEndpoints returns the keys of a backend and its endpoints, given either of the two. It returns other keys
// unchanged.
func withEndpoints(k record.Key) []record.Key {
	backend, endpoints := k, k
	switch k.Kind {
	case record.KindBackend:
		endpoints.Kind = record.KindEndpoints
	case record.KindEndpoints:
		backend.Kind = record.KindBackend
	default:
		return []record.Key{k}
	}
	return []record.Key{backend, endpoints}
}

// findPort returns the Service port that a backend's name refers to.
func findPort(v *view, k record.Key) (port servicePort, consumer string, ok bool) {
	name, ok := backendref.Parse(k.Name)
	if !ok {
		return servicePort{}, "", false
	}
	f := fact[serviceFact](v, "Service", k.Namespace, serviceOfKey(k))
	port, reason := f.port(name.Port, name.Consumer)
	return port, name.Consumer, reason == ""
}

// port returns the port that has the given number and the protocol of the consumer. If the port cannot be used, reason
// explains why.
func (f *serviceFact) port(number int32, consumer string) (port servicePort, reason string) {
	protocol := "TCP"
	if consumer == consumerUDP {
		protocol = "UDP"
	}
	switch {
	case f == nil:
		return servicePort{}, "does not exist: create it, or name another"
	case f.external:
		return servicePort{}, "has type ExternalName, which is not supported because a route could reach any host " +
			"with it: use an XBackend of type ExternalHostname, or a Service with endpoints"
	case f.generated: // GEP-4894: users must not depend on this Service
		return servicePort{}, "was created for an XBackend or an InferencePool: refer to that instead"
	}
	i := slices.IndexFunc(f.ports, func(p servicePort) bool { return p.port == number && p.protocol == protocol })
	if i < 0 {
		return servicePort{}, fmt.Sprintf("has no %s port %d: use one that it has", protocol, number)
	}
	return f.ports[i], ""
}

// compileBackend compiles the record of a backend: its cluster, and the policies that assembly applies to it.
func compileBackend(v *view, k record.Key) compiled {
	policies := backendPolicies(v, k)
	out := compileCluster(v, k, policies)
	b := out.value.(record.Backend)
	b.Policies = policies
	name := nameOfBackend(k)
	b.Strict = name.Role != "" && name.Consumer != consumerH2 && v.c.cfg.Allows(format.Servers)
	b.JoinsLines = b.Strict && v.c.cfg.Allows(format.JoinedLines)
	return compiled{value: b, refs: out.refs}
}

// compileService compiles the Envoy cluster of a (service, port, consumer). The record is marked Missing if the port
// does not exist. The serviceOnlyFields that apply are added to the entries of policies.
func compileService(v *view, k record.Key, policies []record.Attached) compiled {
	out := record.Backend{Name: record.ClusterName(k), Policies: policies}
	port, consumer, ok := findPort(v, k)
	if !ok {
		out.Missing = true
		return compiled{value: out}
	}
	if k.Role() == record.RolePicker {
		return compilePicker(v, k, port)
	}
	if v.c.cfg.Allows(format.BackendTraits) {
		out.WebSockets = slices.Contains(socketProtocols, port.app)
		out.NoWebSockets = port.app == "http" && v.c.cfg.Allows(format.EverydayTraffic)
		out.ExpectsTLS = consumer == consumerTCP && slices.Contains(tlsProtocols, port.app)
	}
	http2 := consumer == consumerH2 || slices.Contains(h2Protocols, port.app)
	if consumer != consumerUDP {
		if out.TLS, out.Missing = backendTLS(v, k.Namespace, serviceOfKey(k), port); out.TLS == nil {
			setUnverifiedTLS(v, k, port, &out)
		}
	}
	if v.c.cfg.Allows(format.ServiceNotices) {
		out.Ignored = fact[serviceFact](v, "Service", k.Namespace, serviceOfKey(k)).ignoredFields(port, out.TLS != nil)
	}
	if p := sendToPolicy(v, k, port); p != nil {
		to := backendSpec(p).SendTo
		listSetting(&out, p, v.switchSetting(sendToField.name, to, to == policyv1.SendToClusterIP))
	}
	refuse := func(part, why string) compiled {
		p := unresolved(string(gatewayv1.RouteReasonUnsupportedProtocol),
			fmt.Sprintf("port %d of Service %s/%s has appProtocol %s, %s", port.port, k.Namespace, serviceOfKey(k),
				port.app, why))
		cause := record.Cause{Kind: "Service", Namespace: k.Namespace, Name: serviceOfKey(k), Part: part}
		out.Missing, out.Problem = true, new(p.CausedBy(record.CodeReferentInvalid, cause))
		return compiled{value: out}
	}
	switch {
	case out.Missing || consumer == consumerUDP:
		return compiled{value: out}
	case consumer == consumerTCP:
		return compiled{value: out} // assembly creates a cluster for each listener
	case consumer == consumerH2 && slices.Contains(socketProtocols, port.app):
		return refuse(portPart(port.port, backendref.UseGRPC),
			"which cannot carry gRPC: correct the appProtocol, or use another port")
	case out.TLS == nil && slices.Contains(tlsProtocols, port.app):
		return refuse(fmt.Sprint(port.port), "but no BackendTLSPolicy says which CA certificates to trust: create one")
	case out.TLS != nil && http2:
		out.TLS.Protocols = []string{"h2"}
	case out.TLS != nil:
		out.TLS.Protocols = []string{"http/1.1"}
	}
	u := upstream.Cluster{Unhinted: v.hasOnePriority(k), SelfSigned: out.TLS == nil && v.encryptsFirewall(k, port)}
	if http2 {
		u.Protocol = upstream.HTTP2
	}
	out.Bytes = v.buildCluster(k, u)
	return compiled{value: out}
}

// ignoredFields returns the fields of a Service and its port that proxies do not implement.
func (f *serviceFact) ignoredFields(port servicePort, hasTLS bool) backendref.IgnoredFields {
	out := backendref.IgnoredFields{Affinity: f.affinity.kind != "", NodeLocal: f.nodeLocal}
	known := slices.Concat([]string{"", "http", firewallTLS}, tlsProtocols, h2Protocols, socketProtocols)
	if !slices.Contains(known, port.app) {
		out.AppProtocol, out.HasTLS = port.app, hasTLS
	}
	return out
}

// compileEndpoints compiles the load assignment of a backend. It is empty if no endpoint serves, and truncated if it
// does not fit into a record. While the Service's slices are still pending there is no record. An existing record then
// stays, because the store does not delete a record that a route refers to.
func compileEndpoints(v *view, k record.Key) compiled {
	if v.c.keepBackends {
		if out, ok := keptEndpoints(v, k); ok {
			return out
		}
	}
	return codeOfBackend(k).endpoints(v, k)
}

// compileServiceEndpoints is compileEndpoints for a Service.
func compileServiceEndpoints(v *view, k record.Key) compiled {
	port, _, ok := findPort(v, k)
	if !ok {
		return compiled{value: endpointsRecord(k, nil)}
	}
	found := v.slices(k.Namespace, serviceOfKey(k))
	if v.awaitsSlices(k.Namespace, serviceOfKey(k), port, found) {
		return compiled{}
	}
	service := fact[serviceFact](v, "Service", k.Namespace, serviceOfKey(k))
	return compiled{value: withClusterIP(v, k, service, port, v.usableEndpoints(k, service, found, port))}
}

// usableEndpoints returns the record of the ready endpoints of a port. If there are none, it has those that are
// terminating and still serve, which kube-proxy uses too (KEP-1669). service may be nil.
func (v *view) usableEndpoints(k record.Key, service *serviceFact, all []*sliceFact,
	port servicePort) record.Endpoints {
	port = service.asNamedInSlices(port, all)
	collect := func(from []*sliceFact) (out []envoy.Endpoint) {
		for _, s := range inPrimaryFamily(service, from) {
			out = append(out, s.endpoints(port)...)
		}
		return out
	}
	if ready := collect(all); len(ready) > 0 || !v.c.cfg.Allows(format.Terminating) {
		v.addHints(ready, all, port)
		out := v.permittedEndpoints(k, ready)
		if v.c.cfg.Allows(format.Overflowing) {
			out.NotReady = mostlyNotReady(service, all, port)
		}
		return out
	}
	leaving := make([]*sliceFact, len(all))
	for i, s := range all {
		leaving[i] = &sliceFact{family: s.family, ports: s.ports, addresses: s.terminating}
	}
	out := v.permittedEndpoints(k, collect(leaving))
	out.Terminating = envoy.HasEndpoints(out.Bytes)
	return out
}

// mostlyNotReady returns the number of a port's pods that are not ready if they outnumber the ready ones, or else 0.
// So the pods that start in a rolling update change no record.
func mostlyNotReady(service *serviceFact, all []*sliceFact, port servicePort) int {
	ready, notReady := 0, 0
	for _, s := range all {
		if service != nil && service.family != "" && s.family != service.family {
			continue
		}
		if s.has(port) {
			ready, notReady = ready+len(s.addresses), notReady+len(s.notReady)
		}
	}
	if ready == 0 || notReady <= ready {
		return 0
	}
	return notReady
}

// inPrimaryFamily returns the slices of a Service that proxies use. A dual-stack Service lists each pod once for each
// family, and a pod need not listen on both. The other family is used only if the primary one has no ready endpoint.
func inPrimaryFamily(service *serviceFact, all []*sliceFact) []*sliceFact {
	if service == nil || service.family == "" {
		return all
	}
	primary := slices.DeleteFunc(slices.Clone(all), func(s *sliceFact) bool {
		return s.family != service.family || len(s.addresses) == 0
	})
	if len(primary) == 0 {
		return all
	}
	return primary
}

// permittedEndpoints returns the endpoints record without addresses that must not receive traffic. The API server
// accepts some of them in manually written EndpointSlices. Loopback addresses are allowed if the source is a directory,
// whose author runs the backends on the same machine as the proxies.
func (v *view) permittedEndpoints(k record.Key, endpoints []envoy.Endpoint) record.Endpoints {
	refused := ""
	endpoints = slices.DeleteFunc(endpoints, func(e envoy.Endpoint) bool {
		ip, err := netip.ParseAddr(e.Address)
		if err != nil {
			return false
		}
		kind := address.Reserved(ip)
		if kind == "" || kind == address.Loopback && !v.c.cfg.SlicesFollow {
			return false
		}
		of := backendObject(k)
		refused = fmt.Sprintf(
			"%s is a %s address, and proxies send nothing there: remove it from the EndpointSlices of %s %s/%s",
			e.Address, kind, of.kind, of.namespace, of.name)
		return true
	})
	out := endpointsRecord(k, endpoints)
	if refused != "" && out.Problem == nil {
		out.Problem = &record.Problem{Condition: string(gatewayv1.RouteConditionResolvedRefs),
			Reason: string(gatewayv1.RouteReasonUnsupportedValue), Rule: -1, Message: refused}
	}
	return out
}

// endpointsRecord returns the record of the endpoints, truncated to the size limit of a record.
func endpointsRecord(k record.Key, endpoints []envoy.Endpoint) record.Endpoints {
	out := record.Endpoints{Name: record.ClusterName(k)}
	out.Bytes = mustBytes(envoy.LoadAssignment(out.Name, endpoints), nil)
	for all := len(endpoints); len(out.Bytes) > MaxPayload-4096; {
		endpoints = endpoints[:len(endpoints)*9/10]
		out.Bytes = mustBytes(envoy.LoadAssignment(out.Name, endpoints), nil)
		out.Problem = &record.Problem{
			Condition: "ResolvedRefs", Reason: "UnsupportedValue", Rule: -1,
			Message: fmt.Sprintf("only %d of %d endpoints fit into a record of %d bytes: split the Service",
				len(endpoints), all, MaxPayload),
		}
	}
	return out
}

// endpoints returns the endpoints of a slice for a port of its Service. The two ports are matched by name, and the
// slice holds the number of the target port.
func (s *sliceFact) endpoints(port servicePort) []envoy.Endpoint {
	var out []envoy.Endpoint
	for _, p := range s.ports {
		if !p.belongsTo(port) {
			continue
		}
		for _, a := range s.addresses {
			out = append(out, envoy.Endpoint{Address: a, Port: uint32(p.port)})
		}
	}
	return out
}

// mustBytes marshals a message that user input cannot make invalid. If it is invalid after all, the panic guard
// quarantines the object.
func mustBytes(m proto.Message, err error) []byte {
	if err == nil {
		var b []byte
		if b, err = envoy.Marshal(m); err == nil {
			return b
		}
	}
	panic(err)
}

// checkService returns the problem of a reference to a Service, nil = it is valid.
func checkService(v *view, to referent, port *gatewayv1.PortNumber, consumer string) *record.Problem {
	number := int32(value(port))
	f := fact[serviceFact](v, "Service", to.namespace, to.name)
	_, why := f.port(number, consumer)
	if why == "" {
		return nil
	}
	reason := string(gatewayv1.RouteReasonBackendNotFound)
	if f != nil && f.external {
		reason = reasonServiceType
	}
	p := unresolved(reason, fmt.Sprintf("Service %s/%s %s", to.namespace, to.name, why))
	part := fmt.Sprint(number)
	if consumer == consumerUDP {
		part = portPart(number, backendref.UseUDP)
	}
	return new(v.blame(p, to.asCause("Service", part)))
}
