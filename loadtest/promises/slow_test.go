package promises

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// slowReader starts a web server that pauses before it reads the body of a POST, and returns its port.
func slowReader(t *testing.T) int {
	l := listenLoopback(t)
	s := &http.Server{ReadHeaderTimeout: 10 * time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodPost {
				time.Sleep(2 * time.Second)
			}
			n, _ := io.Copy(io.Discard, r.Body)
			_, _ = fmt.Fprint(w, n)
		})}
	serveUntilEnd(t, func() error { return s.Serve(l) }, func() { _ = s.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// importing returns a route from a path to the ServiceImport of the same name.
func importing(name string) string {
	return object("HTTPRoute", name, fmt.Sprintf("parentRefs: [{name: gw}]\nrules: [{matches: [{path: {value: /%[1]s}}], "+
		"backendRefs: [{group: multicluster.x-k8s.io, kind: ServiceImport, name: %[1]s, port: 8080}]}]", name))
}

// TestSlowPodOfAnImportIsNotDead: an upload reaches a pod that does not read for a while, directly and through an
// east-west Gateway.
func TestSlowPodOfAnImportIsNotDead(t *testing.T) {
	long(t)
	west := newRemote(t, "west")
	west.save("pod.yaml", endpoint("shop", slowReader(t)))
	r := start(t, map[string]string{"gateway.yaml": base, "routes.yaml": importing("near") + importing("shop"),
		"near.yaml": exported("near") + endpoint("near", slowReader(t))}, "--dir", west.dir)
	const size = 16 << 20
	var uploads sync.WaitGroup
	for _, path := range []string{"/near", "/shop"} {
		r.until(path+" answers every time", soon, func() bool {
			for range 20 {
				resp, err := asker.Get(fmt.Sprintf("http://127.0.0.1:%d%s", r.port, path))
				if err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
					return false
				}
			}
			return true
		})
		uploads.Go(func() {
			resp, err := patient.Post(fmt.Sprintf("http://127.0.0.1:%d%s", r.port, path), "text/plain",
				bytes.NewReader(make([]byte, size)))
			if err != nil {
				t.Errorf("%s: %v", path, err)
				return
			}
			defer func() { _ = resp.Body.Close() }()
			if body, _ := io.ReadAll(resp.Body); string(body) != fmt.Sprint(size) {
				t.Errorf("%s: %s: %s", path, resp.Status, body)
			}
		})
	}
	uploads.Wait()
}

// silenced is a listener that can fall silent with all its connections, like a pod whose node is lost: the kernel
// drops every packet, and sends no reset.
type silenced struct {
	net.Listener
	mu      sync.Mutex
	sockets []syscall.Conn
	silent  bool
}

func listenSilenced(t *testing.T) *silenced {
	var config net.ListenConfig
	config.SetMultipathTCP(false) // such sockets take no filter
	l, err := config.Listen(t.Context(), "tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return &silenced{Listener: l}
}

// Accept implements net.Listener.
func (s *silenced) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sockets = append(s.sockets, c.(syscall.Conn))
	if s.silent {
		dropPackets(c.(syscall.Conn))
	}
	return c, nil
}

func (s *silenced) silence() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.silent = true
	for _, c := range append(s.sockets, s.Listener.(syscall.Conn)) {
		dropPackets(c)
	}
}

// dropPackets makes a socket ignore what arrives. It does nothing to a closed one.
func dropPackets(c syscall.Conn) {
	raw, err := c.SyscallConn()
	if err != nil {
		return
	}
	_ = raw.Control(func(fd uintptr) {
		if err := unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER,
			&unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}); err != nil {
			panic(err)
		}
	})
}

// TestMeasureSilentCluster: the pods of the Gateway's own cluster fall silent. New requests are answered by the other
// cluster long before the connections to these pods time out, with HTTP/1.1 and with HTTP/2.
func TestMeasureSilentCluster(t *testing.T) {
	long(t)
	for name, protocol := range map[string]string{"HTTP1": "", "HTTP2": "kubernetes.io/h2c"} {
		t.Run(name, func(t *testing.T) {
			l := listenSilenced(t)
			s := &http.Server{Handler: answerer("east"), ReadHeaderTimeout: time.Minute, Protocols: new(http.Protocols)}
			s.Protocols.SetHTTP1(true)
			s.Protocols.SetUnencryptedHTTP2(true)
			serveUntilEnd(t, func() error { return s.Serve(l) }, func() { _ = s.Close() })
			shop := strings.Replace(exported("shop"), serviceOf("shop", ""), serviceOf("shop", protocol), 1)
			west := t.TempDir()
			saveIn(t, west, "shop.yaml", shop+endpoint("shop", answerWeb(t, "west")))
			r := start(t, map[string]string{"gateway.yaml": base, "route.yaml": importRoute,
				"shop.yaml": shop + endpoint("shop", l.Addr().(*net.TCPAddr).Port)}, "--dir", west)
			url := fmt.Sprintf("http://127.0.0.1:%d/", r.port)
			warm := &tally{from: map[string]int{}}
			r.until("the cluster's own pod answers", soon, func() bool {
				warm.ask(asker, url, 0)
				return warm.from["east"] > 20
			})
			l.silence()
			if !full { // The time is only for measurements.
				hasty, before := &http.Client{Timeout: 2 * time.Second}, warm.from["west"]
				r.until("the other cluster answers", soon, func() bool {
					warm.ask(hasty, url, 0)
					return warm.from["west"] > before
				})
				return
			}
			took := lastUnanswered(url, 10*time.Second)
			row(t, "a cluster falls silent, "+name, "requests are answered within 1 s again after %v", took)
			if took > 6*time.Second {
				t.Errorf("requests hang until %v after the loss", took)
			}
		})
	}
}

// lastUnanswered sends a request every 20 ms for a while, without waiting for the one before. It returns when the last
// one was sent that got no 200 within a second.
func lastUnanswered(url string, duration time.Duration) (last time.Duration) {
	var mu sync.Mutex
	var requests sync.WaitGroup
	c := &http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for begin := time.Now(); time.Since(begin) < duration; time.Sleep(20 * time.Millisecond) {
		sent := time.Since(begin)
		requests.Go(func() {
			if resp, err := c.Get(url); err != nil || resp.Body.Close() != nil || resp.StatusCode != http.StatusOK {
				mu.Lock()
				defer mu.Unlock()
				last = max(last, sent)
			}
		})
	}
	requests.Wait()
	return last
}
