package group

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"golang.org/x/sync/semaphore"

	"github.com/fleetgate/fleetgate/cluster/group/internal/logmeta"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Group is this replica's membership in the Raft group.
type Group struct {
	cfg      Config
	log      *slog.Logger
	id, addr string // addr is host:port#incarnation

	dir       *directory
	wal       *wal.WAL
	logMeta   logmeta.Store
	raft      *raft.Raft
	guard     *guard
	endpoint  *peer.Port
	calls     *peer.Caller
	inFlight  *semaphore.Weighted // bytes queued for the log
	verifying *semaphore.Weighted // see maxVerifying

	machine   *machine
	snapshots *snapshots
	notifier  *notifier

	backoff   *backoff
	timing    sync.Mutex  // held while Raft's timeouts are changed
	sawLeader atomic.Bool // since this process started

	won         bool // this process has won the Marker; used only by form
	boots       *boots
	introduced  introducedPeers
	comparisons []*comparison
	callers     followerAnswers // when each peer last called this replica; see watchCallers
	pushes      pushes

	disk diskState

	marking  sync.Mutex // held by ReplaceState; acquired before mu
	remains  atomic.Pointer[remains]
	examined examined // used only by examineRunning

	loans   sync.Map                // the file of the last copy for each borrower; see handleLend
	skipped atomic.Pointer[skipped] // see storeIndexForCommit
	age     atomic.Int64            // see ReportAge

	leading      atomic.Bool
	ready        atomic.Bool  // see Ready
	leaving      atomic.Bool  // see Leave
	departing    atomic.Bool  // another replica is leaving
	reviewAsked  atomic.Bool  // a member has asked this leader to check its members
	trouble      atomic.Value // the last diagnosis
	complaints   complaints
	calledBy     atomic.Value // host:port of a leader that the list of peers does not name
	changed      Signal
	memberChange Signal // fires on the leader when a replica joins or leaves; see maintainMembers

	mu                   sync.Mutex
	member               membership
	damaged              error // why this replica's state must be replaced
	full, hung, broken   error // why this replica is unfit; see Unfit
	unlogged, unwritable error // also that: the last write of the log has failed, or the last probe of the volume
	irreparable          error // see Irreparable
	onLead               []func(context.Context)
	leadership           *leadership

	ctx      context.Context // ends when the group is closed
	stop     context.CancelFunc
	work     sync.WaitGroup
	fatal    sync.Once
	failing  sync.Once
	fitness  chan struct{} // signals a change of Unfit
	shut     sync.Once
	stopping chan struct{} // closed when nothing waits for Raft any more; see outcome
}

// maxInFlight bounds the bytes that are queued for the log to eight of the largest entries.
const maxInFlight = 8 * MaxEntry

// Open starts this replica and returns without waiting for the others, so that a restarted replica can serve what its
// store holds before it has reached any peer. It does wait until its own name resolves. ctx bounds only the start. The
// caller closes the store after the group.
func Open(ctx context.Context, c Config) (*Group, error) {
	c, err := c.withDefaults()
	if err != nil {
		return nil, err
	}
	if c.Store == nil {
		return nil, fmt.Errorf("%w: Store is missing", ErrSettings)
	}
	g := &Group{fitness: make(chan struct{}, 1), cfg: c, log: c.Logger,
		inFlight: semaphore.NewWeighted(maxInFlight), verifying: semaphore.NewWeighted(maxVerifying),
		stopping: make(chan struct{}), backoff: newBackoff(c.Heartbeat, c.MaxHeartbeat)}
	g.comparisons = comparisonsOf(g)
	g.ctx, g.stop = context.WithCancel(context.Background())
	if err := g.open(ctx); err != nil {
		return nil, errors.Join(err, g.shutdown(false))
	}
	return g, nil
}

