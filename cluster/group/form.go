package group

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"errors"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// Marker is a place outside the replicas, such as a ConfigMap, in which exactly one of them can create the group's ID.
type Marker interface {
	// Create stores id and returns won if the place is empty. Otherwise it returns the existing ID.
	Create(ctx context.Context, id string) (won bool, existing string, err error)
}

// FileMarker is a Marker for replicas that share a disk.
type FileMarker string

// Create implements Marker.
func (f FileMarker) Create(_ context.Context, id string) (bool, string, error) {
	tmp := string(f) + "." + id
	if err := atomicfile.Write(tmp, []byte(id), 0o600); err != nil {
		return false, "", fmt.Errorf("group marker: %w", err)
	}
	defer func() { _ = os.Remove(tmp) }()
	err := atomicfile.Link(tmp, string(f)) // unlike with O_EXCL, no replica can read a partial marker
	if err == nil {
		return true, id, nil
	}
	if !errors.Is(err, fs.ErrExist) {
		return false, "", fmt.Errorf("group marker: %w", err)
	}
	raw, err := os.ReadFile(string(f))
	if err != nil {
		return false, "", fmt.Errorf("group marker: %w", err)
	}
	return false, strings.TrimSpace(string(raw)), nil
}

// hello is what a replica reports about itself.
type hello struct {
	ID         string    `json:"id"`
	Address    string    `json:"address"` // with incarnation
	ClusterID  string    `json:"clusterID,omitempty"`
	Generation uint64    `json:"generation,omitempty"`
	Initial    []server  `json:"initial,omitempty"`
	Leader     string    `json:"leader,omitempty"` // address with incarnation
	Applied    uint64    `json:"applied"`
	Last       position  `json:"last"`              // of the newest entry in its log
	Votes      bool      `json:"votes,omitempty"`   // it answers vote requests
	Voters     []string  `json:"voters,omitempty"`  // ids of the group's voters, as far as it knows
	Members    []string  `json:"members,omitempty"` // host:port of all members, as far as it knows
	Leaving    bool      `json:"leaving,omitempty"` // it is stopping for good: see Leave
	Trouble    diagnosis `json:"trouble,omitzero"`  // why it sees no leader
	Keys       []string  `json:"keys,omitempty"`    // see Config.Keys
	NoVote     bool      `json:"noVote,omitempty"`  // see Config.NoVote
	Lends      bool      `json:"lends,omitempty"`   // it hands out its store; see handleLend
	Damage     *remains  `json:"damage,omitempty"`  // nil = its state is sound

	Quiet time.Duration `json:"quiet,omitempty"` // Group.Quiet; only set with Leader
	Age   time.Duration `json:"age,omitempty"`   // see Group.ReportAge; only set with Leader
}

// position is a place in the log.
type position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

func (p position) olderThan(q position) bool {
	return p.Term < q.Term || p.Term == q.Term && p.Index < q.Index
}

// fresh reports whether the replica has never belonged to a group.
func (h hello) fresh() bool { return h.ClusterID == "" }

// onlyJoins reports whether the replica has learned a group's name, but is not a member and sees no member.
func (h hello) onlyJoins() bool {
	return !h.Votes && !h.isDamaged() && h.Leader == "" && len(h.Initial) == 0
}

// step is the next action of a replica without a group.
type step struct {
	bootstrap  []server // bootstrap the group with these voters and the ID cluster ("" = a new ID)
	cluster    string   // ID of the group to belong to
	generation uint64   // generation of that group
	leader     string   // ask this leader to be added
	wait       string   // why nothing can be done now
	lost       bool     // waiting does not help: an operator must recover the group
	silent     string   // why peers did not answer
}

// decide implements all rules of bootstrapping. It returns the next step of self, which belongs to no group and has
// polled every peer. answers has one hello for each peer that answered. alone means that self won the Marker. taken is
// the ID of the group if another replica won it.
//
// Without a Marker, two replicas never bootstrap different groups: a replica does so only if every listed replica
// answers and is fresh, and only the first of the list may.
func decide(self hello, peers []string, answers []hello, alone bool, taken string) step {
	for _, a := range answers {
		if a.fresh() {
			continue
		}
		if slices.Contains(a.Initial, server{self.ID, self.Address}) {
			return step{bootstrap: a.Initial, cluster: a.ClusterID, generation: a.Generation}
		}
	}
	known := slices.DeleteFunc(slices.Clone(answers), hello.fresh)
	if slices.ContainsFunc(known, func(h hello) bool { return !h.onlyJoins() }) {
		return join(known)
	}
	if len(known) > 0 {
		return orphaned(known[0].ClusterID, self, peers, answers)
	}
	if alone {
		return step{bootstrap: []server{{self.ID, self.Address}}}
	}
	if taken != "" {
		return orphaned(taken, self, peers, answers)
	}
	if !slices.Contains(peers, peer.HostPort(self.Address)) {
		return step{wait: "the replicas in --peers have not bootstrapped the group yet"}
	}
	return first(self, peers, answers)
}

