// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"context"
	"net/http"
)

type fenceKey struct{}

// WithFence returns a context in which each request other than a GET is sent only after the given function returns nil.
// The function should check that this replica is still the one that may write. API servers know nothing about Raft
// terms, so without that check, a replica that was paused or partitioned could undo its successor's writes.
func WithFence(ctx context.Context, fence func(context.Context) error) context.Context {
	return context.WithValue(ctx, fenceKey{}, fence)
}

// fenced is the RoundTripper that enforces WithFence.
type fenced struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (f fenced) RoundTrip(r *http.Request) (*http.Response, error) {
	if fence, ok := r.Context().Value(fenceKey{}).(func(context.Context) error); ok && r.Method != http.MethodGet {
		if err := fence(r.Context()); err != nil {
			if r.Body != nil {
				_ = r.Body.Close()
			}
			return nil, err
		}
	}
	return f.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go find the underlying transport.
func (f fenced) WrappedRoundTripper() http.RoundTripper { return f.next }
