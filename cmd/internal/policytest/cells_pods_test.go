// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"crypto/tls"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/gorilla/websocket"
)

// cellPod is a pod with an address of its own. It serves HTTP/1.1, HTTP/2 and the calls of Envoy's filters.
type cellPod struct {
	*net.TCPListener
	cluster string
	service string
	serves  bool // It gets requests while all pods work.
	fails   bool
	cell    *cell
	calls   atomic.Int64
	used    sync.Map // Its keys are the open connections that have carried data.
}

type cellConn struct {
	*net.TCPConn
	pod *cellPod
}

func (c *cellConn) Read(b []byte) (int, error) {
	n, err := c.TCPConn.Read(b)
	if n > 0 {
		c.pod.used.Store(c, true)
	}
	return n, err
}

func (c *cellConn) Close() error {
	c.pod.used.Delete(c)
	return c.TCPConn.Close()
}

func (p *cellPod) Accept() (net.Conn, error) {
	c, err := p.AcceptTCP()
	if err != nil {
		return nil, err
	}
	return &cellConn{c, p}, nil
}

func (p *cellPod) start(t *testing.T, address string) {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	lis, err := config.Listen(t.Context(), "tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	p.TCPListener, lis = lis.(*net.TCPListener), p
	if p.cell.server == "picker" {
		certificate, _ := selfSigned(t, "picker")
		lis = tls.NewListener(p, &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2"}})
	}
	server := &http.Server{ErrorLog: log.New(io.Discard, "", 0), Protocols: new(http.Protocols), Handler: p}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetHTTP2(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(lis)
	t.Cleanup(func() { server.Close() })
}

func (p *cellPod) ServeHTTP(out http.ResponseWriter, req *http.Request) {
	p.calls.Add(1)
	switch {
	case strings.HasSuffix(req.URL.Path, "/ShouldRateLimit"):
		out.Header().Set("Content-Type", "application/grpc")
		out.Header().Set(http.TrailerPrefix+"Grpc-Status", "0")
		fmt.Fprint(out, "\x00\x00\x00\x00\x02\x08\x01") // one message, with the code OK
	case serveInRole(out, req):
	case websocket.IsWebSocketUpgrade(req):
		if socket, err := (&websocket.Upgrader{}).Upgrade(out, req, nil); err == nil {
			<-p.cell.closing
			_ = socket.WriteMessage(websocket.CloseMessage, nil)
			socket.Close()
		}
	case req.URL.Path == "/long":
		_ = http.NewResponseController(out).Flush()
		<-p.cell.closing
	default:
		_, _ = io.Copy(io.Discard, req.Body)
		out.Header().Set("X-Pod", p.Addr().String())
		out.Header().Set("X-Cluster", p.cluster)
	}
}

// fail makes the pod refuse or ignore new connections. It does not end the open ones: see hangUp.
func (p *cellPod) fail(how cellFault) error {
	if how == silent {
		return dropPackets(p.TCPListener)
	}
	return p.Close()
}

// hangUp closes the pod's side of its connections, and reports whether Envoy has closed them all. Envoy cannot know
// whether a pod has read a request from an open connection, so it must not retry such a request elsewhere.
func (p *cellPod) hangUp() bool {
	closed := true
	for c := range p.used.Range {
		closed = c.(*cellConn).CloseWrite() != nil && closed // It fails once the connection has ended.
	}
	return closed
}
