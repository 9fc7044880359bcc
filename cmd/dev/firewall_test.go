// SPDX-License-Identifier: Apache-2.0

package dev

import (
	"encoding/base64"
	"fmt"
	"testing"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

func TestASimulatedPodIsARealFirewall(t *testing.T) {
	server, port, err := startEcho(echo{}, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()
	conn, err := grpc.NewClient(fmt.Sprint("127.0.0.1:", port), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(t.Context(), envoy.FirewallSettingsHeader,
		base64.RawURLEncoding.EncodeToString([]byte("{}")))
	for path, want := range map[string]codes.Code{"/": codes.OK, "/.git/info/refs": codes.PermissionDenied} {
		request := &authv3.AttributeContext_HttpRequest{Method: "GET", Host: "a.example", Protocol: "HTTP/1.1",
			HeaderMap: &corev3.HeaderMap{Headers: []*corev3.HeaderValue{{Key: ":path", RawValue: []byte(path)}}}}
		answer, err := authv3.NewAuthorizationClient(conn).Check(ctx, &authv3.CheckRequest{
			Attributes: &authv3.AttributeContext{Request: &authv3.AttributeContext_Request{Http: request}}})
		if err != nil || codes.Code(answer.Status.Code) != want {
			t.Errorf("%s: want %v, got %v (%v)", path, want, answer, err)
		}
	}
}
