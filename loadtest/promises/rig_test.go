package promises

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	// What build compiles. Without these imports, go test would return a cached result after a change there.
	_ "github.com/fleetgate/fleetgate/cmd/dev"
	_ "github.com/fleetgate/fleetgate/cmd/replica"
	"github.com/fleetgate/fleetgate/loadtest/freeport"
	"github.com/fleetgate/fleetgate/loadtest/internal/devtest"
	kubebuild "github.com/fleetgate/fleetgate/loadtest/kube/build"
)

// full is set when everything is measured, rather than a tenth of it as a test.
var full = os.Getenv("FLEETGATE_MEASURE") == "1"

// long begins every test. It skips the test with -short, and otherwise lets it run beside others, because these tests
// spend much of their time waiting. `make measure` runs them one at a time.
func long(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("short: make lab runs it")
	}
	t.Parallel()
}

// times returns n, or a tenth of it if full is not set.
func times(n int) int {
	if full {
		return n
	}
	return max(1, n/10)
}

// binDir is the directory of the program that build created; "" = not built.
var binDir string

// TestMain deletes the program, because the programs of ten runs fill a gibibyte.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "3") // This is a default, which the command line overrides.
	code := m.Run()
	if binDir != "" {
		_ = os.RemoveAll(binDir)
	}
	os.Exit(code)
}

var build = sync.OnceValues(func() (string, error) {
	dir, err := os.MkdirTemp("", "fleetgate-bin")
	if err != nil {
		return "", err
	}
	binDir = dir
	return kubebuild.Command(context.Background(), "fleetgate", dir)
})

