// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"strings"
	"sync"
	"time"
)

// apiProxy is a reverse proxy between a rig's replicas and the API servers of a member cluster. It counts full list
// requests, which works for every Fleetgate release, and it can delay or refuse requests. The study's own writes bypass
// the proxy.
type apiProxy struct {
	cluster    *cluster
	port       uint16
	server     *http.Server
	upstream   *http.Transport
	onFullList func(*http.Request) // called for each full list

	mu             sync.Mutex
	serverByClient map[netip.Addr]string // the API server for each client; "" means the first server
	conns          map[net.Conn]string   // the API server of each connection
	inFlight       map[*http.Request]context.CancelFunc
	hook           requestHook
}

// requestHook is called before a request is forwarded. It reports whether it has answered the request itself.
type requestHook func(http.ResponseWriter, *http.Request) (answered bool)

// serverKey is the context key for the address of the API server that a request is forwarded to.
type serverKey struct{}

func newAPIProxy(c *cluster, listed func(*http.Request)) (*apiProxy, error) {
	certificate, err := tls.LoadX509KeyPair(c.keyFiles())
	if err != nil {
		return nil, err
	}
	l, port, err := c.host.Listen()
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(c.caPEM)
	p := &apiProxy{cluster: c, port: port, onFullList: listed, serverByClient: map[netip.Addr]string{},
		conns:    map[net.Conn]string{},
		inFlight: map[*http.Request]context.CancelFunc{}, upstream: &http.Transport{DialContext: c.host.Dial,
			TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, DisableCompression: true}}
	p.server = &http.Server{Handler: p, ConnContext: p.assignServer, ConnState: p.forgetClosedConn,
		ErrorLog: log.New(io.Discard, "", 0), TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}}
	go func() { _ = p.server.ServeTLS(l, "", "") }()
	return p, nil
}

func clientAddr(c net.Conn) netip.Addr {
	return c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
}

func (p *apiProxy) assignServer(ctx context.Context, c net.Conn) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	server := p.serverByClient[clientAddr(c)]
	if server == "" {
		server = p.cluster.host.Addr(p.cluster.port)
	}
	p.conns[c] = server
	return context.WithValue(ctx, serverKey{}, server)
}

func (p *apiProxy) forgetClosedConn(c net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.conns, c)
	}
}

// ServeHTTP implements http.Handler.
func (p *apiProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	p.mu.Lock()
	hook := p.hook
	p.inFlight[r] = cancel
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.inFlight, r)
	}()
	if hook != nil && hook(w, r) {
		return
	}
	if isFullList(r) {
		p.onFullList(r)
	}
	(&httputil.ReverseProxy{Transport: p.upstream, FlushInterval: -1, ErrorLog: p.server.ErrorLog,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "https", ctx.Value(serverKey{}).(string)
		}}).ServeHTTP(w, r.WithContext(ctx))
}

// collectionOf returns the resource that a request lists or watches, or "" for any other request.
func collectionOf(r *http.Request) string {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	prefix := map[string]int{"api": 2, "apis": 3}[parts[0]] // the number of path segments up to the version
	if r.Method != http.MethodGet || prefix == 0 || len(parts) <= prefix {
		return ""
	}
	if rest := parts[prefix:]; len(rest) == 1 || len(rest) == 3 && rest[0] == "namespaces" {
		return rest[len(rest)-1]
	}
	return ""
}

// isFullList reports whether a request starts to fetch all objects of a kind, either as a list or as the initial events
// of a watch.
//
// Metadata-only lists do not count, because idle replicas use them to audit their caches. Lists of Events do not count
// either: Event watches get no bookmarks, so they expire even when nothing changes.
func isFullList(r *http.Request) bool {
	q := r.URL.Query()
	switch {
	case collectionOf(r) == "", collectionOf(r) == "events",
		strings.Contains(q.Get("fieldSelector"), "metadata.name="):
		return false
	case q.Get("watch") != "true":
		audit := strings.Contains(r.Header.Get("Accept"), "as=PartialObjectMetadataList")
		return !audit && q.Get("limit") != "1" && q.Get("continue") == ""
	case q.Has("sendInitialEvents"):
		return q.Get("sendInitialEvents") == "true"
	}
	return q.Get("resourceVersion") == "" || q.Get("resourceVersion") == "0"
}

// intercept passes new requests through a hook until end is called.
func (p *apiProxy) intercept(hook requestHook) (end func() error) {
	set := func(h requestHook) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.hook = h
	}
	set(hook)
	return func() error { set(nil); return nil }
}

// intercepts reports whether requests pass through a hook.
func (p *apiProxy) intercepts() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.hook != nil
}

// delay holds a request for d, but no longer than the fault lasts. It returns false if the client has given up.
func (p *apiProxy) delay(r *http.Request, d time.Duration) bool {
	for end := time.Now().Add(d); p.intercepts() && time.Now().Before(end); {
		if !pause(r.Context(), min(pollInterval, time.Until(end))) {
			return false
		}
	}
	return true
}

// openWatches counts the lists and watches that are under way.
func (p *apiProxy) openWatches() (n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r := range p.inFlight {
		if collectionOf(r) != "" {
			n++
		}
	}
	return n
}

// endWatches ends the open watches of a resource, or of all if it is "".
func (p *apiProxy) endWatches(resource string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r, cancel := range p.inFlight {
		if of := collectionOf(r); of != "" && (resource == "" || of == resource) {
			cancel()
		}
	}
}

// pinClient closes a client's connections, and routes its future connections to the given API server. An empty server
// means the first API server.
func (p *apiProxy) pinClient(client netip.Addr, server string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.serverByClient[client] = server
	for c := range p.conns {
		if clientAddr(c) == client {
			_ = c.(*tls.Conn).NetConn().Close() // A TLS close would wait for a client that is cut off.
		}
	}
}

// isConnected reports whether a client has a connection to an API server.
func (p *apiProxy) isConnected(client netip.Addr, server string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, to := range p.conns {
		if clientAddr(c) == client && to == server {
			return true
		}
	}
	return false
}

func (p *apiProxy) kubeconfig() string { return p.cluster.kubeconfig(p.port) }

func (p *apiProxy) close() {
	_ = p.server.Close()
	p.upstream.CloseIdleConnections()
}
