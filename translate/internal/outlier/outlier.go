// SPDX-License-Identifier: Apache-2.0

// Package outlier makes Envoy avoid the pods of a lost node until Kubernetes removes them.
//
// Envoy counts timeouts and ended WebSockets as failed connections, so a client could eject a busy pod if consecutive
// failures sufficed. But each request that gets a connection counts as a success. So a pod is ejected only if nothing
// has succeeded for a whole interval. That can also happen to a pod that works and gets no requests, which is harmless
// as long as no client depends on that very pod.
package outlier

import (
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// FailedHeader marks the responses that an east-west Gateway gives in place of a pod. It must not leave the Gateway that
// reads it: a pod that passed it on would seem not to have received its own request.
const FailedHeader = "x-fleetgate-failed"

// interval is that of a timer which each cluster has, also without requests.
const interval = 5 * time.Second

// SetDefault makes a cluster eject silent endpoints for 30 s. While more than half are ejected, Envoy uses them all.
// Persistent sessions stay with their endpoints.
func SetDefault(c *clusterv3.Cluster) {
	off, all := wrapperspb.UInt32(0), wrapperspb.UInt32(100)
	c.OutlierDetection = &clusterv3.OutlierDetection{
		SplitExternalLocalOriginErrors:        true,
		Interval:                              durationpb.New(interval),
		MaxEjectionTime:                       durationpb.New(30 * time.Second),
		MaxEjectionPercent:                    all,
		FailurePercentageThreshold:            all,
		FailurePercentageMinimumHosts:         wrapperspb.UInt32(1),
		FailurePercentageRequestVolume:        wrapperspb.UInt32(2),
		EnforcingFailurePercentageLocalOrigin: all,

		EnforcingConsecutive_5Xx:               off,
		EnforcingConsecutiveLocalOriginFailure: off,
		EnforcingSuccessRate:                   off,
		EnforcingLocalOriginSuccessRate:        off,
	}
	KeepSessions(c)
}

// KeepSessions makes persistent sessions stay with an ejected endpoint, which may be well. If it is not, the retry of
// their request goes elsewhere.
func KeepSessions(c *clusterv3.Cluster) {
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{OverrideHostStatus: &corev3.HealthStatusSet{
		Statuses: []corev3.HealthStatus{corev3.HealthStatus_UNKNOWN, corev3.HealthStatus_HEALTHY,
			corev3.HealthStatus_DEGRADED, corev3.HealthStatus_UNHEALTHY}}}
}

// YieldTo removes the default from a cluster if a patch judges the endpoints itself, or ties clients to them by a hash.
func YieldTo(c, patch *clusterv3.Cluster) {
	replaces := patch.OutlierDetection != nil || len(patch.HealthChecks) > 0 || patch.LbPolicy == clusterv3.Cluster_MAGLEV
	if replaces && c.GetOutlierDetection().GetFailurePercentageThreshold() != nil {
		c.OutlierDetection, c.CommonLbConfig = nil, nil
	}
}
