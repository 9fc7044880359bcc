// SPDX-License-Identifier: Apache-2.0

package kubeclient

import (
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
	"time"
)

// maxDialWait is how long a request that waits for its connection delays the next request. A server that does not
// answer therefore gets ten dials a second. It is a variable so that tests can change it.
var maxDialWait = 100 * time.Millisecond

// serialDialer lets only one request at a time obtain a connection, so that later requests reuse the same HTTP/2
// connection. net/http dials for every request that finds no connection. When a connection breaks, all its watches
// would start a TLS handshake at once, which delays Raft's heartbeats on a busy machine.
//
// Writes do not wait, because their confirmation by the fence expires quickly.
type serialDialer struct {
	next     http.RoundTripper
	maxWait  time.Duration
	dialSlot chan struct{} // full while a request is waiting for its connection
	http1    *atomic.Bool  // the last response was in HTTP/1, where each watch needs a connection of its own
}

func dialOnce(next http.RoundTripper) http.RoundTripper {
	return serialDialer{next, maxDialWait, make(chan struct{}, 1), new(atomic.Bool)}
}

// RoundTrip implements http.RoundTripper.
func (d serialDialer) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		return d.next.RoundTrip(r)
	}
	select {
	case d.dialSlot <- struct{}{}:
		release := sync.OnceFunc(func() { <-d.dialSlot })
		defer release()
		defer time.AfterFunc(d.maxWait, release).Stop()
		if d.http1.Load() {
			release()
		}
		trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { release() }}
		r = r.WithContext(httptrace.WithClientTrace(r.Context(), trace))
	case <-r.Context().Done():
	}
	resp, err := d.next.RoundTrip(r)
	if err == nil {
		d.http1.Store(resp.ProtoMajor == 1)
	}
	return resp, err
}

// WrappedRoundTripper lets client-go find the transport, to close its idle connections.
func (d serialDialer) WrappedRoundTripper() http.RoundTripper { return d.next }
