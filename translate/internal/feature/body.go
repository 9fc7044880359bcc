package feature

import (
	"errors"

	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// compileMaxRequestBody compiles maxRequestBody into a filter that answers 413 to requests with a larger body. The
// filter skips HTTP upgrades, because Envoy would count all traffic on the upgraded connection as the body. A client
// cannot use this to bypass the limit: the backend receives only headers until it accepts the upgrade.
func compileMaxRequestBody(spec *v1alpha1.TrafficPolicySpec, objects ObjectResolver) (*Effect, error) {
	limit := spec.MaxRequestBody
	switch {
	case limit == nil:
		return nil, nil
	case limit.Sign() == 0:
		return offEffect(envoy.BodySlot)
	case limit.Sign() < 0:
		return nil, errors.New("it is negative: write a size such as 10Mi")
	case limit.AsApproximateFloat64() > 1<<50: // An exact comparison would be slow for a huge exponent.
		return nil, errors.New("it is above 1Pi: write 0 for no limit")
	case limit.CmpInt64(limit.Value()) != 0:
		return nil, errors.New("it is not a whole number of bytes: write a size such as 10Mi; m means thousandths")
	}
	config, err := envoy.InSlotByCase(idle(envoy.IfUpgrade(), objects), envoy.Case{Filters: []proto.Message{
		&bodyv3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(uint64(limit.Value()))}}})
	return &Effect{Value: new(limit.DeepCopy()).String(), Filter: envoy.BodySlot, Config: config}, err
}
