package schema

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	"google.golang.org/protobuf/proto"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/loadtest/apiserver"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/realenvoy"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// TestMeasureRealMistakes makes a sample of the mistakes through a real API server, and sends the requests to a real
// Envoy: it lets no request through that explain does not. No edit holds up the other objects of its kind.
func TestMeasureRealMistakes(t *testing.T) {
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	c, backend := must(t, allCRDs), startBackend(t)
	in := must(t, func() (installation, error) { return install(c, backend) })
	e := newEditor(c, in)
	cluster, proxy := startCluster(t, c), &proxy{t: t, ports: map[uint32]int{}}
	r := newReplica()
	r.serve = proxy.serve
	proxy.listen(r)
	apply := func(in installation, refs ...event.Ref) []answer {
		if _, err := r.apply(cluster.write(in, refs...)...); err != nil {
			t.Fatal(err)
		}
		return must(t, r.explain)
	}
	var all []event.Ref
	for _, m := range in.sorted() {
		all = append(all, m.Ref)
	}
	before := apply(in, all...)
	proxy.start()
	proxy.agrees(before, before, func(request) bool { return true })

	sample, unreadable := e.sample(amount(0, 16, 1000)), 0
	for _, m := range sample {
		cluster.doing, proxy.doing = m.text(), m.text()
		after := apply(in.with(m.Ref, m.to), m.Ref)
		judged := m
		if m.unreadable() { // what it was meant to say is unknown, so it may open nothing
			judged.to, judged.rejections = in[m.Ref], 1
			unreadable++
		}
		if err := judged.judge(in, before, after, newChecks()); err != nil {
			t.Fatalf("%v\n%s", err, m.text())
		}
		proxy.agrees(before, after, m.spares)
		proxy.agrees(after, apply(in, m.Ref), func(request) bool { return true })
	}
	t.Logf("| %-34s | %d edits, of which %d cannot be decoded; %d requests |", "mistakes through a real Envoy",
		len(sample), unreadable, proxy.sent)
}

func (m mistake) text() string {
	if m.to == nil {
		return m.String()
	}
	return m.String() + "\n" + toYAML(m.to.fields)
}

// sample returns mistakes that differ in their effect. A quarter may be ones that cannot be decoded.
func (e *editor) sample(n int) (out []mistake) {
	r, before, _ := start(e.in) // TestMeasureMistakes reports errors
	seen, unreadable := map[string]bool{}, 0
	for seed := *firstMistake; seed < *firstMistake+uint64(max(10*n, 3000)); seed++ {
		m := mistake{edit: e.mistake(seed).edit}
		effect := m.Kind + m.what
		switch {
		case m.unreadable() && unreadable < n/4:
		case m.unreadable() || len(out)-unreadable >= n-n/4:
			continue
		default:
			_ = m.make(r, e.in)
			after, _ := r.explain()
			_ = m.undo(r, e.in)
			if !slices.Equal(before, after) {
				effect = fmt.Sprint(after)
			} else if seed%8 > 0 {
				continue
			}
		}
		if !seen[effect] {
			seen[effect], out = true, append(out, m)
			if m.unreadable() {
				unreadable++
			}
		}
	}
	return out
}

// cluster is a real API server that Fleetgate's source reads. Objects without a CRD do not pass it, because it refuses
// endpoints on loopback.
type cluster struct {
	*apiserver.Server
	crds   channel
	stored map[event.Ref]bool
	doing  string

	mu      sync.Mutex
	events  []event.Event
	present map[event.Ref]bool   // as far as the source has said
	read    map[event.Ref]string // the last version that the source has delivered
	markers int
}

