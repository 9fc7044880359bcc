package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// world is one group of replicas with its environment.
type world struct {
	t        *testing.T
	dir      string
	seed     uint64
	rand     *rand.Rand // used only by the nemesis
	net      *network
	log      *slog.Logger
	peers    []string
	replicas []*replica

	// backsOff lets timeouts grow, as they do in the command serve. Most random histories do without, because their
	// faults are so frequent that elections would become rare.
	backsOff bool

	kinds  []fault                       // faults that may occur
	joined func(*process) (leave func()) // starts what a history runs besides the group, in each process; or nil
	// opened, if set, starts what runs before a process joins the group. It gets the records on the disk.
	opened func(*process, []*store.Record) (closed func(), err error)
	// accepted, if set, checks each accepted command, in log order.
	accepted func(m *machine, index uint64, cmd store.Command)
	oldReads func(pod string, e store.Entry) // checks each entry that an old replica applies; see upgrade
	era      atomic.Pointer[era]
	past     []*era          // earlier eras
	ctx      context.Context // ends with the world
	work     sync.WaitGroup  // running replicas
	clients  sync.WaitGroup
	faults   sync.WaitGroup // faults in progress
	journal  journal
	// onAck, if set, is called when the next write is acknowledged, with its key, before anything else happens.
	onAck atomic.Pointer[func(key int)]

	// Only used by the nemesis: damage to volumes and changes of members that may not be repaired yet.
	damaged *replica
	resized bool
}

// replica is one pod of the StatefulSet. Its volume outlives its processes.
type replica struct {
	w      *world
	n      int
	pod    string      // also its host name
	wanted atomic.Bool // the StatefulSet includes it
	old    atomic.Bool // its next process runs the previous release
	noVote atomic.Bool // its next process wants no vote
	certs  *pki.Source
	life   chan struct{} // holds a token while free; used as a lock, since a mutex would stop the virtual time
	disk   *disk
	older  *disk // an earlier copy of the volume
	rand   *rand.Rand
	copies int
	down   time.Time // not started before this time

	problem atomic.Pointer[error]   // why the last start failed or the last process ended
	process atomic.Pointer[process] // nil = not running
}

// process is one run of a replica.
type process struct {
	r  *replica
	db *store.Store
	*group.Group
	old    bool // it runs the previous release
	died   chan error
	leave  func() // ends what world.joined started
	closed func() // ends what world.opened started
}

func newWorld(t *testing.T, dir string, seed uint64, replicas int) *world {
	w := &world{t: t, dir: dir, seed: seed, rand: rand.New(rand.NewPCG(seed, 1)), net: newNetwork(seed), kinds: faults,
		log: slog.New(slog.DiscardHandler), resized: true, backsOff: seed%5 == 0}
	if *verbose {
		w.log = slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelDebug}))
	}
	w.era.Store(newEra(0))
	for range replicas {
		r := w.add()
		r.wanted.Store(true)
		w.peers = append(w.peers, r.address())
	}
	return w
}

// add creates another replica. It must be called before run. The StatefulSet does not include it yet.
func (w *world) add() *replica {
	n := len(w.replicas)
	pod := fmt.Sprintf("fleetgate-%d", n)
	r := &replica{w: w, n: n, pod: pod, certs: identities[n], life: make(chan struct{}, 1),
		rand: rand.New(rand.NewPCG(w.seed, uint64(100+n))), disk: newDisk(filepath.Join(w.dir, pod))}
	r.life <- struct{}{}
	w.replicas = append(w.replicas, r)
	return r
}

func (r *replica) address() string { return r.pod + ":7000" }

// members returns the replicas that the StatefulSet includes.
func (w *world) members() []*replica {
	return slices.DeleteFunc(slices.Clone(w.replicas), func(r *replica) bool { return !r.wanted.Load() })
}

// run restarts replicas that have ended, as a kubelet does, until ctx ends.
func (w *world) run(ctx context.Context) {
	w.ctx = ctx
	for _, r := range w.replicas {
		w.work.Go(func() { r.keep(ctx) })
	}
}

// keep starts a replica whenever it should run but does not.
func (r *replica) keep(ctx context.Context) {
	for ctx.Err() == nil {
		<-r.life
		if p := r.process.Load(); p != nil {
			select {
			case err := <-p.died:
				r.problem.Store(&err)
				r.end(false)
				r.down = time.Now().Add(time.Second)
			default:
			}
		} else if r.wanted.Load() && !time.Now().Before(r.down) {
			if err := r.open(); err != nil {
				r.problem.Store(&err)
				r.down = time.Now().Add(time.Second)
			}
		}
		r.life <- struct{}{}
		sleep(ctx, 100*time.Millisecond)
	}
	r.stop(0, false)
}

// config returns the replica's configuration for package group.
func (r *replica) config() group.Config {
	c := group.Config{Dir: filepath.Join(r.disk.dir, "raft"), StoreDir: filepath.Join(r.disk.dir, "store"),
		Pod: r.pod, Advertise: r.address(), Peers: r.w.peers, Certs: r.certs, Logger: r.logger(),
		Network: host{r.w.net, r.pod}, Files: r.disk, SegmentSize: segmentSize,
		ScaledAway: r.w.scaledAway, NoVote: r.noVote.Load()}
	if !r.w.backsOff {
		c.MaxHeartbeat = time.Second
	}
	if r.w.hasMarker() {
		c.Marker = group.FileMarker(filepath.Join(r.w.dir, fmt.Sprint("marker-", r.w.era.Load().number)))
	}
	return c
}

