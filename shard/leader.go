package shard

import (
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Silence is how long a session may be silent before its shards move. Even if the next owner fails as soon as it has
// the shard, the one after it starts within four seconds. No lease is needed, because the epoch fences the old owner.
const Silence = 1750 * time.Millisecond

// overdue is the age of the last heartbeat at which a session is suspected to be dead. It then gets no further shards
// while others can take them.
const overdue = 750 * time.Millisecond

// checkEvery is the number of log entries after which the leader makes the replicas compare their state hashes. A
// replica that differs (a bug, a flipped bit, a faulty disk) stops with an error before it serves wrong state for long.
const checkEvery = 1000

// Heartbeat is the state that every session reports to the leader twice a second. Only the leader's memory holds it.
type Heartbeat struct {
	Session string
	Taken   time.Time // when this state was read, by the session's clock; a heartbeat can repeat the previous state
	Applied uint64
	Shards  int
	Proxies int
	Drained map[uint64]uint64
	Leaving bool    // planned shutdown: its shards move at once
	Report  *Report // nil = unchanged or, on the leader, not received yet

	Level    int // highest format level that it supports; see format.Reported
	Compiler int // revision of its compiler; 0 = the first
	// Revision replaces Compiler if it is higher. Leaders up to v0.4.0 do not read it: they would move all shards to the
	// first replica with a newer compiler.
	Revision int `json:",omitempty"`

	Heard time.Time     `json:"-"` // when the leader received it
	Grace time.Duration `json:"-"` // how much longer than Silence the leader waits for the next one

	// The leader compares these with the table: a shard that its owner does not compile gets another owner.
	Table   uint64            // version of the shard table that the session follows
	Running map[uint64]uint64 // shards that it compiles, with their epochs
	Reads   []string          // member clusters that it has read completely and whose changes reach it
	Lost    []string          `json:",omitempty"` // those of which it knows that it may miss changes
	Idle    []string          `json:",omitempty"` // those that it need not read, and does not
	// Marks says how far its copies of the clusters in Reads have come. It may leave out those that this leader has.
	Marks map[string]record.Marks `json:",omitempty"`
	// NoVote means that its replica has caught up, and is meant to own shards without a vote.
	NoVote bool `json:",omitempty"`
	// Slow means that Report.Trouble is only a backlog. The session keeps its shards unless its store stands still,
	// because compiling them again elsewhere would give the other replicas a backlog too.
	Slow bool `json:",omitempty"`

	assumed bool // a new leader has made it up for an owner in the table, and knows nothing else about the session
}

// IsLive reports whether a heartbeat is recent enough for its session to count as live.
func (b Heartbeat) IsLive(now time.Time) bool { return now.Sub(b.Heard) < Silence+b.Grace }

// sameShards reports whether a heartbeat says the same about shards and member clusters as another.
func (b Heartbeat) sameShards(other Heartbeat) bool {
	return b.Table == other.Table && maps.Equal(b.Running, other.Running) && slices.Equal(b.Reads, other.Reads)
}

// Leader maintains the shard table, and names the writers of member clusters, while this replica leads.
type Leader struct {
	Store    *store.Store
	Proposer Proposer
	Weights  func() map[string]map[string]uint64
	// ChangeRates returns the cost of changes by cluster and namespace (Manager.ChangeRates); nil = it is not known.
	ChangeRates func() map[string]map[string]uint64
	// Voters returns the IDs of the replicas that have a vote. Others own shards only with Heartbeat.NoVote: they may
	// not have caught up yet. nil = every live session may own shards.
	Voters func() []string
	// Members returns the IDs of all replicas of the group, and Watched the member clusters that have API servers. If
	// either is nil, clusters have no crews.
	Members, Watched func() []string

	Expect func() int // number of replicas in the group; the first cut waits briefly for them
	Logger *slog.Logger
	Now    func() time.Time
	// HandOver transfers leadership to another replica if this one, whose session is Session, is drained. Below
	// format.Writers, it also does so for one that reads more member clusters. nil = never.
	HandOver func(ctx context.Context, replica string) error
	Session  string
	// Former returns the ID of the replica that led before, "" = unknown. nil = never known.
	Former func() string
	// FormerHeard returns when that replica was last heard as the leader. nil = just now.
	FormerHeard func() time.Time
	// Timeout returns the group's current heartbeat timeout. Silence grows by as much as that exceeds a second, so that
	// shards stay with replicas that are slow. nil = it never does.
	Timeout func() time.Duration
	// Guarded reports whether there are AccessPolicies (Manager.Guarded). nil = there are none.
	Guarded func() bool

	heard    map[string]Heartbeat // the live sessions of the last pass; used by Run only
	checked  uint64               // index of the last comparison of state hashes; used by Run only
	troubled map[string]time.Time // when a session last failed to compile a shard; used by Run only

	settled      View // the last view that needed no change, without Shards; used by Run only
	rest         rest
	unread       unreadClusters               // used by Run only
	homes        map[uint64]string            // see View.homes; used by Run only
	sick         sickSessions                 // used by Run only
	version      uint64                       // of the table when it was last read; used by Run only
	changed      time.Time                    // when the table was last seen to change; used by Run only
	rates        map[string]map[string]uint64 // from ChangeRates; used by Run only
	sampled      time.Time                    // when rates was read; used by Run only
	lastHandOver time.Time                    // last attempt to hand over leadership; used by Run only

	lags lags

	mu       sync.Mutex
	loads    map[uint64]float64 // see Loads
	crews    map[string]crew    // only Run and Begin write it
	scouts   map[string]scout   // by cluster; the same
	writers  writers
	seen     map[string]Heartbeat
	departed map[string]bool // sessions that announced their shutdown; none returns
	wake     chan struct{}
}

// Beat records a heartbeat.
func (l *Leader) Beat(b Heartbeat) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.seen == nil {
		l.seen = map[string]Heartbeat{}
	}
	if l.departed[b.Session] { // sent before the announcement of the shutdown, received after it
		return
	}
	last, known := l.seen[b.Session]
	for s := range l.seen { // a new session of a replica ends the old one
		if s != b.Session && ReplicaOf(s) == ReplicaOf(b.Session) {
			delete(l.seen, s)
		}
	}
	if b.Leaving {
		if l.departed == nil {
			l.departed = map[string]bool{}
		}
		l.departed[b.Session] = true
		delete(l.seen, b.Session)
	} else {
		b.Report = l.lags.take(b)
		b.Heard, b.Marks = l.Now(), nil
		l.seen[b.Session] = b
	}
	if (!known || b.Leaving || len(b.Drained) > 0 || !b.sameShards(last)) && l.wake != nil {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
}

// Live returns the last heartbeats of the sessions that were heard within the silence limit.
func (l *Leader) Live() map[string]Heartbeat {
	out := l.Last()
	for s, b := range out {
		if !b.IsLive(l.Now()) {
			delete(out, s)
		}
	}
	return out
}

// Last returns the last heartbeat of every session, however old, except of those that announced their shutdown.
func (l *Leader) Last() map[string]Heartbeat {
	grace := l.grace()
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make(map[string]Heartbeat, len(l.seen))
	for s, b := range l.seen {
		b.Grace = grace
		out[s] = l.lags.explain(b, l.Now())
	}
	return out
}

// grace returns the current Heartbeat.Grace.
func (l *Leader) grace() time.Duration {
	if l.Timeout == nil {
		return 0
	}
	return max(l.Timeout()-time.Second, 0)
}

// Loads returns the share of each shard in the load of all shards, as of the last plan. Only the leader knows it.
func (l *Leader) Loads() map[uint64]float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.loads
}

