// SPDX-License-Identifier: Apache-2.0

// Command processor is an example of an external processor: it hides email addresses in responses.
package main

import (
	"flag"
	"log"
	"net"
	"regexp"

	extprocv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	"google.golang.org/grpc"
)

var email = regexp.MustCompile(`[\w.+-]+@[\w.-]+`)

type redactor struct{}

// Process handles one response. With `response: BufferedBody`, Envoy sends its headers, and then its whole body.
func (redactor) Process(call extprocv3.ExternalProcessor_ProcessServer) error {
	for {
		in, err := call.Recv()
		if err != nil {
			return err
		}
		out := &extprocv3.ProcessingResponse{Response: &extprocv3.ProcessingResponse_ResponseHeaders{}}
		if body := in.GetResponseBody(); body != nil {
			redacted := &extprocv3.BodyMutation_Body{Body: email.ReplaceAll(body.Body, []byte("[hidden]"))}
			out.Response = &extprocv3.ProcessingResponse_ResponseBody{ResponseBody: &extprocv3.BodyResponse{
				Response: &extprocv3.CommonResponse{BodyMutation: &extprocv3.BodyMutation{Mutation: redacted}}}}
		}
		if err := call.Send(out); err != nil {
			return err
		}
	}
}

func main() {
	address := flag.String("listen", ":9000", "the address to serve gRPC on")
	flag.Parse()
	listener, err := net.Listen("tcp", *address)
	if err != nil {
		log.Fatal(err)
	}
	server := grpc.NewServer()
	extprocv3.RegisterExternalProcessorServer(server, redactor{})
	log.Println("listening on", listener.Addr())
	log.Fatal(server.Serve(listener))
}
