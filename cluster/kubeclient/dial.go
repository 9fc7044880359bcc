// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"net/http"
	"net/http/httptrace"
	"sync"
	"time"
)

// maxDialWait is how long a request that waits for its connection holds up the next one. So a server that does not
// answer, or speaks only HTTP/1, gets ten dials a second at least, and one that is slow to start gets no more. It is a
// variable so that tests can change it.
var maxDialWait = 100 * time.Millisecond

// serialDialer lets only one request at a time obtain a connection, so that later requests reuse the same HTTP/2
// connection. net/http dials for every request that finds no connection. When a connection breaks, all its watches
// would start a TLS handshake at once, which delays Raft's heartbeats on a busy machine.
type serialDialer struct {
	next     http.RoundTripper
	maxWait  time.Duration
	dialSlot chan struct{} // full while a request is waiting for its connection
}

func dialOnce(next http.RoundTripper) http.RoundTripper {
	return serialDialer{next, maxDialWait, make(chan struct{}, 1)}
}

// RoundTrip implements http.RoundTripper.
func (d serialDialer) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case d.dialSlot <- struct{}{}:
		release := sync.OnceFunc(func() { <-d.dialSlot })
		defer release()
		defer time.AfterFunc(d.maxWait, release).Stop()
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { release() }}
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
	case <-r.Context().Done():
	}
	return d.next.RoundTrip(r)
}

// WrappedRoundTripper lets client-go find the transport, to close its idle connections.
func (d serialDialer) WrappedRoundTripper() http.RoundTripper { return d.next }
