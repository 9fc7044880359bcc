// Package directory implements a member cluster on top of directories of manifests: it delivers the objects in their
// files as a stream of events, and writes their status to files too.
//
// A half-saved file, an invalid file or a directory that has vanished must not interrupt traffic. An invalid object
// therefore keeps its last valid state, and the objects of a file are deleted only when it is certain that the file was
// deleted.
package directory

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/manifest"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// Config configures a member cluster that consists of directories.
type Config struct {
	Name       string   // of the member cluster
	Dirs       []string // in order of precedence for duplicate objects, the user's own first
	Dir        string   // shorthand for a first element of Dirs
	StatusDir  string   // where status is stored; created if missing
	Identifier Identifier
	Logger     *slog.Logger     // nil = slog.Default()
	Now        func() time.Time // nil = time.Now
	MaxFile    int64            // largest file in bytes; 0 = manifest.MaxFile
	Rescan     time.Duration    // interval of full scans, which make up for lost events; 0 = 10 s
}

// Timing of the directory source. None of these delays a change that is complete when its writer closes the file.
const (
	// quiet is how long a file must be unchanged before it counts as complete if there was no close event, and before a
	// fault in it is reported. Until then, its writer may not be done.
	quiet = 150 * time.Millisecond
	// grace is how long after the last deletion in a directory its missing files count as deleted. Editors delete and
	// recreate files when they save. And `rm -r` of the directory itself first deletes its files, but a missing directory
	// must not delete all routes.
	grace = 30 * time.Millisecond
	// longestGrace bounds the wait if deletions never stop.
	longestGrace = time.Second
	// returning is how long a directory that had vanished must be unchanged before the files that it now lacks count as
	// deleted.
	returning = time.Second
	// absentPoll is the interval at which Run checks whether a vanished directory is back.
	absentPoll = 250 * time.Millisecond
	// identifyRetry is the pause after a failed request for identities.
	identifyRetry = time.Second
	// patience is how long a request for identities runs at least before it is cancelled as stale. Each cancellation
	// doubles it, up to longestPatience.
	patience        = 20 * time.Millisecond
	longestPatience = time.Second
)

// Source is a member cluster that consists of one or more directories of manifests. It implements member.Source.
//
// It reads a file as soon as its writer closes it, and delivers the valid objects immediately. Only what could be a
// half-finished save is delayed: a broken or emptied file, or a deleted one.
type Source struct {
	cfg    Config
	log    *slog.Logger
	status *statusDir
	asked  chan struct{} // holds a token after a call of CatchUp

	mu            sync.Mutex // guards the fields below; only Run writes them, except for requests
	requests      []*proof   // calls of CatchUp that Run has not begun to answer
	files         *tree
	delivered     map[member.Ref]delivered
	problems      []member.Problem // cached result of Problems
	problemsValid bool             // problems is up to date
}

