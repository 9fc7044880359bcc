package feature

import (
	"fmt"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// Mirror returns a filter that copies perMillion of every million requests to a cluster. If buffered is set, a copy may
// lag behind its request by up to envoy.MirrorBuffer bytes.
func Mirror(cluster string, perMillion uint32, buffered bool) Filter {
	return Filter{Name: "RequestMirror", Edit: func(r *routev3.Route, _ Place) {
		if buffered {
			envoy.RaiseBodyBuffer(r, envoy.MirrorBuffer)
		}
		if a := r.GetRoute(); a != nil {
			a.RequestMirrorPolicies = append(a.RequestMirrorPolicies, envoy.Mirror(cluster, perMillion))
		}
	}}
}

// MirrorShare returns the share of requests that a mirror receives, in millionths. The default is all requests.
func MirrorShare(m *gatewayv1.HTTPRequestMirrorFilter) (uint32, error) {
	numerator, denominator := int64(1), int64(1)
	switch {
	case m.Percent != nil:
		numerator, denominator = int64(*m.Percent), 100
	case m.Fraction != nil:
		numerator, denominator = int64(m.Fraction.Numerator), 100
		if m.Fraction.Denominator != nil {
			denominator = int64(*m.Fraction.Denominator)
		}
	}
	if numerator < 0 || denominator <= 0 || numerator > denominator {
		return 0, fmt.Errorf("fraction %d/%d is not valid: use one between 0 and 1", numerator, denominator)
	}
	return uint32(numerator * 1_000_000 / denominator), nil
}
