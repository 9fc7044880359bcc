// Package call declares typed calls between replicas, so that both sides agree on the name, the request and the
// response.
package call

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
)

// A Call names a call between replicas, with a JSON request of type Q and a JSON response of type A. Replicas of
// different releases call each other, so the name must never change, and the types may only gain optional fields.
type Call[Q, A any] string

// Empty is a request or response without a body. If the other replica sends a body anyway, the body is ignored.
type Empty struct{}

// Mux is the part of a *group.Group that receives calls.
type Mux interface {
	Handle(name string, h group.Handler)
	HandleAction(name string, h group.Handler)
}

// Caller is the part of a *group.Group that sends calls.
type Caller interface {
	Call(ctx context.Context, replica, name string, body []byte) ([]byte, error)
	CallLeader(ctx context.Context, name string, body []byte) ([]byte, error)
}

// Handle registers f as the handler of the call.
func (c Call[Q, A]) Handle(m Mux, f func(context.Context, Q) (A, error)) {
	m.Handle(string(c), c.Handler(f))
}

// HandleAction is like Handle, but the call also accepts dry runs. f must change nothing if group.IsDryRun is true.
func (c Call[Q, A]) HandleAction(m Mux, f func(context.Context, Q) (A, error)) {
	m.HandleAction(string(c), c.Handler(f))
}

// Handler returns a handler that decodes the request, passes it to the given function, and encodes that function's
// result.
func (c Call[Q, A]) Handler(f func(context.Context, Q) (A, error)) group.Handler {
	return func(ctx context.Context, from string, body []byte) ([]byte, error) {
		q, err := decode[Q](body)
		if err != nil {
			return nil, fmt.Errorf("decoding the call %s of replica %s: %w", c, from, err)
		}
		answer, err := f(ctx, q)
		if err != nil {
			return nil, err
		}
		return encode(answer)
	}
}

// Ask sends the call to a replica, which may be this one.
func (c Call[Q, A]) Ask(ctx context.Context, g Caller, replica string, q Q) (A, error) {
	return roundTrip[A](q, func(body []byte) ([]byte, error) { return g.Call(ctx, replica, string(c), body) })
}

// AskLeader sends the call to the leader.
func (c Call[Q, A]) AskLeader(ctx context.Context, g Caller, q Q) (A, error) {
	return roundTrip[A](q, func(body []byte) ([]byte, error) { return g.CallLeader(ctx, string(c), body) })
}

func roundTrip[A any](q any, send func([]byte) ([]byte, error)) (answer A, err error) {
	body, err := encode(q)
	if err == nil {
		body, err = send(body)
	}
	if err != nil {
		return answer, err
	}
	return decode[A](body)
}

func encode(v any) ([]byte, error) {
	if _, empty := v.(Empty); empty {
		return nil, nil
	}
	return json.Marshal(v)
}

// decode decodes a JSON body. If T is a pointer, an empty body decodes to nil. A later release can therefore change a
// call's type from Empty to a pointer, and still accept the empty bodies of older replicas.
func decode[T any](body []byte) (v T, err error) {
	_, empty := any(v).(Empty)
	if !empty && (len(body) > 0 || reflect.TypeFor[T]().Kind() != reflect.Pointer) {
		err = json.Unmarshal(body, &v)
	}
	return v, err
}

// ForwardToLeader returns a function for an admin endpoint that sends each request to the leader with this call.
func (c Call[Q, A]) ForwardToLeader(member admin.Membership) func(context.Context, Q) (A, error) {
	return admin.ForwardToLeader[Q, A](member, string(c))
}
