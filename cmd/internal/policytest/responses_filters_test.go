// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	procv3 "github.com/envoyproxy/go-control-plane/envoy/service/ext_proc/v3"
	typev3 "github.com/envoyproxy/go-control-plane/envoy/type/v3"
	rpcstatus "google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
)

// This file has the servers that Envoy's filters call for the tenant in the generator of responses.

// These are the roles of the servers, which give each its own random numbers. The role of a backend is 0.
const (
	roleAuth = iota + 1
	roleProcessor
	rolePicker
)

func (p *part) changes(fields []field, raw bool) (out []*corev3.HeaderValueOption) {
	for _, f := range fields {
		h := &corev3.HeaderValue{Key: f.name, Value: f.value}
		if raw {
			h = &corev3.HeaderValue{Key: f.name, RawValue: []byte(f.value)}
		}
		out = append(out, &corev3.HeaderValueOption{Header: h, AppendAction: oneOf(p.dice,
			corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD, corev3.HeaderValueOption_APPEND_IF_EXISTS_OR_ADD)})
	}
	return out
}

// Check makes an estate the tenant's gRPC authorization server, and its firewall.
func (e *estate) Check(_ context.Context, in *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	request := in.GetAttributes().GetRequest().GetHttp()
	id := request.GetHeaders()["x-deal"] + valuesOf(&procv3.HttpHeaders{Headers: request.GetHeaderMap()})["x-deal"]
	p, out := e.partOf(id, roleAuth), &authv3.CheckResponse{}
	switch {
	case p != nil && p.manner == flooding && p.percent(15):
		out.Status = &rpcstatus.Status{Message: strings.Repeat("x", floodSize/2)}
		p.says("the authorization server answers with %d bytes", floodSize/2)
		return out, nil
	case p == nil || !p.rude:
		return out, nil
	case p.percent(75):
		out.HttpResponse = &authv3.CheckResponse_OkResponse{OkResponse: &authv3.OkHttpResponse{
			Headers:              p.changes(oneOf(p.dice, nil, p.pseudoFields(9)), false),
			ResponseHeadersToAdd: p.changes(p.pseudoFields(9), false)}}
	default:
		body := p.content()
		out.Status = &rpcstatus.Status{Code: int32(codes.PermissionDenied)}
		out.HttpResponse = &authv3.CheckResponse_DeniedResponse{DeniedResponse: &authv3.DeniedHttpResponse{
			Status: &typev3.HttpStatus{Code: typev3.StatusCode(p.status())}, Body: string(body),
			Headers: p.changes(p.pseudoFields(len(body)), false)}}
	}
	p.says("the authorization server answers %v", out)
	return out, nil
}

// ServeHTTP makes an estate the tenant's HTTP authorization server.
func (e *estate) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	p := e.partOf(req.Header.Get("x-deal"), roleAuth)
	if p != nil && p.manner == flooding && p.percent(15) {
		p.floods(func(b []byte) error { _, err := w.Write(b); return err }, "")
	} else if p != nil && p.rude {
		io.Copy(io.Discard, req.Body)
		if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
			defer conn.Close()
			p.answersHTTP1(conn, &http.Request{Body: http.NoBody})
		}
	}
}

// process returns a processor, or a picker, which returns bodies in pieces of its own.
func (e *estate) process(role uint64) processFunc {
	return func(call processCall) error {
		var p *part
		for {
			in, err := call.Recv()
			if err != nil {
				return err
			}
			if p == nil {
				p = e.partOf(valuesOf(in.GetRequestHeaders())["x-deal"], role)
			}
			if p == nil {
				return nil
			}
			p.dawdles()
			if over, err := p.processes(call, in, role == rolePicker); over || err != nil {
				return err
			}
		}
	}
}

