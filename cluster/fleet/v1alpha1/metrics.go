// SPDX-License-Identifier: Apache-2.0

package v1alpha1

const defaultRouteLimit, maxRouteLimit = int32(1000), 100_000

// RouteMetrics configures the metrics of routes.
type RouteMetrics struct {
	// disabled turns route metrics off for one Gateway, even if the EnvoyFleet of its GatewayClass turns them on.
	Disabled bool `json:"disabled,omitempty"`
	// limit is the number of route matches for which one Envoy keeps metrics. A match stops counting after one to two
	// hours without a request. The default is 1000.
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100000
	Limit *int32 `json:"limit,omitempty"`
}

// Matches returns the number of matches for which an Envoy keeps metrics, 0 = none. m may be nil.
func (m *RouteMetrics) Matches() int32 {
	if m == nil || m.Disabled {
		return 0
	}
	return value(m.Limit, defaultRouteLimit)
}

func (m *RouteMetrics) validate() error {
	return upTo("spec.routeMetrics.limit", value(m, RouteMetrics{}).Limit, maxRouteLimit)
}
