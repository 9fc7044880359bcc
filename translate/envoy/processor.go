// SPDX-License-Identifier: Apache-2.0

package envoy

import (
	_ "embed"
	"errors"
	"strconv"
	"strings"
	"time"

	xdsmatcherv3 "github.com/cncf/xds/go/xds/type/matcher/v3"
	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	bufferv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/buffer/v3"
	compositev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/composite/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	headertometadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_to_metadata/v3"
	jsontometadatav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/json_to_metadata/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/internal/compiled"
	"github.com/fleetgate/fleetgate/translate/internal/lua"
	"github.com/fleetgate/fleetgate/translate/internal/upstream"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// processorBuffer is the size of the largest body that Envoy collects for an external processor.
const processorBuffer = 1 << 20

// largestAnswer bounds one message of a processor or a picker. It has room for the largest buffered body.
const largestAnswer = PoolBuffer + processorBuffer

// Processor is a server that may change requests and responses, by Envoy's protocol ext_proc.
type Processor struct {
	Cluster, Authority string
	Mode               *extprocv3.ProcessingMode
	Timeout            time.Duration // for each answer
}

// Edit returns the function that makes a route call the processor.
func (p Processor) Edit() (func(*routev3.Route), error) {
	// An upgraded connection cannot be buffered. Nor may it skip the processor: any client can ask for an upgrade, and
	// then gets the backend's error pages.
	streamed := proto.CloneOf(p.Mode)
	streamed.RequestBodyMode = min(p.Mode.RequestBodyMode, extprocv3.ProcessingMode_STREAMED)
	streamed.ResponseBodyMode = min(p.Mode.ResponseBodyMode, extprocv3.ProcessingMode_STREAMED)
	process, err := inSlotByUpgrade(append(p.filters(streamed), holdHeadlessBody), p.filters(p.Mode))
	return func(r *routev3.Route) {
		r.TypedPerFilterConfig[ProcessorSlot], r.TypedPerFilterConfig[MethodSlot] = process, RestoreMethod
		if p.Mode.RequestBodyMode == extprocv3.ProcessingMode_BUFFERED {
			r.TypedPerFilterConfig[PickerSlot] = restoreLength
		}
		RaiseBodyBuffer(r, processorBuffer)
	}, err
}

// holdHeadlessBody keeps a processor from seeing data that a backend sends before its response headers. Envoy treats a
// 1xx response with Upgrade as the end of HTTP, and passes the rest on as a body, which crashes ext_proc. This filter
// holds back a body until it has seen the headers, and then does nothing, since no response has its content type.
var holdHeadlessBody = &jsontometadatav3.JsonToMetadata{ResponseRules: &jsontometadatav3.JsonToMetadata_MatchRules{
	AllowContentTypes: []string{"none"},
	Rules: []*jsontometadatav3.JsonToMetadata_Rule{{OnPresent: &jsontometadatav3.JsonToMetadata_KeyValuePair{Key: "none"},
		Selectors: []*jsontometadatav3.JsonToMetadata_Selector{{
			Selector: &jsontometadatav3.JsonToMetadata_Selector_Key{Key: "none"}}}}}}}

// restoreLength gives a request the Content-Length of its new body, because some servers read no body without one. It
// must follow the processor's slot. A picker replaces it, and sends no length anyway.
var restoreLength, _ = inSlotByUpgrade([]proto.Message{&headermutationv3.HeaderMutation{}},
	[]proto.Message{&bufferv3.Buffer{MaxRequestBytes: wrapperspb.UInt32(PoolBuffer)}})

// filters returns the filters of the processor's slot. A processor may not set Content-Length, and Envoy refuses a new
// body that differs from the old length. So the header is removed before the processor runs, in either direction.
func (p Processor) filters(mode *extprocv3.ProcessingMode) (out []proto.Message) {
	filter := processorFilter(p.Cluster, p.Authority, mode)
	filter.MessageTimeout, filter.MutationRules = durationpb.New(p.Timeout), mutationRules("host")
	filter.MutationRules.DisallowSystem = wrapperspb.Bool(true)
	dropLength := removalMutations([]string{"content-length"})
	if mode.RequestBodyMode != extprocv3.ProcessingMode_NONE {
		out = append(out, &headermutationv3.HeaderMutation{Mutations: dropLength})
	}
	out = append(out, saveMethod("processor"), filter)
	if mode.ResponseBodyMode != extprocv3.ProcessingMode_NONE {
		out = append(out, &headermutationv3.HeaderMutation{
			Mutations: &headermutationv3.Mutations{ResponseMutations: dropLength.RequestMutations}})
	}
	return out
}

// saveMethod returns the filter that notes the method for RestoreMethod, before a server can change it. Envoy exempts
// the method from its mutation rules if a server answers with CONTINUE_AND_REPLACE.
func saveMethod(server string) *headertometadatav3.Config {
	return &headertometadatav3.Config{RequestRules: []*headertometadatav3.Config_Rule{{Header: ":method",
		OnHeaderPresent: &headertometadatav3.Config_KeyValuePair{MetadataNamespace: "fleetgate.method", Key: server}}}}
}

// RestoreMethod is the configuration of MethodSlot for a route with a processor or a picker.
var RestoreMethod, _ = InSlot(lua.Filter(`function envoy_on_request(request)
	local before = request:streamInfo():dynamicMetadata():get("fleetgate.method")
	if before then request:headers():replace(":method", before.processor or before.picker) end
end`))

// endStatusHeader makes a ProcessorFront replace the status with which a call ends. Envoy ignores an error once the
// server has done its work. Before that, it would take a successful end for permission to go on, and would lose or
// repeat the pieces of a streamed body that are under way. picker.lua makes the only exception.
const endStatusHeader = "fleetgate-end-status"

func isStreamed(mode extprocv3.ProcessingMode_BodySendMode) bool {
	return mode == extprocv3.ProcessingMode_STREAMED || mode == extprocv3.ProcessingMode_FULL_DUPLEX_STREAMED
}

// processorFilter returns the settings that processors and pickers share. Neither can choose another route.
func processorFilter(cluster, authority string, mode *extprocv3.ProcessingMode) *extprocv3.ExternalProcessor {
	otherPod := &corev3.RetryPolicy_RetryHostPredicate{Name: avoidFailedHosts[0].Name,
		ConfigType: &corev3.RetryPolicy_RetryHostPredicate_TypedConfig{TypedConfig: avoidFailedHosts[0].GetTypedConfig()}}
	var metadata []*corev3.HeaderValue
	if isStreamed(mode.RequestBodyMode) || isStreamed(mode.ResponseBodyMode) {
		metadata = []*corev3.HeaderValue{{Key: endStatusHeader, Value: "14"}} // It means UNAVAILABLE.
	}
	return &extprocv3.ExternalProcessor{
		GrpcService: &corev3.GrpcService{
			InitialMetadata: metadata,
			TargetSpecifier: &corev3.GrpcService_EnvoyGrpc_{EnvoyGrpc: &corev3.GrpcService_EnvoyGrpc{
				ClusterName: resource.FrontName(cluster), Authority: authority,
				MaxReceiveMessageLength: wrapperspb.UInt32(largestAnswer)}},
			RetryPolicy: &corev3.RetryPolicy{RetryOn: unsentFailures, NumRetries: wrapperspb.UInt32(2),
				RetryBackOff: connectBackoff, HostSelectionRetryMaxAttempts: hostAttempts,
				RetryHostPredicate: []*corev3.RetryPolicy_RetryHostPredicate{otherPod}},
		},
		ProcessingMode:   mode,
		RouteCacheAction: extprocv3.ExternalProcessor_RETAIN,
		StatusOnError:    &typev3.HttpStatus{Code: typev3.StatusCode_ServiceUnavailable},
	}
}

// inSlotByUpgrade is like InSlot, with other filters for the requests that upgrade their connection. Such a request
// never ends, so a filter must not wait for its body.
func inSlotByUpgrade(ofUpgrades, ofOthers []proto.Message) (*anypb.Any, error) {
	then, badThen := execute(ofUpgrades)
	otherwise, badOtherwise := execute(ofOthers)
	if err := errors.Join(badThen, badOtherwise); err != nil {
		return nil, err
	}
	upgrades := onUpgradeTo(&xdsmatcherv3.StringMatcher{MatchPattern: anyText}, then)
	return Any(&compositev3.CompositePerRoute{Matcher: &xdsmatcherv3.Matcher{MatcherType: upgrades, OnNoMatch: otherwise}})
}

var anyText = fullRegexMatcher(".+").MatchPattern

//go:embed held.lua
var heldSource string

// heldFilters are copies of heldSource. Together they pass at least 128 MiB to a receiver that is always slower than
// the sender.
var heldFilters = func() (out []*hcmv3.HttpFilter) {
	const turns = 4
	for turn := 1; turn <= turns; turn++ {
		script := strings.NewReplacer("$ASKER", resource.Asker, "$HEADER", resource.AskerCluster,
			"$PAUSE", resource.AskerPause, "$TURN", strconv.Itoa(turn), "$LAST", strconv.Itoa(turns)).Replace(heldSource)
		out = append(out, &hcmv3.HttpFilter{Name: "fleetgate.held",
			ConfigType: &hcmv3.HttpFilter_TypedConfig{TypedConfig: mustAny(lua.Filter(script))}})
	}
	return out
}()

// ProcessorFront returns the cluster that filters call in place of a processor's own: see resource.FrontName. The
// name may begin with resource.Bounded.
func ProcessorFront(cluster string) *clusterv3.Cluster {
	status := setHeader("grpc-status", "%REQ("+endStatusHeader+")%") // An empty value changes nothing.
	status.AppendAction = corev3.HeaderValueOption_OVERWRITE_IF_EXISTS
	replace := []*mutationv3.HeaderMutation{appendChange(status)}
	http := httpOptions(upstream.HTTP2, nil)
	// A front has no connections of its own. Its calls use the connections of the cluster behind it.
	http.CommonHttpProtocolOptions.MaxRequestsPerConnection = nil
	*http.GetExplicitHttpConfig().GetHttp2ProtocolOptions() = corev3.Http2ProtocolOptions{
		InitialStreamWindowSize: wrapperspb.UInt32(streamWindow)}
	http.HttpFilters = []*hcmv3.HttpFilter{{Name: "fleetgate.end_status", ConfigType: &hcmv3.HttpFilter_TypedConfig{
		TypedConfig: mustAny(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
			ResponseMutations: replace, ResponseTrailersMutations: replace}})}}}
	behind, bounded := strings.CutPrefix(cluster, resource.Bounded)
	c := aggregateCluster(resource.FrontName(cluster), behind)
	if bounded && isPicker(behind) {
		c, http.HttpFilters = pickerFront(c.Name, behind), pickerFilters(http.HttpFilters[0])
	}
	if bounded {
		http.HttpFilters = append(http.HttpFilters, heldFilters...)
	}
	http.HttpFilters = append(http.HttpFilters, upstreamCodec)
	c.TypedExtensionProtocolOptions = map[string]*anypb.Any{upstream.HTTPOptions: mustAny(http)}
	c.CircuitBreakers = unlimited() // The front counts the retries.
	return c
}

// ProcessorOf returns the cluster of the processor that a slot calls, or "" if it calls none.
func ProcessorOf(slot *anypb.Any) string {
	cluster, _ := resource.BehindFront(processorIn(slot).GetGrpcService().GetEnvoyGrpc().GetClusterName())
	return cluster
}

// ProcessesResponseBody reports whether a route sends response bodies to a processor, which removes their length.
func ProcessesResponseBody(r *routev3.Route) bool {
	mode := processorIn(r.TypedPerFilterConfig[ProcessorSlot]).GetProcessingMode()
	return mode.GetResponseBodyMode() != extprocv3.ProcessingMode_NONE
}

func processorIn(slot *anypb.Any) *extprocv3.ExternalProcessor {
	return compiled.First[extprocv3.ExternalProcessor](compiled.ReadSlot(slot))
}
