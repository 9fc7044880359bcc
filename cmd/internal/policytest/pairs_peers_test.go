package policytest

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
	rlsv3 "github.com/envoyproxy/go-control-plane/envoy/service/ratelimit/v3"
	"github.com/go-jose/go-jose/v4"
	"golang.org/x/net/dns/dnsmessage"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/grpc/codes"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/protobuf/proto"

	_ "github.com/fleetgate/fleetgate/cmd/internal/policytest/rfc8441" // for tunnel
	"github.com/fleetgate/fleetgate/loadtest/freeport"
)

// This file has the peers of Envoy in TestPairs: backends, mirrors and servers. They note what reaches them.

// pairRoles are the peers. Each has two endpoints, which speak all protocols, with and without a PROXY header.
var pairRoles = []string{"web", "canary", "mirror", "http", "grpc", "body", "listener-http", "listener-grpc", "forward",
	"collector", "limits", "firewall", "picker", "processor"}

var pairEndpoints = []string{"127.0.0.1", "127.0.0.2"}

// sighting is a request that has reached a peer.
type sighting struct {
	*http.Request
	role, endpoint, body string
	proxied              string // the version of the PROXY protocol, or None
}

// pairWorld is what all trials share.
type pairWorld struct {
	ports      map[string][2]int // by role: plain and with TLS
	securePort int               // of HTTPS listeners
	nameServer int
	provider   *identityProvider
	key        tokenKey
	keysURL    string
	manifests  string

	mu        sync.Mutex
	sightings map[string][]sighting // by the header X-Probe
	reports   []byte                // all that the collector has got
	checked   map[string]bool       // the hosts of health checks
}

func startPairWorld(t *testing.T) *pairWorld {
	w := &pairWorld{ports: map[string][2]int{}, securePort: freeport.Take(t), nameServer: startNameServer(t),
		provider: startIdentityProvider(t), key: newTokenKey(t, "1", jose.ES256)}
	w.forget()
	keys := httptest.NewTLSServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		io.WriteString(out, keySet(w.key))
	}))
	t.Cleanup(keys.Close)
	certificate, secret := selfSigned(t, "peer")
	w.keysURL, w.manifests = keys.URL, secret+w.provider.objects()+textMap("keys", keySet(w.key))+
		textMap("page", pairPage)+opaqueSecret("users", "file", rotatedFile)+opaqueSecret("keys", "ann", pairAPIKey)
	for _, role := range pairRoles {
		ports := [2]int{freeport.Take(t), freeport.Take(t)}
		w.ports[role] = ports
		for _, address := range pairEndpoints {
			w.listen(t, role, fmt.Sprint(address, ":", ports[0]), nil)
			w.listen(t, role, fmt.Sprint(address, ":", ports[1]),
				&tls.Config{Certificates: []tls.Certificate{certificate}})
		}
	}
	return w
}

func (w *pairWorld) forget() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.sightings, w.reports, w.checked = map[string][]sighting{}, nil, map[string]bool{}
}

// seen returns the sightings of a probe by some peers, or by all.
func (w *pairWorld) seen(probe string, roles ...string) []sighting {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(w.sightings[probe]), func(s sighting) bool {
		return len(roles) > 0 && !slices.Contains(roles, s.role)
	})
}

func (w *pairWorld) locked(f func() bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return f()
}

// sniffingListener accepts connections that may begin with a header of the PROXY protocol.
type sniffingListener struct{ net.Listener }

type sniffedConn struct {
	net.Conn
	rest    *bufio.Reader
	version string
}

func (l sniffingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return &sniffedConn{Conn: conn, version: "None"}, err
}

func (c *sniffedConn) Read(b []byte) (int, error) {
	if c.rest == nil {
		c.rest = bufio.NewReader(c.Conn)
		switch head, _ := c.rest.Peek(16); {
		case bytes.HasPrefix(head, []byte("PROXY ")):
			c.version = "V1"
			c.rest.ReadString('\n')
		case len(head) == 16 && bytes.HasPrefix(head, []byte("\r\n\r\n\x00\r\nQUIT\n")):
			c.version = "V2"
			c.rest.Discard(16 + int(binary.BigEndian.Uint16(head[14:])))
		}
	}
	return c.rest.Read(b)
}

func (w *pairWorld) listen(t *testing.T, role, address string, secure *tls.Config) {
	type connKey struct{}
	lis, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{TLSConfig: secure, Protocols: allProtocols(), ErrorLog: log.New(io.Discard, "", 0),
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			if outer, ok := c.(*tls.Conn); ok {
				c = outer.NetConn()
			}
			return context.WithValue(ctx, connKey{}, c)
		},
		Handler: http.HandlerFunc(func(out http.ResponseWriter, req *http.Request) {
			w.serve(out, sighting{Request: req, role: role, endpoint: address,
				proxied: req.Context().Value(connKey{}).(*sniffedConn).version})
		})}
	t.Cleanup(func() { server.Close() })
	if secure != nil {
		go server.ServeTLS(sniffingListener{lis}, "", "")
	} else {
		go server.Serve(sniffingListener{lis})
	}
}

func allProtocols() *http.Protocols {
	out := &http.Protocols{}
	out.SetHTTP1(true)
	out.SetHTTP2(true)
	out.SetUnencryptedHTTP2(true)
	return out
}