// processes answers one message, and reports whether the call is to end.
func (p *part) processes(call processCall, in *procv3.ProcessingRequest, picks bool) (over bool, _ error) {
	send := func(out *procv3.ProcessingResponse) error {
		if p.rude {
			p.says("picker %t answers %v", picks, out)
		}
		return call.Send(out)
	}
	body := in.GetRequestBody()
	if body == nil {
		body = in.GetResponseBody()
	}
	answer := &procv3.CommonResponse{}
	if picks && body != nil {
		answer = piece(body.Body, body.EndOfStream).Response
	}
	requestEnds := in.GetRequestHeaders().GetEndOfStream() || in.GetRequestBody().GetEndOfStream()
	switch {
	case picks && p.skipsResponse && requestEnds:
		p.says("the picker ends its call after the request")
		p.pickerHasLeft.Store(true)
		defer p.dawdles() // The response may overtake the end.
		return true, send(answerTo(in, answer))
	case p.manner == flooding && !picks && body != nil: // It inflates each piece.
		answer.BodyMutation = &procv3.BodyMutation{Mutation: &procv3.BodyMutation_Body{Body: make([]byte, 4<<20)}}
		p.progress.Add(1)
	case p.manner == flooding && p.percent(map[bool]int{true: 25, false: 75}[in.GetRequestHeaders() != nil]):
		return true, p.floodsCall(call, in, picks)
	case !p.rude || p.percent(35):
	case p.percent(10):
		return true, oneOf(p.dice, nil, io.ErrUnexpectedEOF)
	case p.percent(20):
		text := p.content()
		return true, send(&procv3.ProcessingResponse{Response: &procv3.ProcessingResponse_ImmediateResponse{
			ImmediateResponse: &procv3.ImmediateResponse{Status: &typev3.HttpStatus{Code: typev3.StatusCode(p.status())},
				Body: text, Headers: &procv3.HeaderMutation{SetHeaders: p.changes(p.pseudoFields(len(text)), true)}}}})
	case p.percent(25):
		text := p.content()
		send(streamedHead(append(p.fields(len(text)), field{":status", fmt.Sprint(p.status())})))
		p.dawdles()
		return false, send(streamedBody(text, p.percent(90)))
	default:
		text := p.content()
		answer.Status = oneOf(p.dice, procv3.CommonResponse_CONTINUE, procv3.CommonResponse_CONTINUE_AND_REPLACE)
		answer.HeaderMutation = &procv3.HeaderMutation{SetHeaders: p.changes(p.pseudoFields(len(text)), true),
			RemoveHeaders: strings.Fields(oneOf(p.dice, "", "", "content-length", ":method upgrade x-forwarded-for"))}
		answer.BodyMutation = oneOf(p.dice, answer.BodyMutation, piece(text, p.percent(50)).Response.BodyMutation,
			&procv3.BodyMutation{Mutation: &procv3.BodyMutation_Body{Body: text}})
		if picks && p.percent(50) { // It adds a piece that nobody has asked for.
			send(answerTo(in, answer))
			p.dawdles()
			return false, send(pieceAfter(in, text, true))
		}
	}
	return false, send(answerTo(in, answer))
}

func (p *part) floodsCall(call processCall, in *procv3.ProcessingRequest, picks bool) error {
	next := func(b []byte) error { return call.Send(pieceAfter(in, b, false)) }
	if !picks {
		call.Send(streamedHead([]field{{":status", "200"}}))
		next = func(b []byte) error { return call.Send(streamedBody(b, false)) }
	} else if in.GetRequestHeaders() != nil || in.GetResponseHeaders() != nil {
		call.Send(answerTo(in, &procv3.CommonResponse{}))
	}
	p.floods(next, "")
	<-p.over
	return nil
}

func answerTo(in *procv3.ProcessingRequest, answer *procv3.CommonResponse) *procv3.ProcessingResponse {
	out := &procv3.ProcessingResponse{}
	headers, body := &procv3.HeadersResponse{Response: answer}, &procv3.BodyResponse{Response: answer}
	switch in.Request.(type) {
	case *procv3.ProcessingRequest_RequestHeaders:
		out.Response = &procv3.ProcessingResponse_RequestHeaders{RequestHeaders: headers}
	case *procv3.ProcessingRequest_ResponseHeaders:
		out.Response = &procv3.ProcessingResponse_ResponseHeaders{ResponseHeaders: headers}
	case *procv3.ProcessingRequest_RequestBody:
		out.Response = &procv3.ProcessingResponse_RequestBody{RequestBody: body}
	case *procv3.ProcessingRequest_ResponseBody:
		out.Response = &procv3.ProcessingResponse_ResponseBody{ResponseBody: body}
	default:
		out.Response = &procv3.ProcessingResponse_ResponseTrailers{ResponseTrailers: &procv3.TrailersResponse{}}
	}
	return out
}

// pieceAfter returns a piece of a body in the direction of a message.
func pieceAfter(in *procv3.ProcessingRequest, b []byte, last bool) *procv3.ProcessingResponse {
	if in.GetRequestHeaders() != nil || in.GetRequestBody() != nil {
		return &procv3.ProcessingResponse{Response: &procv3.ProcessingResponse_RequestBody{RequestBody: piece(b, last)}}
	}
	return &procv3.ProcessingResponse{Response: &procv3.ProcessingResponse_ResponseBody{ResponseBody: piece(b, last)}}
}

func streamed(r *procv3.StreamedImmediateResponse) *procv3.ProcessingResponse {
	return &procv3.ProcessingResponse{
		Response: &procv3.ProcessingResponse_StreamedImmediateResponse{StreamedImmediateResponse: r}}
}

func streamedHead(fields []field) *procv3.ProcessingResponse {
	headers := &corev3.HeaderMap{}
	for _, f := range fields {
		headers.Headers = append(headers.Headers, &corev3.HeaderValue{Key: f.name, RawValue: []byte(f.value)})
	}
	return streamed(&procv3.StreamedImmediateResponse{Response: &procv3.StreamedImmediateResponse_HeadersResponse{
		HeadersResponse: &procv3.HttpHeaders{Headers: headers}}})
}

func streamedBody(b []byte, last bool) *procv3.ProcessingResponse {
	return streamed(&procv3.StreamedImmediateResponse{Response: &procv3.StreamedImmediateResponse_BodyResponse{
		BodyResponse: &procv3.StreamedBodyResponse{Body: b, EndOfStream: last}}})
}