// Run maintains the table until ctx ends, which means that leadership is lost. Call Begin first.
func (l *Leader) Run(ctx context.Context) {
	started := l.Now()
	for {
		live := l.Live()
		l.reportSilence(live)
		if l.hasHeardEnough(live, l.Now().Sub(started)) {
			l.step(ctx, live)
		}
		l.compareHashes(ctx)
		select {
		case <-ctx.Done():
			return
		case <-time.After(l.pause(live)):
		case <-l.wake:
		}
	}
}

// hasHeardEnough reports whether a leader that has run for some time may change the table. With crews, it must know
// which clusters each replica has read.
func (l *Leader) hasHeardEnough(live map[string]Heartbeat, ran time.Duration) bool {
	if ran > time.Second {
		return true
	}
	heard, crews := l.departingOwners(), l.hasCrews()
	for _, b := range live {
		if !b.assumed || !crews {
			heard++
		}
	}
	return heard >= l.Expect() || crews && ran > overdue
}

// reportSilence logs the sessions that have fallen silent since the last pass. Their shards move to other sessions.
func (l *Leader) reportSilence(live map[string]Heartbeat) {
	last := l.Last()
	for s := range l.heard {
		if b, known := last[s]; known && live[s].Session == "" {
			l.Logger.Warn("a replica is silent: others compile its shards", "replica", ReplicaOf(s),
				"since", b.Heard.UTC().Format(time.TimeOnly))
		}
	}
	l.heard = live
}