func startCluster(t *testing.T, crds channel) *cluster {
	c := &cluster{Server: apiserver.Start(t), crds: crds, stored: map[event.Ref]bool{}, present: map[event.Ref]bool{},
		read: map[event.Ref]string{}}
	var names []string
	for kind, d := range crds {
		text := must(t, func() ([]byte, error) { return json.Marshal(d.crd) })
		c.Apply("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/"+d.crd.Name, string(text))
		names = append(names, kind)
	}
	for _, kind := range names {
		c.WaitFor(kind, func() bool { return c.Do("GET", c.path(event.Ref{Kind: kind}), "", "", nil) == nil })
	}
	for _, name := range append([]string{"infra", "markers", home}, tenants...) {
		c.Apply("/api/v1/namespaces/"+name, `{"apiVersion":"v1","kind":"Namespace","metadata":{"name":"`+name+`"}}`)
	}
	source := must(t, func() (*kube.Source, error) {
		return kube.New(kubeclient.Cluster{Name: edge.Cluster, Connect: c.Config(apiserver.AdminToken),
			Logger: slog.New(slog.DiscardHandler)}, nil)
	})
	ctx, stop := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { _ = source.Run(ctx, c.take) }) // write notices if it ends
	t.Cleanup(func() { stop(); wg.Wait() })
	return c
}

func (c *cluster) take(events []event.Event, _ bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range events {
		c.present[e.Ref()] = e.Object != nil || e.Packed != nil || e.Unknown
		if e.Unpack() == nil && e.Object != nil {
			c.read[e.Ref()] = versionOf(e.Object)
		}
		if e.Namespace != "markers" && c.crds[e.Kind] != nil && e.Kind != "GatewayClass" {
			c.events = append(c.events, e)
		}
	}
}

func (c *cluster) path(ref event.Ref) string {
	d, in := c.crds[ref.Kind], "/"
	if ref.Namespace != "" {
		in = "/namespaces/" + ref.Namespace + "/"
	}
	return strings.TrimSuffix("/apis/"+d.apiVersion+in+d.crd.Spec.Names.Plural+"/"+ref.Name, "/")
}

// write gives objects the state that they have in an installation, and returns the events that result.
func (c *cluster) write(in installation, refs ...event.Ref) (out []event.Event) {
	var kinds []string
	for _, ref := range refs {
		if c.crds[ref.Kind] == nil || ref.Kind == "GatewayClass" {
			out = append(out, in.eventFor(ref))
			continue
		}
		c.put(ref, in[ref])
		if !slices.Contains(kinds, ref.Kind) {
			kinds = append(kinds, ref.Kind)
		}
	}
	for _, kind := range kinds {
		c.mark(kind)
	}
	for _, ref := range refs {
		// The source first confirms a deletion, and reads a route's unknown backends, so a marker can overtake these.
		switch m := in[ref]; {
		case !slices.Contains(kinds, ref.Kind):
		case m == nil:
			c.WaitFor("the deletion of "+ref.String()+" is read", func() bool { return !c.has(ref) })
		case m.object != nil && strings.HasSuffix(ref.Kind, "Route"):
			c.awaitStoredVersion(ref)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, e := range c.events {
		if e.Unpack() == nil && e.Object != nil && in[e.Ref()] != nil { // the API server sets the age, in seconds
			e.Packed = nil
			e.Object.SetCreationTimestamp((&unstructured.Unstructured{Object: in[e.Ref()].fields}).GetCreationTimestamp())
		}
		out = append(out, e)
	}
	c.events = nil
	return out
}

// put replaces an object as a whole; nil deletes it.
func (c *cluster) put(ref event.Ref, m *manifest) {
	method, path, u := "POST", c.path(event.Ref{Kind: ref.Kind, Namespace: ref.Namespace}), unstructured.Unstructured{}
	switch {
	case m == nil:
		c.Remove(c.path(ref))
		delete(c.stored, ref)
		return
	case c.stored[ref]:
		method, path = "PUT", c.path(ref)
		if err := u.UnmarshalJSON([]byte(c.Read(path))); err != nil {
			c.T.Fatal(err)
		}
		u.Object["spec"] = m.fields["spec"]
	default:
		u.Object = m.fields
	}
	text, _ := json.Marshal(u.Object) // it was decoded from JSON
	var reply []byte
	err := c.Do(method, path, "application/json", string(text), &reply)
	if err != nil && c.stored[ref] && strings.Contains(err.Error(), "422 ") { // some fields are immutable
		c.put(ref, nil)
		c.put(ref, m)
		return
	}
	c.stored[ref] = true
	if err != nil {
		c.T.Fatalf("the API server refuses what its schema accepts: %v\n%s", err, c.doing)
	}
}

// mark creates an object of a kind in another namespace, and waits for it. It follows all earlier edits of that kind.
func (c *cluster) mark(kind string) {
	d, m := c.crds[kind], (*manifest)(nil)
	c.markers++
	for g, spec := generatorOf(1, 1), d.structural.Properties["spec"]; m == nil || m.object == nil; {
		m, _ = c.crds.store(map[string]any{"kind": kind, "spec": g.object(&spec, "spec"),
			"metadata": map[string]any{"namespace": "markers", "name": fmt.Sprint("m", c.markers)}})
	}
	c.put(m.Ref, m)
	c.WaitFor("another namespace's "+kind+" is read after this edit: "+c.doing+"\n",
		func() bool { return c.has(m.Ref) })
}

func versionOf(o metav1.Object) string { return fmt.Sprint(o.GetUID(), "/", o.GetGeneration()) }

// awaitStoredVersion waits until the source has delivered the version of an object that the API server has.
func (c *cluster) awaitStoredVersion(ref event.Ref) {
	var stored unstructured.Unstructured
	if err := stored.UnmarshalJSON([]byte(c.Read(c.path(ref)))); err != nil {
		c.T.Fatal(err)
	}
	c.WaitFor(ref.String()+" is read after this edit: "+c.doing+"\n", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.read[ref] == versionOf(&stored)
	})
}

func (c *cluster) has(ref event.Ref) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.present[ref]
}

