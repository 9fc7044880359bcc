// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	_ "embed"
	"slices"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	leastrequestv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/least_request/v3"
	overridev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/load_balancing_policies/override_host/v3"
	metadatav3 "github.com/envoyproxy/go-control-plane/envoy/type/metadata/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/backendref"
	"github.com/fleetgate/fleetgate/translate/internal/lua"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// The endpoint picker of an InferencePool is an external processor that names the pod for each request. Both bodies
// stream through it, and Envoy keeps no copy of them.

// These names belong to the protocol of endpoint pickers.
const (
	pickerNamespace = "envoy.lb"
	pickedEndpoint  = "x-gateway-destination-endpoint"
	servedEndpoint  = "x-gateway-destination-endpoint-served"
)

// PoolBuffer is the size of the largest request body that can still go to another pod or cluster of a pool.
const PoolBuffer = 8 << 20

// pickerHeaders matches the only headers that a picker may change: those of its protocol, those that name further
// endpoints for a model server, and those of traces and of its own refusals. The policies have judged the others.
const pickerHeaders = `x-gateway-(destination|inference|model)-.*|x-llm-d-.*|x-.*-(served-endpoint|hosts?-ports?)|` +
	`x-data-parallel-rank|x-session-token|traceparent|tracestate|retry-after|content-type`

// EndpointHeaders name endpoints. Model servers connect to some of them, so they must never come from a client.
var EndpointHeaders = []string{pickedEndpoint, servedEndpoint, "x-data-parallel-host-port",
	"x-llm-d-prefiller-host-port", "x-llm-d-encoder-hosts-ports", "x-llm-d-kv-cache-source-host-port",
	"x-prefiller-host-port", "x-encoder-hosts-ports", "x-kv-cache-source-host-port"}

// Picker is the endpoint picker of an InferencePool.
type Picker struct {
	Cluster, Authority string
	FailOpen           bool
}

// InSlot returns the configuration of PickerSlot. remove and add are the route's changes of request headers. Envoy
// applies these after all filters, so the slot anticipates those that can be applied twice: a route can then decide
// what the picker sees.
func (p Picker) InSlot(remove []string, add []*corev3.HeaderValueOption) (*anypb.Any, error) {
	changes := removalMutations(slices.Concat(EndpointHeaders, remove))
	for _, h := range add {
		if h.AppendAction == corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD {
			changes.RequestMutations = append(changes.RequestMutations, appendChange(h))
		}
	}
	prepare := &headermutationv3.HeaderMutation{Mutations: changes}
	return inSlotByUpgrade([]proto.Message{prepare}, []proto.Message{prepare, saveMethod("picker"), p.filter()})
}

func (p Picker) filter() *extprocv3.ExternalProcessor {
	const send, stream = extprocv3.ProcessingMode_SEND, extprocv3.ProcessingMode_FULL_DUPLEX_STREAMED
	out := processorFilter(p.Cluster, p.Authority, &extprocv3.ProcessingMode{
		RequestHeaderMode: send, RequestBodyMode: stream, RequestTrailerMode: send,
		ResponseHeaderMode: send, ResponseBodyMode: stream, ResponseTrailerMode: send})
	namespaces := &extprocv3.MetadataOptions_MetadataNamespaces{Untyped: []string{pickerNamespace}}
	out.MetadataOptions = &extprocv3.MetadataOptions{ForwardingNamespaces: namespaces, ReceivingNamespaces: namespaces}
	out.FailureModeAllow, out.MutationRules = p.FailOpen, mutationRules()
	out.MutationRules.DisallowAll, out.MutationRules.AllowExpression = wrapperspb.Bool(true), regex(pickerHeaders)
	return out
}

// PickerOf returns the cluster of the picker that a configuration of PickerSlot calls, and whether it fails open. It
// returns nil if the slot calls no picker.
func PickerOf(slot *anypb.Any) *Picker {
	filter := processorIn(slot)
	if filter == nil {
		return nil
	}
	return &Picker{Cluster: ProcessorOf(slot), FailOpen: filter.FailureModeAllow}
}

func isPicker(cluster string) bool {
	_, _, text, _ := backendref.SplitClusterName(cluster)
	name, _ := backendref.Parse(text)
	return name.Role == backendref.RolePicker
}

// pickerFront returns a front that also uses the picker's resource.OverTLS cluster, if that exists. Health checks
// decide between the two clusters. In panic mode, Envoy would send calls to a cluster without a healthy pod.
func pickerFront(name, cluster string) *clusterv3.Cluster {
	c := aggregateCluster(name, cluster, resource.OverTLS+cluster)
	c.CommonLbConfig = &clusterv3.Cluster_CommonLbConfig{HealthyPanicThreshold: &typev3.Percent{}}
	return c
}

//go:embed picker.lua
var pickerSource string

// callNamespace is the metadata namespace in which picker.lua keeps the state of a call.
const callNamespace = "fleetgate.picker"

var pickerScript = mustAny(lua.Filter(strings.ReplaceAll(pickerSource, "$NAMESPACE", callNamespace)))

// pickerFilters returns the filters of a picker's front. Responses pass them from last to first: picker.lua checks the
// end of a call, endStatus turns it into an error, and the first filter restores the status that the script has
// allowed.
func pickerFilters(endStatus *hcmv3.HttpFilter) []*hcmv3.HttpFilter {
	status := setHeader("grpc-status", "%DYNAMIC_METADATA("+callNamespace+":status)%")
	status.AppendAction = corev3.HeaderValueOption_OVERWRITE_IF_EXISTS
	restore := mustAny(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		ResponseTrailersMutations: []*mutationv3.HeaderMutation{appendChange(status)}}})
	return []*hcmv3.HttpFilter{
		{Name: "fleetgate.allowed_end", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: restore}}, endStatus,
		{Name: "fleetgate.picker", ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: pickerScript}}}
}

// FollowPicker makes the cluster of a pool use the endpoints that the picker names. It ignores an address that is not
// among its endpoints. If none remains, it prefers the endpoints with few requests.
func FollowPicker(c *clusterv3.Cluster) {
	key := func(name string) *metadatav3.MetadataKey {
		return &metadatav3.MetadataKey{Key: pickerNamespace, Path: []*metadatav3.MetadataKey_PathSegment{{
			Segment: &metadatav3.MetadataKey_PathSegment_Key{Key: name}}}}
	}
	c.ConnectTimeout = durationpb.New(upstream.OnePacketLost)
	c.LoadBalancingPolicy = balancingPolicy("override_host", &overridev3.OverrideHost{
		OverrideHostSources: []*overridev3.OverrideHost_OverrideHostSource{{Metadata: key(pickedEndpoint)}},
		SelectedHostKey:     key(servedEndpoint),
		FallbackPolicy:      balancingPolicy("least_request", &leastrequestv3.LeastRequest{}),
	})
}

func balancingPolicy(name string, config proto.Message) *clusterv3.LoadBalancingPolicy {
	return &clusterv3.LoadBalancingPolicy{Policies: []*clusterv3.LoadBalancingPolicy_Policy{{
		TypedExtensionConfig: &corev3.TypedExtensionConfig{Name: "envoy.load_balancing_policies." + name,
			TypedConfig: mustAny(config)}}}}
}