// pause returns how long Run may wait for a signal. Run must also look by itself now and then, because no signal
// reports that a session has fallen silent, or that this replica has read another member cluster.
func (l *Leader) pause(live map[string]Heartbeat) time.Duration {
	if l.settled.Sessions == nil { // there may be no shards yet
		return 200 * time.Millisecond
	}
	const often = 500 * time.Millisecond
	pause := l.Now().Truncate(often).Add(often).Sub(l.Now()) // when heartbeats arrive
	for _, b := range live {
		pause = min(pause, b.Heard.Add(Silence+b.Grace).Sub(l.Now()))
	}
	return max(pause, time.Millisecond)
}

// Begin treats every owner in the table as alive: a new leader has received no heartbeats yet, except perhaps the
// shutdown announcement of its predecessor. The predecessor has only half of Silence to send one: a silent leader is
// the usual reason for an election. The time for which the group has already waited for it counts towards its grace.
func (l *Leader) Begin() {
	_, shards := l.Store.Table()
	former, spent := "", time.Duration(0)
	if l.Former != nil {
		former = l.Former()
	}
	if l.FormerHeard != nil {
		spent = min(max(l.Now().Sub(l.FormerHeard()), 0), l.grace())
	}
	defer l.nameWriters(nil)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.seen, l.crews, l.scouts, l.homes, l.writers.named = map[string]Heartbeat{}, nil, nil, nil, nil
	l.wake, l.unread = make(chan struct{}, 1), unreadClusters{elected: l.Now()}
	l.changed, l.rest = l.Now(), rest{} // the predecessor may have begun a move
	for _, r := range shards {
		if r.Owner == "" || l.departed[r.Owner] {
			continue
		}
		heard := l.Now()
		if ReplicaOf(r.Owner) == former {
			heard = heard.Add(-Silence/2 - spent)
		}
		l.seen[r.Owner] = Heartbeat{Session: r.Owner, Heard: heard, assumed: true}
	}
}

// departingOwners returns the number of shard owners that announced their shutdown: Run does not wait for them.
func (l *Leader) departingOwners() int {
	_, shards := l.Store.Table()
	l.mu.Lock()
	defer l.mu.Unlock()
	left := map[string]bool{}
	for _, r := range shards {
		if l.departed[r.Owner] {
			left[r.Owner] = true
		}
	}
	return len(left)
}

// restTime is how long the table rests after a change before shards of live sessions begin to move. Together with the
// budget of Plan, it limits how much of the load moves at the same time. The costs of changes are sampled at the same
// interval.
const restTime = 10 * time.Second

