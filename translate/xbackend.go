package translate

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayxv1alpha1 "sigs.k8s.io/gateway-api/apisx/v1alpha1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/address"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/translate/record"
)

// kindXBackend is the kind of an object that describes a backend and how to reach it (GEP-4894). For the type
// ExternalHostname, proxies resolve the hostname. For the type EndpointSelector, the leader creates a headless Service
// (cluster/xbackend), as the GEP suggests, and Kubernetes finds the pods. The EndpointSlices have the label
// LabelXBackend, because Kubernetes copies the labels of the Service. Fleetgate therefore does not watch Pods, which
// change ten times as often as endpoints, and readiness and termination work as for any Service.
const kindXBackend = "XBackend"

// xbackendOf returns the XBackend of a backend, nil = it does not exist, or the backend is of another kind.
func xbackendOf(v *view, k record.Key) *xbackendFact {
	if in := backendObject(k); in.kind == kindXBackend {
		return fact[xbackendFact](v, in.kind, in.namespace, in.name)
	}
	return nil
}

// checkXBackend returns the problem of a reference to an XBackend, nil = it is valid.
func checkXBackend(v *view, to referent, port *gatewayv1.PortNumber, _ string) *record.Problem {
	f := fact[xbackendFact](v, kindXBackend, to.namespace, to.name)
	if f == nil {
		p := unresolved("BackendNotFound", fmt.Sprintf("XBackend %s/%s does not exist: create it, or name another",
			to.namespace, to.name))
		return new(p.CausedBy(record.CodeReferentNotFound, to.asCause(kindXBackend, "")))
	}
	if own := f.spec.Port.Number; port != nil && int32(*port) != int32(own) {
		p := unresolved("BackendNotFound", fmt.Sprintf("XBackend %s/%s has port %d, not %d: omit the port",
			to.namespace, to.name, own, *port))
		return new(p.CausedBy(record.CodeReferentInvalid, to.asCause(kindXBackend, fmt.Sprint(*port))))
	}
	return nil
}

// destination is the supported part of an XBackend's spec.
type destination struct {
	tls      *record.BackendTLS // nil = plaintext
	trust    []record.Trust     // the parts of tls.Trust
	pods     *record.Pods       // nil = selects no pods
	problems []record.Problem   // the condition Accepted means that the XBackend cannot be used
}

func (x *destination) refused() bool {
	return slices.ContainsFunc(x.problems, func(p record.Problem) bool { return p.Condition == "Accepted" })
}

// compileXBackend compiles the Envoy cluster of an XBackend. The record is marked Missing if the XBackend does not
// exist or cannot be reached as specified.
func compileXBackend(v *view, k record.Key, _ []record.Attached) compiled {
	out := record.Backend{Name: record.ClusterName(k)}
	parsed := nameOfBackend(k)
	name, consumer := parsed.Object, parsed.Consumer
	f := fact[xbackendFact](v, kindXBackend, k.Namespace, name)
	if f == nil {
		out.Missing = true
		return compiled{value: out}
	}
	x, cause := readXBackend(v, f), record.Cause{Kind: kindXBackend, Namespace: k.Namespace, Name: name}
	if x.refused() {
		p := unresolved(string(gatewayv1.RouteReasonUnsupportedValue),
			fmt.Sprintf("XBackend %s/%s is not accepted: see its conditions", k.Namespace, name))
		out.Missing, out.Problem = true, new(p.CausedBy(record.CodeReferentInvalid, cause))
		return compiled{value: out}
	}
	protocol, reason := f.protocol(consumer, x.tls != nil)
	if reason != "" {
		p := unresolved(string(gatewayv1.RouteReasonUnsupportedProtocol),
			fmt.Sprintf("XBackend %s/%s %s", k.Namespace, name, reason))
		cause.Part = useParts[nameOfBackend(k).Use()]
		out.Missing, out.Problem = true, new(p.CausedBy(record.CodeReferentInvalid, cause))
		return compiled{value: out}
	}
	out.TLS, out.Named = x.tls, f.external()
	if consumer == consumerTCP { // assembly creates a cluster for each listener
		return compiled{value: out, refs: refsOfBackend(out)}
	}
	if x.tls != nil {
		x.tls.Protocols = alpn[protocol]
	}
	u := upstream.Cluster{Protocol: protocol}
	if f.external() {
		at := envoy.HostEndpoint(f.host(), uint32(f.spec.Port.Number))
		u.Hostnames = envoy.LoadAssignment(out.Name, []envoy.Endpoint{at})
	}
	out.Bytes = v.buildCluster(k, u)
	return compiled{value: out, refs: refsOfBackend(out)}
}

