package translate

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"net/url"
	"reflect"
	"strings"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/address"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// fleetFact is the fact of an EnvoyFleet.
type fleetFact struct{ spec v1alpha1.EnvoyFleetSpec }

// parametersRef is a parametersRef of a GatewayClass or a Gateway. It may name something other than an EnvoyFleet.
type parametersRef struct{ group, kind, namespace, name string }

func classParameters(c *gatewayv1.GatewayClass) *parametersRef {
	p := c.Spec.ParametersRef
	if p == nil {
		return nil
	}
	return &parametersRef{string(p.Group), string(p.Kind), string(value(p.Namespace)), p.Name}
}

func gatewayParameters(g *gatewayFact) *parametersRef {
	if g.spec.Infrastructure == nil || g.spec.Infrastructure.ParametersRef == nil {
		return nil
	}
	p := g.spec.Infrastructure.ParametersRef
	return &parametersRef{string(p.Group), string(p.Kind), g.object.Namespace, p.Name}
}

func (v *view) parametersOfClass(g *gatewayFact) *parametersRef {
	return value(fact[classFact](v, "GatewayClass", "", string(g.spec.GatewayClassName))).parameters
}

// fleet returns the spec of the EnvoyFleet that ref names, or an empty spec if ref is nil. The error tells the user
// what to do.
func (v *view) fleet(ref *parametersRef) (v1alpha1.EnvoyFleetSpec, error) {
	if ref == nil {
		return v1alpha1.EnvoyFleetSpec{}, nil
	}
	if ref.group != v1alpha1.Group || ref.kind != v1alpha1.Kind {
		return v1alpha1.EnvoyFleetSpec{}, fmt.Errorf("parametersRef refers to a %s of group %q: name an %s of group %s",
			ref.kind, ref.group, v1alpha1.Kind, v1alpha1.Group)
	}
	if ref.namespace == "" {
		return v1alpha1.EnvoyFleetSpec{}, fmt.Errorf("parametersRef has no namespace: set it to that of the %s %q",
			v1alpha1.Kind, ref.name)
	}
	f := fact[fleetFact](v, v1alpha1.Kind, ref.namespace, ref.name)
	if f == nil && v.c.unreadable[input{v1alpha1.Kind, ref.namespace, ref.name}] {
		return v1alpha1.EnvoyFleetSpec{}, ref.blame(record.CodeReferentInvalid,
			fmt.Errorf("%s %s/%s cannot be read: see its events", v1alpha1.Kind, ref.namespace, ref.name))
	}
	if f == nil {
		return v1alpha1.EnvoyFleetSpec{}, ref.blame(record.CodeReferentNotFound, fmt.Errorf(
			"%s %s/%s does not exist: create it, or name another in parametersRef", v1alpha1.Kind,
			ref.namespace, ref.name))
	}
	return f.spec, nil
}

// blame returns an error whose cause is the EnvoyFleet that ref names.
func (ref *parametersRef) blame(code string, err error) error {
	return causedError{err, code, record.Cause{Kind: v1alpha1.Kind, Namespace: ref.namespace, Name: ref.name}}
}

// parameters is like fleet, and also fails for an invalid spec.
func (v *view) parameters(ref *parametersRef) (v1alpha1.EnvoyFleetSpec, error) {
	spec, err := v.fleet(ref)
	if invalid := errors.Join(spec.Validate(), checkFleetService(value(spec.Service))); invalid != nil {
		return v1alpha1.EnvoyFleetSpec{}, ref.blame(record.CodeReferentInvalid,
			fmt.Errorf("%s %s/%s: %w", v1alpha1.Kind, ref.namespace, ref.name, invalid))
	}
	return spec, err
}

// compileInfrastructure returns what a Gateway requests of its fleet, or nil if it requests nothing. Invalid parameters
// are reported, and the fleet stays as it is.
func compileInfrastructure(v *view, g *gatewayFact) (*record.Infrastructure, []record.Problem) {
	out := &record.Infrastructure{}
	merged, err := v.mergedParameters(g)
	if i := g.spec.Infrastructure; i != nil {
		out.Labels, out.Annotations = plainMap(i.Labels), plainMap(i.Annotations)
		if err == nil {
			err = checkMetadata(out.Labels, out.Annotations, merged, v.allowingClassOf(g))
		}
	}
	problems := requestedAddresses(g.spec, out)
	if err == nil { // otherwise the allowed addresses are unknown, and the fleet stays as it is
		refuseAddresses(out.Addresses, merged.Allowed, v.allowingClassOf(g))
		problems = append(problems, withholdPrivileges(&merged, g, v.parametersOfClass(g))...)
		err = checkEntrancePorts(g, merged)
	}
	merged.Allowed, merged.AllowedHostnames = nil, nil // They do not affect the fleet itself.
	text, failed := json.Marshal(merged)
	if err = errors.Join(err, failed); err != nil {
		problems = append(problems, withCauseOf(accepted("InvalidParameters", err.Error()), err))
		for _, p := range v.replaceInvalid(g, out) {
			problems = append(problems, withCauseOf(p, err))
		}
	} else if string(text) != "{}" {
		out.Parameters, out.AccessLog, out.Edge = string(text), accessLog(merged.AccessLog), edge(merged)
		out.RouteMetrics = uint32(merged.RouteMetrics.Matches()) //nolint:gosec // validated
		out.UnverifiedTLS = value(merged.UnverifiedBackendTLS) == v1alpha1.Allow
		out.HoldsEdits = value(merged.HoldFailingEdits) == v1alpha1.On
		out.ProcessorNamespaces = merged.ProcessorNamespaces
		if v := value(merged.ScopedRoutes); v != v1alpha1.Auto {
			out.ScopedRoutes = v
		}
	}
	if reflect.ValueOf(*out).IsZero() {
		return nil, problems
	}
	return out, problems
}

