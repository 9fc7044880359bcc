package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
)

// A replica whose state is damaged, or differs from the group's, gets a sound copy without an operator:
//
//  1. MarkDamaged persists the reason. From then on the replica has no vote, but serves what it still can.
//  2. Once the group has a majority without this replica, the process exits (Config.Fatal).
//  3. The next start calls SetAside before it opens the store. SetAside moves the log and the store away, and the
//     replica rejoins the group under a new incarnation, as after the loss of its disk.
//
// Without such a majority nothing is moved, because a damaged copy may be the last one.

// markFile holds the reason why a directory is damaged.
const markFile = "damaged"

// MarkDamaged records on disk that the state of the replica whose Config.Dir is dir must be replaced by the group's.
func MarkDamaged(dir string, reason error) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("marking the state as damaged: %w", err)
	}
	if err := atomicfile.Write(filepath.Join(dir, markFile), []byte(reason.Error()), 0o600); err != nil {
		return fmt.Errorf("marking the state as damaged: %w", err)
	}
	return nil
}

// damage returns the reason that MarkDamaged recorded, nil if there is none.
func damage(dir string) error {
	raw, err := os.ReadFile(filepath.Join(dir, markFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("reading why the state is damaged: %w", err)
	}
	return errors.New(string(raw))
}

// SetAside moves the state of a marked replica away if the group has a majority without it. It reports whether it did,
// so that the replica starts with an empty disk. If the state is not marked, or the group needs this disk, or the disk
// has returned from another replica, SetAside changes nothing. Call it before opening the store.
func SetAside(ctx context.Context, c Config) (bool, error) {
	reason := damage(c.Dir)
	if reason == nil {
		return false, nil
	}
	c, err := c.withDefaults()
	if err != nil {
		return false, err
	}
	running, err := openDirectory(c.Dir) // fails if another process uses the state: it would write into the new one
	if err != nil {
		return false, err
	}
	defer func() { _ = running.close() }()
	if m, err := running.membership(); err == nil && backWithOwner(reason, m.Pod, c.Pod) {
		return false, nil
	}
	answers, silent := survey(ctx, c, c.others())
	if !dispensable(c.Pod, answers) {
		c.Logger.Error("this replica's state is damaged, and the group has no majority without it: its state stays "+
			"until the others are back",
			"reason", reason, "silent", reasons(silent))
		return false, nil
	}
	for _, dir := range c.stateDirs() { // the mark moves last: after a crash the next start continues
		if err := moveAside(dir); err != nil {
			return false, fmt.Errorf("setting the damaged state aside: %w", err)
		}
	}
	c.Logger.Warn("this replica's damaged state was set aside, and is replaced by the group's", "reason", reason)
	return true, nil
}

// ErrAlone means that a damaged replica has no others, and says what to do.
var ErrAlone = errors.New("there is no other replica to fetch the state from: stop this one, move its data " +
	"directory away, run `fleetgate restore` if there is a backup, and start it. Without a backup it compiles its " +
	"clusters again, and loses the history, the rollbacks and the registrations of clusters")

// AwaitReplacement marks a state that cannot even be opened, and waits until the group can do without it, so that
// SetAside moves it away. If there are no other voters to fetch a state from, it returns reason and ErrAlone.
func AwaitReplacement(ctx context.Context, c Config, reason error) error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	if len(c.others()) == 0 {
		return fmt.Errorf("%w; %w", reason, ErrAlone)
	}
	if err := MarkDamaged(c.Dir, reason); err != nil {
		return errors.Join(reason, err)
	}
	for logged := ""; ; pause(ctx, time.Second) {
		answers, silent := survey(ctx, c, c.others())
		if dispensable(c.Pod, answers) {
			return nil
		}
		if len(silent) == 0 && votesAlone(c.Pod, answers) {
			return fmt.Errorf("%w; %w", reason, ErrAlone)
		}
		if ctx.Err() != nil {
			return errors.Join(reason, ctx.Err())
		}
		if why := reasons(silent); logged == "" || why != logged {
			logged = cmp.Or(why, "no leader")
			c.Logger.Error("this replica's state is damaged: it is replaced once the other replicas have a leader",
				"reason", reason, "silent", why)
		}
	}
}

// asideSuffix is appended to the name of a directory that is set aside. The copy is removed once the replica has its
// vote back.
const asideSuffix = ".damaged"

