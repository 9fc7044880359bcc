package promises

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// metric returns the value of an unlabelled metric of a replica, or -1 if it is not available.
func metric(admin, name string) float64 {
	resp, err := patient.Get("http://" + admin + "/metrics")
	if err != nil {
		return -1
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return -1
	}
	for s := bufio.NewScanner(resp.Body); s.Scan(); {
		if value, ok := strings.CutPrefix(s.Text(), name+" "); ok {
			f, err := strconv.ParseFloat(value, 64)
			if err != nil {
				return -1
			}
			return f
		}
	}
	return -1
}

// spread returns manifests for n namespaces with a backend and a route each.
func spread(n int) (manifests map[string]string, spaces []string) {
	manifests = map[string]string{"gateway.yaml": base}
	for i := range n {
		ns := fmt.Sprintf("team-%03d", i)
		spaces = append(spaces, ns)
		manifests[ns+".yaml"] = backend(ns, "web") + "---\n" + route(ns, "web", "/"+ns, "web=1")
	}
	return manifests, spaces
}

// TestEachChangeIsCompiledOnce: all three replicas own namespaces and compile, but the group compiles each changed
// route only once.
func TestEachChangeIsCompiledOnce(t *testing.T) {
	long(t)
	manifests, spaces := spread(9)
	r := start(t, manifests)
	for _, ns := range spaces {
		r.waitLive(ns, "web", 1, soon)
	}
	compiled := func() (sum float64, each []float64) {
		for _, a := range r.adminAddresses() {
			n := metric(a, "fleetgate_routes_compiled_total")
			sum, each = sum+n, append(each, n)
		}
		return sum, each
	}
	r.until("every replica has compiled routes", soon, func() bool { _, each := compiled(); return slices.Min(each) > 0 })
	for turn := 1; ; turn++ {
		rows := r.tableAtRest()
		before, _ := compiled()
		for i, ns := range spaces {
			r.save(ns+".yaml", backend(ns, "web")+"---\n"+route(ns, "web", "/"+ns,
				fmt.Sprintf("web=%d", turn*len(spaces)+i+1)))
			r.waitLive(ns, "web", int64(turn+1), soon)
		}
		after, each := compiled()
		if after-before == float64(len(spaces)) {
			return
		}
		if r.tableAtRest() == rows || turn == 5 {
			// If the table has changed instead, a replica was starved for two seconds and another one compiled its rows
			// again, so the test retries.
			t.Fatalf("%d changed routes were compiled %v times (%v)", len(spaces), after-before, each)
		}
	}
}

// tableAtRest returns the shard table once it no longer changes.
func (r *rig) tableAtRest() (rows string) {
	r.t.Helper()
	r.until("the shard table is at rest", soon, func() bool {
		v, err := r.view()
		now := ""
		if err == nil {
			now = fmt.Sprint(v.Shards)
		}
		same := now != "" && now == rows
		rows = now
		if !same {
			time.Sleep(time.Second) // five rounds of planning, within which a change of the table would show
		}
		return same
	})
	return rows
}

