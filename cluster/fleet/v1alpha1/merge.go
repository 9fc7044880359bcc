package v1alpha1

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Merge combines the EnvoyFleet of a Gateway (over) with that of its GatewayClass (base). Each field of the spec comes
// from over if it is set there, else from base. The fields themselves are not merged, so a field of the Gateway's
// EnvoyFleet is used exactly as it is written there. Replicas, autoscaling and kind exclude each other and are treated
// as one choice: replicas in over remove autoscaling from base, and vice versa.
func Merge(base, over EnvoyFleetSpec) EnvoyFleetSpec {
	out := base
	if over.Replicas != nil || over.Autoscaling != nil {
		out.Replicas, out.Autoscaling = over.Replicas, over.Autoscaling
	}
	if over.Kind != nil {
		out.Kind = over.Kind
		if *over.Kind == KindDaemonSet {
			out.Replicas, out.Autoscaling = over.Replicas, over.Autoscaling
		}
	}
	take(&out.Image, over.Image)
	take(&out.ImagePullSecrets, over.ImagePullSecrets)
	take(&out.Resources, over.Resources)
	take(&out.Service, over.Service)
	take(&out.Pod, over.Pod)
	take(&out.Placement, over.Placement)
	take(&out.Concurrency, over.Concurrency)
	take(&out.AccessLog, over.AccessLog)
	take(&out.RouteMetrics, over.RouteMetrics)
	take(&out.ClientIPDetection, over.ClientIPDetection)
	take(&out.ProxyProtocol, over.ProxyProtocol)
	take(&out.Path, over.Path)
	take(&out.Headers, over.Headers)
	take(&out.HTTP3, over.HTTP3)
	take(&out.TLS, over.TLS)
	take(&out.ForwardClientCertificate, over.ForwardClientCertificate)
	take(&out.ClientTimeouts, over.ClientTimeouts)
	take(&out.TCPKeepalive, over.TCPKeepalive)
	take(&out.UnverifiedBackendTLS, over.UnverifiedBackendTLS)
	take(&out.ScopedRoutes, over.ScopedRoutes)
	take(&out.ConnectionLimit, over.ConnectionLimit)
	take(&out.MinReadySeconds, over.MinReadySeconds)
	take(&out.Drain, over.Drain)
	take(&out.Admin, over.Admin)
	take(&out.Allowed, over.Allowed)
	take(&out.AllowedHostnames, over.AllowedHostnames)
	if over.ProcessorNamespaces != nil {
		out.ProcessorNamespaces = over.ProcessorNamespaces
	}
	take(&out.ModelRouting, over.ModelRouting)
	take(&out.HoldFailingEdits, over.HoldFailingEdits)
	take(&out.Unreadable, over.Unreadable)
	return out
}

func take[T any](to **T, from *T) {
	if from != nil {
		*to = from
	}
}

// Validate returns all errors of a spec. The CRD's schema rejects the same errors. Validate also covers merged specs,
// and objects that were stored under an older schema. It leaves AllowedHostnames to the compiler, which enforces that
// field even beside invalid ones.
func (s EnvoyFleetSpec) Validate() error {
	if s.Unreadable != nil {
		return fmt.Errorf("spec cannot be read (%s): correct that field", *s.Unreadable)
	}
	var errs []error
	wrong := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	kind := value(s.Kind, KindDeployment)
	switch {
	case kind != KindDeployment && kind != KindDaemonSet:
		wrong("spec.kind %q: write Deployment or DaemonSet", kind)
	case kind == KindDaemonSet && (s.Replicas != nil || s.Autoscaling != nil):
		wrong("spec.kind DaemonSet has one Envoy on each node: remove replicas and autoscaling")
	case s.Replicas != nil && s.Autoscaling != nil:
		wrong("spec.replicas and spec.autoscaling are mutually exclusive: remove one")
	}
	if value(s.Replicas, 1) < 0 {
		wrong("spec.replicas %d: write 0 or more", *s.Replicas)
	}
	if c := value(s.Concurrency, 1); c < 1 || c > 1024 {
		wrong("spec.concurrency %d: write 1 to 1024", c)
	}
	if v := value(s.Admin, Off); v != On && v != Off {
		wrong("spec.admin %q: write On or Off", v)
	}
	if v := value(s.HoldFailingEdits, Off); v != On && v != Off {
		wrong("spec.holdFailingEdits %q: write On or Off", v)
	}
	if v := value(s.ScopedRoutes, Auto); v != On && v != Off && v != Auto {
		wrong("spec.scopedRoutes %q: write Auto, On or Off", v)
	}
	if n := value(s.ConnectionLimit, 1); n < 1 {
		wrong("spec.connectionLimit %d: write 1 or more", n)
	}
	errs = append(errs, s.Autoscaling.validate(), s.AccessLog.validate(), s.Drain.validate(), s.Service.validate(),
		s.Allowed.validate(), s.ClientIPDetection.validate(), s.Path.validate(),
		s.Headers.validate(), s.validatePlatform(), s.validateListeners(), s.RouteMetrics.validate(), s.validateTrust(),
		s.ModelRouting.validate(), s.Pod.validate(), s.validateExposure(),
		validateLabels("spec.service.labels", value(s.Service, Service{}).Labels),
		validateResources(value(s.Resources, corev1.ResourceRequirements{})))
	return errors.Join(errs...)
}