func (l *Leader) step(ctx context.Context, live map[string]Heartbeat) {
	absent := l.onlyVoters(live)
	version, shards := l.Store.Table()
	v := View{Version: version, Shards: shards, Weights: l.Weights(), Changes: l.sampleRates(),
		Drained: map[uint64]uint64{}, Stopped: stoppedShards(version, shards, live), Vacated: l.vacated(live)}
	v.Epoch = l.Store.Epoch()
	v.Troubled = l.recentlyTroubled(shards, v.Stopped)
	v.Unread = l.unread.update(live, l.lags.update(live, l.Now()), l.Now())
	v.cold = l.unread.since
	v.Sick = l.sick.update(live, l.Store.Applied())
	l.avoidUnresponsive(&v, live)
	avoidOlderCompilers(&v, live)
	l.vacateOutdated(&v, live)
	if version != l.version {
		l.version, l.changed = version, l.Now()
	}
	v.MayMove, v.Rested = len(absent) == 0, l.Now().Sub(l.changed) >= restTime
	l.addCrews(&v, live)
	l.addHomes(&v, live)
	defer l.handOver(ctx, live, v) // after the plan: the next leader would wait again before it moves any shard
	defer l.nameWriters(v.Unread[l.Session])
	for _, clusters := range v.Unread {
		for c := range clusters { // the leader may not know the weights of clusters that others can compile
			if v.Weights[c] == nil {
				v.Weights[c] = map[string]uint64{}
			}
		}
	}
	v.Sessions = slices.Sorted(maps.Keys(live))
	v.resting = l.rest.update(v, l.Now())
	for _, b := range live {
		maps.Copy(v.Drained, b.Drained)
	}
	same := v
	same.Shards = nil // Version identifies them
	if reflect.DeepEqual(same, l.settled) {
		return
	}
	l.formCrews(&v)
	cmd := Plan(v)
	if cmd == nil {
		l.settled = same
		l.mu.Lock()
		l.loads = shares(v)
		l.mu.Unlock()
		return
	}
	res, err := l.Proposer.Propose(ctx, store.Command{Table: cmd})
	if err != nil || res.Code != "" {
		l.Logger.Debug("changing the shard table failed, retrying", "err", err, "code", res.Code, "message",
			res.Message)
		return
	}
	l.Logger.Info("shard table changed", "version", res.Table, "shards", len(cmd.Shards), "deleted", len(cmd.Delete))
}

// avoidUnresponsive keeps further shards away from sessions that are sick, or whose heartbeat is overdue.
func (l *Leader) avoidUnresponsive(v *View, live map[string]Heartbeat) {
	for s, b := range live {
		if v.Sick[s] || l.Now().Sub(b.Heard) > overdue+b.Grace {
			v.Troubled[s] = true
		}
	}
}

// onlyVoters removes the sessions of replicas that wait for a vote, and returns the voters that have no live session.
func (l *Leader) onlyVoters(live map[string]Heartbeat) (absent []string) {
	if l.Voters == nil {
		return nil
	}
	voters := l.Voters()
	present := map[string]bool{}
	for s, b := range live {
		present[ReplicaOf(s)] = true
		needsNone := (b.NoVote || b.assumed) && l.Members != nil && slices.Contains(l.Members(), ReplicaOf(s))
		if !needsNone && !slices.Contains(voters, ReplicaOf(s)) {
			delete(live, s)
		}
	}
	return slices.DeleteFunc(voters, func(id string) bool { return present[id] })
}

// sampleRates returns the costs of changes. It reads them only once per restTime, because each new value triggers a
// plan.
func (l *Leader) sampleRates() map[string]map[string]uint64 {
	if l.ChangeRates != nil && l.Now().Sub(l.sampled) >= restTime {
		l.rates, l.sampled = l.ChangeRates(), l.Now()
	}
	return l.rates
}

// vacated returns the live sessions of replicas that are drained for maintenance.
func (l *Leader) vacated(live map[string]Heartbeat) map[string]bool {
	out := map[string]bool{}
	for _, r := range l.Store.Replicas() {
		for s := range live {
			if r.Drained && ReplicaOf(s) == r.ID {
				out[s] = true
			}
		}
	}
	return out
}

// handOverPause is the least time between two attempts to hand over leadership.
const handOverPause = 2 * time.Second

