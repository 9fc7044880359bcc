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
	"github.com/fleetgate/fleetgate/translate/kinds"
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
	cfg := c.Compiler
	cfg.Owns = func(string) bool { return true }
	cfg.MayGoOn = func() bool { runtime.Gosched(); return ctx.Err() == nil }
	// No key or credential gets into a record of a plan.
	cfg.Seal = func(plain, additional []byte) ([]byte, error) {
		if certificate, ok := problems.Parse(plain); ok {
			c.certificates.Store(string(additional), certificate)
		}
		return []byte("planned"), nil
	}
	cfg.Version = func([]byte) string { return "planned" }
	compiler, visited := translate.New(cfg), map[record.Key]bool{}
	namespaces, everywhere := c.reach()
	compiler.Apply(c.liveEvents(namespaces, everywhere))
	referenced := map[record.Key]bool{} // also by routes that are left out, or rolled back
	for k := range c.Records.Keys() {
		referenced[k] = namespaces[k.Namespace]
	}
	if compiler.UpdateReferenced(referenced); ctx.Err() != nil {
		return nil, ctx.Err()
	}
	compiler.Observe(func(k record.Key) { visited[k] = true })
	for _, e := range c.events {
		if e.Object == nil { // a Secret that was never read makes no difference to the compiler
			for _, k := range compiler.Readers(e.Ref()) {
				visited[k] = true
			}
		}
	}
	compiler.Apply(c.events)
	if err := c.readMissing(ctx, compiler, visited); err != nil {
		return nil, err
	}
	return c.newer(compiler, visited), ctx.Err()
}

// reach returns the namespaces of the change, and whether it can affect the records of others.
func (c *change) reach() (namespaces map[string]bool, everywhere bool) {
	namespaces = map[string]bool{}
	for _, e := range c.events {
		namespaces[e.Namespace] = true
		everywhere = everywhere || !translate.Local(e.Kind) && e.Kind != "Namespace"
	}
	return namespaces, everywhere
}

// liveEvents returns the live objects, without the routes that are out of reach.
func (c *change) liveEvents(namespaces map[string]bool, everywhere bool) (out []event.Event) {
	for ref, o := range c.Objects {
		if everywhere || namespaces[ref.Namespace] || kinds.Named(ref.Kind).Record != record.KindRoute {
			out = append(out, event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name, Packed: o,
				Unknown: o == nil})
		}
	}
	return out
}

// readMissing fetches and compiles the objects that visited records need but the replica has not cached.
func (c *change) readMissing(ctx context.Context, compiler *translate.Compiler, visited map[record.Key]bool) error {
	var unread []event.Ref
	for total := 0; c.Read != nil && ctx.Err() == nil; {
		added, _ := compiler.Requests()
		var needed []event.Ref
		unread = slices.DeleteFunc(append(unread, added...), func(ref event.Ref) bool {
			if c.Objects[ref] != nil || c.changed[ref.String()] {
				return true
			}
			needs := slices.ContainsFunc(compiler.Readers(ref), func(k record.Key) bool { return visited[k] })
			if needs {
				needed = append(needed, ref)
			}
			return needs
		})
		if len(needed) == 0 {
			break
		}
		if total += len(needed); total > maxReads {
			return Errorf(http.StatusUnprocessableEntity, "the change needs more than %d Secrets and ConfigMaps of "+
				"the cluster: pass fewer files with -f", maxReads)
		}
		events, err := c.read(ctx, needed)
		if err != nil {
			return Errorf(http.StatusServiceUnavailable, "cluster %s: %w", c.result.Cluster, err)
		}
		compiler.Apply(events)
	}
	return nil
}

func (c *change) read(ctx context.Context, refs []event.Ref) ([]event.Event, error) {
	reads, ctx := errgroup.WithContext(ctx)
	reads.SetLimit(parallelReads)
	events := make([]event.Event, len(refs))
	for i, ref := range refs {
		events[i] = event.Event{Kind: ref.Kind, Namespace: ref.Namespace, Name: ref.Name}
		reads.Go(func() error {
			return contain.Call(nil, "reading "+ref.String(), func() (err error) {
				events[i].Object, err = c.Read(ctx, ref)
				return err
			})
		})
	}
	return events, reads.Wait()
}

// newer returns the visited records that differ from the live ones. A backend or a certificate is never deleted, since
// a route that was not compiled may refer to it.
func (c *change) newer(compiler *translate.Compiler, visited map[record.Key]bool) map[record.Key]*record.Content {
	out := map[record.Key]*record.Content{}
	onDemand := []record.Kind{record.KindBackend, record.KindEndpoints, record.KindSecret, record.KindTrust}
	for k := range visited {
		put, exists := compiler.Record(k)
		switch live := c.Records.Hash(k); {
		case exists && record.Hash(put.Payload) != live:
			out[k] = new(put.Content())
		case !exists && live != "" && !slices.Contains(onDemand, k.Kind):
			out[k] = nil
		}
	}
	return out
}
