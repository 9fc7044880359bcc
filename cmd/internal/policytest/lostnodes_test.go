// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"context"
	"fmt"
	"maps"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	authv3 "github.com/envoyproxy/go-control-plane/envoy/service/auth/v3"
)

// losableListener accepts connections until its node is lost.
type losableListener struct {
	net.Listener
	mu      sync.Mutex
	sockets []syscall.Conn
	lost    bool
}

func listenLosably(t *testing.T, port int) *losableListener {
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	lis, err := config.Listen(t.Context(), "tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		t.Fatal(err)
	}
	return &losableListener{Listener: lis, sockets: []syscall.Conn{lis.(*net.TCPListener)}}
}

func (l *losableListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.sockets = append(l.sockets, c.(syscall.Conn))
		if l.lost { // The connection was established before.
			err = dropPackets(c.(syscall.Conn))
		}
	}
	return c, err
}

// lose makes Linux drop every packet for the listener and its connections, which needs no privilege.
func (l *losableListener) lose(r *rig) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost = true
	for _, socket := range l.sockets {
		r.must(dropPackets(socket))
	}
}

func dropPackets(socket syscall.Conn) error {
	const ipMinTTL = 21
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	_ = raw.Control(func(fd uintptr) { // It fails for a closed socket.
		err = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_IP, ipMinTTL, 255)
	})
	return err
}

// boundsRetransmissions reports whether this kernel can end a connection soon while its data is unacknowledged.
func boundsRetransmissions(t testing.TB) bool {
	const tcpLongestRetransmission = 44 // TCP_RTO_MAX_MS
	socket, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(socket)
	err = syscall.SetsockoptInt(socket, syscall.IPPROTO_TCP, tcpLongestRetransmission, 1000)
	if err != nil {
		t.Log("before Linux 6.15, requests that are under way to a lost node wait for minutes, so none is sent")
	}
	return err == nil
}

// lostRoles are the routes for which the two pods are not the backend, but a server that Envoy calls.
var lostRoles = []string{"as-forward", "as-auth", "as-grpc-auth", "as-firewall", "as-processor", "as-picker",
	"as-mirror"}

func routesWithRoles(t *testing.T) string {
	const pods = "backendRef: {name: plain, port: 80}"
	filtered := func(name, filter string) string { return routeWithRules(name, "{filters: [{"+filter+"}], "+toWeb+"}") }
	return protected("as-forward", "authentication: {forward: {"+pods+"}}") +
		protected("as-firewall", "firewall: {"+pods+"}") +
		filtered("as-auth", "type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, "+pods+"}") +
		filtered("as-grpc-auth", "type: ExternalAuth, externalAuth: {protocol: GRPC, grpc: {}, "+pods+"}") +
		filtered("as-mirror", "type: RequestMirror, requestMirror: {"+pods+"}") +
		strings.Replace(processed("as-processor", "request: Headers", toWeb), "{name: processor,", "{name: plain,", 1) +
		poolWith("picked", "pickers", "FailClose") + poolPods("picked", newPod(t, "model").port) +
		routeWithRules("as-picker", "{"+toPool("picked")+"}")
}

type admitAll struct{}

func (admitAll) Check(context.Context, *authv3.CheckRequest) (*authv3.CheckResponse, error) {
	return &authv3.CheckResponse{}, nil
}

// serveInRole answers a request if it is a call of Envoy's gRPC services. Only pickers are called with TLS.
func serveInRole(out http.ResponseWriter, req *http.Request) bool {
	if !strings.HasPrefix(req.URL.Path, "/envoy.service.") {
		return false
	}
	process := processFunc(processMock)
	if req.TLS != nil {
		process = pickerMock{}.pick
	}
	server := process.server()
	defer server.Stop()
	authv3.RegisterAuthorizationServer(server, admitAll{})
	server.ServeHTTP(out, req)
	return true
}