// handOver hands leadership to another replica if this one is drained for maintenance. The fault of a member cluster
// moves it only below format.Writers, where no other replica can write to that cluster.
func (l *Leader) handOver(ctx context.Context, live map[string]Heartbeat, v View) {
	if l.HandOver == nil || l.Now().Sub(l.lastHandOver) < handOverPause {
		return
	}
	var to, why string
	if v.Vacated[l.Session] {
		to, why = successor(live, v), "is drained"
	} else if len(v.Unread[l.Session]) > 0 && l.Store.Level() < format.Writers {
		to, why = successor(betterReaders(l.Session, live, v), v), "cannot read a member cluster"
	}
	if to == "" {
		return
	}
	l.lastHandOver = l.Now()
	l.Logger.Warn("another replica should lead: this one "+why, "replica", ReplicaOf(to))
	if err := l.HandOver(ctx, ReplicaOf(to)); err != nil {
		l.Logger.Warn("handing over leadership failed, retrying", "err", err)
	}
}

// betterReaders returns the sessions that read all clusters that the leader reads, and one that it has failed to read.
// The leadership thus cannot go round in circles.
func betterReaders(leader string, live map[string]Heartbeat, v View) map[string]Heartbeat {
	own, better := live[leader], map[string]Heartbeat{}
	failed := func(cluster string) bool { // With crews, a new leader has many clusters to list, which is no fault.
		return v.Unread[leader][cluster] &&
			(v.crews == nil || slices.Contains(own.Lost, cluster) || slices.Contains(own.Reads, cluster))
	}
	for s, b := range live {
		lacks := func(cluster string) bool { return !slices.Contains(b.Reads, cluster) || v.Unread[s][cluster] }
		if slices.ContainsFunc(b.Reads, func(cluster string) bool { return failed(cluster) && !lacks(cluster) }) &&
			!slices.ContainsFunc(own.Reads, func(cluster string) bool { return !failed(cluster) && lacks(cluster) }) {
			better[s] = b
		}
	}
	return better
}

// successor returns the healthy voter that reads the most member clusters, or "" if there is none.
func successor(live map[string]Heartbeat, v View) (best string) {
	for _, s := range slices.Sorted(maps.Keys(live)) {
		b := live[s]
		if !v.Vacated[s] && !v.Sick[s] && !b.NoVote && (best == "" || len(b.Reads) > len(live[best].Reads)) {
			best = s
		}
	}
	return best
}

// stoppedShards returns the shards that their live owners do not compile. It skips owners that do not follow this
// version of the table yet.
func stoppedShards(version uint64, shards []store.Shard, live map[string]Heartbeat) map[uint64]bool {
	out := map[uint64]bool{}
	for _, r := range shards {
		b, ok := live[r.Owner]
		if epoch, runs := b.Running[r.ID]; ok && b.Table == version && (!runs || epoch != r.Epoch) {
			out[r.ID] = true
		}
	}
	return out
}

// troubledFor is how long a session that failed to compile one of its shards gets no further shards while others can
// take them. The cause, such as a damaged disk, would probably affect the next shard too, and shards would keep moving.
const troubledFor = time.Minute

// recentlyTroubled returns the sessions that failed to compile one of their shards within troubledFor.
func (l *Leader) recentlyTroubled(shards []store.Shard, stopped map[uint64]bool) map[string]bool {
	if l.troubled == nil {
		l.troubled = map[string]time.Time{}
	}
	for _, r := range shards {
		if stopped[r.ID] {
			l.troubled[r.Owner] = l.Now()
		}
	}
	out := map[string]bool{}
	for s, at := range l.troubled {
		if l.Now().Sub(at) < troubledFor {
			out[s] = true
		} else {
			delete(l.troubled, s)
		}
	}
	return out
}

// compareHashes makes the replicas compare their state hashes, once every checkEvery entries.
func (l *Leader) compareHashes(ctx context.Context) {
	index, hash := l.Store.StateHash()
	if index < l.checked+checkEvery {
		return
	}
	if _, err := l.Proposer.Propose(ctx, store.Command{Check: &store.CheckCommand{Index: index,
		Hash: hash}}); err != nil {
		l.Logger.Debug("comparing state hashes failed, retrying", "err", err)
		return
	}
	l.checked = index
}