// proxy is a real Envoy of the Gateway. Its listeners have other ports than the manifests name.
type proxy struct {
	t       *testing.T
	replica *replica
	server  *xds.Server
	address string
	ports   map[uint32]int
	doing   string
	sent    int

	mu     sync.Mutex
	report xds.Report
}

var edgeFleet = record.FleetName(edge.Cluster, edge.Namespace, edge.Name)

func (p *proxy) listen(r *replica) {
	p.replica = r
	p.server = xds.New(xds.Config{Gate: true, Logger: slog.New(slog.DiscardHandler),
		Report: func(report xds.Report) { p.mu.Lock(); defer p.mu.Unlock(); p.report = report },
		Identify: func(*tls.ConnectionState) (xds.Identity, error) {
			return xds.Identity{Cluster: edge.Cluster, Namespace: edge.Namespace, Gateway: edge.Name, Proxy: "envoy"}, nil
		}})
	l := must(p.t, func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })
	p.address = l.Addr().String()
	go p.server.Serve(p.t.Context(), l, nil)
}

func (p *proxy) start() {
	bootstrap := must(p.t, func() ([]byte, error) {
		return xds.Bootstrap(xds.BootstrapConfig{ProxyID: "envoy", FleetCluster: edgeFleet,
			XDSAddresses: []string{p.address}})
	})
	realenvoy.Start(p.t, string(bootstrap), "starting workers", "--drain-time-s", "0", "--drain-strategy", "immediate")
}

// serve sends all resources of the fleet, which has none while its Gateway is gone.
func (p *proxy) serve(assemble.Delta) {
	update := xds.Update{Fleet: edgeFleet, Index: p.replica.index, Full: true}
	for _, r := range p.replica.state.Resources(edgeFleet) {
		r.Sealed = false
		if resource.URLs[r.Type] == resource.URLs[resource.Listener] {
			r.Bytes = [][]byte{p.move(slices.Concat(r.Bytes...))}
		}
		update.Resources = append(update.Resources, r)
	}
	p.server.Apply([]xds.Update{update})
}

// move gives a listener a free port on loopback.
func (p *proxy) move(listener []byte) []byte {
	var l listenerv3.Listener
	if err := proto.Unmarshal(listener, &l); err != nil {
		p.t.Fatal(err)
	}
	if at := l.GetAddress().GetSocketAddress(); at != nil {
		if p.ports[at.GetPortValue()] == 0 {
			p.ports[at.GetPortValue()] = freeport.Take(p.t)
		}
		at.Address, at.PortSpecifier = "127.0.0.1",
			&corev3.SocketAddress_PortValue{PortValue: uint32(p.ports[at.GetPortValue()])}
	}
	return must(p.t, func() ([]byte, error) { return proto.MarshalOptions{Deterministic: true}.Marshal(&l) })
}

