package policytest

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// nginxBackends are the Services that converted Ingresses lead to.
type nginxBackends struct {
	certificates map[string]tls.Certificate
	mirrored     chan string        // paths
	idled        chan time.Duration // from the request on a connection to the Service kept, until it was closed
}

func startNginxBackends(t *testing.T) (*nginxBackends, string) {
	b := &nginxBackends{certificates: map[string]tls.Certificate{}, mirrored: make(chan string, 8),
		idled: make(chan time.Duration, 8)}
	manifests := opaqueSecret("users", "auth", staffFile)
	for _, name := range []string{"a", "alice", "bob", "stranger", "origin"} {
		certificate, objects := selfSigned(t, name)
		b.certificates[name], manifests = certificate, manifests+objects
	}
	clients := certificatePEM(b.certificates["alice"]) + certificatePEM(b.certificates["bob"])
	manifests += opaqueSecret("clients", "ca.crt", clients) + b.secretForBackends(t) +
		fmt.Sprintf("---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: mute-ca}\ndata: {ca.crt: %q}\n", clients)
	serve := func(handler http.HandlerFunc, edit func(*httptest.Server)) int {
		s := httptest.NewUnstartedServer(handler)
		s.Config.ErrorLog = log.New(io.Discard, "", 0)
		edit(s)
		t.Cleanup(func() { s.CloseClientConnections(); s.Close() })
		return s.Listener.Addr().(*net.TCPAddr).Port
	}
	plain := (*httptest.Server).Start
	for name, handler := range map[string]http.HandlerFunc{"one": calledAs("one"), "two": calledAs("two"),
		"silent": func(_ http.ResponseWriter, req *http.Request) { <-req.Context().Done() },
		"mirror": func(_ http.ResponseWriter, req *http.Request) { b.mirrored <- req.URL.Path },
		"flaky":  failsAtFirst(), "auth": asksForToken} {
		manifests += serviceAt(name, serve(handler, plain))
	}
	main := serve(calledAs("one"), plain)
	for n := range 8 {
		manifests += serviceAt(fmt.Sprint("main-", n), main)
	}
	second := strings.Replace(serviceAt("pair", serve(calledAs("two"), plain)), "{name: pair, labels",
		"{name: two-of-pair, labels", 1)
	return b, manifests + serviceAt("pair", serve(calledAs("one"), plain)) + second +
		serviceAt("kept", serve(asksForToken, b.timeConnections)) +
		serviceAt("secure", serve(calledAs("secure"), b.withTLS)) +
		serviceAt("calls", serve(calledAs("calls"), withH2C)) +
		serviceAt("mute", serve(nil, func(*httptest.Server) {})) // it listens, and never accepts
}

// calledAs is like echo, but also describes the backend and the connection. It fails the request if the Abort header
// names this backend.
func calledAs(name string) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		if req.Header.Get("Abort") == name {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Backend", name)
		w.Header().Set("Backend-Got", req.Proto+" "+req.Host)
		if req.TLS != nil && len(req.TLS.PeerCertificates) > 0 {
			w.Header().Set("Backend-TLS", req.TLS.ServerName+" "+req.TLS.PeerCertificates[0].Subject.CommonName)
		}
		echo(w, req)
	}
}

// failsAtFirst answers 503 to each URL as often as its parameter fail says.
func failsAtFirst() http.HandlerFunc {
	var mu sync.Mutex
	tries := map[string]int{}
	return func(w http.ResponseWriter, req *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		key := req.Host + req.RequestURI
		tries[key]++
		if failures, _ := strconv.Atoi(req.URL.Query().Get("fail")); tries[key] <= failures {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprintf(w, "try %d\n", tries[key])
	}
}

func asksForToken(w http.ResponseWriter, req *http.Request) {
	if req.URL.Path != "/oauth2/auth" || req.Header.Get("Authorization") != "Bearer good" {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	w.Header().Set("X-User", "alice")
	w.Header().Set("X-Private", "1")
}

func (b *nginxBackends) timeConnections(s *httptest.Server) {
	var began sync.Map
	s.Config.ConnState = func(conn net.Conn, state http.ConnState) {
		if at, _ := began.LoadOrStore(conn, time.Now()); state == http.StateClosed {
			b.idled <- time.Since(at.(time.Time))
		}
	}
	s.Start()
}

func (b *nginxBackends) withTLS(s *httptest.Server) {
	s.TLS = &tls.Config{Certificates: []tls.Certificate{b.certificates["origin"]}, ClientAuth: tls.RequestClientCert}
	s.StartTLS()
}

func withH2C(s *httptest.Server) {
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
}

func certificatePEM(c tls.Certificate) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]}))
}

// secretForBackends returns a Secret for proxy-ssl-secret: the certificate of bob, and the authority of origin.
func (b *nginxBackends) secretForBackends(t *testing.T) string {
	key, err := x509.MarshalPKCS8PrivateKey(b.certificates["bob"].PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	return opaqueSecret("to-backends", "tls.crt", certificatePEM(b.certificates["bob"]),
		"tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
		"ca.crt", certificatePEM(b.certificates["origin"])) + "type: kubernetes.io/tls\n"
}
