package shard

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// ShardsPerCluster is the number of shards that a new member cluster is cut into: enough to spread it over a group of
// any reasonable size.
const ShardsPerCluster = 16

// maxShards is the maximum number of shards that one command changes. With the longest names a shard takes about 525
// bytes, so that the command still fits into one log entry. The next plan contains the remaining shards.
const maxShards = 1024

// View is the complete input of Plan.
type View struct {
	Version  uint64
	Epoch    uint64 // highest one ever used, also by the shards of clusters that were removed
	Shards   []store.Shard
	Sessions []string                     // live sessions
	Weights  map[string]map[string]uint64 // cluster -> namespace -> objects seen
	Changes  map[string]map[string]uint64 // cluster -> namespace -> measured cost of its changes; see changeRates
	Drained  map[uint64]uint64            // shard ID -> epoch at which its owner reported that it has drained the shard
	Stopped  map[uint64]bool              // shards that their owners do not compile
	Troubled map[string]bool              // sessions that get no further shards while others can take them
	Outdated map[string]bool              // sessions whose compiler is older than that of another
	Unread   map[string]map[string]bool   // session -> clusters that it cannot read although other sessions can
	Sick     map[string]bool              // sessions that are unfit, or do not apply the log
	Vacated  map[string]bool              // sessions of replicas that are drained for maintenance
	MayMove  bool                         // shards of live sessions may begin to move
	Rested   bool                         // the table has rested for restTime; small loads need not wait for that

	resting   bool            // only a large imbalance moves a small load; see rest
	compilers map[string]int  // by session: the revision of its compiler, if some are Outdated
	unaware   map[string]bool // the Vacated sessions that would serve the targets of AccessPolicies to everybody
	homes     map[uint64]home // by shard ID

	// cold has, by session, the clusters that it does not read, although another one does.
	cold map[string]map[string]time.Time

	crewView
}

// ReplicaOf returns the replica of a session.
func ReplicaOf(session string) string {
	id, _, _ := strings.Cut(session, "@")
	return id
}

// Cut returns n-1 boundaries (ascending, none 0) that split the hash space into ranges of nearly equal weight. If there
// are fewer names than ranges, it halves the widest ranges, so that future names are spread too.
func Cut(names map[string]uint64, n int) []uint64 {
	points := sortedPoints(names, nil)
	var total uint64
	for _, p := range points {
		total += p.weight
	}
	var cuts []uint64
	var sum, taken uint64
	for i, p := range points {
		left := uint64(n - 1 - len(cuts))
		if i > 0 && left > 0 && p.hash != points[i-1].hash && sum > 0 && sum*(left+1) >= total-taken {
			cuts = append(cuts, boundary(points[i-1].hash, p.hash))
			taken += sum
			sum = 0
		}
		sum += p.weight
	}
	for len(cuts) < n-1 {
		cuts = halveWidest(cuts)
	}
	return cuts
}

// point is a namespace in the hash space.
type point struct{ hash, weight uint64 }

// sortedPoints returns the namespaces of a cluster by their hashes.
func sortedPoints(objects, changes map[string]uint64) []point {
	points := make([]point, 0, len(objects))
	for name, n := range objects {
		points = append(points, point{store.Hash(name), max(n, 1) + changes[name]})
	}
	slices.SortFunc(points, func(a, b point) int { return cmp.Compare(a.hash, b.hash) })
	return points
}

// halveWidest adds a boundary in the middle of the widest range.
func halveWidest(cuts []uint64) []uint64 {
	edges := append([]uint64{0}, cuts...)
	best, at := uint64(0), 0
	for i, from := range edges {
		width := uint64(0) - from // to the end of the space
		if i+1 < len(edges) {
			width = edges[i+1] - from
		}
		if from == 0 && len(edges) == 1 {
			width = ^uint64(0)
		}
		if width > best {
			best, at = width, i
		}
	}
	return slices.Insert(slices.Clone(cuts), at, edges[at]+best/2)
}

// Contains reports whether a shard covers a namespace.
func Contains(r store.Shard, namespace string) bool {
	return r.Covers(store.Key{Cluster: r.Cluster, Namespace: namespace})
}

// Plan returns the command that brings the table to its desired state, or nil if the table is already there. Shards of
// dead sessions move at once. Shards of live sessions move only if the view allows it, to follow the choices of
// operators and to balance the load. They drain first (Shard.Next). At most a tenth of the load moves at a time, or
// smallLoad if that is more.
func Plan(v View) *store.TableCommand {
	if len(v.Sessions) == 0 {
		return nil
	}
	p := newPlanner(v)
	p.cutNewClusters()
	p.share = p.fairShare()
	p.replaceDead()
	p.replaceStopped()
	p.finishDrained()
	if v.MayMove && (v.Rested || p.total <= smallLoad) {
		p.allowance = max(p.total/10, smallLoad)
		p.budget = p.allowance
		p.applyOverrides()
		p.balance()
	}
	return p.command()
}

