// SPDX-License-Identifier: Apache-2.0

// Package modelname lets a listener choose routes by the model that the JSON body of a request names.
//
// One slot holds the body, and the script in the next one copies the name into headers. Envoy then chooses the route
// again. Both slots precede all other filters, so every policy sees the final route. The script refuses a body in which
// two parsers could find different models. Envoy's filter json_to_metadata cannot do that: it takes the last of two
// keys, and lets a body pass that it cannot parse.
//
// The host fills the slots, and enables the filters of all its routes in the same RouteConfiguration, so a connection
// gets both or neither. A connection that predates the slots does the same work in the first two listener slots, which
// follow the global policies.
package modelname

import (
	_ "embed"
	"fmt"
	"slices"
	"strings"

	bodyv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/body_size_limit/v3"
	bufferv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/buffer/v3"
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/internal/lua"
	"github.com/fleetgate/fleetgate/translate/internal/refusal"
)

// Headers are set to the model's name. The Inference Extension uses the first, and llm-d's chart matches on the second.
var Headers = []string{"x-gateway-model-name", "x-gateway-base-model-name"}

// RemovedHeaders are removed from clients' requests. The last two would make a picker replace the model after the
// policies have run.
var RemovedHeaders = append(slices.Clone(Headers), "x-gateway-model-name-rewrite", "x-llm-d-model-name-rewrite")

// Removes reports whether a client's header is removed. Its name must be in lower case.
func Removes(header string) bool {
	return slices.Contains(RemovedHeaders, strings.ReplaceAll(header, "_", "-"))
}

// ListenerSlots is the number of listener slots that Fill takes.
const ListenerSlots = 2

//go:embed modelname.lua
var source string

var script = lua.Filter(strings.NewReplacer("$REMOVED", `["`+strings.Join(RemovedHeaders, `"]=1,["`)+`"]=1`,
	"$HEADERS", `"`+strings.Join(Headers, `","`)+`"`, "$DONE", envoy.ModelRead.Filter,
	"$MARKER", refusal.MarkerNamespace).Replace(source))

// Fill adds to a host's filters the ones that read the model from bodies of up to maxBody bytes.
func Fill(f envoy.Filters, maxBody uint32) {
	idle := envoy.IfNoModelAhead
	idle.Filters = []proto.Message{&mutationv3.HeaderMutation{}} // Envoy logs an error for a case without filters.
	hold := marshal(envoy.InSlotByCase(idle, envoy.Case{Filters: []proto.Message{
		&bodyv3.BodySizeLimit{MaxRequestBytes: wrapperspb.UInt64(uint64(maxBody))}, // It checks the declared length.
		&bufferv3.Buffer{MaxRequestBytes: wrapperspb.UInt32(maxBody)}}}))
	read := marshal(envoy.InSlotEither(envoy.ModelRead, idle.Filters, []proto.Message{script}))
	f[envoy.ModelBodySlot], f[envoy.ModelNameSlot] = hold, read
	f[envoy.ListenerSlot(0)], f[envoy.ListenerSlot(1)] = hold, read
}

func marshal(config *anypb.Any, err error) (b []byte) {
	if err == nil {
		b, err = envoy.Marshal(config)
	}
	if err != nil {
		panic(fmt.Sprint("modelname: a constant filter is invalid: ", err))
	}
	return b
}
