package feature

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// trafficFields are the fields of a TrafficPolicy that concern requests and responses. Each function returns nil
// unless its field is set.
var trafficFields = []struct {
	name string
	read func(*v1alpha1.TrafficPolicySpec, Objects) (*Effect, error)
}{
	{"maxRequestBody", limitBody},
	{"compression", compress},
	{"errorPages", replaceErrors},
	{"grpcWeb", translateGRPCWeb},
	{"streamIdleTimeout", limitSilence},
	{"upgrades", allowUpgrades},
}

// Effect is what one field of a TrafficPolicy does.
type Effect struct {
	Field, Value string // human-readable
	Filter       string // the HTTP filter that Config is for, "" = none
	Config       *anypb.Any
	Action       *routev3.RouteAction // fields for routes that forward, nil = none
	Off          bool                 // the field only undoes what a less specific policy says
	Bulky        bool                 // Config holds users' content, of which a route has room for only so much
}

// valueOff is the text of an effect that is Off. Below format.SettingStates, it is a part of the format.
const valueOff = "off"

func switchedOff(slot string) (*Effect, error) {
	config, err := envoy.InSlot()
	return &Effect{Value: valueOff, Off: true, Filter: slot, Config: config}, err
}

// Traffic returns the effects of a TrafficPolicy. A field with a problem has none, and does not affect the others.
func Traffic(spec *v1alpha1.TrafficPolicySpec, objects Objects) (out []Effect, problems []record.Problem) {
	for _, f := range trafficFields {
		switch e, err := f.read(spec, objects); {
		case err != nil:
			problems = append(problems, problemOf(f.name, err))
		case e != nil:
			e.Field = f.name
			out = append(out, *e)
		}
	}
	return out, problems
}
