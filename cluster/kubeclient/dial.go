// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// dialPatience is how long a request waits for another one to connect. It limits the delay if the server is silent, or
// speaks only HTTP/1. Tests change it.
var dialPatience = time.Second

// singleDial lets one request at a time look for a connection, so that the next finds the same HTTP/2 connection. Go
// dials for every request that finds none. When a connection breaks, all its watches would begin a TLS handshake, and
// on a busy machine that delays Raft's heartbeats.
type singleDial struct {
	next     http.RoundTripper
	patience time.Duration
	turn     chan struct{} // holds a value while a request has no connection yet
}

func dialOnce(next http.RoundTripper) http.RoundTripper {
	return singleDial{next, dialPatience, make(chan struct{}, 1)}
}

// RoundTrip implements http.RoundTripper.
func (d singleDial) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case d.turn <- struct{}{}:
		release := sync.OnceFunc(func() { <-d.turn })
		defer release()
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { release() }}
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
	case <-time.After(d.patience):
	case <-r.Context().Done():
	}
	return d.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go find the transport, to close its idle connections.
func (d singleDial) WrappedRoundTripper() http.RoundTripper { return d.next }