func (g *Group) open(ctx context.Context) (err error) {
	if g.dir, err = openDirectory(g.cfg.Dir); err != nil {
		return err
	}
	g.damaged = damage(g.cfg.Dir)
	if err := g.identify(); err != nil {
		return err
	}
	if err := g.checkMarker(ctx); err != nil {
		return err
	}
	if err := g.checkAddress(ctx); err != nil {
		return err
	}
	if err := g.checkOwner(); err != nil {
		return err
	}
	w := watchdog{log: g.log, limit: g.cfg.Watchdog, reportHang: g.noteHang, reportWrite: g.noteWrite,
		reportFailure: g.fail, hasSpace: g.hasFreeSpace, done: g.ctx.Done()}
	g.notifier = &notifier{committed: g.committed, repeat: g.cfg.Heartbeat, done: g.ctx.Done(),
		known: map[raft.ServerID]progress{}, lost: map[raft.ServerID]time.Time{}, sent: map[raft.ServerID]time.Time{}}
	if g.machine, err = newMachine(g.cfg.Store, w); err != nil {
		return err
	}
	g.machine.differs, g.machine.committed = g.compareSoon, g.notifier.Fire
	if g.isOnlyMember() {
		if err := g.checkAlone(ctx); err != nil {
			return err
		}
		g.damaged = nil
	}
	logs, err := g.openLogs(w)
	if err != nil {
		return err
	}
	stable := watchedStable{g.wal, w}
	if err := g.recover(ctx, logs, stable); err != nil {
		return err
	}
	self := peer.Self{ID: g.id, Address: g.addr, Cluster: func() string { return g.membership().name() },
		Certs: g.cfg.Certs, Network: g.cfg.Network, Log: g.log,
		Called: func(from string) { g.callers.record(raft.ServerID(from)) }}
	if g.endpoint, err = peer.Listen(self, g.cfg.Listen); err != nil {
		return err
	}
	return g.start(logs, stable)
}

// identify determines this replica's ID and the group that its disk belongs to.
func (g *Group) identify() error {
	if err := g.dir.check(); err != nil {
		return err
	}
	incarnation, err := g.dir.incarnation()
	if err != nil {
		return err
	}
	g.id, g.addr = g.cfg.Pod+"-"+incarnation, g.cfg.Advertise+"#"+incarnation
	if g.member, err = g.dir.membership(); err != nil {
		return err
	}
	if g.boots, err = openBoots(g.dir.file(bootsFile)); err != nil {
		return err
	}
	for _, other := range []string{g.cfg.ClusterID, g.cfg.Store.ClusterID()} {
		if mine := g.member.ClusterID; mine != "" && other != "" && other != mine {
			return otherGroup(g.cfg.Dir, mine, "the configured group is "+other)
		}
	}
	if g.member.ClusterID == "" && g.cfg.Store.Applied() > 0 {
		return fmt.Errorf("%s: %w: the store holds a group's state, but the record of the group membership is "+
			"missing: %s", g.cfg.Dir, ErrDamaged, rejoinAdvice)
	}
	g.dir.addChecksum()
	return nil
}

// misplacedPrefix is the beginning of the reason why a replica on another replica's volume is damaged. Releases
// have stored it in markFile, so it must keep its bytes.
const misplacedPrefix = "this volume was that of replica "

// backWithOwner reports whether a volume is marked as damaged only because another replica ran on it, and is back with
// its owner.
func backWithOwner(damaged error, owner, pod string) bool {
	return damaged != nil && owner == pod && strings.HasPrefix(damaged.Error(), misplacedPrefix)
}

// checkOwner withdraws the vote of a replica that runs on another replica's volume, until it gets its own volume back.
func (g *Group) checkOwner() error {
	owner := g.member.Pod
	if backWithOwner(g.damaged, owner, g.cfg.Pod) {
		err := os.Remove(filepath.Join(g.cfg.Dir, markFile))
		g.damaged = damage(g.cfg.Dir)
		return err
	}
	if owner == "" || owner == g.cfg.Pod || !keepsVote(g.damaged) {
		return nil
	}
	g.damaged = errors.New(misplacedPrefix + owner + ": give each replica its own volume")
	g.log.Error("this replica has no vote", "reason", g.damaged)
	return MarkDamaged(g.cfg.Dir, g.damaged)
}

func (g *Group) openLogs(w watchdog) (raft.LogStore, error) {
	path, files := g.dir.file("raft"), g.cfg.Files
	if files == nil {
		files = fs.New()
	}
	var err error
	if g.wal, err = openLog(path, &g.logMeta, files, g.cfg.SegmentSize, g.log); err != nil {
		return nil, err
	}
	last, err := g.wal.LastIndex()
	if err != nil {
		return nil, fmt.Errorf("opening the log in %s: %w", path, err)
	}
	if err := g.checkLog(last); err != nil {
		return nil, err
	}
	var logs raft.LogStore = g.wal
	if g.cfg.wrapLogs != nil {
		logs = g.cfg.wrapLogs(logs)
	}
	watched := &watchedLogs{LogStore: logs, watchdog: w, applied: g.cfg.Store.Applied, appended: g.notifier.Fire,
		snapshotTerm: g.dir.receivedTerm, budget: logBudget}
	if err := watched.measure(); err != nil {
		return nil, fmt.Errorf("%w: reading the log in %s: %w", ErrDamaged, path, err)
	}
	return raft.NewLogCache(2*maxAppendEntries, watched) // an entry may have 256 KiB
}