func validateResources(r corev1.ResourceRequirements) error {
	for _, list := range []corev1.ResourceList{r.Limits, r.Requests} {
		for _, name := range slices.Sorted(maps.Keys(list)) {
			if q := list[name]; q.Sign() < 0 || q.AsApproximateFloat64() > math.MaxInt64 {
				return fmt.Errorf("spec.resources: the quantity of %s is negative or too large: write 0 to 8Ei", name)
			}
		}
	}
	return nil
}

func (a *Autoscaling) validate() error {
	if a == nil {
		return nil
	}
	least := value(a.MinReplicas, 1)
	if least < 1 || a.MaxReplicas < least {
		return fmt.Errorf(
			"spec.autoscaling: minReplicas %d and maxReplicas %d: write 1 or more, and maxReplicas not below "+
				"minReplicas", least,
			a.MaxReplicas)
	}
	if p := value(a.TargetCPUUtilization, 70); p < 1 {
		return fmt.Errorf("spec.autoscaling.targetCPUUtilization %d: write a percentage above 0", p)
	}
	return nil
}

func (s *Service) validate() error {
	if s == nil || s.Type == nil {
		return nil
	}
	switch *s.Type {
	case "LoadBalancer", "NodePort", "ClusterIP":
		return nil
	}
	return fmt.Errorf("spec.service.type %q: write LoadBalancer, NodePort or ClusterIP", *s.Type)
}

func (l *AccessLog) validate() error {
	if l == nil {
		return nil
	}
	switch l.Type {
	case AccessLogOff, AccessLogText, AccessLogJSON:
		if l.Collector != nil {
			return fmt.Errorf("spec.accessLog.collector is for type OTLP: remove it, or write type: OTLP")
		}
	case AccessLogOTLP:
		host, port, err := net.SplitHostPort(value(l.Collector, ""))
		if n, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || n == 0 || host == "" {
			return fmt.Errorf("spec.accessLog.collector %q: write host:port of an OTLP/gRPC collector",
				value(l.Collector, ""))
		}
	default:
		return fmt.Errorf("spec.accessLog.type %q: write Text, JSON, OTLP or Off", l.Type)
	}
	if l.Format != nil && l.Type != AccessLogText {
		return fmt.Errorf("spec.accessLog.format is for type Text: write fields for type %s", l.Type)
	}
	if len(l.Fields) > 0 && (l.Type == AccessLogText || l.Type == AccessLogOff) {
		return fmt.Errorf("spec.accessLog.fields are for types JSON and OTLP: write format for type Text")
	}
	return nil
}

func (c *ClientIPDetection) validate() error {
	const field = "spec.clientIPDetection.xForwardedFor"
	if c == nil {
		return nil
	}
	if c.Header != nil && c.XForwardedFor != nil {
		return errors.New("spec.clientIPDetection has both xForwardedFor and header: remove one")
	}
	if c.Header != nil {
		return c.Header.validate()
	}
	x := value(c.XForwardedFor, XForwardedFor{})
	if (x.NumTrustedHops == nil) == (len(x.TrustedCIDRs) == 0) {
		return fmt.Errorf("%s: set one of numTrustedHops and trustedCIDRs", field)
	}
	if n := value(x.NumTrustedHops, 1); n < 1 || n > 100 {
		return fmt.Errorf("%s.numTrustedHops %d: write 1 to 100, or remove clientIPDetection", field, n)
	}
	if _, err := x.Prefixes(); err != nil {
		return fmt.Errorf("%s.trustedCIDRs: %w", field, err)
	}
	return nil
}

func (p *Path) validate() error {
	if p == nil {
		return nil
	}
	switch a := value(p.EscapedSlashesAction, UnescapeAndRedirect); a {
	case UnescapeAndRedirect, UnescapeAndForward, KeepUnchanged, RejectRequest:
		return nil
	default:
		return fmt.Errorf("spec.path.escapedSlashesAction %q: write %s, %s, %s or %s", a,
			UnescapeAndRedirect, UnescapeAndForward, KeepUnchanged, RejectRequest)
	}
}

func (h *Headers) validate() error {
	if h == nil {
		return nil
	}
	switch a := value(h.WithUnderscoresAction, DropHeader); a {
	case DropHeader, RejectRequest, Allow:
		return nil
	default:
		return fmt.Errorf("spec.headers.withUnderscoresAction %q: write %s, %s or %s", a, DropHeader, RejectRequest,
			Allow)
	}
}

func (d *Drain) validate() error {
	if d == nil {
		return nil
	}
	for _, t := range []struct {
		name string
		of   *metav1.Duration
	}{{"delay", d.Delay}, {"timeout", d.Timeout}} {
		if t.of != nil && (t.of.Duration < 0 || t.of.Hours() > 24) {
			return fmt.Errorf("spec.drain.%s %s: write 0s to 24h", t.name, t.of.Duration)
		}
	}
	return nil
}

func value[T any](p *T, fallback T) T {
	if p == nil {
		return fallback
	}
	return *p
}
