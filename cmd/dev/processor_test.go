// SPDX-License-Identifier: Apache-2.0

package dev

import (
	"fmt"
	"testing"

	modev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_proc/v3"
	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

func TestASimulatedPodAnswersEachPieceOfABody(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	server, port, err := startEcho(echo{}, 0)
	must(err)
	defer server.Close()
	conn, err := grpc.NewClient(fmt.Sprint("127.0.0.1:", port), grpc.WithTransportCredentials(insecure.NewCredentials()))
	must(err)
	defer conn.Close()
	for mode, returned := range map[modev3.ProcessingMode_BodySendMode]string{
		modev3.ProcessingMode_STREAMED: "", modev3.ProcessingMode_FULL_DUPLEX_STREAMED: "piece",
	} {
		call, err := extprocv3.NewExternalProcessorClient(conn).Process(t.Context())
		must(err)
		for _, config := range []*extprocv3.ProtocolConfiguration{{RequestBodyMode: mode}, nil} {
			must(call.Send(&extprocv3.ProcessingRequest{ProtocolConfig: config,
				Request: &extprocv3.ProcessingRequest_RequestBody{RequestBody: &extprocv3.HttpBody{Body: []byte("piece")}}}))
			answer, err := call.Recv()
			must(err)
			body := answer.GetRequestBody()
			if body == nil || string(body.GetResponse().GetBodyMutation().GetStreamedResponse().GetBody()) != returned {
				t.Errorf("in the mode %v, the answer is %v", mode, answer)
			}
		}
	}
}