// orphaned returns the step for a group that was bootstrapped, but that no answering replica knows.
func orphaned(group string, self hello, peers []string, answers []hello) step {
	missing := unanswered(peers, append([]hello{self}, answers...))
	if len(missing) > 0 {
		return step{wait: fmt.Sprintf("group %s exists, but none of its replicas answers: start them; missing: %s",
			group, strings.Join(missing, ", "))}
	}
	return step{lost: true, wait: fmt.Sprintf("group %s exists, but the disks of all its replicas are empty",
		group)}
}

// newest returns the answers of the newest generation. Members of older generations must rejoin.
func newest(known []hello) []hello {
	top := slices.MaxFunc(known, func(a, b hello) int { return cmp.Compare(a.Generation, b.Generation) }).Generation
	return slices.DeleteFunc(slices.Clone(known), func(h hello) bool { return h.Generation < top })
}

// withLeader returns the answers that name a leader, the one with the latest contact first. A replica whose disk hangs
// goes on naming a leader that is long gone.
func withLeader(answers []hello) []hello {
	led := slices.DeleteFunc(slices.Clone(answers), func(h hello) bool { return h.Leader == "" })
	slices.SortStableFunc(led, func(a, b hello) int { return cmp.Compare(a.Quiet, b.Quiet) })
	return led
}

// join returns the step towards an existing group: the leader to ask, or the reason to wait.
func join(known []hello) step {
	for _, k := range known[1:] {
		if k.ClusterID != known[0].ClusterID {
			return step{
				wait: fmt.Sprintf(
					"%s belongs to group %s, but %s belongs to group %s: remove the wrong one from --peers",
					known[0].ID, known[0].ClusterID, k.ID, k.ClusterID)}
		}
	}
	out := step{cluster: known[0].ClusterID, wait: "the group has no leader that could add this replica"}
	group := newest(known)
	slices.SortFunc(group, func(a, b hello) int { return cmp.Compare(a.ID, b.ID) }) // so that the reason stays the same
	if led := withLeader(group); len(led) > 0 {
		return step{cluster: led[0].ClusterID, generation: led[0].Generation, leader: led[0].Leader}
	}
	for _, k := range group {
		out.generation = k.Generation
		if k.Trouble.Text != "" {
			out.wait, out.lost = k.Trouble.Text, k.Trouble.Lost
		}
	}
	return out
}

// first bootstraps the group if all listed replicas are fresh and self is the first of them.
func first(self hello, peers []string, answers []hello) step {
	all := append([]hello{self}, answers...)
	slices.SortFunc(all, func(a, b hello) int {
		return cmp.Compare(peer.HostPort(a.Address),
			peer.HostPort(b.Address))
	})
	var there []string
	var voters []server
	for _, h := range all {
		there = append(there, peer.HostPort(h.Address))
		voters = append(voters, server{h.ID, h.Address})
	}
	if !slices.Equal(there, peers) {
		missing := slices.DeleteFunc(slices.Clone(peers), func(p string) bool { return slices.Contains(there, p) })
		return step{wait: "a new group is bootstrapped once all of its replicas answer; missing: " +
			strings.Join(missing, ", ")}
	}
	if all[0].ID != self.ID {
		return step{wait: fmt.Sprintf("waiting for %s to bootstrap the group", all[0].ID)}
	}
	return step{bootstrap: voters}
}

// form retries until this replica is a member of a group.
func (g *Group) form(ctx context.Context) {
	for !g.membership().Joined {
		if recoveryRequested(g.cfg.Dir) {
			g.reportFatal(ErrRecover)
			return
		}
		s, err := g.formOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if errors.Is(err, ErrDamaged) || errors.Is(err, errStartAgain) {
			g.reportFatal(err)
			return
		}
		d := diagnosis{Text: s.wait, Lost: s.lost}
		if err != nil {
			d.Text = err.Error()
		}
		g.setTrouble(d, s.silent)
		pause(ctx, 100*time.Millisecond)
	}
}