// smallLoad is the load of 500 objects. It may always move at once, because its new owners compile it within moments.
const smallLoad = 500 * perObject

type planner struct {
	view      View
	shards    map[uint64]store.Shard
	changed   map[uint64]bool
	deleted   []uint64
	epoch     uint64 // highest epoch so far; new epochs are higher
	nextID    uint64
	live      map[string]bool
	sums      map[string]sums   // by cluster; see weight
	load      map[string]uint64 // by session, as if all planned moves were complete
	total     uint64            // load of all shards
	share     uint64            // load that each session should have
	allowance uint64            // load that may begin to move with this command
	budget    uint64            // what is left of allowance
}

func newPlanner(v View) *planner {
	p := &planner{view: v, shards: map[uint64]store.Shard{}, changed: map[uint64]bool{}, live: map[string]bool{},
		epoch: v.Epoch, nextID: 1, sums: map[string]sums{}, load: map[string]uint64{}}
	for _, s := range v.Sessions {
		p.live[s] = true
	}
	for _, r := range v.Shards {
		p.put(r)
		p.epoch = max(p.epoch, r.Epoch)
		p.nextID = max(p.nextID, r.ID+1)
	}
	return p
}

func (p *planner) sorted() []store.Shard {
	return slices.SortedFunc(maps.Values(p.shards), func(a, b store.Shard) int { return cmp.Compare(a.ID, b.ID) })
}

// full reports whether n more shards would be too many for one command.
func (p *planner) full(n int) bool { return len(p.changed)+n > maxShards }

// mayChange reports whether a shard may be changed in this command.
func (p *planner) mayChange(r store.Shard) bool { return p.changed[r.ID] || !p.full(1) }

func (p *planner) set(r store.Shard) { p.put(r); p.changed[r.ID] = true }

// put stores a shard and keeps the loads up to date.
func (p *planner) put(r store.Shard) {
	p.drop(r.ID)
	p.shards[r.ID] = r
	p.total += p.weight(r)
	p.load[p.loadOwner(r)] += p.weight(r)
}

func (p *planner) drop(id uint64) {
	if r, known := p.shards[id]; known {
		p.total -= p.weight(r)
		p.load[p.loadOwner(r)] -= p.weight(r)
		delete(p.shards, id)
	}
}

// loadOwner returns the live session that a shard counts towards: its home, the one that it moves to, or else its
// owner. It returns "" if all are dead.
func (p *planner) loadOwner(r store.Shard) string {
	switch home := p.view.homes[r.ID].session; {
	case p.live[home]:
		return home
	case p.live[r.Next]:
		return r.Next
	case p.live[r.Owner]:
		return r.Owner
	}
	return ""
}

// add creates a shard under a new epoch.
func (p *planner) add(r store.Shard) store.Shard {
	p.epoch++
	r.ID, r.Epoch = p.nextID, p.epoch
	p.nextID++
	p.set(r)
	return r
}

func (p *planner) cutNewClusters() {
	have := map[string]bool{}
	for _, r := range p.shards {
		have[r.Cluster] = true
	}
	for _, c := range slices.Sorted(maps.Keys(p.view.Weights)) {
		if have[c] {
			continue
		}
		if p.full(ShardsPerCluster) { // one command must create all shards of a cluster
			return
		}
		from := uint64(0)
		for _, cut := range append(Cut(p.view.Weights[c], ShardsPerCluster), 0) {
			p.add(store.Shard{Cluster: c, From: from, To: cut})
			from = cut
		}
	}
}

// splittable reports whether a shard has more than one namespace and the command has room for both parts.
func (p *planner) splittable(r store.Shard) bool { return p.cut(r, 0) != 0 && !p.full(2) }

// cut returns the boundary below which a shard has at most the given weight.
func (p *planner) cut(r store.Shard, weight uint64) uint64 {
	return p.sumsOf(r.Cluster).cut(r.From, r.To, weight/perObject)
}

// split cuts a shard in two. Both parts get new epochs, so their compilers start from scratch.
func (p *planner) split(r store.Shard, at uint64) (part, rest store.Shard) {
	p.drop(r.ID)
	delete(p.changed, r.ID)
	p.deleted = append(p.deleted, r.ID)
	part = p.add(store.Shard{Cluster: r.Cluster, From: r.From, To: at, Owner: r.Owner})
	rest = p.add(store.Shard{Cluster: r.Cluster, From: at, To: r.To, Owner: r.Owner})
	return part, rest
}

// assign makes a session the owner of a shard under a new epoch.
func (p *planner) assign(r store.Shard, to string) {
	p.epoch++
	r.Owner, r.Epoch, r.Next = to, p.epoch, ""
	p.set(r)
}

