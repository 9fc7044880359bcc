package replica

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/fleet"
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
	issuer := &enroll.Server{Authority: authority, Review: r.review, Gateway: r.gatewayOfAccount,
		Gone: r.departed.Has, Now: time.Now, Log: r.log}
	pages := http.NewServeMux()
	pages.Handle("/", issuer)
	if r.cfg.EdgeOf == "" {
		r.feed = r.edgeFeed(issuer)
		pages.Handle("POST "+edge.Path, r.feed)
		pages.Handle("POST "+keysPath, r.serveKeys(issuer))
	} else {
		pages.HandleFunc("GET "+edge.CopyPath, r.follower.ServeCopy)
	}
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

// review asks the API server of a member cluster which pod a token belongs to, and finds the Gateway of that pod.
func (r *replica) review(ctx context.Context, cluster, token string) (enroll.Pod, error) {
	c := r.registry.Get(cluster)
	if c == nil { // it may be registered again soon, if the group was bootstrapped again
		return enroll.Pod{}, fmt.Errorf("this replica has no member cluster %q", cluster)
	}
	if c.Infrastructure == nil {
		return enroll.Pod{}, fmt.Errorf("%w: Fleetgate runs no fleets in member cluster %q", enroll.ErrDenied, cluster)
	}
	pod, err := c.Infrastructure.Review(ctx, token)
	if err == nil {
		pod.Gateway, err = c.Infrastructure.GatewayOf(ctx, pod)
	}
	if err != nil && !errors.Is(err, enroll.ErrDenied) {
		err = fmt.Errorf("member cluster %s: %w", cluster, err)
	}
	return pod, err
}

// gatewayOfAccount returns the Gateway whose fleet runs under a service account.
func (r *replica) gatewayOfAccount(cluster, namespace, account string) (string, bool) {
	for _, g := range r.gatewaysOf(cluster) {
		if g[0] != namespace {
			continue
		}
		if i, ok := r.pipe.Infrastructure(gatewayKey(cluster, namespace, g[1])); ok &&
			fleet.Name(g[1], i.Class) == account {
			return g[1], true
		}
	}
	return "", false
}