// checkLog compares the log with the rest of the state on the disk.
func (g *Group) checkLog(last uint64) error {
	applied := g.cfg.Store.Applied()
	if g.member.Joined && last == 0 && applied == 0 {
		return fmt.Errorf("%s: %w: this replica was a member, but its log is missing: %s", g.cfg.Dir, ErrDamaged,
			rejoinAdvice)
	}
	if last == 0 || last >= applied && !g.contradictsSnapshot(applied) {
		return g.checkContinues(applied, last)
	}
	// The store was replaced by a snapshot, and the log has not been emptied yet. It allows no gaps, and its entries
	// may be those of a former leader.
	first, err := g.wal.FirstIndex()
	if err != nil {
		return fmt.Errorf("opening the log: %w", err)
	}
	if err := g.wal.DeleteRange(first, last); err != nil {
		return fmt.Errorf("truncating a log that a snapshot replaced: %w", err)
	}
	return nil
}

// checkContinues checks that the log has every entry that the store lacks. Raft reads them when it starts, and panics
// if it cannot. If the store ends before the log begins, only the store is damaged.
func (g *Group) checkContinues(applied, last uint64) error {
	if first, err := g.wal.FirstIndex(); err == nil && first > applied+1 {
		return fmt.Errorf("%s: the store ends at index %d, and the log begins at %d: it is replaced as if %w",
			g.cfg.StoreDir, applied, first, store.ErrCorrupt)
	}
	for index := applied + 1; index <= last; index++ {
		if err := g.wal.GetLog(index, new(raft.Log)); err != nil {
			return fmt.Errorf("%s: %w: the store ends at index %d, and the log lacks entry %d (%w): %s", g.cfg.Dir,
				ErrDamaged, applied, index, err, rejoinAdvice)
		}
	}
	return nil
}

// contradictsSnapshot reports whether the log has another entry at an index than a snapshot that ended there.
func (g *Group) contradictsSnapshot(index uint64) bool {
	var entry raft.Log
	term, received := g.dir.receivedTerm(index)
	return received && g.wal.GetLog(index, &entry) == nil && intactFrame(index, &entry) && entry.Term != term
}

// start starts Raft and everything that watches it.
func (g *Group) start(logs raft.LogStore, stable raft.StableStore) error {
	snaps := &snapshots{dir: g.dir, machine: g.machine, logs: logs, corrupt: g.ReplaceState}
	g.snapshots = snaps
	if _, err := snaps.List(); err != nil { // Raft would drop the kind of the error
		return err
	}
	past, err := raft.HasExistingState(logs, stable, snaps)
	if err != nil {
		return fmt.Errorf("checking for existing Raft state: %w", err)
	}
	g.notifier.logs = logs
	g.guard = newGuard(g)
	g.guard.member.Store(g.member.Joined && keepsVote(g.damaged))
	g.calls = peer.NewCaller(g.endpoint)
	g.calls.Handle(callIntroduce, g.handleIntroduce)
	notices := make(chan bool, 16)                                     // Raft blocks when it is full
	begins := g.cfg.Marker != nil || g.cfg.Advertise == g.cfg.Peers[0] // it may bootstrap the group; see decide
	settings := g.cfg.raftConfig(g.id, !past && begins)
	settings.NotifyCh = notices
	if g.raft, err = raft.NewRaft(settings, g.machine, logs, stable, snaps, g.guard); err != nil {
		return fmt.Errorf("starting Raft: %w", err)
	}
	g.guard.raft.Store(g.raft)
	if err := g.resumeBootstrap(); err != nil {
		return err
	}
	seen := make(chan raft.Observation, 64)
	g.raft.RegisterObserver(raft.NewObserver(seen, false, func(o *raft.Observation) bool {
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	}))
	g.calls.Handle(peer.CallHello, g.handleHello)
	g.calls.Handle(callComplain, g.complaints.handle)
	g.calls.Handle(peer.CallJoin, g.handleJoin)
	for _, c := range g.comparisons {
		g.calls.Handle(c.call, c.handle)
		g.work.Go(func() { c.run(g.ctx) })
	}
	g.calls.Handle(callLend, g.handleLend)
	g.calls.Handle(callLendPart, g.handleLendPart)
	g.calls.Handle(callLeave, g.handleLeave)
	g.calls.Handle(callReview, g.handleReview)
	g.HandleAction(callRemove, g.handleRemove)
	g.calls.Handle(callPropose, g.handlePropose)
	g.calls.Handle(callLevel, g.handleLevel)
	g.calls.Handle(callCommit, g.handleCommitIndex)
	g.calls.Handle(callBackoff, g.handleBackoff)
	g.calls.Handle(callReach, g.handleReach)
	g.calls.Handle(callPush, g.handlePush)
	g.work.Go(func() { g.watchLeader(seen) })
	g.work.Go(func() { g.watchTimeouts(g.ctx) })
	g.work.Go(func() { g.watchAddress(g.ctx, g.requestHello) })
	g.work.Go(func() { g.watchLeadership(notices) })
	g.work.Go(func() {
		g.form(g.ctx)
		g.work.Go(g.introduceToAll) // The leader then sends what this replica lacks; see notifier.started.
		g.watchPeers(g.ctx)
	})
	g.work.Go(func() { g.becomeReady(g.ctx) })
	g.work.Go(func() { g.watchFreeSpace(g.ctx) })
	g.work.Go(func() { g.probeVolume(g.ctx) })
	g.work.Go(func() { g.watchStore(g.ctx) })
	g.work.Go(func() { g.scrub(g.ctx) })
	return nil
}