// sendToAll sends some requests with drawn methods to each target that retries, and to each role.
func (w *lostPods) sendToAll(running *sync.WaitGroup, each int) (calls []*lostCall) {
	targets := slices.DeleteFunc(slices.Clone(w.targets), func(target lostTarget) bool { return target.noRetries })
	for _, role := range lostRoles {
		targets = append(targets, lostTarget{name: role})
	}
	for _, target := range slices.Repeat(targets, each) {
		c := w.newCall(target, lostMethods[w.IntN(len(lostMethods))])
		calls = append(calls, c)
		running.Go(c.send)
	}
	return calls
}

// loseNode makes a pod drop all packets while it holds requests. Those requests must end, and so must the requests that
// Envoy then writes to the pod's open connections. Once the connections are closed, the other pod answers everything.
func (w *lostPods) loseNode(victim, survivor *mortalPod) {
	var running sync.WaitGroup
	w.reach(survivor)
	w.sendToAll(&running, 4) // Envoy opens connections for each role.
	running.Wait()
	held := w.hold(victim, &running)
	defer close(victim.release)
	defer victim.server.Close()
	for _, lis := range victim.listeners {
		lis.lose(w.rig)
	}
	lost := time.Now()
	var underWay []*lostCall
	if boundsRetransmissions(w.t) {
		underWay = w.sendToAll(&running, 2)
	}
	running.Wait()
	for _, c := range held {
		c.began = lost
	}
	w.checkWaits("held", held)
	w.checkWaits("under way", underWay)
	w.checkHeld(held, victim, survivor, true)
	later := w.sendToAll(&running, 4)
	running.Wait()
	w.checkWaits("later", later)
	for _, c := range later {
		if c.status != http.StatusOK {
			w.t.Errorf("beside a lost node, %v fails", c)
		}
	}
	w.checkAvoided(victim)
}

// checkAvoided sends requests until each Envoy cluster that tries to connect to a lost pod has ejected it. It exempts
// the clusters in which a hash or a picker chooses the pod.
func (w *lostPods) checkAvoided(victim *mortalPod) {
	line := regexp.MustCompile(fmt.Sprintf(`(?m)^(.*)::127.0.0.1:(?:%d|%d)::(cx_total|health_flags)::(.*)$`,
		victim.plain, victim.secure))
	chosen := regexp.MustCompile(`/(hashed|InferencePool:pool)/`)
	before, avoided := map[string]string{}, map[string]bool{}
	var running sync.WaitGroup
	defer running.Wait()
	for began, pace, passes := time.Now(), time.Tick(500*time.Millisecond), 0; ; passes++ {
		<-pace
		w.sendToAll(&running, 1)
		var trying []string
		for _, found := range line.FindAllStringSubmatch(w.adminPage("/clusters"), -1) {
			switch cluster, value := found[1], found[3]; {
			case found[2] == "health_flags":
				avoided[cluster] = avoided[cluster] || value != "healthy"
			case before[cluster] == "":
				before[cluster] = value
			case before[cluster] != value && !avoided[cluster] && !chosen.MatchString(cluster):
				trying = append(trying, cluster)
			}
		}
		if took := time.Since(began); len(trying) == 0 && len(avoided) > 0 && passes >= 20 {
			w.t.Logf("| avoided | all | after %.1f s more |", took.Seconds())
			return
		} else if took > 2*patience {
			w.t.Fatalf("these clusters go on trying a lost pod: %v", trying)
		}
	}
}

// checkWaits checks that Envoy has ended some requests before their clients gave up, and logs how long they took.
func (w *lostPods) checkWaits(when string, calls []*lostCall) {
	waits := map[string][]time.Duration{}
	for _, c := range calls {
		kind, wait := "HTTP backends", c.ended.Sub(c.began)
		switch {
		case slices.Contains(lostRoles, c.name):
			kind = c.name
		case c.stream:
			kind = "TCP and TLS backends"
		case c.grpc:
			kind = "gRPC backends"
		}
		waits[kind] = append(waits[kind], wait)
		if c.timedOut {
			w.t.Errorf("%s: %v hangs at a lost node", when, c)
		}
	}
	for _, kind := range slices.Sorted(maps.Keys(waits)) {
		w.t.Logf("| %s | %s | the slowest of %d takes %.1f s |", when, kind, len(waits[kind]),
			slices.Max(waits[kind]).Seconds())
	}
}