// mergedParameters merges the EnvoyFleet of a Gateway into that of its GatewayClass.
func (v *view) mergedParameters(g *gatewayFact) (v1alpha1.EnvoyFleetSpec, error) {
	base, classErr := v.parameters(v.parametersOfClass(g))
	if classErr != nil {
		classErr = fmt.Errorf("GatewayClass %s: %w", g.spec.GatewayClassName, classErr)
	}
	own := gatewayParameters(g)
	over, err := v.parameters(own)
	if refused := over.CheckGateways(); refused != nil {
		err = own.blame(record.CodeReferentInvalid,
			fmt.Errorf("%s %s/%s: %w", v1alpha1.Kind, own.namespace, own.name, refused))
	}
	merged := v1alpha1.Merge(base, over)
	if classErr != nil && err != nil { // The error has two causes, so it names none.
		return merged, errors.New(errors.Join(classErr, err).Error())
	}
	if err = errors.Join(classErr, err); err == nil {
		_, invalid := compileAllowedHostnames(merged.AllowedHostnames)
		err = errors.Join(merged.Validate(), checkAccessLog(merged.AccessLog), invalid, v.checkLevel(merged))
	}
	return merged, err
}

// checkLevel rejects fields that a replica of an earlier release would ignore. As the leader, it would undo them.
func (v *view) checkLevel(s v1alpha1.EnvoyFleetSpec) error {
	var names []string
	if !v.c.cfg.Allows(format.PlatformFields) {
		names = s.PlatformFields()
	}
	if !v.c.cfg.Allows(format.Policies) {
		names = append(names, s.ListenerFields()...)
	}
	if s.RouteMetrics != nil && !v.c.cfg.Allows(format.RouteMetrics) {
		names = append(names, "spec.routeMetrics")
	}
	if s.UnverifiedBackendTLS != nil && !v.c.cfg.Allows(format.UnverifiedTLS) {
		names = append(names, "spec.unverifiedBackendTLS")
	}
	if !v.c.cfg.Allows(format.ForwardedHeaders) {
		names = append(names, forwardingFields(s)...)
	}
	if s.AllowedHostnames != nil && !v.c.cfg.Allows(format.AllowedHostnames) {
		names = append(names, "spec.allowedHostnames")
	}
	if s.HoldFailingEdits != nil && !v.c.cfg.Allows(format.HeldEdits) {
		names = append(names, "spec.holdFailingEdits")
	}
	if s.ProcessorNamespaces != nil && !v.c.cfg.Allows(format.TenantServers) {
		names = append(names, "spec.processorNamespaces")
	}
	if s.ModelRouting != nil && !v.c.cfg.Allows(format.ModelRouting) {
		names = append(names, "spec.modelRouting")
	}
	if value(s.Headers).AnswerExpect && !v.c.cfg.Allows(format.AnsweredExpect) {
		names = append(names, "spec.headers.answerExpect")
	}
	if !v.c.cfg.Allows(format.FleetExposure) {
		names = append(names, exposureFields(s)...)
	}
	if len(value(s.Pod).Labels) > 0 && !v.c.cfg.Allows(format.FleetLabels) {
		names = append(names, "spec.pod.labels")
	}
	if len(value(s.Service).Labels) > 0 && !v.c.cfg.Allows(format.FleetLabels) {
		names = append(names, "spec.service.labels")
	}
	if names == nil {
		return nil
	}
	return fmt.Errorf("%s of an EnvoyFleet cannot be used until the upgrade is finished: run fleetgate upgrade finish",
		strings.Join(names, ", "))
}