// TestMeasureLeaks: after many changes and many kills of its peers, a replica has as many goroutines and open files as
// at the start.
func TestMeasureLeaks(t *testing.T) {
	long(t)
	manifests, spaces := spread(3)
	r := start(t, manifests)
	for _, ns := range spaces {
		r.waitLive(ns, "web", 1, soon)
	}
	admin := r.adminAddresses()[0]
	connections := r.xdsConnections()
	goroutines, files, leads := metric(admin, "go_goroutines"), metric(admin, "process_open_fds"),
		metric(admin, "fleetgate_raft_leader")
	started := r.goroutinesOf(admin)
	connections = min(connections, r.xdsConnections()) // an agent may be passing through, in search of its Envoy
	generation := int64(1)
	change := func() {
		generation++
		r.save(spaces[0]+".yaml", backend(spaces[0], "web")+"---\n"+route(spaces[0], "web", "/"+spaces[0],
			fmt.Sprintf("web=%d", generation)))
		r.waitLive(spaces[0], "web", generation, soon)
	}
	changes, kills := times(1000), times(30)
	for range changes {
		change()
	}
	for i := range kills {
		victim := 2 + i%2
		pid := r.pidsOf(fmt.Sprintf("replica-%d", victim))[0]
		if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
			t.Fatal(err)
		}
		change()
		r.back(victim, pid)
	}
	// What a replica takes over from a killed peer is not a leak: the connections of Envoys and their agents, shards, or
	// the leadership. Each starts a function a few times, or once for each of the 16 shards. A leak starts one for each
	// change or kill.
	const (
		clients   = 4 // two Envoys, each with an agent
		takenOver = 24
	)
	for begin := time.Now(); ; time.Sleep(100 * time.Millisecond) {
		// Ignore connections and leadership that the replica had at the start and has lost since: they may have used
		// fewer files than these limits.
		led := max(0, metric(admin, "fleetgate_raft_leader")-leads)
		more := max(0, min(clients, r.xdsConnections())-connections)
		grown, f := r.goroutinesOf(admin), metric(admin, "process_open_fds")
		maps.DeleteFunc(grown, func(function string, n int) bool { return n <= started[function]+takenOver })
		if len(grown) == 0 && f <= files+more+8*led+4 {
			break
		}
		if time.Since(begin) > soon {
			t.Errorf("after %d changes and %d kills, these goroutines have multiplied: %v; %v files are open, and %v "+
				"were before (%v more connections, %v more leadership)", changes, kills, grown, f, files, more, led)
			break
		}
	}
	row(t, "goroutines, files of a replica", "%v, %v before; %v, %v after %d changes and %d kills", goroutines, files,
		metric(admin, "go_goroutines"), metric(admin, "process_open_fds"), changes, kills)
}

// goroutinesOf counts the goroutines of a replica by the function that each was started with.
func (r *rig) goroutinesOf(admin string) map[string]int {
	r.t.Helper()
	resp, err := patient.Get("http://" + admin + "/debug/pprof/goroutine?debug=1")
	if err != nil {
		r.t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		r.t.Fatal(err)
	}
	counts := map[string]int{}
	for _, stack := range stackOfProfile.FindAllStringSubmatch(string(text), -1) {
		n, _ := strconv.Atoi(stack[1]) // It consists of digits.
		for _, frame := range slices.Backward(frameOfProfile.FindAllStringSubmatch(stack[2], -1)) {
			if !startsOthers.MatchString(frame[1]) {
				counts[frame[1]] += n
				break
			}
		}
	}
	if len(counts) == 0 {
		r.t.Fatalf("the profile shows no goroutines: %s", text)
	}
	return counts
}

var (
	stackOfProfile = regexp.MustCompile(`(?m)^(\d+) @.*\n((?:#.*\n)+)`)
	frameOfProfile = regexp.MustCompile(`#\s+0x\w+\s+(\S+)\+0x`)
	// startsOthers matches the wrappers that many different goroutines begin with.
	startsOthers = regexp.MustCompile(`^sync\.|/errgroup\.|/contain\.|\.goFunc`)
)

// xdsConnections counts the connections that the first replica has accepted on its xDS port.
func (r *rig) xdsConnections() float64 {
	address, err := r.firstXDSAddress()
	table, err2 := os.ReadFile("/proc/net/tcp")
	if err := errors.Join(err, err2); err != nil {
		r.t.Fatal(err)
	}
	const established = "01"
	local := fmt.Sprintf(":%04X", netip.MustParseAddrPort(address).Port())
	peers := map[string]bool{} // the kernel may repeat a line while the table changes
	for line := range strings.Lines(string(table)) {
		if f := strings.Fields(line); len(f) > 3 && strings.HasSuffix(f[1], local) && f[3] == established {
			peers[f[2]] = true
		}
	}
	return float64(len(peers))
}

// back waits until a killed replica runs again as a new process and has caught up with the group, and the leader
// receives heartbeats from all three. The leader's view alone is not enough, because it considers a replica live for
// two seconds after its last heartbeat.
func (r *rig) back(replica, killed int) {
	r.t.Helper()
	admin := r.adminAddresses()[replica-1]
	r.until("the killed replica is back", soon, func() bool {
		if pids := r.pidsOf(fmt.Sprintf("replica-%d", replica)); len(pids) != 1 || pids[0] == killed {
			return false
		}
		own, err := viewOf(admin)
		if err != nil || own.Leader == "" {
			return false
		}
		v, err := r.view()
		if err != nil || own.Index < v.Index {
			return false
		}
		return !slices.ContainsFunc(v.Replicas, func(rep replicaView) bool { return !rep.Live }) && len(v.Replicas) == 3
	})
}
