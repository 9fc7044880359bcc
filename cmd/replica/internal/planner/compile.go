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
	maxReads      = 10_000
	parallelReads = 4
)

// compile returns the records that the change writes, and nil for those that it deletes. Only the owner of a namespace
// has its Secrets, so a replica cannot reproduce all live records. It takes those that the change makes the compiler
// visit, and reads the Secrets that these need.
func (c *change) compile(ctx context.Context) (map[record.Key]*record.Content, error) {
	if len(c.events) == 0 {
		return nil, nil
	}
	for r := c.newReach(); ; {
		t, err := c.try(ctx, r)
		if err != nil {
			return nil, err
		}
		if r.widen(t) {
			continue
		}
		if err := c.readMissing(ctx, t); err != nil {
			return nil, err
		}
		if !r.widen(t) { // A Secret has all of its readers compiled again.
			return c.newer(t.Compiler, t.visited), ctx.Err()
		}
	}
}

// trial is a compiler that has got the live objects within some reach, and then the change.
type trial struct {
	*translate.Compiler
	visited map[record.Key]bool // by each record that it has compiled: whether the change made it do so
	given   map[event.Ref]bool  // the live objects that it has got, of the kinds that are read by name
}

func (c *change) try(ctx context.Context, r *reach) (trial, error) {
	events, referenced := r.events(), r.referenced()
	if err := c.checkRoom(max(len(events), len(referenced))); err != nil {
		return trial{}, err
	}
	objects, changed := &overlay{live: c.Objects}, false
	t := trial{translate.New(c.config(ctx, objects)), map[record.Key]bool{}, map[event.Ref]bool{}}
	for _, e := range events {
		if translate.ByName(e.Kind) && !e.Unknown {
			t.given[e.Ref()] = true
		}
	}
	t.Observe(func(k record.Key) { t.visited[k] = changed })
	t.Apply(events)
	t.UpdateReferenced(referenced)
	if ctx.Err() != nil {
		return trial{}, ctx.Err()
	}
	changed = true
	for _, e := range c.events {
		objects.set(e)
		if e.Object == nil { // a Secret that was never read makes no difference to the compiler
			for _, k := range t.Readers(e.Ref()) {
				t.visited[k] = true
			}
		}
	}
	t.Apply(c.events)
	return t, ctx.Err()
}

func (c *change) config(ctx context.Context, objects *overlay) translate.Config {
	cfg := c.Compiler
	cfg.Owns = func(string) bool { return true }
	if !c.whole {
		cfg.Lookup, cfg.Slices = objects.get, objects.slices
	}
	cfg.MayGoOn = func() bool { runtime.Gosched(); return ctx.Err() == nil }
	// No key or credential gets into a record of a plan.
	cfg.Seal = func(plain, additional []byte) ([]byte, error) {
		if certificate, ok := problems.Parse(plain); ok {
			c.certificates.Store(string(additional), certificate)
		}
		return []byte("planned"), nil
	}
	cfg.Version = func([]byte) string { return "planned" }
	return cfg
}

// overlay gives a compiler the live objects, or those of the change once they are set.
type overlay struct {
	live     *translate.Objects
	changed  translate.Objects
	replaced map[event.Ref]bool
}

func (o *overlay) set(e event.Event) {
	if !translate.AlwaysBorrowed(e.Kind) {
		return
	}
	if o.replaced == nil {
		o.replaced = map[event.Ref]bool{}
	}
	o.changed.Set(e)
	o.replaced[e.Ref()] = true
}

func (o *overlay) get(ref event.Ref) *event.Compact {
	if o.replaced[ref] {
		return o.changed.Get(ref)
	}
	return o.live.Get(ref)
}

func (o *overlay) slices(namespace, service string) []event.Event {
	kept := slices.DeleteFunc(o.live.Slices(namespace, service), func(e event.Event) bool { return o.replaced[e.Ref()] })
	return append(kept, o.changed.Slices(namespace, service)...)
}

// readMissing fetches and compiles the objects that visited records need but the replica has not cached.
func (c *change) readMissing(ctx context.Context, t trial) error {
	var unread []event.Ref
	for total := 0; c.Read != nil && ctx.Err() == nil; {
		added, _ := t.Requests()
		var needed []event.Ref
		unread = slices.DeleteFunc(append(unread, added...), func(ref event.Ref) bool {
			if t.given[ref] || c.changed[ref.String()] {
				return true
			}
			needs := slices.ContainsFunc(t.Readers(ref), func(k record.Key) bool { return t.visited[k] })
			if needs {
				needed = append(needed, ref)
			}
			return needs
		})
		if len(needed) == 0 {
			break
		}
		total += len(needed)
		if total > maxReads {
			return Errorf(http.StatusUnprocessableEntity, "the change needs more than %d Secrets and ConfigMaps of "+
				"the cluster: pass fewer files with -f", maxReads)
		}
		events, err := c.read(ctx, needed)
		if err != nil {
			return Errorf(http.StatusServiceUnavailable, "cluster %s: %w", c.result.Cluster, err)
		}
		t.Apply(events)
	}
	return nil
}

// read returns the events for some objects. It reads each from the API server only once in a plan.
func (c *change) read(ctx context.Context, refs []event.Ref) ([]event.Event, error) {
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelReads)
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
				events[i].Object, err = c.Read(ctx, ref)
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

// newer returns the visited records that differ from the live ones. A backend or a certificate is never deleted, since
// a route that was not compiled may refer to it.
func (c *change) newer(compiler *translate.Compiler, visited map[record.Key]bool) map[record.Key]*record.Content {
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