// requestedAddresses copies the requested addresses of a Gateway to out. It refuses only addresses that no cluster can
// provide; the others are checked where the fleet runs. An unsupported routability does not affect the condition
// Accepted, but cannot be satisfied (GEP-5093). An unsupported type does affect it.
func requestedAddresses(spec *gatewayv1.GatewaySpec, out *record.Infrastructure) []record.Problem {
	var problems []record.Problem
	for _, a := range spec.Addresses {
		kind := gatewayv1.IPAddressType
		if a.Type != nil {
			kind = *a.Type
		}
		refused := refusedRoutability(kind, a)
		if kind != gatewayv1.IPAddressType && kind != gatewayv1.HostnameAddressType {
			refused = fmt.Sprintf(
				"address type %s is not supported: use IPAddress or Hostname, or remove it from spec.addresses", kind)
			problems = append(problems, accepted(string(gatewayv1.GatewayReasonUnsupportedAddress), refused))
		}
		out.Addresses = append(out.Addresses, record.Address{Type: string(kind), Value: a.Value,
			Routability: string(a.Routability), Refused: refused})
	}
	return problems
}

// sentinel is a routability that is reserved for conformance tests (GEP-5093). An implementation must accept and report
// it, and it guarantees nothing.
const sentinel = "testing.x-k8s.io/sentinel"

// refusedRoutability returns why no fleet can have an address with the requested routability, or "" if one can. A
// Hostname cannot have routability Cluster, because the cluster's DNS decides what the name resolves to.
func refusedRoutability(kind gatewayv1.AddressType, a gatewayv1.GatewaySpecAddress) string {
	switch a.Routability {
	case gatewayv1.GatewayAddressRoutabilityDefault, sentinel:
		return ""
	case gatewayv1.GatewayAddressRoutabilityCluster:
		if kind == gatewayv1.HostnameAddressType {
			return "routability Cluster requires an IP address: use type IPAddress"
		}
		if _, err := netip.ParseAddr(a.Value); a.Value != "" && err != nil {
			return "the value is not an IP address: correct it, or omit it"
		}
		return ""
	}
	return fmt.Sprintf("routability %s is not supported: use Cluster, or omit it", a.Routability)
}

func plainMap[K, V ~string](in map[K]V) map[string]string {
	if len(in) == 0 {
		return nil
	}
	out := make(map[string]string, len(in))
	for k, v := range maps.All(in) {
		out[string(k)] = string(v)
	}
	return out
}

// checkAccessLog rejects a configuration that Envoy would reject together with every listener of the fleet. It also
// rejects a collector at a reserved address, because users who can write Gateways may set one. The pod checks the
// addresses that a host name resolves to.
func checkAccessLog(l *v1alpha1.AccessLog) error {
	if l == nil {
		return nil
	}
	if err := (envoy.AccessLog{Format: value(l.Format), Fields: l.Fields}).Check(); err != nil {
		return fmt.Errorf("spec.accessLog: %w", err)
	}
	if at, err := url.Parse("//" + value(l.Collector)); err == nil {
		if kind := address.ReservedHost(at.Hostname()); kind != "" {
			return fmt.Errorf("spec.accessLog.collector %s is a %s address, and proxies send nothing there: name "+
				"the collector's Service or another host", *l.Collector, kind)
		}
	}
	return nil
}

func accessLog(l *v1alpha1.AccessLog) *record.AccessLog {
	if l == nil {
		return nil
	}
	return &record.AccessLog{Type: l.Type, Format: value(l.Format), Fields: l.Fields}
}

// edge returns the client-facing part of validated parameters, or nil if all settings have their defaults.
func edge(s v1alpha1.EnvoyFleetSpec) *record.Edge {
	path := value(s.Path)
	out := record.Edge{
		EscapedSlashes: value(path.EscapedSlashesAction),
		KeepSlashes:    path.DisableMergeSlashes,
		Underscores:    value(value(s.Headers).WithUnderscoresAction),
		OnlyAddress:    value(value(s.ClientIPDetection).Trust) == v1alpha1.TrustAddress,
		SetForwarded:   value(s.Headers).SetForwarded,
		KeepRequestID:  value(s.Headers).KeepRequestID,
		AnswerExpect:   value(s.Headers).AnswerExpect,
	}
	if x := value(s.ClientIPDetection).XForwardedFor; x != nil {
		out.TrustedHops = uint32(value(x.NumTrustedHops))
		out.TrustedRanges, _ = x.Prefixes() // cannot fail after Validate
	}
	if h := value(s.ClientIPDetection).Header; h != nil {
		out.AddressHeader = strings.ToLower(h.Name)
		out.TrustedRanges, _ = (&v1alpha1.XForwardedFor{TrustedCIDRs: h.TrustedCIDRs}).Prefixes()
	}
	if s.ProxyProtocol != nil {
		out.ProxyProtocol = "Required"
		if s.ProxyProtocol.Optional {
			out.ProxyProtocol = "Optional"
		}
	}
	if out = withListenerFields(out, s); reflect.ValueOf(out).IsZero() {
		return nil
	}
	return &out
}
