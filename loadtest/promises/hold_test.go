// SPDX-License-Identifier: Apache-2.0

package promises

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
)

var (
	holdSeed  = flag.Uint64("hold.seed", 1, "the seed of TestRandomHolds")
	holdSteps = flag.Int("hold.steps", 30, "the number of its steps")
)

// holding is an installation whose Gateway holds failing edits, with a model of its route shop. A version of the route
// is the name of a Service, "port" for a port that the Service a lacks, or "listener" for a listener that is missing.
type holding struct {
	*rig
	pods           map[string]*fragile
	services       map[string]string // "ready", "empty" or "missing"
	newest, served string
	markers        int
}

func startHolding(t *testing.T) *holding {
	h := &holding{pods: map[string]*fragile{}, services: map[string]string{}, newest: "a", served: "a"}
	h.rig = start(t, map[string]string{"gateway.yaml": base +
		`  infrastructure: {parametersRef: {group: fleetgate.io, kind: EnvoyFleet, name: holds}}
---
apiVersion: fleetgate.io/v1alpha1
kind: EnvoyFleet
metadata: {name: holds, namespace: default}
spec: {holdFailingEdits: "On"}
`})
	h.allVote()
	for _, name := range []string{"a", "b", "c"} {
		h.pods[name] = &fragile{t: t, name: name}
		h.pods[name].begin()
		t.Cleanup(func() { _ = h.pods[name].Close() })
		h.setService(name, "ready")
	}
	h.save("marker.yaml", versionOf("marker", "a"))
	h.save("shop.yaml", versionOf("shop", "a"))
	h.agrees()
	return h
}

func versionOf(route, version string) string {
	listener, backend := "http", "name: "+version+", port: 8080"
	switch version {
	case "port":
		backend = "name: a, port: 9090"
	case "listener":
		listener, backend = "typo", "name: a, port: 8080"
	}
	return object("HTTPRoute", route, fmt.Sprintf("parentRefs: [{name: gw, sectionName: %s}]\n"+
		"rules: [{matches: [{path: {value: /%s}}], backendRefs: [{%s}]}]", listener, route, backend))
}

// answerOf returns the pod that answers with a version, or else the status code.
func (h *holding) answerOf(version string) string {
	switch state := h.services[version]; {
	case version == "listener":
		return "404"
	case state == "ready":
		return version
	case state == "empty":
		return "503"
	}
	return "500"
}

func (h *holding) works(version string) bool { return h.answerOf(version) == version }

func (h *holding) setService(name, state string) {
	text := serviceOf(name, "") + endpoint(name, h.pods[name].port)
	h.save(name+".yaml", map[string]string{"ready": text,
		"empty": strings.Replace(text, "ready: true", "ready: false", 1)}[state])
	h.services[name] = state
	if h.works(h.newest) {
		h.served = h.newest
	}
}

func (h *holding) edit(version string) {
	h.save("shop.yaml", versionOf("shop", version))
	if version != h.newest && (h.works(version) || !h.works(h.served)) {
		h.served = version
	}
	h.newest = version
}

// awaitLeader waits until the leader has judged all earlier edits, which the second of two later holds proves.
func (h *holding) awaitLeader() {
	for range 2 {
		h.markers++
		name := fmt.Sprint("missing-", h.markers, "-")
		h.save("marker.yaml", versionOf("marker", name+"x"))
		h.until("the marker is held", soon, func() bool { return strings.Contains(h.route("marker").RolledBack, name) })
	}
}

func (h *holding) route(name string) api.Route {
	var list struct{ Items []api.Route }
	out, _ := h.command("route", "list", "-o", "json")
	_, text, _ := strings.Cut(out, "{")
	_ = json.NewDecoder(strings.NewReader("{" + text)).Decode(&list) // The caller asks again.
	for _, r := range list.Items {
		if r.Name == name {
			return r
		}
	}
	return api.Route{}
}

func (h *holding) ask(c *http.Client) string {
	resp, err := c.Get(fmt.Sprintf("http://127.0.0.1:%d/shop", h.port))
	if err != nil {
		return err.Error()
	}
	defer func() { _ = resp.Body.Close() }()
	_, _ = io.Copy(io.Discard, resp.Body)
	if resp.StatusCode == http.StatusOK {
		return resp.Header.Get(serverHeader)
	}
	return fmt.Sprint(resp.StatusCode)
}

// agrees waits until the Envoys, the status and `fleetgate wait` agree with the model.
func (h *holding) agrees() {
	h.t.Helper()
	last := ""
	defer func() {
		if last != "" {
			h.t.Log(last)
		}
	}()
	h.until("Envoys and commands agree with the model", soon, func() bool { last = h.disagreement(); return last == "" })
}

