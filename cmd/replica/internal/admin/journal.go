package admin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
)

// Action describes what an operator has done, for the history. It must contain no credentials. The zero value means
// that there is nothing to record, as after a dry run.
type Action struct {
	Cluster    string // empty unless the action affects a single member cluster
	Kind, Name string // the target of the action, such as a Replica
	Note       string // what was done, in the past tense
	// Routine means that Fleetgate's own programs also make this request automatically. To leave those requests out of
	// the history, a routine action is recorded only if the request names a user.
	Routine bool
}

// actionCommand returns the store command that records an action, or nil if there is nothing to record.
func (c *endpointCall) actionCommand(by user, a Action) *store.ActionCommand {
	if a.Note == "" || a.Routine && by.String() == "" {
		return nil
	}
	return newActionCommand(strings.TrimPrefix(c.endpoint.Path(), "/v1/"), by.String(), a)
}

func newActionCommand(operation, by string, a Action) *store.ActionCommand {
	const maxLen = 500 // Names and notes contain client input, so their length is limited.
	return &store.ActionCommand{Time: time.Now().Unix(), By: truncate(by, maxLen),
		Cluster: truncate(a.Cluster, maxLen), Note: truncate(a.Note, maxLen),
		Action: store.Action{ID: rand.Text(), Operation: operation, Kind: a.Kind, Name: truncate(a.Name, maxLen)}}
}

// WriteJournalFile writes a Journal file with one action, for a replica that is not running yet.
func WriteJournalFile(file, operation, by string, a Action) error {
	return savePending(file, []*store.ActionCommand{newActionCommand(operation, by, a)})
}

func savePending(file string, pending []*store.ActionCommand) error {
	b, err := json.Marshal(pending)
	if err != nil {
		return err
	}
	return atomicfile.Write(file, b, 0o600)
}

// Journal writes operators' actions to the process log and, from format level 5, to the history. Some actions work
// without a leader, so each action is kept in a file until the group has committed it.
type Journal struct {
	file       string // if empty, actions go only to the process log
	db         journalStore
	membership Membership
	log        *slog.Logger

	changed          group.Signal // fires when pending changes
	mu               sync.Mutex
	pending          []*store.ActionCommand // oldest first
	proposalsStopped bool                   // if set, pending actions wait for the next start
}

// journalStore is the part of *store.Store that a Journal uses.
type journalStore interface {
	Level() int
	WaitApplied(ctx context.Context, index uint64) error
}

// maxPendingActions limits the number of actions that wait for a leader. Further actions go only to the process log.
const maxPendingActions = 1000

// recordTimeout is how long a response waits for its action to appear in this replica's history.
const recordTimeout = 2 * time.Second

// OpenJournal returns a Journal with the pending actions that were saved in file. If file is "", the Journal writes
// only to the process log.
func OpenJournal(file string, db journalStore, member Membership, log *slog.Logger) *Journal {
	j := &Journal{file: file, db: db, membership: member, log: log}
	b, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(b, &j.pending)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read the actions that wait for the history: they are only in the log", "err", err)
		j.pending = nil
	}
	return j
}

// record logs an action and queues it for the history. It then waits up to recordTimeout for the action to be
// committed.
func (j *Journal) record(ctx context.Context, a *store.ActionCommand) {
	if a == nil {
		return
	}
	j.add(a)
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	for ctx.Err() == nil {
		changed := j.changed.Wait()
		if !j.isPending(a) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// recordAfterRestart saves an action in the journal file, so that this replica proposes the action to the Raft group
// after its restart. Until then, the replica proposes no more actions.
func (j *Journal) recordAfterRestart(a *store.ActionCommand) {
	j.mu.Lock()
	j.proposalsStopped = true
	j.mu.Unlock()
	j.add(a)
}

func (j *Journal) add(a *store.ActionCommand) {
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "an operator has acted", 0)
	line.Add("user", a.By, "operation", a.Action.Operation, "kind", a.Action.Kind, "name", a.Action.Name,
		"note", a.Note)
	// Call the slog handler directly to bypass the log level, so that an operator cannot hide an action by raising that
	// level.
	_ = j.log.Handler().Handle(context.Background(), line)
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case j.file == "":
	case len(j.pending) >= maxPendingActions:
		j.log.Warn("too many actions wait for a leader: the history will lack this one", "id", a.Action.ID)
	default:
		j.setPending(append(j.pending, a))
	}
}

func (j *Journal) isPending(a *store.ActionCommand) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Contains(j.pending, a)
}

// setPending sets and saves the pending actions. The caller holds mu.
func (j *Journal) setPending(pending []*store.ActionCommand) {
	j.pending = pending
	if err := savePending(j.file, pending); err != nil {
		j.log.Warn("cannot save the actions that wait for the history", "err", err)
	}
	j.changed.Fire()
}

// oldestPending returns the action to propose next, or nil if there is none.
func (j *Journal) oldestPending() *store.ActionCommand {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.proposalsStopped || len(j.pending) == 0 {
		return nil
	}
	return j.pending[0]
}

// Run proposes the pending actions in order, until ctx is done.
func (j *Journal) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := j.changed.Wait()
		var retry <-chan time.Time
		if a := j.oldestPending(); a != nil {
			if err := j.propose(ctx, a); err != nil {
				j.log.Debug("an action is not in the history yet, retrying", "err", err)
				retry = time.After(time.Second)
			}
		}
		select {
		case <-changed:
		case <-retry:
		case <-ctx.Done():
		}
	}
	return nil
}

// propose commits the oldest pending action, which the caller passes in, and removes it from the pending list. At
// format levels below format.OperatorActions, it removes the action without committing it.
func (j *Journal) propose(ctx context.Context, a *store.ActionCommand) error {
	g, err := j.membership()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	// Catch up with the leader before reading the format level. The action itself may have raised the level, and this
	// replica may not have applied that change yet.
	index, err := g.AskCommitIndex(ctx)
	if err == nil {
		err = j.db.WaitApplied(ctx, index)
	}
	if err == nil && j.db.Level() >= format.OperatorActions {
		var res store.Result
		if res, err = g.Propose(ctx, store.Command{Action: a}); err == nil {
			err = j.db.WaitApplied(ctx, res.Index)
		}
	}
	if err != nil {
		return err
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.setPending(j.pending[1:])
	return nil
}