// refsOfBackend returns the records that a backend's record refers to.
func refsOfBackend(b record.Backend) []record.Key {
	if k := b.ClientKey(); k != nil {
		return []record.Key{*k}
	}
	return nil
}

// compileXEndpoints compiles the load assignment of an XBackend. For selected pods, it contains their addresses. For an
// external hostname, it contains that name if assembly creates the cluster. Otherwise it is empty, because the cluster
// itself contains the endpoint.
func compileXEndpoints(v *view, k record.Key) compiled {
	parsed := nameOfBackend(k)
	name, consumer := parsed.Object, parsed.Consumer
	f := fact[xbackendFact](v, kindXBackend, k.Namespace, name)
	switch {
	case f == nil || f.external() && consumer != consumerTCP:
		return compiled{value: record.Endpoints{Name: record.ClusterName(k)}}
	case f.external() && checkExternalHost(f.host()) == "" && f.hasPort():
		return compiled{value: endpointsRecord(k,
			[]envoy.Endpoint{envoy.HostEndpoint(f.host(), uint32(f.spec.Port.Number))})}
	}
	var found []*sliceFact
	if pods, _ := f.pods(); pods != nil {
		if found = v.podsOf(f.object); len(found) == 0 && v.c.cfg.SlicesFollow {
			return compiled{}
		}
	}
	return compiled{value: v.usableEndpoints(k, nil, found, servicePort{protocol: "TCP"})}
}

// keptXEndpoints keeps the stored endpoints of an XBackend, unless it exists and selects pods.
func keptXEndpoints(v *view, k record.Key, stored record.Endpoints) (_ compiled, ok bool) {
	if f := xbackendOf(v, k); f != nil && !f.external() {
		return compiled{}, false
	}
	return compiled{value: stored}, true
}

// podsOf returns the EndpointSlices of the pods that an XBackend or an InferencePool selects. If Kubernetes creates the
// slices, they have the object's UID in LabelXBackend, because the slices of a deleted object remain for a moment.
func (v *view) podsOf(o record.Object) []*sliceFact {
	if v.c.cfg.SlicesFollow {
		return v.slices(o.Namespace, backendref.Target(kindXBackend, o.UID))
	}
	return v.slices(o.Namespace, backendref.Target(o.Kind, o.Name))
}

var alpn = map[upstream.Protocol][]string{upstream.HTTP1: {"http/1.1"}, upstream.HTTP2: {"h2"},
	upstream.Negotiated: {"h2", "http/1.1"}}

