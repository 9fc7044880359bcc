package feature

import (
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/types/known/anypb"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/responseheaders"
	"github.com/fleetgate/fleetgate/translate/internal/ruledefaults"
	"github.com/fleetgate/fleetgate/translate/record"
)

// trafficFieldCompilers lists the TrafficPolicy fields that apply to requests and responses. Each function returns nil
// if its field is unset.
var trafficFieldCompilers = []struct {
	name    string
	compile func(*v1alpha1.TrafficPolicySpec, ObjectResolver) (*Effect, error)
}{
	{"maxRequestBody", compileMaxRequestBody},
	{"compression", compileCompression},
	{"errorPages", compileErrorPages},
	{"grpcWeb", compileGRPCWeb},
	{"streamIdleTimeout", compileStreamIdleTimeout},
	{"upgrades", compileUpgrades},
	{responseheaders.Field, compileResponseHeaders},
	{ruledefaults.FieldTimeouts, compileTimeouts},
	{ruledefaults.FieldRetry, compileRetry},
}

// Effect is the compiled form of one TrafficPolicy field.
type Effect struct {
	Field, Value string // human-readable
	Filter       string // the HTTP filter that Config is for, if any
	Config       *anypb.Any
	Action       *routev3.RouteAction // fields to set on routes that forward to a backend, or nil
	Timeouts     *record.Timeouts     // of the field timeouts
	Off          bool                 // the field only cancels the setting of a less specific policy
	HasContent   bool                 // Config holds user content, which counts towards a route's size budget
}

// valueOff is the Value of an Effect whose Off field is true. Records below the format level format.SettingStates do
// not store Off, so their readers look for this exact text.
const valueOff = "off"

func offEffect(slot string) (*Effect, error) {
	config, err := envoy.InSlot()
	return &Effect{Value: valueOff, Off: true, Filter: slot, Config: config}, err
}

// CompileTraffic returns the effects of a TrafficPolicy. An invalid field has no effect, and the other fields still
// apply.
func CompileTraffic(spec *v1alpha1.TrafficPolicySpec, objects ObjectResolver) (out []Effect,
	problems []record.Problem) {
	for _, f := range trafficFieldCompilers {
		switch e, err := f.compile(spec, objects); {
		case err != nil:
			problems = append(problems, problemFromFieldError(f.name, err))
		case e != nil:
			e.Field = f.name
			out = append(out, *e)
		}
	}
	return out, problems
}
