// SPDX-License-Identifier: Apache-2.0

//go:build linux

package policytest

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/xds"
)

// losablePod serves HTTP/1.1 and HTTP/2 until its node is lost. It holds the requests for /hold.
type losablePod struct {
	*losableListener
	held chan struct{}
}

func serveLosably(t *testing.T, lis *losableListener) *losablePod {
	p := &losablePod{lis, make(chan struct{})}
	server := &http.Server{Protocols: new(http.Protocols), Handler: p}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(p)
	t.Cleanup(func() { server.Close() })
	return p
}

func (p *losablePod) ServeHTTP(_ http.ResponseWriter, req *http.Request) {
	if req.URL.Path == "/hold" {
		p.held <- struct{}{}
		<-req.Context().Done()
	}
	_, _ = io.Copy(io.Discard, req.Body)
}

// busyListener gives its connections nothing to read while its pod is busy. The kernel goes on acknowledging.
type busyListener struct {
	net.Listener
	busy *sync.RWMutex
}

type busyConn struct {
	*net.TCPConn
	busy *sync.RWMutex
}

func (l busyListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return busyConn{c.(*net.TCPConn), l.busy}, nil
}

func (c busyConn) Read(b []byte) (int, error) {
	c.busy.RLock()
	c.busy.RUnlock() //nolint:staticcheck // It only waits for the writer.
	return c.TCPConn.Read(b)
}

// silentPods is a rig with a pod for each protocol, behind the route NAME.example or on a TCP port.
type silentPods struct {
	*rig
	tcpPort int
	pods    map[string]*losablePod
	busy    sync.RWMutex
}

func startSilentPods(t *testing.T, sameKernel bool) *silentPods {
	w := &silentPods{tcpPort: freeport.Take(t), pods: map[string]*losablePod{}}
	manifests := withTCPRoute(w.tcpPort, "tcp") +
		tuning("tuned", "Service/tuned", "tcpKeepalive: {idle: 2s, interval: 2s, probes: 2}")
	for _, name := range []string{"http1", "http2", "tcp", "tuned"} {
		lis := listenLosably(t, 0)
		lis.Listener = busyListener{lis.Listener, &w.busy}
		w.pods[name] = serveLosably(t, lis)
		service := serviceAt(name, lis.Addr().(*net.TCPAddr).Port)
		if name == "http2" {
			service = strings.Replace(service, "port: 80", "port: 80, appProtocol: kubernetes.io/h2c", 1)
		}
		manifests += service + routeOfRules(name, "retry: {attempts: 0}, backendRefs: [{name: "+name+", port: 80}]")
	}
	w.rig = start(t, manifests, options{bootstrap: func(_ *rig, b *xds.BootstrapConfig) { b.SameKernel = sameKernel }})
	w.answers("200", "GET http2.example/") // Both sides acknowledge their settings, and open their windows.
	return w
}

// post sends the head of a request to a pod.
func (w *silentPods) post(name, path string, size int) rawClient {
	c := w.rawClient(map[bool]int{true: w.tcpPort, false: w.port}[name == "tcp"])
	fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: %s.example\r\nContent-Length: %d\r\n\r\n", path, name, size)
	return c
}

// loseNodes cuts off each pod while it holds a request and, if underWay is set, also while Envoy sends it another one.
// Each request must end.
func (w *silentPods) loseNodes(kernel string, underWay bool, waiting *sync.WaitGroup) {
	for name, pod := range w.pods {
		clients := map[string]rawClient{"received": w.post(name, "/hold", 1<<20)}
		<-pod.held
		if underWay && name != "tuned" {
			clients["under way"] = w.post(name, "/hold", 1<<20)
			<-pod.held
		}
		pod.lose(w.rig)
		lost := time.Now()
		for what, c := range clients {
			if what == "under way" {
				fmt.Fprint(c, "a part of the body")
			}
			waiting.Go(func() {
				w.must(c.SetReadDeadline(lost.Add(patience)))
				status, err := c.in.ReadString('\n')
				if os.IsTimeout(err) || err == nil && !strings.Contains(status, " 503 ") {
					w.t.Errorf("%s, %s, %s: got %q, %v", kernel, name, what, status, err)
				}
				w.t.Logf("| %s | %s | %s | ends after %.1f s |", kernel, name, what, time.Since(lost).Seconds())
			})
		}
	}
}

// keepBusy makes each pod read nothing for a time, during an upload that must succeed.
func (w *silentPods) keepBusy(kernel string, pause time.Duration, waiting *sync.WaitGroup) {
	const size = 32 << 20 // more than all buffers
	w.busy.Lock()
	time.AfterFunc(pause, w.busy.Unlock) // The pause is the fault.
	for name := range w.pods {
		c := w.post(name, "/", size)
		waiting.Go(func() {
			w.must(c.SetDeadline(time.Now().Add(pause + patience)))
			_, _ = c.Write(make([]byte, size)) // The status tells the outcome.
			if status, err := c.in.ReadString('\n'); !strings.Contains(status, " 200 ") {
				w.t.Errorf("%s, %s: a busy pod loses its upload: got %q, %v", kernel, name, status, err)
			}
		})
	}
}

