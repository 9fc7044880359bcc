// SPDX-License-Identifier: Apache-2.0

//go:build linux

package policytest

import (
	"fmt"
	"net"
	"net/http"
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

func newLosablePod(t *testing.T) *losablePod {
	p := &losablePod{listenLosably(t, 0), make(chan struct{})}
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
}

// TestSilenceEndsOnlyWhatIsLost: a request to a lost node ends, in each protocol, whether the pod has received it or it
// is under way. Without the socket options, it would wait for minutes. Meanwhile, a pod that pauses for as long keeps
// its upload.
func TestSilenceEndsOnlyWhatIsLost(t *testing.T) {
	t.Parallel()
	port, pods, manifests := freeport.Take(t), map[string]*losablePod{}, ""
	for _, name := range []string{"http1", "http2", "tcp"} {
		pods[name] = newLosablePod(t)
		service := serviceAt(name, pods[name].Addr().(*net.TCPAddr).Port)
		if name == "http2" {
			service = strings.Replace(service, "port: 80", "port: 80, appProtocol: kubernetes.io/h2c", 1)
		}
		manifests += service + routeOfRules(name, "retry: {attempts: 0}, backendRefs: [{name: "+name+", port: 80}]")
	}
	r := start(t, manifests+withTCPRoute(port, "tcp")+routeToService("pausing", "pausing"),
		options{bootstrap: func(_ *rig, b *xds.BootstrapConfig) { b.SameKernel = true }})
	resume := make(chan struct{})
	r.apply(r.service("pausing", http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.Method == http.MethodPost {
			<-resume
		}
		echo(w, req)
	})))
	r.becomes("200", "GET pausing.example/")

	var waiting sync.WaitGroup
	for name, pod := range pods {
		ask := func(path string) rawClient {
			c := r.rawClient(map[bool]int{true: port, false: r.port}[name == "tcp"])
			fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: %s.example\r\nContent-Length: 1048576\r\n\r\n", path, name)
			<-pod.held
			return c
		}
		received, underWay := ask("/hold"), ask("/hold")
		pod.lose(r)
		lost := time.Now()
		fmt.Fprint(underWay, "a part of the body")
		for what, c := range map[string]rawClient{"received": received, "under way": underWay} {
			waiting.Go(func() {
				r.must(c.SetReadDeadline(lost.Add(patience)))
				status, err := c.in.ReadString('\n')
				if timeout, ok := err.(net.Error); ok && timeout.Timeout() || err == nil && !strings.Contains(status, " 503 ") {
					t.Errorf("%s, %s: got %q, %v", name, what, status, err)
				}
				t.Logf("| %s | %s | ends after %.1f s |", name, what, time.Since(lost).Seconds())
			})
		}
	}
	const size = 32 << 20 // more than all buffers
	uploaded := make(chan string)
	go func() { uploaded <- send(r.request("POST pausing.example/", strings.Repeat("x", size))) }()
	time.AfterFunc(16*time.Second, func() { close(resume) }) // The pause is the fault.
	if got := <-uploaded; !matches(got, fmt.Sprint("200|", size, " bytes")) {
		t.Errorf("a pod that pauses loses its upload: %.200s", got)
	}
	waiting.Wait()
}

// TestRequestsAvoidAPodThatOthersWaitFor: Envoy draws two pods, and takes the one with fewer requests. So of two pods,
// the lost one gets a quarter of the requests, and not half.
func TestRequestsAvoidAPodThatOthersWaitFor(t *testing.T) {
	t.Parallel()
	lost := newLosablePod(t)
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

// TestOnlySilentPodsAreEjected without a policy. The second pod of app breaks requests off, as a client may cause.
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