// protocol returns the HTTP version for requests to an XBackend. If the consumer cannot use the XBackend, reason
// explains why. TCPRoutes and TLSRoutes forward bytes, and have no protocol.
func (f *xbackendFact) protocol(consumer string, tls bool) (protocol upstream.Protocol, reason string) {
	given := value(f.spec.Protocol)
	switch {
	case consumer == consumerUDP:
		return upstream.HTTP1, "" // compileCluster refuses this use, whatever the spec says
	case consumer == consumerTCP && given != "" && given != gatewayxv1alpha1.BackendProtocolTCP:
		return 0, fmt.Sprintf("has protocol %s, which TCPRoutes and TLSRoutes do not support: use TCP, or omit it",
			given)
	case consumer == consumerTCP && f.spec.SessionPersistence != nil:
		return 0, "has sessionPersistence, which TCPRoutes and TLSRoutes do not support: name it in an HTTPRoute or " +
			"a GRPCRoute, or remove sessionPersistence"
	case consumer == consumerTCP:
		return 0, ""
	case given == gatewayxv1alpha1.BackendProtocolTCP:
		return 0, "has protocol TCP, which is not HTTP: name it in a TCPRoute or a TLSRoute, or use HTTP"
	case slices.Contains([]gatewayxv1alpha1.BackendProtocol{gatewayxv1alpha1.BackendProtocolHTTP2,
		gatewayxv1alpha1.BackendProtocolH2C, gatewayxv1alpha1.BackendProtocolGRPC}, given):
		return upstream.HTTP2, ""
	case consumer == consumerH2 && given != "" && given != gatewayxv1alpha1.BackendProtocolHTTP:
		return 0, fmt.Sprintf("has protocol %s, which cannot carry gRPC: use GRPC, HTTP2 or H2C", given)
	case consumer == consumerH2:
		return upstream.HTTP2, ""
	case tls && slices.Contains([]gatewayxv1alpha1.BackendProtocol{gatewayxv1alpha1.BackendProtocolHTTP,
		gatewayxv1alpha1.BackendProtocolMCP}, given):
		return upstream.Negotiated, ""
	}
	return upstream.HTTP1, ""
}

func (f *xbackendFact) external() bool {
	return f.spec.Type == gatewayxv1alpha1.BackendTypeExternalHostname
}

func (f *xbackendFact) hasPort() bool { return f.spec.Port.Number >= 1 && f.spec.Port.Number <= 65535 }

func (f *xbackendFact) host() string {
	if f.spec.ExternalHostname == nil {
		return ""
	}
	return strings.ToLower(string(f.spec.ExternalHostname.Hostname))
}

// readXBackend reads the spec of an XBackend, and collects its problems.
func readXBackend(v *view, f *xbackendFact) *destination {
	out := &destination{}
	refuse := func(format string, args ...any) {
		out.problems = append(out.problems, accepted("Invalid", fmt.Sprintf(format, args...)))
	}
	var reason string
	switch {
	case f.spec.Type == gatewayxv1alpha1.BackendTypeEndpointSelector:
		out.pods, reason = f.pods()
	case !f.external():
		reason = fmt.Sprintf("type %s is not supported: use ExternalHostname or EndpointSelector", f.spec.Type)
	case f.spec.SessionPersistence != nil:
		reason = "sessionPersistence needs endpoints: use type EndpointSelector, or remove it"
	default:
		if reason = checkExternalHost(f.host()); reason != "" {
			reason = fmt.Sprintf("externalHostname.hostname %q %s", f.host(), reason)
		}
	}
	if reason != "" {
		refuse("%s", reason)
	}
	if !f.hasPort() {
		refuse("port.number %d is not a valid port: write 1 to 65535", f.spec.Port.Number)
	}
	if f.spec.SessionPersistence != nil {
		if _, err := f.session(); err != nil {
			refuse("sessionPersistence: %v", err)
		}
	}
	out.readTLS(v, f)
	return out
}

// readTLS reads how to speak TLS with an XBackend.
func (x *destination) readTLS(v *view, f *xbackendFact) {
	tls := value(f.spec.TLS)
	switch tls.Mode {
	case "", gatewayxv1alpha1.BackendTLSModeNone:
		return
	case gatewayxv1alpha1.BackendTLSModeServerOnly, gatewayxv1alpha1.BackendTLSModeClientAndServer:
	default:
		x.problems = append(x.problems, accepted("Invalid",
			fmt.Sprintf("tls.mode %s is not supported: use None, ServerOnly or ClientAndServer", tls.Mode)))
		return
	}
	validation := value(tls.Validation)
	out, problems := readValidation(v, f.object.Namespace, &validation)
	out.Own = true
	x.tls, x.trust, x.problems = out.BackendTLS, out.sources, append(x.problems, problems...)
	if tls.Mode == gatewayxv1alpha1.BackendTLSModeClientAndServer {
		x.readClientCertificate(v, f, tls.ClientCertificateRef)
	}
}

