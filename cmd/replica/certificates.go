package replica

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/handshake"
)

// limitConnections bounds the number of open connections, so that unauthenticated clients cannot exhaust the server.
// Above the limit, the server closes the oldest connection. Legitimate clients need theirs only briefly, or can
// reconnect.
func limitConnections(s *http.Server) {
	var limit handshake.Limiter
	var open sync.Map // net.Conn -> func() that stops counting it
	s.ConnState = func(c net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			raw := c
			if encrypted, ok := c.(*tls.Conn); ok { // the Close of a tls.Conn waits for a peer that does not read
				raw = encrypted.NetConn()
			}
			open.Store(c, limit.Begin(raw))
		case http.StateClosed, http.StateHijacked:
			if end, ok := open.LoadAndDelete(c); ok {
				end.(func())()
			}
		}
	}
}

// serveCertificates issues certificates to pods, on every replica that holds the authority's key. It needs neither a
// leader nor, for a renewal, an API server.
func (r *replica) serveCertificates() (stop func(), err error) {
	if r.cfg.ProxyCAKey == "" {
		return func() {}, nil
	}
	authority := r.cfg.keys(r.log).ProxyAuthority
	if _, err := authority(nil); err != nil {
		return nil, fmt.Errorf("--proxy-ca, --proxy-ca-key: %w", err)
	}
	lis, err := listen("certificate port", "--certificates-listen", r.cfg.CertificatesListen)
	if err != nil {
		return nil, err
	}
	issuer := &enroll.Server{Authority: authority, Review: r.pods.Review, Gateway: r.pods.GatewayOfAccount,
		HasAccount: r.pods.HasAccount, Gone: r.departed.Has, Now: time.Now, Log: r.log}
	pages := http.NewServeMux()
	pages.Handle("/", issuer)
	r.role.route(pages, issuer)
	server := certificateServer(pages)
	go func() { _ = server.Serve(tls.NewListener(lis, enroll.TLS(r.proxies.ServerConfig("http/1.1")))) }()
	return func() { _ = server.Close() }, nil
}

func certificateServer(h http.Handler) *http.Server {
	server := &http.Server{Handler: h, ErrorLog: log.New(io.Discard, "", 0), // anyone could flood it
		ReadHeaderTimeout: 5 * time.Second /* of the TLS handshake too */, ReadTimeout: 10 * time.Second,
		WriteTimeout: 20 * time.Second, MaxHeaderBytes: 32 << 10}
	server.SetKeepAlivesEnabled(false) // a pod sends one request
	limitConnections(server)
	return server
}
