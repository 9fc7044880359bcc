// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

var apiDrawn = &kind{name: "api-drawn", target: targetGroup, weight: 12, minDuration: 20 * time.Second,
	description: "the API server fails requests as drawn from the seed, and watches expire or the replicas restart",
	exemptions:  []exemption{{judge.LateChange, noEnvoy, "those that depend on the kind, until it ends"}},
	inject:      func(f *fault) { f.failRequests(drawAPIFault(f.draws)) }}

// apiFault says which new requests to an API server fail, and how. Open watches still deliver.
type apiFault struct {
	resource, verb string // "" = all
	share          float64
	answer         string // a status, "delay" or "silence"
	with           string // "", "expiry" or "restarts": what makes the replicas ask again
}

func drawAPIFault(random *rand.Rand) apiFault {
	a := apiFault{
		resource: oneOf(random, "", "", "", "", "", "pods", "pods", "namespaces", "services", "endpointslices",
			"secrets", "customresourcedefinitions", "gatewayclasses", "gateways", "httproutes", "grpcroutes",
			"referencegrants", "accesspolicies", "trafficpolicies"),
		verb:   oneOf(random, "", "", "", "get", "list", "watch", "write"),
		share:  min(1, 0.1+1.5*random.Float64()),
		answer: oneOf(random, "delay", "silence", "403", "410", "429", "500"),
		with:   oneOf(random, "", "expiry", "restarts"),
	}
	switch { // The replicas must make such requests.
	case a.verb == "get" || a.verb == "write":
		a.resource = ""
	case a.verb != "" || a.resource != "":
		a.with = oneOf(random, "expiry", "restarts")
	}
	return a
}

func (a apiFault) String() string {
	return fmt.Sprintf("%s for %.0f %% of the requests with the verb %q for the resource %q, with %q", a.answer,
		100*a.share, a.verb, a.resource, a.with)
}

func (a apiFault) matches(r *http.Request) bool {
	watch := r.URL.Query().Get("watch") == "true"
	verbs := map[string]bool{"": true, "watch": watch, "write": r.Method != http.MethodGet,
		"list": collectionOf(r) != "" && (!watch || r.URL.Query().Get("sendInitialEvents") == "true"),
		"get":  collectionOf(r) == "" && r.Method == http.MethodGet}
	parts := strings.Split(r.URL.Path, "/")
	if i := slices.Index(parts, "namespaces"); i >= 0 && len(parts) > i+2 { // It is about an object in a namespace.
		parts = parts[i+2:]
	}
	return verbs[a.verb] && (a.resource == "" || slices.Contains(parts, a.resource))
}

// heldSettings returns the settings whose changes may wait for the end of the fault.
func (a apiFault) heldSettings() []judge.Setting {
	switch {
	case a.resource == "pods" || a.verb == "write":
		return nil
	case a.with != "" && slices.Contains([]string{"", "services", "endpointslices"}, a.resource),
		a.with == "restarts" && a.resource == "namespaces": // A starting reader must learn which cluster it reads.
		return judge.Settings
	}
	return allButEndpoints
}

// failRequests injects a drawn fault. The replicas may retry, but must back off as the fault lasts.
func (f *fault) failRequests(a apiFault) {
	f.noteDrawn("%s", a)
	f.awaitChanges()
	f.endExemptions = append(f.endExemptions, f.judge.AllowLate(a.heldSettings()...))
	if a.answer == "403" && a.with == "restarts" && a.resource == "" && (a.verb == "" || a.verb == "write") {
		f.suspendRule(judge.LateChange, f.e) // A replica that may not review tokens admits no edge replica.
	}
	var mu sync.Mutex
	var expiry watchExpiry
	random := rand.New(rand.NewPCG(f.draws.Uint64(), 0))
	watches, began, reads, hit := f.homeProxy.openWatches(), time.Now(), 0, false
	f.undoAtEnd(f.homeProxy.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		answer, wait := "", time.Duration(5000+random.IntN(15000))*time.Millisecond
		if collectionOf(r) != "" {
			reads++
		}
		if a.with == "expiry" && expiry.hits(r) {
			answer = "410"
		} else if a.matches(r) && (!hit || random.Float64() < a.share) {
			answer, hit = a.answer, true
		}
		mu.Unlock()
		return f.answerWith(w, r, answer, wait)
	}), nil)
	f.undoAtEnd(func() error {
		mu.Lock()
		defer mu.Unlock()
		f.judge.CheckLoad(time.Now(), clusterName, reads, watches, time.Since(began))
		return nil
	}, nil)
	switch a.with {
	case "expiry":
		f.homeProxy.endWatches("")
	case "restarts":
		f.restartInTurn(f.replicas...)
	}
	f.confirmEffect("a failed request", func() error {
		mu.Lock()
		defer mu.Unlock()
		return expect(hit, "no replica has made such a request")
	})
}

// watchExpiry selects the first attempt to resume each watch.
type watchExpiry struct {
	expired sync.Map
	hit     atomic.Bool
}

func (x *watchExpiry) hits(r *http.Request) bool {
	q := r.URL.Query()
	if q.Get("watch") != "true" || isFullList(r) {
		return false
	}
	x.hit.Store(true)
	_, again := x.expired.LoadOrStore(r.RemoteAddr+r.URL.Path+q.Get("fieldSelector")+q.Get("labelSelector"), true)
	return !again
}

var statusReasons = map[string]string{"403": "Forbidden", "410": "Expired", "429": "TooManyRequests",
	"500": "InternalError"}

// answerWith gives a request a drawn answer, and reports whether that completed the request. A delay ends with the
// fault.
func (f *fault) answerWith(w http.ResponseWriter, r *http.Request, answer string, wait time.Duration) bool {
	switch answer {
	case "":
		return false
	case "delay":
		return !f.homeProxy.delay(r, wait)
	case "silence":
		return !f.homeProxy.delay(r, time.Hour)
	case "429":
		w.Header().Set("Retry-After", "1")
	}
	var status int
	_, _ = fmt.Sscan(answer, &status) // All other answers of drawAPIFault are numbers.
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": %d, "reason": %q}`,
		status, statusReasons[answer])
	return true
}
