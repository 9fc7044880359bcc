package feature

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// compileUpgrades allows HTTP upgrades to protocols other than WebSocket. Upgrade requests pass through the same
// filters as other requests.
func compileUpgrades(spec *v1alpha1.TrafficPolicySpec, _ ObjectResolver) (*Effect, error) {
	if spec.Upgrades == nil {
		return nil, nil
	}
	allowed := toStrings(*spec.Upgrades)
	for _, protocol := range allowed {
		if !slices.Contains(envoy.Upgrades, protocol) {
			return nil, fmt.Errorf("%q is not supported: use %s", protocol, strings.Join(envoy.Upgrades, ", "))
		}
	}
	action := &routev3.RouteAction{}
	// List every protocol, including the disabled ones, because a route with an empty list would inherit the allowed
	// upgrades instead of turning them off.
	for _, protocol := range envoy.Upgrades {
		action.UpgradeConfigs = append(action.UpgradeConfigs, &routev3.RouteAction_UpgradeConfig{
			UpgradeType: protocol, Enabled: wrapperspb.Bool(slices.Contains(allowed, protocol))})
	}
	return &Effect{Value: cmp.Or(strings.Join(allowed, ", "), valueOff), Off: len(allowed) == 0, Action: action}, nil
}
