// SPDX-License-Identifier: Apache-2.0

package dev

import (
	"errors"
	"io"
	"sync"

	modev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/structpb"
)

// idleProcessor lets a simulated pod stand in for an endpoint picker or an external processor. It changes nothing, and
// leaves the choice of an endpoint to Envoy.
type idleProcessor struct{}

const processorPath = extprocv3.ExternalProcessor_Process_FullMethodName

var processorServer = sync.OnceValue(func() *grpc.Server {
	server := grpc.NewServer()
	extprocv3.RegisterExternalProcessorServer(server, idleProcessor{})
	return server
})

// noChoice selects the empty endpoint, because `fleetgate status` would report a picker that selects nothing at all.
var noChoice, _ = structpb.NewStruct(map[string]any{"envoy.lb": map[string]any{"x-gateway-destination-endpoint": ""}})

// Process answers every message, because ending the call early fails a streamed body.
func (idleProcessor) Process(call extprocv3.ExternalProcessor_ProcessServer) error {
	in, err := call.Recv()
	picks := in.GetProtocolConfig().GetRequestBodyMode() == modev3.ProcessingMode_FULL_DUPLEX_STREAMED
	for err == nil {
		err = call.Send(unchanged(in, picks))
		if err == nil {
			in, err = call.Recv()
		}
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

// unchanged returns the answer that lets a part of a request or a response pass.
func unchanged(in *extprocv3.ProcessingRequest, picks bool) *extprocv3.ProcessingResponse {
	out := &extprocv3.ProcessingResponse{}
	switch part := in.Request.(type) {
	case *extprocv3.ProcessingRequest_RequestHeaders:
		out.Response = &extprocv3.ProcessingResponse_RequestHeaders{}
		if picks {
			out.DynamicMetadata = noChoice
		}
	case *extprocv3.ProcessingRequest_RequestBody:
		out.Response = &extprocv3.ProcessingResponse_RequestBody{RequestBody: sameBody(part.RequestBody, picks)}
	case *extprocv3.ProcessingRequest_RequestTrailers:
		out.Response = &extprocv3.ProcessingResponse_RequestTrailers{}
	case *extprocv3.ProcessingRequest_ResponseHeaders:
		out.Response = &extprocv3.ProcessingResponse_ResponseHeaders{}
	case *extprocv3.ProcessingRequest_ResponseBody:
		out.Response = &extprocv3.ProcessingResponse_ResponseBody{ResponseBody: sameBody(part.ResponseBody, picks)}
	case *extprocv3.ProcessingRequest_ResponseTrailers:
		out.Response = &extprocv3.ProcessingResponse_ResponseTrailers{}
	}
	return out
}

// sameBody lets a piece of a body pass. A picker must return the piece, because Envoy keeps no copy of it.
func sameBody(in *extprocv3.HttpBody, picks bool) *extprocv3.BodyResponse {
	if !picks {
		return &extprocv3.BodyResponse{}
	}
	return &extprocv3.BodyResponse{Response: &extprocv3.CommonResponse{BodyMutation: &extprocv3.BodyMutation{
		Mutation: &extprocv3.BodyMutation_StreamedResponse{
			StreamedResponse: &extprocv3.StreamedBodyResponse{Body: in.Body, EndOfStream: in.EndOfStream}}}}}
}
