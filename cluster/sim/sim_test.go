//go:debug tlsmlkem=0
package sim

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/cluster/pki"
)

var (
	verbose = flag.Bool("sim.v", false, "print what replicas log")
	first   = flag.Uint64("sim.seed", 1, "the first seed")
	seeds   = flag.Int("sim.seeds", 0, "how many seeds; 0 = as many as make test runs")
	stop    = flag.Bool("sim.first", false, "stop at the first violation")
	each    = flag.Int("sim.faults", 20, "faults in each history")
	owners  = flag.Bool("sim.owners", false, "check how long shards lack a compiler; a paused leader counts, too")
)

// A history counts as hung after this real time, or this virtual time, for each fault. Normally a fault takes about ten
// milliseconds of real time, and less than a second of virtual time.
const hung, hungVirtual = 15 * time.Second, 45 * time.Second

// identities are the certificates of the replicas, shared by all worlds. They are valid from 1 January 2000, when
// virtual time begins.
var identities []*pki.Source

func TestMain(m *testing.M) {
	flag.Parse()
	debug.SetGCPercent(800) // the many worlds are short-lived, so little memory stays in use
	// But the buffers of Raft's connections survive one collection after their world, and count as in use. Without a
	// limit, each cycle would therefore let the heap grow larger than the one before.
	debug.SetMemoryLimit(min(debug.SetMemoryLimit(-1), int64(runtime.GOMAXPROCS(0))*512<<20))
	os.Exit(m.Run())
}

// issue issues the certificates once.
func issue(t *testing.T) {
	if identities != nil {
		return
	}
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		authority, err := pki.NewAuthority(dir, "peers")
		if err != nil {
			t.Fatal(err)
		}
		// Each certificate is also trusted directly. So a handshake need not verify the CA's signature, which would
		// take a tenth of all CPU time.
		var pairs [9][2]string
		var trusted []byte
		for n := range pairs {
			pod := fmt.Sprintf("fleetgate-%d", n)
			cert, key, err := authority.Issue(dir, pod, []string{pod}, []string{pki.ReplicaURI(pod)}, true, true)
			if err != nil {
				t.Fatal(err)
			}
			raw, err := os.ReadFile(cert)
			if err != nil {
				t.Fatal(err)
			}
			pairs[n], trusted = [2]string{cert, key}, append(trusted, raw...)
		}
		bundle := filepath.Join(dir, "trusted.pem")
		if err := os.WriteFile(bundle, trusted, 0o600); err != nil {
			t.Fatal(err)
		}
		for _, p := range pairs {
			source, err := pki.Load(p[0], p[1], bundle)
			if err != nil {
				t.Fatal(err)
			}
			identities = append(identities, source)
		}
	})
}

// TestHistories runs a group and its store while clients read and write registers.
func TestHistories(t *testing.T) { runSeeds(t, 100, playRegisters) }

func playRegisters(ctx context.Context, w *world) {
	w.kinds = slices.Concat(faults, registerFaults)
	for range 2 {
		more := w.add()
		if w.seed%4 == 0 { // a group of five from the start
			more.wanted.Store(true)
			w.peers = append(w.peers, more.address())
		}
	}
	w.runRegisters(ctx)
}

// runRegisters injects faults while clients read and write, and then waits for the group to come to rest.
func (w *world) runRegisters(ctx context.Context) {
	w.run(ctx)
	cctx, quiet := context.WithCancel(ctx)
	for id := range clients {
		w.clients.Go(func() { w.newClient(id, w.seed).run(cctx) })
	}
	sleep(ctx, 2*time.Second)
	w.injectFaults(ctx, *each)
	w.faults.Wait()
	quiet()
	w.clients.Wait()
	w.rest(ctx, w.unrest)
}

// runSeeds runs play for each seed, in parallel on all CPUs. usual is the number of seeds; -short runs only a tenth of
// them, and -sim.seeds overrides the number.
func runSeeds(t *testing.T, usual int, play func(context.Context, *world)) {
	issue(t)
	count := uint64(usual)
	if testing.Short() {
		count /= 10
	}
	if *seeds > 0 {
		count = uint64(*seeds)
	}
	root := scratch(t)
	began := time.Now()
	var next atomic.Uint64
	var failed atomic.Bool
	t.Run("seeds", func(t *testing.T) {
		for n := range runtime.GOMAXPROCS(0) {
			t.Run(fmt.Sprint(n), func(t *testing.T) {
				t.Parallel()
				for seed := next.Add(1) - 1; seed < count && !(*stop && failed.Load()); seed = next.Add(1) - 1 {
					simulate(t, filepath.Join(root, fmt.Sprint(seed)), *first+seed, play)
					if t.Failed() {
						failed.Store(true)
					}
				}
			})
		}
	})
	t.Logf("%d seeds in %s", count, time.Since(began))
}

// scratch returns a directory in memory if possible, since syncing the files of a simulated disk has no benefit.
func scratch(t *testing.T) string {
	var fs syscall.Statfs_t
	if syscall.Statfs("/dev/shm", &fs) != nil || fs.Bavail*uint64(fs.Bsize) < 1<<28 {
		return t.TempDir()
	}
	dir, err := os.MkdirTemp("/dev/shm", "fleetgate-sim-")
	if err != nil {
		return t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// simulate runs the history of one seed and checks it.
func simulate(t *testing.T, dir string, seed uint64, play func(context.Context, *world)) {
	var w *world
	limit := time.Duration(max(*each, 20))
	defer time.AfterFunc(limit*hung, func() { panic(fmt.Sprintf("seed %d hangs", seed)) }).Stop()
	synctest.Test(t, func(t *testing.T) {
		defer time.AfterFunc(limit*hungVirtual,
			func() { panic(fmt.Sprintf("seed %d hangs in virtual time", seed)) }).Stop()
		w = newWorld(t, dir, seed, 3)
		ctx, stop := context.WithCancel(context.Background())
		play(ctx, w)
		stop()
		w.work.Wait()
		time.Sleep(time.Minute) // abandoned dials and timers end on their own
	})
	for _, e := range append(w.past, w.era.Load()) { // no client is waiting for an answer any more
		e.history.check(&w.journal)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Error(err)
	}
	if len(w.journal.broken) > 0 {
		test, _, _ := strings.Cut(t.Name(), "/")
		t.Errorf("seed %d (to repeat it: go test ./cluster/sim -run '^%s$' -sim.seeds 1 -sim.seed %d):\n%s\n%s", seed, test,
			seed,
			strings.Join(w.journal.faults, "\n"), strings.Join(w.journal.broken, "\n"))
	}
}
