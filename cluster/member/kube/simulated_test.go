// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"hash/fnv"
	"io"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptrace"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
)

// simulated is an in-memory API server for tests with a simulated clock. It serves every kind, but only for reading.
type simulated struct {
	t *testing.T

	mu       sync.Mutex
	history  []change // the revision of a change is its index plus one
	objects  map[*kind]map[key]document
	watches  map[*simulatedWatch]bool
	fault    fault
	mended   chan struct{} // closed when fault is replaced
	requests []request
}

type document = map[string]any

type change struct {
	kind   *kind
	id     key
	action string
	object document
}

// request describes a request to a simulated server.
type request struct {
	verb     string // discovery, get, list or watch; a streamed list is a list
	streamed bool
	cached   bool  // any revision will do
	kind     *kind // nil for discovery
	id       key   // the selected object; for discovery, the group and the version
	code     int   // of the refusal, 0 = none
	at       time.Time
}

func (q request) line() string {
	name := ""
	if q.kind != nil {
		name = q.kind.name
	}
	return fmt.Sprint(q.verb, " ", name, " ", q.id, " streamed=", q.streamed)
}

func (q request) isFullList() bool { return q.verb == "list" && q.id.name == "" }

// isAboutCluster reports whether a request reads the cluster's identity, or probes its watches.
func (q request) isAboutCluster() bool {
	return q.kind == kindOf(kindNamespace) && q.id.name == "kube-system"
}

// reaction is what a fault does to a request. The zero value answers it at once.
type reaction struct {
	delay      time.Duration // before the server looks at the request
	late       time.Duration // before its answer arrives
	code       int
	retryAfter int    // in seconds
	status     string // the body, if code is set
}

// fault is called with simulated.mu held.
type fault func(request) reaction

var silence = reaction{delay: time.Hour}

// hitting returns a fault that hits a share of the chosen requests. Each kind of request has its own random sequence,
// so the order of goroutines does not matter.
func hitting(chosen func(request) bool, share float64, seed uint64, with reaction) fault {
	sequences := map[string]*rand.Rand{}
	return func(q request) reaction {
		if sequences[q.line()] == nil {
			h := fnv.New64a()
			_, _ = h.Write([]byte(q.line()))
			sequences[q.line()] = rand.New(rand.NewPCG(seed, h.Sum64()))
		}
		if chosen(q) && sequences[q.line()].Float64() < share {
			return with
		}
		return reaction{}
	}
}

func anyRequest(request) bool { return true }

func newSimulated(t *testing.T) *simulated {
	s := &simulated{t: t, objects: map[*kind]map[key]document{}, watches: map[*simulatedWatch]bool{},
		mended: make(chan struct{})}
	s.apply(kindNamespace, "metadata: {name: kube-system, uid: known}")
	for _, name := range definitions {
		s.apply(kindCRD, "metadata: {name: "+name+"}")
	}
	return s
}

func (s *simulated) config() *rest.Config {
	return &rest.Config{Host: "http://api.example", WrapTransport: func(http.RoundTripper) http.RoundTripper { return s }}
}

// set replaces the fault, and lets the delayed requests continue. It returns the requests since its last call.
func (s *simulated) set(f fault) []request {
	s.mu.Lock()
	defer s.mu.Unlock()
	close(s.mended)
	requests := s.requests
	s.fault, s.mended, s.requests = f, make(chan struct{}), nil
	return requests
}

// apply creates or replaces an object.
func (s *simulated) apply(kind, text string) {
	var o document
	if err := yaml.Unmarshal([]byte(text), &o); err != nil {
		s.t.Fatal(err)
	}
	meta := o["metadata"].(document)
	namespace, _ := meta["namespace"].(string)
	s.record(change{kindOf(kind), key{namespace, meta["name"].(string)}, "MODIFIED", o})
}

func (s *simulated) remove(kind, namespace, name string) {
	s.record(change{kindOf(kind), key{namespace, name}, "DELETED",
		document{"metadata": document{"namespace": namespace, "name": name}}})
}

func (s *simulated) record(c change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	meta := c.object["metadata"].(document)
	meta["resourceVersion"] = strconv.Itoa(len(s.history) + 1)
	if c.kind.custom {
		meta["uid"], meta["generation"] = meta["resourceVersion"], 1
		if before := s.objects[c.kind][c.id]; before != nil {
			was := before["metadata"].(document)
			meta["uid"], meta["generation"] = was["uid"], was["generation"]
			if !reflect.DeepEqual(before["spec"], c.object["spec"]) {
				meta["generation"] = was["generation"].(int) + 1
			}
		}
	}
	s.history = append(s.history, c)
	if s.objects[c.kind] == nil {
		s.objects[c.kind] = map[key]document{}
	}
	s.objects[c.kind][c.id] = c.object
	if c.action == "DELETED" {
		delete(s.objects[c.kind], c.id)
	}
	for w := range s.watches {
		w.offer(c)
	}
}

// resume ends all watches without an error, as an API server does every few minutes, and waits for the next ones.
func (s *simulated) resume() {
	s.mu.Lock()
	for w := range s.watches {
		_ = w.Close()
	}
	clear(s.watches)
	s.mu.Unlock()
	time.Sleep(2 * time.Second)
}

// expire ends all watches with 410, as a restart does.
func (s *simulated) expire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for w := range s.watches {
		w.send("ERROR", document{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": http.StatusGone,
			"reason": "Expired"})
	}
	clear(s.watches)
}