// New validates the configuration. The directories need not exist yet.
func New(cfg Config) (*Source, error) {
	if cfg.Dir != "" {
		cfg.Dirs = append([]string{cfg.Dir}, cfg.Dirs...)
	}
	switch {
	case cfg.Name == "":
		return nil, errors.New("a directory cluster needs a name: set Config.Name")
	case len(cfg.Dirs) == 0:
		return nil, fmt.Errorf("member cluster %s: no directory of manifests is given: set Config.Dirs",
			cfg.Name)
	case cfg.StatusDir == "":
		return nil, fmt.Errorf("member cluster %s: no status directory is given: set Config.StatusDir",
			cfg.Name)
	case cfg.Identifier == nil:
		return nil, fmt.Errorf("member cluster %s: no identifier is given: set Config.Identifier", cfg.Name)
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.MaxFile == 0 {
		cfg.MaxFile = manifest.MaxFile
	}
	if cfg.Rescan == 0 {
		cfg.Rescan = 10 * time.Second
	}
	return &Source{
		cfg: cfg, log: cfg.Logger.With("cluster", cfg.Name), status: &statusDir{dir: cfg.StatusDir},
		files:     newTree(cfg.Dirs, cfg.StatusDir, cfg.MaxFile),
		delivered: map[member.Ref]delivered{}, asked: make(chan struct{}, 1),
	}, nil
}

// Name implements member.Source.
func (d *Source) Name() string { return d.cfg.Name }

// Problems implements member.Source. Replicas call it several times a second, so the result is cached until a file
// changes.
func (d *Source) Problems() []member.Problem {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.problemsValid {
		d.problems, d.problemsValid = d.files.problems(), true
	}
	return slices.Clone(d.problems)
}

// Where returns the position of an object as file:line, or "" if no file declares it.
func (d *Source) Where(kind, namespace, name string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	key := member.Ref{Kind: kind, Namespace: namespace, Name: name}
	at := d.files.inventory.holder[key]
	held := d.files.inventory.claimOf(key, at)
	if held == nil {
		return ""
	}
	return fmt.Sprintf("%s:%d", at.path, held.Line)
}

// Run implements member.Source. It must not be called concurrently.
func (d *Source) Run(ctx context.Context, sink func(events []member.Event, synced bool)) error {
	return d.run(ctx, sink, newWatcher)
}

func (d *Source) run(ctx context.Context, sink func([]member.Event, bool),
	watch func(*eventQueue) (watcher, error)) error {
	fresh := newEventQueue()
	w, err := watch(fresh)
	if err != nil {
		return fmt.Errorf("member cluster %s: %w", d.cfg.Name, err)
	}
	defer func() { _ = w.close() }()
	d.mu.Lock()
	d.problemsValid = false
	d.files, d.delivered = newTree(d.cfg.Dirs, d.cfg.StatusDir, d.cfg.MaxFile), map[member.Ref]delivered{}
	d.mu.Unlock()
	r := &runner{Source: d, watcher: w, queue: fresh, sink: sink, unsent: map[member.Ref]bool{},
		unknown: map[member.Ref]bool{}, patience: patience}
	defer r.abandonProofs()
	return r.loop(ctx)
}

// runner is the state of one call of Run.
type runner struct {
	*Source
	watcher watcher
	queue   *eventQueue
	sink    func([]member.Event, bool)
	unsent  map[member.Ref]bool // objects that may differ from what was delivered
	unknown map[member.Ref]bool // objects that were reported to the sink as unknown
	synced  bool
	retry   time.Time // when to request identities again; zero = immediately
	rescan  <-chan time.Time
	// patience is how long a request for identities runs at least before it is cancelled as stale.
	patience   time.Duration
	proofs     []*proof
	blindSince time.Time // see obstacle
}

func (r *runner) loop(ctx context.Context) error {
	r.update(map[string]eventKind{"": lost})
	rescan := time.NewTicker(r.cfg.Rescan)
	defer rescan.Stop()
	r.rescan = rescan.C
	for ctx.Err() == nil {
		if r.files.behind {
			r.update(nil)
			continue
		}
		r.beginProofs()
		again := r.flush(ctx)
		if requested := r.finishProofs(); !again && !requested {
			r.processNext(ctx.Done(), nil, r.nextDue())
		}
	}
	return nil
}

// processNext waits for an event or until due, and then updates the tree. It reports whether stop or giveUp ended the
// wait instead.
func (r *runner) processNext(stop <-chan struct{}, giveUp <-chan time.Time, due time.Time) (gaveUp bool) {
	var timer <-chan time.Time
	if !due.IsZero() {
		timer = time.After(max(0, due.Sub(r.cfg.Now())))
	}
	select {
	case <-stop:
		return true
	case <-giveUp:
		return true
	case <-r.queue.ready:
		r.update(r.queue.take())
	case <-r.asked:
	case <-timer:
		r.update(nil)
	case <-r.rescan:
		r.update(map[string]eventKind{"": lost})
	}
	return false
}

func (r *runner) nextDue() time.Time {
	at := r.files.nextDue()
	if len(r.unsent) > 0 && (at.IsZero() || r.retry.Before(at)) {
		return r.retry
	}
	return at
}

// update processes events, and reads the files that are due.
func (r *runner) update(what map[string]eventKind) {
	now := r.cfg.Now()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.problemsValid = false
	dirs, changed := r.files.update(now, what)
	for len(dirs) > 0 { // scan again: files may have appeared before their directory was watched
		again := map[string]eventKind{}
		for _, dir := range dirs {
			if err := r.watcher.add(dir); err != nil {
				r.log.Warn("cannot watch a directory; changes in it take effect at the next rescan", "dir", dir,
					"error", err)
			}
			again[dir] = newDir
		}
		var more []member.Ref
		dirs, more = r.files.update(now, again)
		changed = append(changed, more...)
	}
	for _, key := range changed {
		r.unsent[key] = true
	}
}

// Has reports whether the sink has an object.
func (d *Source) Has(key member.Ref) bool {
	_, there := d.identity(key)
	return there
}

// identity returns the identity with which an object was delivered.
func (d *Source) identity(key member.Ref) (store.Identity, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	o, ok := d.delivered[key]
	return o.identity, ok
}

// WriteStatus implements member.Source.
func (d *Source) WriteStatus(_ context.Context, s member.Status) (string, error) {
	key := member.Ref{Kind: s.Kind, Namespace: s.Namespace, Name: s.Name}
	id, there := d.identity(key)
	if !there || s.UID != "" && s.UID != id.UID {
		return "", fmt.Errorf("writing the status of %s: %w", key, member.ErrNotFound)
	}
	return d.status.write(key, id, s.Status, s.ResourceVersion)
}

// ReadStatus implements member.Source. An object that never had a status has resourceVersion "0".
func (d *Source) ReadStatus(_ context.Context, kind, namespace, name string) ([]byte, string, error) {
	key := member.Ref{Kind: kind, Namespace: namespace, Name: name}
	id, there := d.identity(key)
	if !there {
		return nil, "", fmt.Errorf("reading the status of %s: %w", key, member.ErrNotFound)
	}
	f, err := d.status.read(key, id.UID)
	return f.Status, f.Metadata.ResourceVersion, err
}