func (g *Group) formOnce(ctx context.Context) (step, error) {
	answers, silent := g.pollPeers(ctx)
	if err := g.checkReplaceable(answers); err != nil { // for example, another replica's volume from before it joined
		return step{}, err
	}
	alone, taken := false, ""
	if g.cfg.Marker != nil && slices.Contains(g.cfg.Peers, g.cfg.Advertise) &&
		!slices.ContainsFunc(answers, func(h hello) bool { return !h.fresh() }) && g.membership().ClusterID == "" {
		var err error
		if alone, taken, err = g.claimMarker(ctx); err != nil {
			return step{}, err
		}
	}
	m := g.membership()
	beginning := m.ClusterID != "" && len(m.Initial) > 0 && g.raft.LastIndex() == 0 // stopped while bootstrapping
	if (alone || beginning && len(m.Initial) == 1) && !g.won {
		if wait, err := checkResume(m, g.cfg.others(), answers); wait != "" || err != nil {
			return step{wait: wait, silent: reasons(silent)}, err
		}
	}
	if beginning {
		return step{}, g.bootstrap(m.ClusterID, m.Generation, m.Initial)
	}
	// The replica was joining a group that has since lost its last disk. That group exists, so no second one may be
	// bootstrapped without an operator.
	taken = cmp.Or(taken, m.ClusterID)
	s := decide(g.hello(), g.cfg.Peers, answers, alone, taken)
	s.silent = reasons(silent)
	if s.lost && s.cluster == "" { // what a member reports about its group already contains the remedy
		s.wait += ": if there is a backup, run `fleetgate restore`; to start without one: " + g.cfg.Recovery(g.cfg.Pod)
	}
	if want := cmp.Or(g.cfg.ClusterID, m.ClusterID); want != "" && s.cluster != "" && s.cluster != want {
		return step{
			wait: fmt.Sprintf(
				"the peers belong to group %s, but this replica belongs to group %s: correct the group ID or --peers",
				s.cluster, want)}, nil
	}
	switch {
	case s.bootstrap != nil:
		candidate, _, _ := strings.Cut(m.Candidate, "/")
		id := cmp.Or(s.cluster, candidate, g.cfg.ClusterID, newClusterID())
		return s, g.bootstrap(id, s.generation, s.bootstrap)
	case s.leader != "":
		return s, g.askToJoin(ctx, s)
	}
	return s, nil
}

// checkResume checks whether a replica that was stopped while it bootstrapped a group alone may continue. Its volume
// may be an older copy, and the group may exist: continuing would create a second group of the same name. So all other
// replicas must answer, and none of them may belong to the group. A generation before a recovery does not count.
func checkResume(m membership, others []string, answers []hello) (wait string, err error) {
	belongs := func(h hello) bool { return !h.fresh() && h.ClusterID == m.ClusterID && h.Generation >= m.Generation }
	if i := slices.IndexFunc(answers, belongs); i >= 0 {
		return "", fmt.Errorf("%w: %w: %s already belongs to the group that this replica was bootstrapping",
			ErrDamaged, errRolledBack, answers[i].ID)
	}
	if missing := unanswered(others, answers); len(missing) > 0 {
		wait = "the group is bootstrapped once all replicas answer; missing: " + strings.Join(missing, ", ")
	}
	return wait, nil
}

// unanswered returns the peers that did not answer.
func unanswered(peers []string, answers []hello) []string {
	return slices.DeleteFunc(slices.Clone(peers), func(p string) bool {
		return slices.ContainsFunc(answers, func(h hello) bool { return peer.HostPort(h.Address) == p })
	})
}

// claimMarker tries to win the Marker. Before that, it persists the ID that it proposes, so that the winner recognizes
// itself after a crash.
func (g *Group) claimMarker(ctx context.Context) (alone bool, taken string, err error) {
	m := g.membership()
	if m.Candidate == "" {
		m.Candidate = cmp.Or(g.cfg.ClusterID, newClusterID())
		if g.cfg.ClusterID != "" {
			m.Candidate += "/" + g.id // the configured ID is the same on all replicas, and does not identify the winner
		}
		if err := g.saveMembership(m); err != nil {
			return false, "", err
		}
	}
	won, existing, err := g.cfg.Marker.Create(ctx, m.Candidate)
	if err != nil {
		return false, "", err
	}
	g.won = g.won || won
	if won || existing == m.Candidate {
		return true, "", nil
	}
	return false, existing, nil
}

