package feature

import (
	"cmp"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// maxHealthCheckTimeout limits the timeout of a backend's health check. While a new Envoy cluster runs its first health
// checks, Envoy acknowledges no cluster update. So one hanging endpoint delays the new backends of all tenants by this
// long. The limit must stay below xds.Config.GateTimeout (2 s): after that time, the xDS server sends routes without
// waiting for their clusters, and requests to those routes fail.
const maxHealthCheckTimeout = 1500 * time.Millisecond

func compileHealthCheck(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	in := spec.HealthCheck
	if in == nil {
		return nil
	}
	f.addDescription("", in.Type)
	// A new connection for each check tests that the endpoint accepts connections, and avoids its idle timeout.
	check := &corev3.HealthCheck{ReuseConnection: wrapperspb.Bool(false), IntervalJitterPercent: 10}
	switch in.Type {
	case "HTTP":
		check.HealthChecker = &corev3.HealthCheck_HttpHealthCheck_{HttpHealthCheck: httpHealthCheck(in, f)}
	case "GRPC":
		f.addDescription("service", cmp.Or(in.Service, "(all)"))
		check.HealthChecker = &corev3.HealthCheck_GrpcHealthCheck_{
			GrpcHealthCheck: &corev3.HealthCheck_GrpcHealthCheck{ServiceName: in.Service, Authority: in.Host}}
	case "TCP":
		check.HealthChecker = &corev3.HealthCheck_TcpHealthCheck_{TcpHealthCheck: &corev3.HealthCheck_TcpHealthCheck{}}
	case valueNone:
		return &clusterv3.Cluster{}
	default:
		f.fail("type %q is not supported: use HTTP, GRPC, TCP or None", in.Type)
	}
	if in.Host != "" {
		f.addDescription("host", in.Host)
	}
	check.Interval = durationpb.New(f.parseDuration("interval", in.Interval, 5*time.Second, time.Second, time.Hour))
	// Use the same interval for a cluster that has had no traffic yet. Envoy's default for such a cluster is one
	// minute, so the next check could come up to a minute after the first request.
	check.NoTrafficInterval = check.Interval
	check.Timeout = durationpb.New(f.parseDuration("timeout", in.Timeout, time.Second, 10*time.Millisecond,
		maxHealthCheckTimeout))
	check.UnhealthyThreshold = f.checkedNumber("unhealthyThreshold", in.UnhealthyThreshold, 2, 1, 100)
	check.HealthyThreshold = f.checkedNumber("healthyThreshold", in.HealthyThreshold, 1, 1, 100)
	return &clusterv3.Cluster{HealthChecks: []*corev3.HealthCheck{check}}
}

func httpHealthCheck(in *v1alpha1.HealthCheck, f *fieldParser) *corev3.HealthCheck_HttpHealthCheck {
	out := &corev3.HealthCheck_HttpHealthCheck{Path: cmp.Or(in.Path, "/"), Host: in.Host,
		// Make every status retriable. Otherwise one unexpected status would mark the endpoint unhealthy at once,
		// regardless of unhealthyThreshold.
		RetriableStatuses: []*typev3.Int64Range{{Start: 100, End: 600}}}
	f.addDescription("path", out.Path)
	if len(in.Statuses) == 0 {
		out.ExpectedStatuses = []*typev3.Int64Range{{Start: 200, End: 400}} // same as the kubelet's probes
		return out
	}
	f.addDescription("statuses", in.Statuses)
	for _, status := range in.Statuses {
		if status < 200 || status > 599 {
			f.fail("status %d is not valid: write 200 to 599", status)
		}
		out.ExpectedStatuses = append(out.ExpectedStatuses,
			&typev3.Int64Range{Start: int64(status), End: int64(status) + 1})
	}
	return out
}

func compileOutlierDetection(spec *v1alpha1.BackendSettings, f *fieldParser) *clusterv3.Cluster {
	in := spec.OutlierDetection
	if in == nil {
		return nil
	}
	if in.ConsecutiveErrors != nil && *in.ConsecutiveErrors == 0 {
		return &clusterv3.Cluster{}
	}
	failures := f.checkedNumber("consecutiveErrors", in.ConsecutiveErrors, 5, 1, 1000)
	ejection := f.parseDuration("ejectionTime", in.EjectionTime, 30*time.Second, time.Second, time.Hour)
	return &clusterv3.Cluster{OutlierDetection: &clusterv3.OutlierDetection{
		Consecutive_5Xx:      failures,
		BaseEjectionTime:     durationpb.New(ejection),
		MaxEjectionTime:      durationpb.New(10 * ejection),
		Interval:             durationpb.New(max(ejection/10, time.Second)), // Ejections end only at this interval.
		MaxEjectionPercent:   f.checkedNumber("maxEjectedPercent", in.MaxEjectedPercent, 50, 1, 100),
		AlwaysEjectOneHost:   wrapperspb.Bool(true),
		EnforcingSuccessRate: wrapperspb.UInt32(0),
		// Do not end an ejection because a health check succeeds: an endpoint may pass the check while its requests
		// fail.
		SuccessfulActiveHealthCheckUnejectHost: wrapperspb.Bool(false),
	}}
}
