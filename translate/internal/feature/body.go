package feature

import (
	"errors"

	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// limitBody answers 413 to requests with a larger body.
func limitBody(spec *v1alpha1.TrafficPolicySpec, _ Objects) (_ *Effect, err error) {
	if spec.MaxRequestBody == nil {
		return nil, nil
	}
	out := &Effect{Value: spec.MaxRequestBody.String(), Filter: envoy.BodySlot}
	switch size := spec.MaxRequestBody.Value(); {
	case size < 0:
		return nil, errors.New("it is negative: write a size such as 10Mi")
	case size == 0:
		out.Config, err = envoy.InSlot()
	default:
		out.Config, err = envoy.InSlot(&bodyv3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(uint64(size))})
	}
	return out, err
}