// bootstrap makes this replica one of the first voters of a new group. All of them bootstrap with the same first log
// entry, which is safe.
func (g *Group) bootstrap(clusterID string, generation uint64, voters []server) error {
	m := g.membership()
	m.ClusterID, m.Generation, m.Initial = clusterID, generation, voters
	if err := g.saveMembership(m); err != nil {
		return err
	}
	var c raft.Configuration
	for _, v := range voters {
		c.Servers = append(c.Servers, raft.Server{Suffrage: raft.Voter, ID: raft.ServerID(v.ID),
			Address: raft.ServerAddress(v.Address)})
	}
	if err := g.resetTerm(); err != nil {
		return err
	}
	if err := g.raft.BootstrapCluster(c).Error(); err != nil && !errors.Is(err, raft.ErrCantBootstrap) {
		return fmt.Errorf("bootstrapping group %s: %w", clusterID, err)
	}
	g.log.Info("beginning a new group", "cluster", clusterID, "voters", len(voters))
	return g.joined()
}

// resetTerm resets the persisted term of one of the first voters while its log is empty. Raft writes the first term
// before the first entry. If the process ends in between, or the entry cannot be written, Raft considers the group
// bootstrapped, although it never gets a configuration. The reset is safe because this replica has not voted yet.
func (g *Group) resetTerm() error {
	last, err := g.wal.LastIndex()
	if err != nil || last > 0 || g.cfg.Store.Applied() > 0 {
		return err
	}
	return g.wal.SetUint64(keyCurrentTerm, 0)
}

// joined lets this replica vote from now on, unless its state was found to be damaged in the meantime.
func (g *Group) joined() error {
	m := g.membership()
	m.Joined = true
	if err := g.saveMembership(m); err != nil {
		return err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.guard.member.Store(keepsVote(g.damaged))
	return nil
}

// invitation is the leader's answer to a replica that asks to join.
type invitation struct {
	ClusterID string `json:"clusterID"`
	Index     uint64 `json:"index"` // once the new replica has applied this index, it may vote
}

// askToJoin asks the leader to add this replica, and waits until it has applied what the leader had applied by then.
func (g *Group) askToJoin(ctx context.Context, s step) error {
	m := g.membership()
	m.ClusterID, m.Generation = s.cluster, s.generation // from here on the leader can reach this replica
	if err := g.saveMembership(m); err != nil {
		return err
	}
	body, err := json.Marshal(server{g.id, g.addr})
	if err != nil {
		return err
	}
	try, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	out, err := g.calls.Call(try, peer.HostPort(s.leader), "", peer.CallJoin, body)
	if err != nil {
		return err
	}
	var in invitation
	if err := json.Unmarshal(out, &in); err != nil {
		return err
	}
	if err := g.cfg.Store.WaitApplied(try, in.Index); err != nil {
		return err
	}
	if !slices.ContainsFunc(g.raft.GetConfiguration().Configuration().Servers,
		func(s raft.Server) bool { return string(s.ID) == g.id }) {
		return errors.New("the leader has not added this replica to the group yet")
	}
	g.log.Info("joined the group", "cluster", s.cluster, "index", in.Index)
	return g.joined()
}

// pollPeers requests a hello from all known peers: the listed peers, a leader that has sent its address, and the
// members of the group, which may not all be listed.
func (g *Group) pollPeers(ctx context.Context) (answers []hello, silent map[string]string) {
	peers := g.cfg.others()
	leader, _ := g.calledBy.Load().(string)
	for _, known := range append(g.hello().Members, leader) {
		if known != "" && known != g.cfg.Advertise && !slices.Contains(peers, known) {
			peers = append(peers, known)
		}
	}
	return pollGroup(ctx, g.calls, g.cfg, peers, func(h hello) bool { return h.ClusterID == g.membership().ClusterID })
}

// announceLeader sends the address of this leader to the listed peers if the list does not contain it. A listed peer
// that has lost its disk, or that must rejoin after a recovery on this replica, cannot find the group by itself.
func (g *Group) announceLeader(ctx context.Context) {
	if !slices.Contains(g.cfg.Peers, g.cfg.Advertise) {
		pollAll(ctx, g.calls, g.cfg.Peers, g.cfg.Advertise)
	}
}

// pollGroup requests a hello from peers, and then from the other members that they name. The list of peers does not
// grow with the group, so the listed peers alone do not show whether a majority is alive. Members that a peer names are
// ignored unless counts accepts that peer, which may be listed by mistake.
func pollGroup(ctx context.Context, c *peer.Caller, config Config, peers []string,
	counts func(hello) bool) (answers []hello, silent map[string]string) {
	answers, silent = pollAll(ctx, c, peers, "")
	var more []string
	for _, h := range answers {
		for _, m := range h.Members {
			if counts(h) && m != config.Advertise && !slices.Contains(peers, m) && !slices.Contains(more, m) {
				more = append(more, m)
			}
		}
	}
	if len(more) == 0 {
		return answers, silent
	}
	theirs, quiet := pollAll(ctx, c, more, "")
	maps.Copy(silent, quiet)
	return append(answers, theirs...), silent
}

// pollAll requests a hello from all peers concurrently. It returns the answers, and the reason for each peer that did
// not answer. Unless leader is "", the peers remember it as the address of a leader that their list does not name.
func pollAll(
	ctx context.Context, c *peer.Caller, peers []string, leader string,
) (answers []hello, silent map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var mu sync.Mutex
	var wait sync.WaitGroup
	silent = map[string]string{}
	for _, peer := range peers {
		wait.Go(func() {
			h, err := requestHello(ctx, c, peer, leader)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent[peer] = err.Error()
				return
			}
			answers = append(answers, h)
		})
	}
	wait.Wait()
	return answers, silent
}