// patient extends a time limit if timeouts may have grown.
func (w *world) patient(limit time.Duration) time.Duration {
	if w.backsOff {
		return 4 * limit
	}
	return limit
}

// hasMarker reports whether a marker outside of the volumes records that the group was bootstrapped, as on Kubernetes.
func (w *world) hasMarker() bool { return w.seed%2 == 1 }

// open starts a process as the command serve does. The caller must hold life.
func (r *replica) open() (err error) {
	p := &process{r: r, died: make(chan error, 1), old: r.old.Load()}
	config := r.config()
	if p.old {
		config.Supports = format.Oldest
	}
	config.Fatal = func(err error) { p.died <- err }
	r.w.net.start(r.pod)
	if aside, err := group.SetAside(r.w.ctx, config); err != nil {
		return err
	} else if aside {
		r.disk.clear() // the directory of the segments was moved away
	}
	var records []*store.Record
	p.db, err = store.Open(config.StoreDir,
		store.Options{Visit: func(rec *store.Record) { records = append(records, rec) }})
	if errors.Is(err, store.ErrCorrupt) {
		return r.awaitReplacement(config, err)
	}
	if err != nil {
		return err
	}
	r.w.era.Load().catchUp(p.db)
	config.Store = &machine{Store: p.db, disk: r.disk, era: r.w.era.Load(), w: r.w, pod: r.pod, old: p.old}
	p.closed = func() {}
	if r.w.opened != nil {
		if p.closed, err = r.w.opened(p, records); err != nil {
			return errors.Join(err, p.db.Close())
		}
	}
	if p.Group, err = group.Open(r.w.ctx, config); err != nil {
		p.closed()
		err = errors.Join(err, p.db.Close())
	}
	if errors.Is(err, group.ErrDamaged) || errors.Is(err, store.ErrCorrupt) {
		return r.awaitReplacement(config, err)
	}
	if err != nil {
		return err
	}
	if r.w.joined != nil {
		p.leave = r.w.joined(p)
	}
	r.process.Store(p)
	return nil
}

// logger returns a logger for the process. Its messages also feed the checks of elections.
func (r *replica) logger() *slog.Logger {
	return slog.New(&elections{Handler: r.w.log.Handler(), era: r.w.era.Load(), journal: &r.w.journal}).With("on",
		r.pod)
}

func (w *world) scaledAway(pod string) bool {
	return slices.ContainsFunc(w.replicas, func(r *replica) bool { return r.pod == pod && !r.wanted.Load() })
}

// awaitReplacement waits a moment until the group can do without a damaged state. The next start then moves it away.
func (r *replica) awaitReplacement(config group.Config, reason error) error {
	ctx, cancel := context.WithTimeout(r.w.ctx, time.Second)
	defer cancel()
	if err := group.AwaitReplacement(ctx, config, reason); err != nil {
		return err
	}
	return reason
}

// stop ends the process, and prevents a restart for d.
func (r *replica) stop(d time.Duration, power bool) {
	<-r.life
	r.end(power)
	r.down = time.Now().Add(d)
	r.life <- struct{}{}
}

// end ends the process like SIGKILL or, with power, like a power cut: from now on nothing that it does reaches its disk
// or its peers. The caller must hold life.
func (r *replica) end(power bool) {
	p := r.process.Swap(nil)
	if p == nil {
		return
	}
	voters := slices.DeleteFunc(p.Members(), func(m group.Member) bool { return !m.Voter })
	r.disk.set(&r.disk.dead, true)
	r.w.net.reset(r.pod)
	if p.leave != nil {
		p.leave()
	}
	p.closed()
	if err := errors.Join(p.Close(), p.db.Close()); err != nil {
		r.w.log.Debug("ending a replica", "replica", r.pod, "err", err)
	}
	if power {
		r.disk.cutPower(r.rand)
	}
	r.disk.set(&r.disk.dead, false)
	// Sometimes keep a copy of the volume, to restore it later. A copy with a pending recovery request is excluded,
	// since restoring it would repeat the recovery. So is a copy in which this replica is the only voter: it needs no
	// other votes, so it would lead a second group if it were restored while the others are unreachable.
	_, err := os.Stat(filepath.Join(r.disk.dir, "raft", "recover"))
	if r.rand.IntN(3) == 0 && err != nil && len(voters) != 1 {
		r.older = r.copyVolume()
	}
}

// copyVolume returns a copy of the current volume. The caller must hold life, and no process may be running.
func (r *replica) copyVolume() *disk {
	r.copies++
	d, err := r.disk.copyTo(fmt.Sprintf("%s.%d", filepath.Join(r.w.dir, r.pod), r.copies))
	if err != nil {
		r.w.t.Errorf("copying a volume: %v", err)
	}
	return d
}

// running returns the process of a random replica, or nil if that one is not running.
func (w *world) running(r *rand.Rand) *process {
	return w.pick(r).process.Load()
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// machine is a store that rejects entries once its process has been killed, and passes each applied entry to the
// checks.
type machine struct {
	*store.Store
	disk *disk
	era  *era
	w    *world
	pod  string
	old  bool
}

// Apply implements group.StateMachine.
func (m *machine) Apply(entries []store.Entry) ([]store.Result, error) {
	m.disk.mu.Lock()
	err := m.disk.check()
	m.disk.mu.Unlock()
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		if m.old {
			m.w.oldReads(m.pod, e)
		}
	}
	before := m.Store.Applied()
	results, err := m.Store.Apply(entries)
	if err == nil {
		m.era.applied(m, before, entries, results)
	}
	return results, err
}