// rig is one installation.
type rig struct {
	t          *testing.T
	dir, state string
	port       int
	envoys     int
	dev        *devtest.Command
	admins     []string
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// The parts of a view that the tests use.
type replicaView struct {
	ID      string `json:"id"`
	Admin   string `json:"admin"`
	Role    string `json:"role"`
	Live    bool   `json:"live"`
	Applied uint64 `json:"applied"`
}

type view struct {
	ClusterID string        `json:"clusterID"`
	Index     uint64        `json:"index"`
	Leader    string        `json:"leader"`
	Notice    string        `json:"notice"`
	Replicas  []replicaView `json:"replicas"`
	Gateways  []struct {
		Name, Programmed, Reason, Message string
		Generation                        int64
		Index                             uint64
		Proxies                           int
		ProxiesAcked                      int
	} `json:"gateways"`
	Routes []struct {
		Namespace, Name string
		Generation      int64
		Index           uint64
		Parents         []struct {
			Conditions []struct{ Type, Status, Reason, Message string } `json:"conditions"`
		} `json:"parents"`
	} `json:"routes"`
	Proxies []struct {
		Proxy     string `json:"proxy"`
		Acked     uint64 `json:"acked"`
		Connected bool   `json:"connected"`
	} `json:"proxies"`
	Shards []struct {
		Cluster, From, To, Owner, Next string
		Epoch                          uint64
	} `json:"shards"`
	Problems []struct{ File, Message string } `json:"problems"`
}

// start runs `fleetgate dev` with the given manifests, and waits until the Gateway is programmed.
func start(t *testing.T, manifests map[string]string, args ...string) *rig {
	t.Helper()
	bin, err := build()
	if err != nil {
		t.Fatal(err)
	}
	return startProgram(t, bin, 2, manifests, args...)
}

// startProgram is like start, with another build of fleetgate and the number of Envoys that it starts by default.
func startProgram(t *testing.T, bin string, envoys int, manifests map[string]string, args ...string) *rig {
	t.Helper()
	r := &rig{t: t, dir: filepath.Join(t.TempDir(), "manifests"), state: filepath.Join(t.TempDir(), "state"),
		envoys: envoys}
	if err := os.MkdirAll(r.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	r.port = freeport.Take(t)
	for name, text := range manifests {
		r.save(name, strings.ReplaceAll(text, "PORT", strconv.Itoa(r.port)))
	}
	func() {
		choosingPorts.Lock()
		defer choosingPorts.Unlock()
		r.run(bin, args...)
		t.Cleanup(r.stop)
		r.listening()
	}()
	r.programmed()
	return r
}

// choosingPorts is held from the moment that dev looks for free ports until its replicas listen on them, so that no two
// installations choose the same port.
var choosingPorts sync.Mutex

// listening waits until all replicas answer.
func (r *rig) listening() {
	r.t.Helper()
	r.until("the replicas listen", soon, func() bool {
		admins := r.adminAddresses()
		return len(admins) > 0 && !slices.ContainsFunc(admins, func(a string) bool {
			return metric(a, "go_goroutines") < 0
		})
	})
}

// run starts `fleetgate dev`, also after stop.
func (r *rig) run(bin string, args ...string) {
	r.t.Helper()
	cmd := exec.Command(bin, append([]string{"dev", "--dir", r.dir, "--state", r.state}, args...)...)
	cmd.Env = append(environ(r.t), "CI=true")
	r.dev = devtest.Start(r.t, cmd, r.dir+".log")
}

func (r *rig) programmed() {
	r.t.Helper()
	r.until("the Gateway is programmed", soon, func() bool {
		v, err := r.view()
		return err == nil && len(v.Gateways) > 0 && v.Gateways[0].Programmed == "True" &&
			v.Gateways[0].ProxiesAcked == r.envoys
	})
}

func (r *rig) stop() {
	r.dev.Stop(syscall.SIGTERM)
	if r.t.Failed() {
		logs, _ := filepath.Glob(filepath.Join(r.state, "*", "*", "*.log"))
		more, _ := filepath.Glob(filepath.Join(r.state, "*", "*.log"))
		for _, l := range append(logs, more...) {
			b, _ := os.ReadFile(l)
			r.t.Logf("%s:\n%s", l, tail(string(b), 3000))
		}
	}
}

func tail(s string, n int) string {
	if len(s) > n {
		return "..." + s[len(s)-n:]
	}
	return s
}

// until polls a condition, because other processes send no events. It fails the test when the limit is exceeded. The
// measurements of this package take their times from it.
func (r *rig) until(what string, limit time.Duration, ok func() bool) time.Duration {
	r.t.Helper()
	if full {
		return devtest.Time(r.t, what, limit, ok)
	}
	return devtest.Until(r.t, what, limit, ok)
}

// save replaces a manifest atomically, as a careful editor does: it writes a temporary file and renames it.
func (r *rig) save(name, text string) {
	r.t.Helper()
	saveIn(r.t, r.dir, name, text)
}

func saveIn(t *testing.T, dir, name, text string) {
	t.Helper()
	tmp := filepath.Join(dir, "."+name+".tmp")
	if err := os.WriteFile(tmp, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(tmp, filepath.Join(dir, name)); err != nil {
		t.Fatal(err)
	}
}

// adminAddresses returns the replicas' admin addresses from dev's state.
func (r *rig) adminAddresses() []string {
	if len(r.admins) > 0 {
		return r.admins
	}
	var s struct {
		Replicas []struct{ Admin string } `json:"replicas"`
	}
	b, err := os.ReadFile(filepath.Join(r.state, "dev.json"))
	if err != nil || json.Unmarshal(b, &s) != nil {
		return nil
	}
	for _, x := range s.Replicas {
		r.admins = append(r.admins, x.Admin)
	}
	return r.admins
}

// client is for requests that another replica can answer if one does not.
var client = &http.Client{Timeout: 3 * time.Second}

// patient is for requests where a missing response counts as wrong.
var patient = &http.Client{Timeout: sayWithin}

// view returns the view of the first replica that knows a leader.
func (r *rig) view() (*view, error) {
	for _, a := range r.adminAddresses() {
		if v, err := viewOf(a); err == nil && v.Leader != "" {
			return v, nil
		}
	}
	return nil, errors.New("no replica knows a leader")
}

// awaitView returns a view as soon as a replica knows a leader.
func (r *rig) awaitView() (v *view) {
	r.t.Helper()
	r.until("a replica knows a leader", soon, func() bool {
		var err error
		v, err = r.view()
		return err == nil
	})
	return v
}

func viewOf(admin string) (*view, error) {
	resp, err := client.Get("http://" + admin + "/v1/view")
	if err != nil {
		return nil, err
	}
	defer func() { _ = resp.Body.Close() }()
	var v view
	return &v, json.NewDecoder(resp.Body).Decode(&v)
}

// live reports whether at least two connected proxies have acknowledged a generation of a route, or a later one.
func (v *view) live(namespace, name string, generation int64) bool {
	for _, rt := range v.Routes {
		if rt.Namespace != namespace || rt.Name != name || rt.Generation < generation {
			continue
		}
		n := 0
		for _, p := range v.Proxies {
			if p.Connected && p.Acked >= rt.Index {
				n++
			}
		}
		return n >= 2
	}
	return false
}

// pids returns the process IDs of dev's child processes, by name.
func (r *rig) pids() map[string]int {
	var out map[string]int
	b, err := os.ReadFile(filepath.Join(r.state, "processes.json"))
	if err != nil || json.Unmarshal(b, &out) != nil {
		return nil
	}
	return out
}

// pidsOf returns the process IDs of the child processes whose names contain a word.
func (r *rig) pidsOf(word string) []int {
	var out []int
	for name, pid := range r.pids() {
		if strings.Contains(name, word) {
			out = append(out, pid)
		}
	}
	slices.Sort(out)
	return out
}

// load sends requests at a steady rate, and counts responses other than 200.
type load struct {
	mu      sync.Mutex
	sent    int
	bad     map[string]int
	stop    context.CancelFunc
	running sync.WaitGroup
}

// fire starts workers that together send about rps requests a second; 0 = as fast as possible. The backend delays every
// second response by slowMS milliseconds.
func fire(port, workers, rps, slowMS int) *load {
	ctx, cancel := context.WithCancel(context.Background())
	l := &load{bad: map[string]int{}, stop: cancel}
	for w := range workers {
		l.running.Go(func() {
			c := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: 1}, Timeout: sayWithin}
			defer c.CloseIdleConnections()
			var tick *time.Ticker
			if rps > 0 {
				tick = time.NewTicker(time.Second * time.Duration(workers) / time.Duration(rps))
				defer tick.Stop()
			}
			for i := 0; ctx.Err() == nil; i++ {
				if tick != nil {
					select {
					case <-ctx.Done():
						return
					case <-tick.C:
					}
				}
				url := fmt.Sprintf("http://127.0.0.1:%d/load", port)
				if slowMS > 0 && (i+w)%2 == 0 {
					url += fmt.Sprintf("?delay=%dms", slowMS)
				}
				l.one(c, url)
			}
		})
	}
	return l
}

func (l *load) one(c *http.Client, url string) {
	what := ""
	resp, err := c.Get(url)
	if err != nil {
		what = err.Error()
	} else {
		_, _ = io.Copy(io.Discard, resp.Body)
		_ = resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			what = fmt.Sprintf("%d %s", resp.StatusCode, resp.Header.Get("x-envoy-response-flags"))
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.sent++
	if what != "" {
		l.bad[what]++
	}
}

// failed reports whether a request has failed.
func (l *load) failed() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.bad) > 0
}

// end stops the load and returns its counts.
func (l *load) end() (sent, bad int, why map[string]int) {
	l.stop()
	l.running.Wait()
	for _, n := range l.bad {
		bad += n
	}
	return l.sent, bad, l.bad
}

// quantile returns the q-quantile of durations, with q from 0 to 1.
func quantile(d []time.Duration, q float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	s := slices.Clone(d)
	slices.Sort(s)
	return s[min(len(s)-1, int(q*float64(len(s))))]
}

// row logs one line of the table.
func row(t *testing.T, name, format string, args ...any) {
	t.Helper()
	t.Logf("| %-34s | %s |", name, fmt.Sprintf(format, args...))
}