// reasons describes why peers did not answer. Without it, an invalid certificate would look like a peer that is down.
func reasons(silent map[string]string) string {
	var b strings.Builder
	for _, peer := range slices.Sorted(maps.Keys(silent)) {
		fmt.Fprintf(&b, "; %s: %s", peer, silent[peer])
	}
	return strings.TrimPrefix(b.String(), "; ")
}

// checkMarker rejects a directory that belongs to another group than the Marker's. If the Marker cannot be reached, it
// accepts every directory, so that the replica can serve the state on its disk.
func (g *Group) checkMarker(ctx context.Context) error {
	if g.cfg.Marker == nil || g.member.ClusterID == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	_, existing, err := g.cfg.Marker.Create(ctx, g.member.ClusterID)
	if err != nil {
		g.log.Warn("cannot check whether this directory belongs to the marker's group", "err", err)
		return nil
	}
	if of, _, _ := strings.Cut(existing, "/"); of != g.member.ClusterID {
		return otherGroup(g.cfg.Dir, g.member.ClusterID, "the marker names group "+of)
	}
	return nil
}

func otherGroup(dir, mine, theirs string) error {
	return fmt.Errorf(
		"%s: %w: it belongs to group %s, but %s: give this replica the right directory, or an empty one to rejoin", dir,
		ErrOtherGroup, mine, theirs)
}

// watchPeers polls the peers until this member has had a leader, and later whenever it has none or its state is
// damaged.
func (g *Group) watchPeers(ctx context.Context) {
	for led := false; ctx.Err() == nil; {
		changed := g.changed.Wait()
		id, _ := g.Leader()
		if err := g.checkPeers(ctx, id != "", led); err != nil {
			g.reportFatal(err)
			return
		}
		led = led || id != ""
		g.settleVote(ctx)
		select {
		case <-changed:
		case <-time.After(Tick(time.Second)):
		case <-ctx.Done():
		}
	}
}

// checkPeers returns an error if this replica must stop.
//
// A member whose directory belongs to another group than its peers would wait for a leader forever, or lead alone, and
// every peer would reject it. One misplaced peer must not stop the others, so this counts only if most of the listed
// peers belong to one other group, and none belongs to this replica's group.
func (g *Group) checkPeers(ctx context.Context, hasLeader, led bool) error {
	if hasLeader {
		g.setTrouble(diagnosis{}, "")
	}
	if requested := recoveryRequested(g.cfg.Dir); requested && !hasLeader {
		return ErrRecover
	} else if requested {
		g.log.Error("the recovery request is ignored: the group has a leader")
		return os.Remove(recoveryPath(g.cfg.Dir))
	}
	if hasLeader && led && g.damage() == nil {
		return nil
	}
	answers, silent := g.pollPeers(ctx)
	if err := g.checkReplaceable(answers); err != nil {
		return err
	}
	m := g.membership()
	if theirs := foreignGroup(m.ClusterID, len(g.cfg.Peers), answers); theirs != "" && !led {
		return otherGroup(g.cfg.Dir, m.ClusterID, "its peers belong to group "+theirs)
	}
	if outdated(m, answers) && keepsVote(g.damage()) {
		g.ReplaceState(errors.New("the group was recovered without this replica"))
	}
	if !hasLeader {
		g.findLeader(ctx, m, answers, reasons(silent))
	}
	return nil
}