func (w *pairWorld) serve(out http.ResponseWriter, s sighting) {
	if s.role == "picker" || s.role == "processor" {
		pairProcessors[s.role].ServeHTTP(out, s.Request)
		return
	}
	var body []byte
	if s.Method != http.MethodConnect { // the body of a tunnel ends only with it
		var err error
		if body, err = io.ReadAll(s.Body); err != nil {
			return
		}
	}
	s.body = string(body)
	switch {
	case s.UserAgent() == "Envoy/HC":
		w.locked(func() bool { w.checked[s.Host] = true; return true })
		if strings.HasPrefix(s.URL.Path, "/grpc.health") {
			answerGRPC(out, &healthv1.HealthCheckResponse{Status: healthv1.HealthCheckResponse_SERVING})
		}
	case s.role == "collector":
		w.locked(func() bool { w.reports = append(w.reports, body...); return true })
		answerGRPC(out, nil)
	case s.role == "firewall":
		answerAsFirewall(out, s)
	case s.role == "limits":
		w.locked(func() bool { w.checked["limits"] = true; return true })
		answerGRPC(out, &rlsv3.RateLimitResponse{OverallCode: rlsv3.RateLimitResponse_OK})
	case strings.HasSuffix(s.role, "grpc"):
		w.authorizeGRPC(out, s)
	case slices.Contains([]string{"web", "canary", "mirror"}, s.role):
		answerAsBackend(out, s, w.note(s))
	default:
		w.note(s)
		out.Header().Set("x-by-"+s.role, "server")
		if s.Header.Get("x-deny") == s.role {
			out.WriteHeader(http.StatusForbidden)
		}
	}
}

// note returns how often the peer has seen the same probe before.
func (w *pairWorld) note(s sighting) (before int) {
	probe := s.Header.Get("x-probe")
	before = len(w.seen(probe, s.role))
	w.locked(func() bool { w.sightings[probe] = append(w.sightings[probe], s); return true })
	return before
}

func (w *pairWorld) authorizeGRPC(out http.ResponseWriter, s sighting) {
	var question authv3.CheckRequest
	if len(s.body) < 5 || proto.Unmarshal([]byte(s.body[5:]), &question) != nil {
		out.WriteHeader(http.StatusBadRequest)
		return
	}
	s.Request = &http.Request{Header: http.Header{}}
	for name, value := range question.GetAttributes().GetRequest().GetHttp().GetHeaders() {
		s.Header.Set(name, value)
	}
	w.note(s)
	if s.Header.Get("x-deny") == s.role {
		answerGRPC(out, &authv3.CheckResponse{Status: &status.Status{Code: int32(codes.PermissionDenied)}})
		return
	}
	answerGRPC(out, &authv3.CheckResponse{Status: &status.Status{}, HttpResponse: &authv3.CheckResponse_OkResponse{
		OkResponse: &authv3.OkHttpResponse{Headers: []*corev3.HeaderValueOption{{
			Header: &corev3.HeaderValue{Key: "x-by-" + s.role, Value: "server"}}}}}})
}

// pairText is the body of backends' responses. It is long enough to be compressed.
var pairText = strings.Repeat("text ", 100)

// answerAsBackend obeys the header X-Fail, which has a status, and X-Fail-Once.
func answerAsBackend(out http.ResponseWriter, s sighting, before int) {
	out.Header().Set("x-of-backend", "1")
	out.Header().Set("x-replaced", "backend")
	fail := s.Header.Get("x-fail")
	if before == 0 {
		fail = cmp.Or(fail, s.Header.Get("x-fail-once"))
	}
	switch code, _ := strconv.Atoi(fail); {
	case code > 0:
		out.WriteHeader(code)
	case s.Header.Get("Upgrade") != "":
		switching(out, s.Request)
	case s.Method == http.MethodConnect:
		tunnel(out, s.Request)
	case strings.HasPrefix(s.Header.Get("Content-Type"), "application/grpc"):
		answerGRPC(out, nil)
	default:
		out.Header().Set("Content-Type", "text/plain")
		io.WriteString(out, pairText)
	}
}

// tunnel echoes a WebSocket over HTTP/2. Like real servers, it knows no other protocol there.
func tunnel(out http.ResponseWriter, req *http.Request) {
	if req.Header.Get(":protocol") != "websocket" {
		out.WriteHeader(http.StatusNotImplemented)
		return
	}
	for b := make([]byte, 1024); http.NewResponseController(out).Flush() == nil; {
		n, err := req.Body.Read(b)
		out.Write(b[:n])
		if err != nil {
			return
		}
	}
}

func grpcFrame(message []byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
}

func answerGRPC(out http.ResponseWriter, m proto.Message) {
	message, _ := proto.Marshal(m)
	out.Header().Set("Content-Type", "application/grpc")
	out.Header().Set(http.TrailerPrefix+"grpc-status", "0")
	out.Write(grpcFrame(message))
}

// startNameServer resolves every name to pairEndpoints, and returns its port.
func startNameServer(t *testing.T) int { return startSlowNameServer(t, 0, pairEndpoints...) }

// startSlowNameServer resolves every name to some addresses after a delay, and returns its port.
func startSlowNameServer(t *testing.T, delay time.Duration, addresses ...string) int {
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			var m dnsmessage.Message
			if m.Unpack(packet[:n]) != nil || len(m.Questions) != 1 {
				continue
			}
			m.Response, m.RecursionAvailable, m.Additionals = true, true, nil
			for _, address := range addresses {
				if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
					m.Answers = append(m.Answers, dnsmessage.Resource{
						Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class, TTL: 3600},
						Body:   &dnsmessage.AResource{A: [4]byte(net.ParseIP(address).To4())}})
				}
			}
			answer, _ := m.Pack()
			time.AfterFunc(delay, func() { conn.WriteTo(answer, from) })
		}
	}()
	return conn.LocalAddr().(*net.UDPAddr).Port
}