// resumeBootstrap makes this replica a member if it is one of the first voters and was stopped just after the
// bootstrap.
func (g *Group) resumeBootstrap() error {
	m := g.membership()
	self := server{g.id, g.addr}
	if m.Joined || g.raft.LastIndex() == 0 || !slices.Contains(m.Initial, self) {
		return nil
	}
	return g.joined()
}

func (g *Group) membership() membership {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.member
}

// saveMembership persists a membership before it becomes effective. The volume of another replica keeps its owner:
// otherwise the next start would take it for a volume that has returned; see backWithOwner.
func (g *Group) saveMembership(m membership) error {
	m.Pod = cmp.Or(m.Pod, g.cfg.Pod)
	if err := g.dir.save(m); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.member = m
	return nil
}

// ID returns this replica's ID: pod name, dash, incarnation.
func (g *Group) ID() string { return g.id }

// ClusterID returns the group's ID, "" while this replica belongs to none.
func (g *Group) ClusterID() string { return g.membership().ClusterID }

// reportFatal reports once that this replica must stop. Damaged state would cause the same error at every start, so
// reportFatal marks it for replacement; see MarkDamaged.
func (g *Group) reportFatal(err error) {
	g.fatal.Do(func() {
		if errors.Is(err, store.ErrCorrupt) || errors.Is(err, ErrDamaged) {
			err = errors.Join(err, MarkDamaged(g.cfg.Dir, err))
		}
		g.cfg.Fatal(err)
	})
}

// Close transfers leadership if this replica leads, and stops. The replica stays a member.
func (g *Group) Close() error { return g.shutdown(true) }

// transferTimeout bounds the transfer of leadership. After that, the others elect a leader.
const transferTimeout = 2 * time.Second

func (g *Group) shutdown(gently bool) (err error) {
	g.shut.Do(func() { err = g.shutdownOnce(gently) })
	return err
}

func (g *Group) shutdownOnce(gently bool) error {
	if gently && g.raft != nil {
		ctx, cancel := context.WithTimeout(context.Background(), transferTimeout)
		if err := g.TransferLeadership(ctx); err != nil {
			g.log.Warn("stopping without handing over leadership", "err", err)
		}
		cancel()
	}
	g.stop()
	g.changed.Fire()
	var errs []error
	if g.raft != nil {
		close(g.stopping)
		g.guard.stream.disconnect()
		errs = append(errs, g.raft.Shutdown().Error())
	}
	if g.endpoint != nil {
		errs = append(errs, g.endpoint.Close())
	}
	if g.guard != nil {
		errs = append(errs, g.guard.Close())
	}
	if g.calls != nil {
		g.calls.Close()
	}
	g.work.Wait()
	if g.wal != nil {
		errs = append(errs, g.wal.Close())
	}
	if g.dir != nil {
		errs = append(errs, g.dir.close())
	}
	return errors.Join(errs...)
}

// handleHello answers a hello. If the caller is a leader that sends its address, handleHello stores the address; see
// announceLeader.
func (g *Group) handleHello(_ context.Context, _ string, body []byte) ([]byte, error) {
	if len(body) > 0 {
		g.calledBy.Store(string(body))
	}
	return json.Marshal(g.hello())
}

func newClusterID() string { return uuid.NewString() }