// outdated reports whether the group was recovered, and has a leader, in a generation that this replica does not belong
// to.
func outdated(m membership, answers []hello) bool {
	return slices.ContainsFunc(answers, func(h hello) bool {
		return h.ClusterID == m.ClusterID && h.Generation > m.Generation && h.Leader != ""
	})
}

// findLeader asks a leader that other replicas see to add this one again. A replica that gets its old disk back needs
// this: the disk that it used in the meantime has replaced the old one in the group, so the leader does not contact it.
// If no replica sees a leader, findLeader finds out why.
func (g *Group) findLeader(ctx context.Context, m membership, answers []hello, silent string) {
	led := withLeader(answers)
	i := slices.IndexFunc(led, func(h hello) bool { return h.ClusterID == m.ClusterID && h.Generation == m.Generation })
	if i >= 0 && !g.leaving.Load() {
		g.rejoin(ctx, led[i].Leader)
		return
	}
	g.setTrouble(diagnose(g.hello(), answers, g.cfg.Recovery), silent)
}

// rejoin asks a leader to add this replica again if it is not in the group.
func (g *Group) rejoin(ctx context.Context, leader string) {
	body, err := json.Marshal(server{g.id, g.addr})
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
		defer cancel()
		_, err = g.calls.Call(ctx, peer.HostPort(leader), "", peer.CallJoin, body)
	}
	if err != nil {
		g.log.Debug("asking to rejoin the group", "leader", leader, "err", err)
	}
}

// foreignGroup returns the group that most of the peers belong to, "" if there is none or if any peer belongs to mine.
func foreignGroup(mine string, peers int, answers []hello) string {
	count := map[string]int{}
	for _, a := range answers {
		if a.ClusterID == mine {
			return ""
		}
		if !a.fresh() {
			count[a.ClusterID]++
		}
	}
	for theirs, n := range count {
		if 2*n > peers {
			return theirs
		}
	}
	return ""
}

func (g *Group) requestHello(ctx context.Context, hostport string) (hello, error) {
	return requestHello(ctx, g.calls, hostport, "")
}

func requestHello(ctx context.Context, c *peer.Caller, hostport, leader string) (h hello, err error) {
	out, err := c.Call(ctx, hostport, "", peer.CallHello, []byte(leader))
	if err != nil {
		return h, err
	}
	return h, json.Unmarshal(out, &h)
}

func (g *Group) hello() hello {
	m := g.membership()
	h := hello{ID: g.id, Address: g.addr, ClusterID: m.ClusterID, Generation: m.Generation, Initial: m.Initial,
		Applied: g.cfg.Store.Applied(),
		Last:    lastOf(g.raft), Votes: g.guard.member.Load(), Leaving: g.leaving.Load(), Keys: g.cfg.Keys()}
	h.NoVote, h.Lends = g.cfg.NoVote, g.lends()
	if g.damage() != nil {
		h.Damage = cmp.Or(g.remains.Load(), &remains{})
	}
	h.Trouble, _ = g.trouble.Load().(diagnosis)
	for _, s := range g.servers() {
		h.Members = append(h.Members, peer.HostPort(string(s.Address)))
		if s.Suffrage == raft.Voter {
			h.Voters = append(h.Voters, string(s.ID))
		}
	}
	if leader, _ := g.raft.LeaderWithID(); m.Joined {
		h.Leader = string(leader)
	}
	if h.Leader != "" {
		h.Quiet, h.Age = g.Quiet(), time.Duration(g.age.Load())
	}
	return h
}

// lastOf returns the position of the newest entry in a replica's log.
func lastOf(r *raft.Raft) position {
	stats := r.Stats() // Raft exposes the terms only here
	entry, _ := strconv.ParseUint(stats["last_log_term"], 10, 64)
	snapshot, _ := strconv.ParseUint(stats["last_snapshot_term"], 10, 64)
	return position{Term: max(entry, snapshot), Index: r.LastIndex()}
}

// pause waits for a random time around d, or until ctx ends.
func pause(ctx context.Context, d time.Duration) {
	t := time.NewTimer(d/2 + rand.N(d))
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
