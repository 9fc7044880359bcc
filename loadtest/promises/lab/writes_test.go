// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"bufio"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// mostWrites is the promised maximum of writes per new or changed route.
const mostWrites = 1.1

// countWrites creates n routes, then changes them all, and counts the API server's write requests meanwhile. A new
// leader may write statuses again, so a test fails only if the promise is broken three times in a row. A measurement
// must keep the promise the first time.
func (y yard) countWrites(n int) {
	for turn := 1; ; turn++ {
		name := func(i int) string { return fmt.Sprintf("counted-%d-%d", turn, i) }
		made := y.counted("new", n, "POST httproutes", func(i int) error {
			_, err := y.routes.GatewayV1().HTTPRoutes("default").Create(y.Context(),
				routeTo(name(i), name(i)+".example", "nginx-service"), metav1.CreateOptions{})
			return err
		})
		changed := y.counted("changed", n, "PUT httproutes", func(i int) error {
			api := y.routes.GatewayV1().HTTPRoutes("default")
			route, err := api.Get(y.Context(), name(i), metav1.GetOptions{})
			if err != nil {
				return err
			}
			route.Spec.Rules[0].Filters = []gatewayv1.HTTPRouteFilter{
				{Type: gatewayv1.HTTPRouteFilterResponseHeaderModifier,
					ResponseHeaderModifier: &gatewayv1.HTTPHeaderFilter{Set: []gatewayv1.HTTPHeader{{Name: "x-turn",
						Value: "2"}}}}}
			_, err = api.Update(y.Context(), route, metav1.UpdateOptions{})
			return err
		})
		if max(made, changed) <= mostWrites {
			return
		}
		if measuring || turn == 3 {
			y.Fatalf("%.3f writes for each new route and %.3f for each changed one, want 1 to %v", made, changed,
				mostWrites)
		}
	}
}

// fleetKinds lists the kinds of objects that make up a fleet. Changed routes must not cause writes to them.
var fleetKinds = []string{"deployments", "daemonsets", "services", "serviceaccounts", "poddisruptionbudgets",
	"horizontalpodautoscalers", "configmaps"}

// others lists what a cluster itself writes, whatever Fleetgate does.
var others = []string{"leases", "nodes", "pods", "endpointslices", "serviceaccounts/token", "tokenreviews",
	"subjectaccessreviews"}

// counted calls do n times, waits until the routes' statuses report that everything is live, and returns the number of
// other writes than own per call. None of these writes may be to a fleet. Unless it is measuring, it leaves out the
// writes that only a slow machine causes.
func (y yard) counted(what string, n int, own string, do func(int) error) (each float64) {
	y.Helper()
	y.allLive("")
	begin := time.Now()
	before := y.atRest(y.writes())
	pending := y.watchPending()
	var under errgroup.Group
	under.SetLimit(4)
	for i := range n {
		under.Go(func() error { return do(i) })
	}
	if err := under.Wait(); err != nil {
		y.Fatal(err)
	}
	y.allLive("counted-")
	writes := y.atRest(y.writes())
	for k := range writes {
		writes[k] -= before[k]
	}
	maps.DeleteFunc(writes, func(_ string, n int) bool { return n == 0 })
	ours, slow := y.ours(writes, own), pending()+forTime(writes, time.Since(begin))
	y.Logf("| writes of %s routes | %d routes: %.3f writes each, of which %.3f depend on the machine's speed; %v |", what,
		n, float64(ours)/float64(n), float64(slow)/float64(n), writes)
	if writes[own] != n || ours-slow < n {
		y.Errorf("%d %s routes: this test does not know what it counts", n, what)
	}
	if !measuring {
		ours -= slow
	}
	return float64(ours) / float64(n)
}

// ours returns how many of the writes are Fleetgate's, and fails the test if one is to a fleet.
func (y yard) ours(writes map[string]int, own string) (sum int) {
	y.Helper()
	for k, n := range writes {
		_, resource, _ := strings.Cut(strings.TrimSuffix(k, conflict), " ")
		kind, part, _ := strings.Cut(resource, "/")
		ofFleet := slices.Contains(fleetKinds, kind)
		if strings.TrimSuffix(k, conflict) == own || slices.Contains(others, kind) || slices.Contains(others, resource) ||
			ofFleet && part == "status" {
			continue
		}
		sum += n
		if ofFleet {
			y.Errorf("routes touched the fleet: %s, %d times", k, n)
		}
	}
	return sum
}