func moveAside(dir string) error {
	if err := os.RemoveAll(dir + asideSuffix); err != nil {
		return err
	}
	if err := atomicfile.Rename(dir, dir+asideSuffix); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// removeAside removes the copies that were set aside.
func (c Config) removeAside() error {
	var errs []error
	for _, dir := range c.stateDirs() {
		errs = append(errs, os.RemoveAll(dir+asideSuffix))
	}
	return errors.Join(errs...)
}

// stateDirs returns the directories that hold this replica's state. The one with the mark comes last.
func (c Config) stateDirs() []string {
	if c.StoreDir == "" {
		return []string{c.Dir}
	}
	return []string{c.StoreDir, c.Dir}
}

// client returns a caller for a process that is no member of a group. It names that group, or "" for none.
func (c Config) client(group string) *peer.Caller {
	return c.clientOf(func() string { return group })
}

// clientOf is client for a group that is not known yet.
func (c Config) clientOf(group func() string) *peer.Caller {
	return peer.NewClient(peer.Self{ID: c.Pod + "-00000000", Cluster: group, Certs: c.Certs, Network: c.Network,
		Log: c.Logger})
}

// survey requests a hello from peers, and from the members that they name, without being part of the group.
func survey(ctx context.Context, c Config, peers []string) (answers []hello, silent map[string]string) {
	client := c.client("")
	defer client.Disconnect()
	return pollGroup(ctx, client, c, peers, func(hello) bool { return true })
}

// dispensable reports whether the group has a leader and a majority of answering voters without the given pod.
func dispensable(pod string, answers []hello) bool {
	led := slices.DeleteFunc(slices.Clone(answers), func(h hello) bool { return h.Leader == "" })
	if len(led) == 0 {
		return false
	}
	group := newest(led)[0]
	living := map[string]bool{}
	for _, h := range answers {
		if h.ClusterID == group.ClusterID && h.Generation == group.Generation && h.Votes &&
			slices.Contains(group.Voters, h.ID) && peer.PodOf(h.ID) != pod {
			living[h.ID] = true
		}
	}
	return len(living) >= majority(len(group.Voters))
}

// votesAlone reports whether all answers are of replicas that want no vote, and know no voter but the given pod.
func votesAlone(pod string, answers []hello) bool {
	return len(answers) > 0 && !slices.ContainsFunc(answers, func(h hello) bool {
		return !h.NoVote || len(h.Voters) != 1 || peer.PodOf(h.Voters[0]) != pod
	})
}

// isOnlyMember reports whether this replica is the only member of its group, apart from some without a vote. Those can
// elect no leader that would send it a state.
func (g *Group) isOnlyMember() bool {
	c, ok := g.machine.configAt(g.cfg.Store.Applied())
	voters := slices.DeleteFunc(slices.Clone(c.Servers), func(s raft.Server) bool { return s.Suffrage != raft.Voter })
	return ok && len(voters) == 1 && string(voters[0].ID) == g.id
}

// checkAlone rejects a state in which this replica is the only voter, while the others have a leader without it. The
// volume is then a copy from before they joined, and the replica would lead a second group of the same name.
func (g *Group) checkAlone(ctx context.Context) error {
	others := g.cfg.others()
	if len(others) == 0 {
		return nil
	}
	answers, _ := survey(ctx, g.cfg, others)
	ours := slices.DeleteFunc(answers, func(h hello) bool {
		return h.ClusterID != g.member.ClusterID || h.Generation < g.member.Generation
	})
	if dispensable(g.cfg.Pod, ours) {
		return fmt.Errorf("%w: %w: the other replicas have a leader, and no other voter in their configuration",
			ErrDamaged, errRolledBack)
	}
	return nil
}

// ReplaceState marks this replica's state for replacement by the group's; see MarkDamaged. The replica loses its vote
// at once. A replica that is alone keeps its state and its vote, because it has no peer to fetch another state from.
func (g *Group) ReplaceState(reason error) {
	if g.isOnlyMember() {
		g.log.Error("this replica's state is damaged, and there is no other copy", "reason", reason, "remedy",
			ErrAlone)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.irreparable = fmt.Errorf("%w; %w", reason, ErrAlone)
		return
	}
	g.setUnfit(&g.damaged, fmt.Errorf("the state of this replica is replaced once the group has a majority without "+
		"it: %w", reason))
	if g.guard != nil { // nil while this replica is being opened
		g.guard.member.Store(false)
	}
	if err := MarkDamaged(g.cfg.Dir, reason); err != nil {
		g.log.Error("cannot mark the state as damaged", "err", err)
	}
}

// Irreparable returns the damage of a replica that has no others, with the remedy, or nil if there is none. Such a
// replica stays fit, because nothing could take its place.
func (g *Group) Irreparable() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.irreparable
}

// HoldsKeysOfGroup reports whether the group has a leader, and a member of it uses no key that this replica lacks; see
// Config.Keys. Values that this replica cannot open then come from an old volume rather than from a wrong key.
func HoldsKeysOfGroup(ctx context.Context, c Config) bool {
	c, err := c.withDefaults()
	if err != nil {
		return false
	}
	own := c.Keys()
	answers, _ := survey(ctx, c, c.others())
	return slices.ContainsFunc(answers, func(h hello) bool {
		return h.Leader != "" && h.Applied > 0 && len(h.Keys) > 0 &&
			!slices.ContainsFunc(h.Keys, func(key string) bool { return !slices.Contains(own, key) })
	})
}

// damage returns the reason why this replica's state must be replaced, nil if there is none.
func (g *Group) damage() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.damaged
}

// errStartAgain stops a replica whose state is replaced at its next start.
var errStartAgain = errors.New("this replica restarts to fetch its state from the group")

// checkReplaceable returns errStartAgain if this replica's state is damaged and the group can do without it.
func (g *Group) checkReplaceable(answers []hello) error {
	if reason := g.damage(); reason != nil && dispensable(g.cfg.Pod, answers) {
		return fmt.Errorf("%w: %w", errStartAgain, reason)
	}
	return nil
}
