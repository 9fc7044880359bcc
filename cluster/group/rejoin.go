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

	"github.com/hashicorp/raft"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group/internal/peer"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// A replica whose state is damaged, or differs from the group's, gets a sound copy without an operator:
//
//  1. MarkDamaged persists the reason. From then on the replica does not lead, but serves what it still can. It keeps
//     its vote if only its store is damaged.
//  2. The process exits (Config.Fatal) once another replica has a store for it, or the group has a majority without it.
//  3. The next start calls SetAside before it opens the store. SetAside fetches that store; see handleLend. Otherwise
//     it moves the log and the store away, and the replica rejoins under a new incarnation, as after the loss of its
//     disk.
//
// Without such a majority nothing is moved, because a damaged copy may be the last one.

// These files hold the reason why a directory is damaged. Earlier releases know only markFile.
const (
	markFile      = "damaged"       // the replica has lost its vote
	storeMarkFile = "damaged-store" // it needs another store
	divergedFile  = "diverged"      // its state passes all checks, but is wrong
)

// ofStoreAlone reports whether some damage leaves the log, the term and the votes of a replica intact.
func ofStoreAlone(reason error) bool {
	return errors.Is(reason, store.ErrCorrupt) && !errors.Is(reason, ErrDamaged)
}

// keepsVote reports whether a replica may vote with some damage, which may be nil.
func keepsVote(damage error) bool { return damage == nil || ofStoreAlone(damage) }

// MarkDamaged records on disk that the state of the replica whose Config.Dir is dir must be replaced by the group's.
// If the reason is store.ErrCorrupt, that concerns only its store.
func MarkDamaged(dir string, reason error) error {
	files := []string{markFile}
	if ofStoreAlone(reason) {
		files = []string{storeMarkFile}
	} else if errors.Is(reason, errDiverged) {
		files = append(files, divergedFile)
	}
	err := os.MkdirAll(dir, 0o700)
	for _, file := range files {
		err = cmp.Or(err, atomicfile.Write(filepath.Join(dir, file), []byte(reason.Error()), 0o600))
	}
	if err != nil {
		return fmt.Errorf("marking the state as damaged: %w", err)
	}
	return nil
}

func isMarked(dir, file string) bool {
	_, err := os.Stat(filepath.Join(dir, file))
	return err == nil
}

// storeDamage is the reason in storeMarkFile.
type storeDamage string

func (d storeDamage) Error() string      { return string(d) }
func (storeDamage) Is(target error) bool { return target == store.ErrCorrupt }

// damage returns the gravest reason that MarkDamaged recorded, nil if there is none.
func damage(dir string) error {
	for _, file := range []string{markFile, storeMarkFile} {
		switch raw, err := os.ReadFile(filepath.Join(dir, file)); {
		case errors.Is(err, fs.ErrNotExist):
		case err != nil:
			return fmt.Errorf("reading why the state is damaged: %w", err)
		case file == storeMarkFile:
			return storeDamage(raw)
		default:
			return errors.New(string(raw))
		}
	}
	return nil
}

// SetAside repairs a marked replica. It replaces a damaged store alone if it can. Otherwise it moves the state away if
// the group has a majority without it, or if an operator has requested a recovery from what remains of it. It reports
// whether it moved the state, so that the replica starts with an empty log. If the state is not marked, or the group
// needs this disk, or the disk has returned from another replica, SetAside changes nothing. Call it before opening the
// store.
func SetAside(ctx context.Context, c Config) (bool, error) {
	reason := damage(c.Dir)
	if reason == nil && !c.isRescuing() {
		return false, nil
	}
	c, err := c.withDefaults()
	if err != nil {
		return false, err
	}
	d, err := openDirectory(c.Dir) // fails if another process uses the state: it would write into the new one
	if err != nil {
		return false, err
	}
	defer func() { _ = d.close() }()
	if m, err := d.membership(); err == nil && backWithOwner(reason, m.Pod, c.Pod) && !isMarked(c.Dir, storeMarkFile) {
		return false, nil
	}
	answers, silent := survey(ctx, c, c.others())
	if rescued, err := c.rescueIfRequested(d, answers); rescued || err != nil || reason == nil {
		return rescued, err
	}
	if (ofStoreAlone(reason) || !dispensable(c.Pod, answers)) && isMarked(c.Dir, storeMarkFile) {
		if c.replaceStore(ctx, d, c.describeDamaged(d), answers) {
			return false, nil
		}
		answers, silent = survey(ctx, c, c.others()) // A lender may have died, so that the group needs this log.
	}
	if !dispensable(c.Pod, answers) {
		c.Logger.Error("this replica's state is damaged, and the group has no majority without it: its state stays "+
			"until the others are back",
			"reason", reason, "silent", reasons(silent))
		return false, nil
	}
	if err := c.moveStateAside(); err != nil {
		return false, err
	}
	c.Logger.Warn("this replica's damaged state was set aside, and is replaced by the group's", "reason", reason)
	return true, nil
}

// moveStateAside moves the store and the log away. The mark moves last, so after a crash the next start continues.
func (c Config) moveStateAside() error {
	for _, dir := range c.stateDirs() {
		if err := moveAside(dir); err != nil {
			return fmt.Errorf("setting the damaged state aside: %w", err)
		}
	}
	return nil
}

// asideSuffix is appended to the name of a directory that is set aside. The copy is removed once the replica has its
// vote back.
const asideSuffix = ".damaged"

func moveAside(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) { // It was moved before a crash.
		return nil
	}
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

// dispensable reports whether the group has a leader and a majority of sound voters without the given pod.
func dispensable(pod string, answers []hello) bool {
	led := withLeader(answers)
	if len(led) == 0 {
		return false
	}
	group := newest(led)[0]
	living := map[string]bool{}
	for _, h := range answers {
		if h.ClusterID == group.ClusterID && h.Generation == group.Generation && h.Votes && !h.isDamaged() &&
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
// at once, unless only its store is damaged. A replica that is alone keeps its state and its vote, because it has no
// peer to fetch another state from.
func (g *Group) ReplaceState(reason error) {
	if g.isOnlyMember() {
		g.log.Error("this replica's state is damaged, and there is no other copy", "reason", reason, "remedy",
			ErrAlone)
		g.mu.Lock()
		defer g.mu.Unlock()
		g.irreparable = fmt.Errorf("%w; restart this replica: it then says whether `fleetgate recover` can keep its "+
			"state. If not, %w", reason, ErrAlone)
		return
	}
	g.marking.Lock()
	defer g.marking.Unlock()
	switch {
	case !ofStoreAlone(reason):
		g.setUnfit(&g.damaged, fmt.Errorf("the state of this replica is replaced once the group has a majority "+
			"without it: %w", reason))
		if g.guard != nil { // nil while this replica is being opened
			g.guard.member.Store(false)
		}
	case g.damage() == nil:
		g.setUnfit(&g.damaged, fmt.Errorf("the store of this replica is replaced by that of another: %w", reason))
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

// checkReplaceable returns errStartAgain if this replica's state is damaged and its next start can replace it.
func (g *Group) checkReplaceable(answers []hello) error {
	leader, _ := g.Leader()
	g.examineRunning(leader != "")
	if reason := g.damage(); reason != nil && (dispensable(g.cfg.Pod, answers) || len(g.hello().lenders(answers)) > 0) {
		return fmt.Errorf("%w: %w", errStartAgain, reason)
	}
	return nil
}
