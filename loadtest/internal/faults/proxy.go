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
)

// apiProxy stands between the replicas of a rig and the API servers of a member cluster. It sees each request of any
// release, so it counts the full lists, and it can delay or refuse requests. The study's own writes do not pass it.
type apiProxy struct {
	cluster  *cluster
	port     uint16
	server   *http.Server
	upstream *http.Transport
	listed   func(*http.Request) // called for each full list

	mu      sync.Mutex
	pinned  map[netip.Addr]string // the API server for a client; "" = the first
	conns   map[net.Conn]string   // the API server of each connection
	running map[*http.Request]context.CancelFunc
	hook    requestHook
}

// requestHook is called before a request is passed on, and reports whether it has answered the request itself.
type requestHook func(http.ResponseWriter, *http.Request) (answered bool)

// serverKey is the key of a connection's API server in the context of its requests.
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
	roots.AppendCertsFromPEM(c.authority)
	p := &apiProxy{cluster: c, port: port, listed: listed, pinned: map[netip.Addr]string{}, conns: map[net.Conn]string{},
		running: map[*http.Request]context.CancelFunc{}, upstream: &http.Transport{DialContext: c.host.Dial,
			TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: true, DisableCompression: true}}
	p.server = &http.Server{Handler: p, ConnContext: p.accept, ConnState: p.forget, ErrorLog: log.New(io.Discard, "", 0),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}}}
	go func() { _ = p.server.ServeTLS(l, "", "") }()
	return p, nil
}

func clientOf(c net.Conn) netip.Addr { return c.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap() }

func (p *apiProxy) accept(ctx context.Context, c net.Conn) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	server := p.pinned[clientOf(c)]
	if server == "" {
		server = p.cluster.host.At(p.cluster.port)
	}
	p.conns[c] = server
	return context.WithValue(ctx, serverKey{}, server)
}

func (p *apiProxy) forget(c net.Conn, state http.ConnState) {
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
	p.running[r] = cancel
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.running, r)
	}()
	if hook != nil && hook(w, r) {
		return
	}
	if isFullList(r) {
		p.listed(r)
	}
	(&httputil.ReverseProxy{Transport: p.upstream, FlushInterval: -1, ErrorLog: p.server.ErrorLog,
		Rewrite: func(r *httputil.ProxyRequest) {
			r.Out.URL.Scheme, r.Out.URL.Host = "https", ctx.Value(serverKey{}).(string)
		}}).ServeHTTP(w, r.WithContext(ctx))
}

// collectionOf returns the resource that a request lists or watches, and "" if it does neither.
func collectionOf(r *http.Request) string {
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	prefix := map[string]int{"api": 2, "apis": 3}[parts[0]] // up to the version
	if r.Method != http.MethodGet || prefix == 0 || len(parts) <= prefix {
		return ""
	}
	if rest := parts[prefix:]; len(rest) == 1 || len(rest) == 3 && rest[0] == "namespaces" {
		return rest[len(rest)-1]
	}
	return ""
}

// isFullList reports whether a request begins to fetch all objects of a kind, as a list or at the start of a watch.
// The lists of mere metadata with which replicas audit their copies at rest do not count. Nor do those of events:
// their watches get no bookmarks, so they expire at rest too.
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

// endWatches ends the open watches of a resource.
func (p *apiProxy) endWatches(resource string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r, cancel := range p.running {
		if collectionOf(r) == resource {
			cancel()
		}
	}
}

// pin closes the connections of a client, and sends its next ones to an API server; "" = the first.
func (p *apiProxy) pin(client netip.Addr, server string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pinned[client] = server
	for c := range p.conns {
		if clientOf(c) == client {
			_ = c.(*tls.Conn).NetConn().Close() // TLS would wait for a client that is cut off
		}
	}
}

// connected reports whether a client has a connection to an API server.
func (p *apiProxy) connected(client netip.Addr, server string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c, to := range p.conns {
		if clientOf(c) == client && to == server {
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