// forTime returns how many of the writes are due to the time that has passed: conflicts with a write that Fleetgate
// had not seen yet, and the status of the Gateway, which is written three times at once and then twice a second.
func forTime(writes map[string]int, took time.Duration) int {
	conflicts, gateway := 0, 0
	for k, n := range writes {
		if strings.HasSuffix(k, " httproutes/status"+conflict) || strings.HasSuffix(k, " gateways/status"+conflict) {
			conflicts += n
		} else if strings.HasSuffix(k, " gateways/status") {
			gateway += n
		}
	}
	return conflicts + min(gateway, 3+int(2*took.Seconds()))
}

// watchPending counts the statuses of routes that say that a proxy has not ACKed the route yet, until end is called.
// Fleetgate writes such a status if the ACKs take longer than a second.
func (y yard) watchPending() (end func() int) {
	y.Helper()
	api := y.routes.GatewayV1().HTTPRoutes("default")
	list, err := api.List(y.Context(), metav1.ListOptions{})
	if err != nil {
		y.Fatal(err)
	}
	w, err := api.Watch(y.Context(), metav1.ListOptions{ResourceVersion: list.ResourceVersion})
	if err != nil {
		y.Fatal(err)
	}
	count := make(chan int, 1)
	go func() {
		n := 0
		for e := range w.ResultChan() {
			if r, ok := e.Object.(*gatewayv1.HTTPRoute); ok && isProgrammed(r, metav1.ConditionFalse) {
				n++
			}
		}
		count <- n
	}()
	return func() int { w.Stop(); return <-count }
}

// atRest returns the counts of writes once no status has been written for two seconds. The last statuses of a burst are
// written a second after it.
func (y yard) atRest(now map[string]int) map[string]int {
	y.Helper()
	pace := time.NewTicker(2 * time.Second)
	defer pace.Stop()
	status := func(counts map[string]int) (sum int) {
		for k, n := range counts {
			if strings.HasSuffix(k, "/status") && !strings.HasSuffix(k, " nodes/status") &&
				!strings.HasSuffix(k, " pods/status") {
				sum += n
			}
		}
		return sum
	}
	for begin := time.Now(); ; {
		<-pace.C
		next := y.writes()
		if status(next) == status(now) {
			return next
		}
		now = next
		if time.Since(begin) > bound {
			y.Fatalf("the cluster does not come to rest: %v", now)
		}
	}
}

var (
	requestTotal = regexp.MustCompile(`^apiserver_request_total\{(.*)\} (\S+)$`)
	requestLabel = regexp.MustCompile(`(\w+)="([^"]*)"`)
	writeVerbs   = []string{"POST", "PUT", "PATCH", "APPLY", "DELETE", "DELETECOLLECTION"}
)

// conflict marks the writes that were refused because the object had changed.
const conflict = " (conflict)"

// writes returns the API server's own counts of write requests, by verb, resource and subresource, whether or not they
// succeeded.
func (y yard) writes() map[string]int {
	y.Helper()
	out := map[string]int{}
	for s := bufio.NewScanner(strings.NewReader(y.kubectl("get", "--raw", "/metrics"))); s.Scan(); {
		m := requestTotal.FindStringSubmatch(s.Text())
		if m == nil {
			continue
		}
		label := map[string]string{}
		for _, pair := range requestLabel.FindAllStringSubmatch(m[1], -1) {
			label[pair[1]] = pair[2]
		}
		n, err := strconv.ParseFloat(m[2], 64)
		if err != nil {
			y.Fatal(err)
		}
		if slices.Contains(writeVerbs, label["verb"]) && label["dry_run"] == "" {
			k := strings.TrimSuffix(label["verb"]+" "+label["resource"]+"/"+label["subresource"], "/")
			if label["code"] == "409" {
				k += conflict
			}
			out[k] += int(n)
		}
	}
	return out
}