// readClientCertificate reads which client certificate proxies present to an XBackend. If the reference is not
// permitted, the XBackend cannot be used. If the secret itself is missing or invalid, its own record reports that.
func (x *destination) readClientCertificate(v *view, f *xbackendFact, ref *gatewayv1.SecretObjectReference) {
	if ref == nil {
		x.problems = append(x.problems, accepted("Invalid",
			"tls.mode ClientAndServer needs a certificate: name a Secret in tls.clientCertificateRef"))
		return
	}
	key, problem := resolveCertificate(v, f.object, *ref)
	if problem != nil {
		problem.Condition, problem.Message = "Accepted", "tls.clientCertificateRef: "+problem.Message
		x.problems = append(x.problems, *problem)
		return
	}
	x.tls.Client, x.tls.ClientKey = secretName(key), &key
}

// session returns the session persistence of an XBackend, which must have some. The default cookie name is derived from
// the XBackend's name.
func (f *xbackendFact) session() (envoy.Session, error) {
	return readSession(f.spec.SessionPersistence, "fleetgate-"+
		record.Hash([]byte(record.Join(kindXBackend, f.object.Namespace, f.object.Name))))
}

// pods returns the pods that an XBackend selects, or nil with the reason why it cannot select any.
func (f *xbackendFact) pods() (pods *record.Pods, reason string) {
	if f.spec.EndpointSelector == nil || len(f.spec.EndpointSelector.MatchLabels) == 0 {
		return nil, "endpointSelector.matchLabels is empty and would select all pods: add a label"
	}
	if !f.hasPort() {
		return nil, ""
	}
	out := &record.Pods{Labels: map[string]string{}, Port: int32(f.spec.Port.Number)}
	for name, is := range f.spec.EndpointSelector.MatchLabels {
		out.Labels[string(name)] = string(is)
	}
	if _, err := labels.ValidatedSelectorFromSet(out.Labels); err != nil {
		return nil, fmt.Sprintf("endpointSelector.matchLabels is not valid (%v): correct it", err)
	}
	for _, consumer := range backendref.Consumers {
		out.Backends = append(out.Backends, backendName(backendref.XBackend, f.object.Name, 0, consumer).String())
	}
	return out, ""
}

// checkExternalHost returns why proxies must not send requests to a host name, or "" if they may. The addresses that
// the name resolves to are checked where the proxies resolve it (`fleetgate proxy run`).
func checkExternalHost(host string) (reason string) {
	if _, err := netip.ParseAddr(host); err == nil {
		return "is an IP address: use a host name"
	}
	switch {
	case !preciseHostname(host):
		return "is not a DNS name: correct it"
	case host == "cluster.local" || strings.HasSuffix(host, ".cluster.local"):
		return "is a name in this cluster: name the Service in routes instead"
	case address.ReservedHost(host) != "":
		return "is the proxy itself: use another host"
	}
	return ""
}

// compileXBackendPolicy compiles the record for an XBackend's status. The record also tells the leader for which pods
// to create a headless Service.
func compileXBackendPolicy(v *view, namespace, name string) record.Policy {
	f := fact[xbackendFact](v, kindXBackend, namespace, name)
	out := record.Policy{Object: f.object, Services: []string{backendref.Target(kindXBackend, name)}}
	x := readXBackend(v, f)
	out.Problems, out.Pods = x.problems, x.pods
	if x.pods != nil {
		x.pods.Backends = slices.Concat(x.pods.Backends, v.mirrorNames(backendref.XBackend, name),
			v.serverNames(backendref.XBackend, name))
	}
	if x.tls != nil {
		out.Secret, out.Trust = x.tls.ClientKey, v.trustToJudge(x.trust)
	}
	if x.pods != nil && !v.c.cfg.SlicesFollow && len(v.podsOf(f.object)) == 0 {
		out.Problems = append(out.Problems, unresolved("NoEndpoints",
			fmt.Sprintf("the pods of XBackend %s cannot be found, because a directory has no controller for that. "+
				"Write an EndpointSlice with the label %s: %s, or, for `fleetgate dev`, a Deployment whose pods "+
				"have the labels of matchLabels; its name must fit into a label (63 characters)",
				name, v1alpha1.LabelXBackend, name)))
	}
	return out
}