// replaceDead assigns new shards, and the shards of dead sessions, to live sessions.
func (p *planner) replaceDead() {
	var orphans []store.Shard
	for _, r := range p.sorted() {
		if p.live[r.Owner] || !p.mayChange(r) {
			continue
		}
		to := p.sameReplica(r.Owner)
		if p.view.Vacated[to] || p.undoes(to, r) || p.isCold(to, r) {
			to = ""
		}
		if to == "" && p.live[r.Next] && !p.undoes(r.Next, r) {
			to = r.Next
		}
		if to == "" {
			to = p.placed(r)
		}
		if to == "" {
			orphans = append(orphans, r)
		} else {
			p.assign(r, to)
		}
	}
	p.distribute(orphans)
}

// replaceStopped moves shards that their owners do not compile, or cannot read, to sessions without such a problem.
// It does not wait for them to drain.
func (p *planner) replaceStopped() {
	lent := map[string]uint64{} // Shards count towards their homes, and must be spread nevertheless.
	for _, r := range p.sorted() {
		unable := p.unable(r.Owner, r.Cluster)
		if !p.view.Stopped[r.ID] && !unable || !p.mayChange(r) || !p.live[r.Owner] {
			continue
		}
		to := p.lightest(r)
		if rank := p.trouble(to, r.Cluster); rank > rankUnsuitable || rank == rankUnsuitable && !unable {
			continue
		}
		p.assign(r, to)
		if _, away := p.view.homes[r.ID]; away {
			lent[to] += p.weight(r)
			p.load[to] += p.weight(r)
		}
	}
	for session, weight := range lent {
		p.load[session] -= weight
	}
}

// unsuitable reports whether a session is a bad choice for shards of a cluster.
func (p *planner) unsuitable(session, cluster string) bool {
	return p.view.Troubled[session] || p.view.Vacated[session] || p.unable(session, cluster)
}

// unable reports whether a session is known not to compile the changes of a cluster.
func (p *planner) unable(session, cluster string) bool {
	return p.view.Sick[session] || p.view.Unread[session][cluster]
}

// isCold reports whether a session has still to read the cluster of a shard, while another one could go on at once.
func (p *planner) isCold(session string, r store.Shard) bool {
	_, cold := p.view.cold[session][r.Cluster]
	return cold && r.Owner != ""
}

// sameReplica returns the current session of the replica that a dead session belonged to, or "".
func (p *planner) sameReplica(session string) string { return p.sessionOf(ReplicaOf(session)) }

// sessionOf returns the live session of a replica, or "".
func (p *planner) sessionOf(replica string) string {
	i := slices.IndexFunc(p.view.Sessions, func(s string) bool { return ReplicaOf(s) == replica })
	if i < 0 || replica == "" {
		return ""
	}
	return p.view.Sessions[i]
}

// lightest returns the session with the lowest load, of those with the least trouble that are nearest to a shard.
func (p *planner) lightest(r store.Shard) string {
	older := func(session string) int {
		if p.undoes(session, r) {
			return 1
		}
		return 0
	}
	return slices.MinFunc(p.view.Sessions, func(a, b string) int {
		return cmp.Or(p.trouble(a, r.Cluster)-p.trouble(b, r.Cluster), p.remoteness(a, r)-p.remoteness(b, r),
			older(a)-older(b), cmp.Compare(p.load[a], p.load[b]), cmp.Compare(a, b))
	})
}

// The results of trouble, the best first.
const (
	rankWell       = iota
	rankUnsuitable // It takes the shards of a session that is dead or unable.
	rankUnaware    // It takes only those of a dead one, because it would open protected routes.
	rankUnable
)

// trouble ranks a session for the shards of a cluster.
func (p *planner) trouble(session, cluster string) int {
	switch {
	case p.unable(session, cluster):
		return rankUnable
	case p.view.unaware[session]:
		return rankUnaware
	case p.unsuitable(session, cluster):
		return rankUnsuitable
	}
	return rankWell
}

// finishDrained hands over drained shards, and cancels moves to sessions that have died.
func (p *planner) finishDrained() {
	for _, r := range p.sorted() {
		switch {
		case r.Next == "" || !p.mayChange(r):
		case !p.live[r.Next]:
			p.assign(r, r.Owner) // the new epoch restarts its controller
		case p.view.Drained[r.ID] == r.Epoch:
			p.assign(r, r.Next)
		}
	}
}

func (p *planner) command() *store.TableCommand {
	if len(p.changed) == 0 && len(p.deleted) == 0 {
		return nil
	}
	cmd := &store.TableCommand{Expect: p.view.Version, Delete: p.deleted}
	for _, r := range p.sorted() {
		if p.changed[r.ID] {
			cmd.Shards = append(cmd.Shards, r)
		}
	}
	return cmd
}