func (h *holding) disagreement() string {
	held := h.served != h.newest
	out, code := h.command("wait", "-f", filepath.Join(h.dir, "shop.yaml"), "--pods", "--timeout", "0")
	if want := map[bool]int{false: 1}[h.works(h.newest)]; code != want || strings.Contains(out, "has no status yet") ||
		strings.Contains(out, "differs from the manifest") {
		return fmt.Sprintf("wait ends with %d, want %d: %s", code, want, out)
	}
	r, reason := h.route("shop"), map[bool]string{true: "Pending", false: api.RolledBack}[h.answerOf(h.newest) == "503"]
	if len(r.Parents) == 0 || r.Held != held ||
		held && api.FindCondition(r.Parents[0].Conditions, api.ConditionProgrammed).Reason != reason {
		return fmt.Sprintf("want held to be %t, if so as %s: %+v", held, reason, r)
	}
	c := &http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: sayWithin}
	for range 10 { // Both Envoys share the port.
		if got := h.ask(c); got != h.answerOf(h.served) {
			return fmt.Sprintf("a request gets %s, want %s", got, h.answerOf(h.served))
		}
	}
	return ""
}

// outageDuring sends requests while f runs, and returns the time from the first failed request to the last.
func (h *holding) outageDuring(f func()) (outage time.Duration) {
	ctx, stop := context.WithCancel(h.t.Context())
	var asking sync.WaitGroup
	asking.Go(func() {
		c := &http.Client{Transport: &http.Transport{}, Timeout: sayWithin}
		defer c.CloseIdleConnections()
		var first time.Time
		for tick := time.Tick(2 * time.Millisecond); ctx.Err() == nil; <-tick {
			if began := time.Now(); h.pods[h.ask(c)] == nil {
				if first.IsZero() {
					first = began
				}
				outage = time.Since(first)
			}
		}
	})
	defer asking.Wait()
	defer stop()
	f()
	return outage
}

// TestFailingEditsAreHeld makes each edit that is known to fail under requests, and measures how long they fail. plan
// refuses the edit beforehand. An edit that waits for pods is served once they are ready, without a failed request.
func TestFailingEditsAreHeld(t *testing.T) {
	long(t)
	h := startHolding(t)
	h.setService("b", "missing")
	h.setService("c", "empty")
	h.awaitLeader()
	proposed := t.TempDir()
	for _, edit := range [][2]string{{"b", "BackendNotFound"}, {"port", "BackendNotFound"},
		{"listener", "NoMatchingParent"}, {"c", "NoEndpoints"}} {
		var outages []time.Duration
		for range 3 {
			h.edit("a")
			h.agrees()
			saveIn(t, proposed, "shop.yaml", versionOf("shop", edit[0]))
			if out, code := h.command("plan", "-f", proposed); code != 2 || !strings.Contains(out, edit[1]) {
				t.Errorf("plan ends with %d, want 2 and %s:\n%s", code, edit[1], out)
			}
			outages = append(outages, h.outageDuring(func() { h.edit(edit[0]); h.agrees() }).Round(time.Millisecond))
		}
		row(t, "a held edit: "+edit[1], "requests failed for %v", outages)
	}
	h.says("is served until the edit would work", "history", "httproute/shop", "--limit", "1", "-o", "wide")

	leader := h.awaitView().Leader
	h.signal(h.pidsOf(leader[:strings.LastIndex(leader, "-")])[0], syscall.SIGKILL)
	h.agrees()
	if outage := h.outageDuring(func() { h.setService("c", "ready"); h.agrees() }); outage > 0 {
		t.Errorf("requests failed for %s when the hold ended", outage)
	}
}

// TestRandomHolds edits a route, changes its Services and forces edits in a seeded order. After each step, real Envoys,
// the status and `fleetgate wait` must agree with a model.
func TestRandomHolds(t *testing.T) {
	long(t)
	h, r, holds := startHolding(t), rand.New(rand.NewPCG(*holdSeed, 0)), 0
	for step := range *holdSteps {
		switch n := r.IntN(10); {
		case n < 5:
			h.edit([]string{"a", "a", "b", "b", "c", "c", "port", "listener"}[r.IntN(8)])
		case n < 9 || h.served == h.newest:
			h.setService([]string{"b", "c"}[r.IntN(2)], []string{"ready", "empty", "missing"}[r.IntN(3)])
		default:
			h.says("the newest version is served", "rollback", "httproute/shop", "--undo")
			h.served = h.newest
		}
		t.Logf("step %d: %s is served, %s is the newest, with %v", step, h.served, h.newest, h.services)
		h.agrees()
		h.awaitLeader()
		h.agrees()
		if h.served != h.newest {
			holds++
		}
	}
	if holds == 0 {
		t.Error("no edit was held: take more steps, or another seed")
	}
}