func parseRequest(r *http.Request) request {
	parts, query := strings.Split(r.URL.Path, "/")[2:], r.URL.Query()
	if strings.HasPrefix(r.URL.Path, "/api/") {
		parts = append([]string{""}, parts...)
	}
	q := request{verb: "list", streamed: query.Has("sendInitialEvents"), at: time.Now()}
	q.cached = query.Get("resourceVersion") == "0"
	group, path := parts[0], parts[2:]
	if len(path) == 0 {
		return request{verb: "discovery", id: key{group, parts[1]}, at: q.at}
	}
	if len(path) > 2 {
		q.id.namespace, path = path[1], path[2:]
	}
	q.id.name = strings.TrimPrefix(query.Get("fieldSelector"), "metadata.name=")
	for _, k := range kinds {
		if k.group == group && k.resource == path[0] {
			q.kind = k
		}
	}
	if len(path) > 1 {
		q.verb, q.id.name = "get", path[1]
	} else if query.Has("watch") && !q.streamed {
		q.verb = "watch"
	}
	return q
}

// RoundTrip implements http.RoundTripper.
func (s *simulated) RoundTrip(r *http.Request) (*http.Response, error) {
	if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GotConn != nil {
		trace.GotConn(httptrace.GotConnInfo{})
	}
	q, does := parseRequest(r), reaction{}
	s.mu.Lock()
	if s.fault != nil {
		does = s.fault(q)
	}
	q.code = does.code
	s.requests = append(s.requests, q)
	mended := s.mended
	s.mu.Unlock()
	wait := func(d time.Duration) {
		if d == 0 {
			return
		}
		select {
		case <-time.After(d):
		case <-mended:
		case <-r.Context().Done():
		}
	}
	wait(does.delay)
	out := &http.Response{Request: r, StatusCode: does.code, Header: http.Header{"Content-Type": {"application/json"}},
		Body: io.NopCloser(strings.NewReader(does.status))}
	if does.retryAfter > 0 {
		out.Header.Set("Retry-After", strconv.Itoa(does.retryAfter))
	}
	if does.code == 0 {
		out.StatusCode, out.Body = s.answer(r, q)
	}
	wait(does.late)
	if err := r.Context().Err(); err != nil {
		_ = out.Body.Close()
		return nil, err
	}
	return out, nil
}

func (s *simulated) answer(r *http.Request, q request) (int, io.ReadCloser) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if q.verb == "discovery" {
		var resources []document
		for _, k := range kinds {
			if k.group == q.id.namespace && k.versions[0] == q.id.name {
				resources = append(resources, document{"name": k.resource})
			}
		}
		return http.StatusOK, bodyOf(document{"apiVersion": "v1", "kind": "APIResourceList", "resources": resources})
	}
	if q.kind == nil {
		return http.StatusNotFound, http.NoBody
	}
	w := &simulatedWatch{request: q, ctx: r.Context(), lines: make(chan []byte, 256), closed: make(chan struct{}),
		apiVersion: q.kind.gvk(q.kind.versions[0]).GroupVersion().String(), kindName: q.kind.name}
	if strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata") {
		w.apiVersion, w.kindName = "meta.k8s.io/v1", "PartialObjectMetadata"
	}
	var items []document
	for id, o := range s.objects[q.kind] {
		if w.selects(id) {
			items = append(items, w.typed(o))
		}
	}
	meta := document{"resourceVersion": strconv.Itoa(len(s.history))}
	switch {
	case q.verb == "get" && len(items) == 0:
		return http.StatusNotFound, http.NoBody
	case q.verb == "get":
		return http.StatusOK, bodyOf(items[0])
	case q.verb == "list" && !q.streamed:
		return http.StatusOK, bodyOf(document{"apiVersion": w.apiVersion, "kind": w.kindName + "List",
			"metadata": meta, "items": items})
	}
	since, err := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	if err != nil || q.cached {
		since = len(s.history)
		for _, o := range items {
			w.send("ADDED", o)
		}
	}
	for _, c := range s.history[since:] {
		w.offer(c)
	}
	if q.streamed {
		meta["annotations"] = document{"k8s.io/initial-events-end": "true"}
		w.send("BOOKMARK", w.typed(document{"metadata": meta}))
	}
	s.watches[w] = true
	return http.StatusOK, w
}

func bodyOf(o document) io.ReadCloser {
	text, _ := json.Marshal(o) // Documents always encode.
	return io.NopCloser(bytes.NewReader(text))
}

// simulatedWatch is the body of the response to a watch.
type simulatedWatch struct {
	request
	apiVersion, kindName string

	ctx     context.Context
	lines   chan []byte
	unread  []byte
	closed  chan struct{}
	closing sync.Once
}

func (w *simulatedWatch) selects(id key) bool {
	return slices.Contains([]string{"", id.namespace}, w.id.namespace) &&
		slices.Contains([]string{"", id.name}, w.id.name)
}

func (w *simulatedWatch) typed(o document) document {
	o = maps.Clone(o)
	o["apiVersion"], o["kind"] = w.apiVersion, w.kindName
	return o
}

func (w *simulatedWatch) offer(c change) {
	if c.kind == w.kind && w.selects(c.id) {
		w.send(c.action, w.typed(c.object))
	}
}

func (w *simulatedWatch) send(action string, o document) {
	line, _ := json.Marshal(document{"type": action, "object": o}) // Documents always encode.
	select {
	case w.lines <- line:
	case <-w.closed:
	}
}

// Read implements io.Reader.
func (w *simulatedWatch) Read(p []byte) (int, error) {
	if len(w.unread) == 0 {
		select {
		case w.unread = <-w.lines:
		case <-w.closed:
			return 0, io.EOF
		case <-w.ctx.Done():
			return 0, w.ctx.Err()
		}
	}
	n := copy(p, w.unread)
	w.unread = w.unread[n:]
	return n, nil
}

// Close implements io.Closer.
func (w *simulatedWatch) Close() error {
	w.closing.Do(func() { close(w.closed) })
	return nil
}
