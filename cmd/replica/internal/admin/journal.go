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
	Cluster    string // "" = it concerns no single member cluster
	Kind, Name string // what it concerns, such as a Replica
	Note       string // what was done, in the past tense
	// Routine means that Fleetgate's own programs make this request too. It is recorded only if it names a user.
	Routine bool
}

// entry returns the command that records an action, nil = none.
func (c *call) entry(by user, a Action) *store.ActionCommand {
	if a.Note == "" || a.Routine && by.String() == "" {
		return nil
	}
	return commandOf(strings.TrimPrefix(c.endpoint.Path(), "/v1/"), by.String(), a)
}

func commandOf(operation, by string, a Action) *store.ActionCommand {
	const longest = 500 // names and notes contain parts of the request
	return &store.ActionCommand{Time: time.Now().Unix(), By: shortened(by, longest),
		Cluster: shortened(a.Cluster, longest), Note: shortened(a.Note, longest),
		Action: store.Action{ID: rand.Text(), Operation: operation, Kind: a.Kind, Name: shortened(a.Name, longest)}}
}

// Leave writes the file of a Journal with one action, for a replica that does not run yet.
func Leave(file, operation, by string, a Action) error {
	return save(file, []*store.ActionCommand{commandOf(operation, by, a)})
}

func save(file string, pending []*store.ActionCommand) error {
	b, err := json.Marshal(pending)
	if err != nil {
		return err
	}
	return atomicfile.Write(file, b, 0o600)
}

// Journal writes the actions of operators to the log, and from format level 5 to the history. Some actions work without
// a leader, so each waits in a file until the group has it.
type Journal struct {
	file   string // "" = actions only go to the log
	db     levelled
	member Membership
	log    *slog.Logger

	changed group.Signal // fires when pending does
	mu      sync.Mutex
	pending []*store.ActionCommand // oldest first
	closed  bool                   // what is pending waits for the next start
}

// levelled is what a Journal needs of a *store.Store.
type levelled interface {
	Level() int
	WaitApplied(ctx context.Context, index uint64) error
}

// maxPending limits the actions that wait for a leader. Further ones are only in the log.
const maxPending = 1000

// recordPatience is how long a response waits for its action to be in this replica's history.
const recordPatience = 2 * time.Second

// OpenJournal returns a Journal with the actions that are left in a file. If file is "", it writes only to the log.
func OpenJournal(file string, db levelled, member Membership, log *slog.Logger) *Journal {
	j := &Journal{file: file, db: db, member: member, log: log}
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

// record adds an action, and waits briefly until it is in the history.
func (j *Journal) record(ctx context.Context, a *store.ActionCommand) {
	if a == nil {
		return
	}
	j.add(a)
	ctx, cancel := context.WithTimeout(ctx, recordPatience)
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

// recordAfterRestart adds an action for the next process, and ends the work of this one.
func (j *Journal) recordAfterRestart(a *store.ActionCommand) {
	j.mu.Lock()
	j.closed = true
	j.mu.Unlock()
	j.add(a)
}

func (j *Journal) add(a *store.ActionCommand) {
	line := slog.NewRecord(time.Now(), slog.LevelInfo, "an operator has acted", 0)
	line.Add("user", a.By, "operation", a.Action.Operation, "kind", a.Action.Kind, "name", a.Action.Name,
		"note", a.Note)
	_ = j.log.Handler().Handle(context.Background(), line) // whatever the log level, which operators can change
	j.mu.Lock()
	defer j.mu.Unlock()
	switch {
	case j.file == "":
	case len(j.pending) >= maxPending:
		j.log.Warn("too many actions wait for a leader: the history will lack this one", "id", a.Action.ID)
	default:
		j.replace(append(j.pending, a))
	}
}

func (j *Journal) isPending(a *store.ActionCommand) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Contains(j.pending, a)
}

// replace sets and saves the pending actions. The caller holds mu.
func (j *Journal) replace(pending []*store.ActionCommand) {
	j.pending = pending
	if err := save(j.file, pending); err != nil {
		j.log.Warn("cannot save the actions that wait for the history", "err", err)
	}
	j.changed.Fire()
}

// oldest returns the action to propose next, nil = none.
func (j *Journal) oldest() *store.ActionCommand {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed || len(j.pending) == 0 {
		return nil
	}
	return j.pending[0]
}

// Run proposes the pending actions in order, until ctx is done.
func (j *Journal) Run(ctx context.Context) error {
	for ctx.Err() == nil {
		changed := j.changed.Wait()
		var retry <-chan time.Time
		if a := j.oldest(); a != nil {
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

// propose commits the oldest action, or drops it if the format level does not allow it.
func (j *Journal) propose(ctx context.Context, a *store.ActionCommand) error {
	g, err := j.member()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	index, err := g.AskCommitIndex(ctx) // the action may have raised the level, which a follower learns later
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
	j.replace(j.pending[1:])
	return nil
}
