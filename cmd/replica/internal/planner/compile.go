package planner

import (
	"context"
	"net/http"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The limits on reading Secrets and ConfigMaps from an API server.
const (
	maxAPIReads         = 10_000
	maxParallelAPIReads = 4
)

// compile returns the records that the change writes, with a nil value for each record that the change deletes. This
// replica cannot reproduce all live records, because a namespace's Secrets are cached only by the replica that compiles
// that namespace. compile therefore considers only the records that the change recompiles, and fetches the Secrets that
// those records need.
func (c *change) compile(ctx context.Context) (map[record.Key]*record.Content, error) {
	if len(c.events) == 0 {
		return nil, nil
	}
	for r := c.newScope(); ; {
		t, err := c.runTrial(ctx, r)
		if err != nil {
			return nil, err
		}
		if r.widen(t) {
			continue
		}
		if err := c.fetchMissingObjects(ctx, t); err != nil {
			return nil, err
		}
		if !r.widen(t) { // Check the scope again: loading a Secret recompiles every record that reads the Secret.
			return c.changedRecords(t.Compiler, t.compiledRecords), ctx.Err()
		}
	}
}

// trialCompile is a compiler that has received the live objects within a compileScope, and then the change.
type trialCompile struct {
	*translate.Compiler
	compiledRecords map[record.Key]bool // for each compiled record: whether the change caused its compilation
	supplied        map[event.Ref]bool  // the live Secrets and ConfigMaps that the compiler was given
}

func (c *change) runTrial(ctx context.Context, r *compileScope) (trialCompile, error) {
	events, referenced := r.events(), r.referencedRecords()
	if err := c.checkMemory(max(len(events), len(referenced))); err != nil {
		return trialCompile{}, err
	}
	objects, changed := &objectOverlay{live: c.Objects}, false
	t := trialCompile{translate.New(c.compilerConfig(ctx, objects)), map[record.Key]bool{}, map[event.Ref]bool{}}
	for _, e := range events {
		if translate.ByName(e.Kind) && !e.Unknown {
			t.supplied[e.Ref()] = true
		}
	}
	t.Observe(func(k record.Key) { t.compiledRecords[k] = changed })
	t.Apply(events)
	t.UpdateReferenced(referenced)
	if ctx.Err() != nil {
		return trialCompile{}, ctx.Err()
	}
	changed = true
	for _, e := range c.events {
		objects.set(e)
		// The compiler ignores the deletion of a Secret that it never loaded, so mark the records that refer to a
		// deleted object as changed here. It also ignores a Secret that equals the live one, which would let a plan
		// confirm a guess of the Secret.
		if e.Object == nil || e.Kind == "Secret" {
			for _, k := range t.Readers(e.Ref()) {
				t.compiledRecords[k] = true
			}
		}
	}
	t.Apply(c.events)
	return t, ctx.Err()
}

func (c *change) compilerConfig(ctx context.Context, objects *objectOverlay) translate.Config {
	cfg := c.Compiler
	cfg.AssumePods, cfg.HidesSecrets = true, true
	cfg.Owns = func(string) bool { return true }
	if !c.compileAll {
		cfg.Lookup, cfg.Slices = objects.get, objects.slices
	}
	cfg.MayGoOn = func() bool { runtime.Gosched(); return ctx.Err() == nil }
	// Keep private keys and credentials out of a plan's records.
	cfg.Seal = func(plain, additional []byte) ([]byte, error) {
		if chain := problems.ChainOf(plain); chain != nil {
			c.certificates.Store(string(additional), chain)
		}
		return []byte("planned"), nil
	}
	cfg.Version = func([]byte) string { return "planned" }
	return cfg
}

// objectOverlay serves a compiler's lookups from the live objects, except for objects that the change has replaced.
type objectOverlay struct {
	live     *translate.Objects
	changed  translate.Objects
	replaced map[event.Ref]bool
}

func (o *objectOverlay) set(e event.Event) {
	if !translate.AlwaysBorrowed(e.Kind) {
		return
	}
	if o.replaced == nil {
		o.replaced = map[event.Ref]bool{}
	}
	o.changed.Set(e)
	o.replaced[e.Ref()] = true
}

func (o *objectOverlay) get(ref event.Ref) *event.Compact {
	if o.replaced[ref] {
		return o.changed.Get(ref)
	}
	return o.live.Get(ref)
}

func (o *objectOverlay) slices(namespace, service string) []event.Event {
	kept := slices.DeleteFunc(o.live.Slices(namespace, service), func(e event.Event) bool { return o.replaced[e.Ref()] })
	return append(kept, o.changed.Slices(namespace, service)...)
}

// fetchMissingObjects fetches the Secrets and ConfigMaps that the recompiled records need but the replica has not
// cached, and gives them to the trial compiler.
func (c *change) fetchMissingObjects(ctx context.Context, t trialCompile) error {
	var unread []event.Ref
	for total := 0; c.FetchObject != nil && ctx.Err() == nil; {
		added, _ := t.Requests()
		var needed []event.Ref
		unread = slices.DeleteFunc(append(unread, added...), func(ref event.Ref) bool {
			if t.supplied[ref] || c.changed[ref.String()] {
				return true
			}
			needs := slices.ContainsFunc(t.Readers(ref), func(k record.Key) bool { return t.compiledRecords[k] })
			if needs {
				needed = append(needed, ref)
			}
			return needs
		})
		if len(needed) == 0 {
			break
		}
		total += len(needed)
		if total > maxAPIReads {
			return Errorf(http.StatusUnprocessableEntity, "the change needs more than %d Secrets and ConfigMaps of "+
				"the cluster: pass fewer files with -f", maxAPIReads)
		}
		events, err := c.fetchObjects(ctx, needed)
		if err != nil {
			return Errorf(http.StatusServiceUnavailable, "cluster %s: %w", c.result.Cluster, err)
		}
		t.Apply(events)
	}
	return nil
}

// fetchObjects fetches objects, and returns them as events. It reads each object from the API server only once per
// plan.
func (c *change) fetchObjects(ctx context.Context, refs []event.Ref) ([]event.Event, error) {
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(maxParallelAPIReads)
	events := make([]event.Event, len(refs))
	for i, ref := range refs {
		events[i] = event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
		var known bool
		events[i].Object, known = c.fetched[ref]
		if known {
			continue
		}
		reads.Go(func() error {
			return contain.Call(nil, "reading "+ref.String(), func() (err error) {
				events[i].Object, err = c.FetchObject(ctx, ref)
				return err
			})
		})
	}
	err := reads.Wait()
	for _, e := range events {
		c.fetched[e.Ref()] = e.Object
	}
	return events, err
}

// changedRecords returns the recompiled records that differ from the live records, with a nil value for a deleted
// record. It never reports a backend or a certificate as deleted, because a route that was not compiled may still refer
// to that record.
func (c *change) changedRecords(compiler *translate.Compiler,
	visited map[record.Key]bool) map[record.Key]*record.Content {
	out := map[record.Key]*record.Content{}
	onDemand := []record.Kind{record.KindBackend, record.KindEndpoints, record.KindSecret, record.KindTrust}
	for k, changed := range visited {
		put, exists := compiler.Record(k)
		switch live := c.State.Hash(k); {
		case !changed:
		case exists && record.Hash(put.Payload) != live:
			out[k] = new(put.Content())
		case !exists && live != "" && !slices.Contains(onDemand, k.Kind):
			out[k] = nil
		}
	}
	return out
}