// agrees waits until Envoy lets no request through that explain refuses, and those that it lets pass if they must work.
// A request that was refused before too must never pass meanwhile.
func (p *proxy) agrees(before, after []answer, mustWork func(request) bool) {
	p.t.Helper()
	limit := time.Now().Add(apiserver.Patience)
	until := func(what string, ok func() bool) {
		for ; !ok(); time.Sleep(10 * time.Millisecond) { // Envoy sends no events
			if time.Now().After(limit) {
				p.t.Fatalf("not within %v: %s\n%s", apiserver.Patience, what, p.doing)
			}
		}
	}
	until("Envoy acknowledges the change", func() bool {
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.report.Rejected) > 0 {
			p.t.Fatalf("Envoy rejects %+v\n%s", p.report.Rejected, p.doing)
		}
		return p.report.Acked >= p.replica.index
	})
	for i, q := range requests {
		until(fmt.Sprintf("Envoy agrees that %v gets %q", q, after[i].text), func() bool {
			passes := p.passes(q)
			if passes && !before[i].open && !after[i].open {
				p.t.Fatalf("%v reaches a backend, although explain says %q\n%s", q, after[i].text, p.doing)
			}
			return passes == after[i].open || !passes && !mustWork(q)
		})
	}
}

// passes reports whether a request reaches the backend.
func (p *proxy) passes(q request) bool {
	p.sent++
	port, _ := strconv.Atoi(q.port())
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: q.From.AsSlice()}}
	conn, err := dialer.Dial("tcp", fmt.Sprint("127.0.0.1:", p.ports[uint32(port)]))
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Second))
	if q.URL.Scheme == "https" {
		conn = tls.Client(conn, &tls.Config{ServerName: q.URL.Hostname(), InsecureSkipVerify: true})
	}
	lines := append([]string{q.Method + " " + q.URL.RequestURI() + " HTTP/1.1", "Host: " + q.URL.Host,
		"Content-Length: 0", "X-Stranger: 1"}, q.sent().Header...)
	if _, err := fmt.Fprint(conn, strings.Join(lines, "\r\n"), "\r\n\r\n"); err != nil {
		return false
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	return err == nil && resp.Header.Get("X-Backend") != ""
}

// startBackend starts the server behind all Services, and returns its port. It speaks HTTP/1.1 and HTTP/2, with TLS
// and without. As an authorization server, which is not shown X-Stranger, it refuses everybody. As a processor, it
// changes nothing.
func startBackend(t *testing.T) int {
	pair := must(t, func() (tls.Certificate, error) {
		return tls.X509KeyPair(certificates()["p384"].chain, certificates()["p384"].key)
	})
	l := must(t, func() (net.Listener, error) { return net.Listen("tcp", "127.0.0.1:0") })
	server := &http.Server{Protocols: &http.Protocols{}, ErrorLog: slog.NewLogLogger(slog.DiscardHandler, 0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasSuffix(r.URL.Path, "ExternalProcessor/Process") {
				w.Header().Set("Content-Type", "application/grpc")
				w.Header().Set("Grpc-Status", "0")
				return
			}
			if r.Header.Get("X-Stranger") == "" {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			w.Header().Set("X-Backend", "reached")
			w.Header().Set("Content-Type", "application/grpc")
		})}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	go server.Serve(eitherListener{l, &tls.Config{Certificates: []tls.Certificate{pair}}})
	t.Cleanup(func() { server.Close() })
	return l.Addr().(*net.TCPAddr).Port
}

// eitherListener accepts connections with TLS and without.
type eitherListener struct {
	net.Listener
	config *tls.Config
}

func (l eitherListener) Accept() (net.Conn, error) {
	raw, err := l.Listener.Accept()
	return &eitherConn{raw, sync.OnceValue(func() net.Conn {
		in := bufio.NewReader(raw)
		if first, _ := in.Peek(1); len(first) == 1 && first[0] == 0x16 { // a handshake
			return tls.Server(peekedConn{raw, in}, l.config)
		}
		return peekedConn{raw, in}
	})}, err
}

type eitherConn struct {
	net.Conn
	inner func() net.Conn
}

func (c *eitherConn) Read(b []byte) (int, error)  { return c.inner().Read(b) }
func (c *eitherConn) Write(b []byte) (int, error) { return c.inner().Write(b) }

type peekedConn struct {
	net.Conn
	in *bufio.Reader
}

func (c peekedConn) Read(b []byte) (int, error) { return c.in.Read(b) }