var busyPause = flag.Duration("silence.pause", 0,
	"how long the pods of TestSilenceEndsOnlyWhatIsLost are busy; 0 = drawn")

// TestSilenceEndsOnlyWhatIsLost: a request to a lost node ends in each protocol. Without the socket options, it would
// wait for minutes. Meanwhile, pods that are busy for even longer keep their uploads. An Envoy that may run on another
// machine gets the options for Linux before 6.15, where nothing ends a request that is being sent.
func TestSilenceEndsOnlyWhatIsLost(t *testing.T) {
	t.Parallel()
	pause := cmp.Or(*busyPause, time.Duration(17+rand.New(rand.NewPCG(*lostSeed, 0)).IntN(5))*time.Second)
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for kernel, same := range map[string]bool{"this kernel": true, "before Linux 6.15": false} {
		startSilentPods(t, same).keepBusy(kernel, pause, &waiting)
		startSilentPods(t, same).loseNodes(kernel, same && boundsRetransmissions(t), &waiting)
	}
}

// TestRequestsAvoidAPodThatOthersWaitFor: Envoy draws two pods, and takes the one with fewer requests. So of two pods,
// the lost one gets a quarter of the requests, and not half.
func TestRequestsAvoidAPodThatOthersWaitFor(t *testing.T) {
	t.Parallel()
	lost := serveLosably(t, listenLosably(t, 0))
	port := lost.Addr().(*net.TCPAddr).Port
	r := start(t, podService("app", newPod(t, "well"), &testPod{name: "lost", port: port})+routeToService("app", "app")+
		tuning("app", "Service/app", "connectTimeout: 30s"))
	lost.lose(r)
	attempts := regexp.MustCompile(fmt.Sprintf(`:%d::cx_total::(\d+)`, port))
	const requests = 200
	waiting := 0
	for range requests {
		answer, req := make(chan string, 1), r.request("GET app.example/", "").WithContext(t.Context())
		go func() { answer <- send(req) }()
		r.until("the request has an answer, or waits", func() bool {
			if len(answer) > 0 {
				return true
			}
			n := 0
			if found := attempts.FindStringSubmatch(r.adminPage("/clusters")); found != nil {
				n, _ = strconv.Atoi(found[1])
			}
			if n <= waiting {
				return false
			}
			waiting = n
			return true
		})
	}
	t.Logf("%d of %d requests wait for the lost pod", waiting, requests)
	if waiting > requests*2/5 {
		t.Error("that is too many")
	}
}

// TestOnlySilentPodsAreEjected uses no policy. The second pod of app aborts requests, which a client can provoke.
func TestOnlySilentPodsAreEjected(t *testing.T) {
	t.Parallel()
	good, lost := newPod(t, "a1"), &testPod{name: "lost", port: freeport.Take(t), hints: "null"}
	lis := listenLosably(t, lost.port)
	defer lis.Close()
	rude := newPod(t, "a2")
	r := start(t, podService("app", good, rude)+podService("half", good, lost)+routeToService("half", "half")+
		routeWithRules("app", "{sessionPersistence: {type: Cookie, cookie: {name: s}}, timeouts: {request: 7s}, "+
			"backendRefs: [{name: app, port: 80}]}")+
		tuning("half", "Service/half", "connectTimeout: 200ms"))
	lis.lose(r)
	of := func(p *testPod, statistic string) string {
		return regexp.MustCompile(fmt.Sprintf(`:%d::%s::(.*)`, p.port, statistic)).
			FindStringSubmatch(r.adminPage("/clusters"))[1]
	}
	browser := &visitor{}
	r.until("a session is at the second pod", func() bool {
		browser = &visitor{map[string]string{}, map[byte]string{}}
		browser.visit(r, "the start", "app.example/", "a")
		return browser.pods['a'] == rude.name
	})
	cookie := "Cookie: s=" + browser.cookies["s"]
	r.until("the lost pod is ejected", func() bool {
		r.answers("503", "POST app.example/abort", cookie)
		send(r.request("POST half.example/", ""))
		return of(lost, "health_flags") != "healthy"
	})
	r.until("twenty requests avoid it", func() bool {
		before := of(lost, "cx_total")
		for range 20 {
			send(r.request("POST half.example/", ""))
		}
		return of(lost, "cx_total") == before
	})
	if flags := of(rude, "health_flags"); flags != "healthy" {
		t.Errorf("a pod that takes requests is %s", flags)
	}
	// Requests that begin in one interval and fail in a later one eject a pod that gets no others.
	var waiting sync.WaitGroup
	for range 3 {
		waiting.Go(func() { send(r.request("POST app.example/hold", "", cookie)) })
	}
	waiting.Wait()
	r.until("the idle pod is ejected", func() bool { return of(rude, "health_flags") != "healthy" })
	for range 20 {
		browser.visit(r, "the ejection", "app.example/", "a")
	}
}
