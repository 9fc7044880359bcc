package shard

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// The owner of a shard keeps the references of earlier versions of routes, Gateways and ListenerSets up to date while
// these are served; see translate.Compiler.SetEarlier.

// Resolve returns an earlier content of a route with its references resolved now. known is false if this session has
// not read enough of the cluster to tell.
func (m *Manager) Resolve(route store.Key, earlier store.Content) (_ store.Content, known bool) {
	events, synced := m.referable(route)
	if !synced {
		return earlier, false
	}
	cfg := m.cfg.Translate
	cfg.Cluster, cfg.Level = route.Cluster, m.cfg.Store.Level()
	return translate.Resolve(cfg, events, route, earlier)
}

// Protection returns translate.Protection of an earlier content of a route. While this session has not read the
// cluster, it returns that which the content was compiled with.
func (m *Manager) Protection(route store.Key, earlier store.Content) string {
	events, synced := m.referable(route)
	if !synced {
		return record.AccessIn(earlier.Payload)
	}
	cfg := m.cfg.Translate
	cfg.Cluster, cfg.Level = route.Cluster, m.cfg.Store.Level()
	return translate.Protection(cfg, events, earlier)
}

// Foresee returns translate.Foresee of an earlier content of a route. While this session has not read the cluster, it
// returns the content as it was compiled.
func (m *Manager) Foresee(route store.Key, earlier store.Content, known []store.Content) store.Content {
	events, synced := m.referable(route)
	if !synced {
		return earlier
	}
	cfg := m.cfg.Translate
	cfg.Cluster, cfg.Level = route.Cluster, m.cfg.Store.Level()
	return translate.Foresee(cfg, events, route, earlier, known)
}

// referable returns the objects that a route of a namespace can depend on, and whether the cluster is synced.
func (c *cache) referable(namespace string) (events []event.Event, synced bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for e := range c.objects.All() {
		near := e.Namespace == namespace && e.Kind != "EndpointSlice" && !strings.HasSuffix(e.Kind, "Route")
		if near || !translate.Local(e.Kind) || e.Kind == "ServiceImport" {
			events = append(events, e)
		}
	}
	for id := range c.unknown {
		events = append(events, event.Event{Kind: id.Kind, Namespace: id.Namespace, Name: id.Name, Unknown: true})
	}
	return events, c.synced
}

// referable is cache.referable, but known is false if this session may have missed changes.
func (m *Manager) referable(k store.Key) (events []event.Event, known bool) {
	events, synced := m.peek(k.Cluster).referable(k.Namespace)
	return events, synced && (m.cfg.Hears == nil || m.cfg.Hears(k.Cluster)) && !m.IsUnproven(k.Cluster)
}

// hasEarlier reports whether a record has an earlier content that can become outdated.
func hasEarlier(r *store.Record) bool {
	return r != nil && isProxied(r.Key) && (r.Rollback != nil || crossesNamespaces(r.Key, r.Prev))
}

func crossesNamespaces(k store.Key, c *store.Content) bool {
	return c != nil && slices.ContainsFunc(c.Refs, func(ref store.Key) bool { return ref.Namespace != k.Namespace })
}

// notifyEarlier notifies the controllers of the records whose earlier contents a log entry may have changed.
func (m *Manager) notifyEarlier(e store.Event) {
	for _, change := range e.Changes {
		if !hasEarlier(change.Was) && !hasEarlier(change.Record) {
			continue
		}
		m.mu.Lock()
		for _, r := range m.running {
			r.ctl.earlierChanged(change.Key)
		}
		m.mu.Unlock()
	}
}

// earlierChanged marks a record of this shard whose earlier contents must be read again.
func (c *Controller) earlierChanged(k store.Key) {
	if !c.shard.Covers(k) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.earlier[k] = true
	c.signal()
}

// compileEarlier passes the earlier contents of the marked records to the compiler.
func (c *Controller) compileEarlier() error {
	c.mu.Lock()
	marked := c.earlier
	c.earlier = map[store.Key]bool{}
	c.mu.Unlock()
	if !c.paused && len(c.watermarks.behind) == 0 {
		for _, k := range c.postponed {
			marked[k] = true
		}
		c.postponed = nil
	}
	for k := range marked {
		r, err := c.db.Get(k)
		if err != nil {
			return err
		}
		held := c.isBehind(k) || c.paused && (r == nil || r.Rollback == nil)
		if held || c.paused {
			c.postponed = append(c.postponed, k)
		}
		if held {
			continue
		}
		var rollback, previous *store.Content
		if r != nil {
			rollback, previous = c.db.Earlier(r)
		}
		if c.paused || !crossesNamespaces(k, previous) ||
			k.Kind != record.KindRoute && c.level < format.EarlierListeners {
			previous = nil
		}
		c.addOutput(c.compiler.SetEarlier(k, rollback, previous))
		if rollback != nil && !c.paused && c.compiler.Weakens(k, *rollback) {
			c.outdated = append(c.outdated, outdatedRollback{k.Earlier(rollback.Hash),
				"other requests would pass the route's AccessPolicies with that version"})
		}
	}
	return nil
}

// addEarlier is add for an operation of the kind record.KindEarlier.
func (c *Controller) addEarlier(op store.Op) {
	switch {
	case op.Content == nil:
		c.pending.remove(op.Key)
	case c.level >= format.Resolving:
		c.pending.set(op)
	default:
		c.outdated = append(c.outdated, outdatedRollback{op.Key, "a ReferenceGrant that it needs was withdrawn"})
	}
}

// outdatedRollback is a rollback that must end, as a key of the kind record.KindEarlier.
type outdatedRollback struct {
	unit    store.Key
	because string
}

// endOutdated ends the rollbacks that an AccessPolicy forbids, and those that have lost a ReferenceGrant in a group
// whose level cannot change their content.
func (c *Controller) endOutdated(ctx context.Context) {
	for _, o := range c.outdated {
		k, hash := o.unit.Replaces()
		r, err := c.db.Get(k)
		if err != nil || r == nil || r.Rollback == nil || r.Rollback.Content.Hash != hash {
			continue
		}
		end := store.Command{Rollback: &store.RollbackCommand{Key: k, At: r.Rollback.At, Time: time.Now().Unix(),
			Why: "the rollback ended, because " + o.because}}
		c.sending.Go(func() {
			for {
				if _, err := c.propose.Propose(ctx, end); err == nil || !sleep(ctx, 50*time.Millisecond) {
					return
				}
			}
		})
	}
	c.outdated = nil
}
