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

// Earlier versions of routes, Gateways and ListenerSets can still be served, for example after a rollback. While such a
// version is served, the shard's owner resolves the version's references again whenever the referenced objects change;
// see translate.Compiler.SetEarlier.

// Resolve returns an earlier version of a route, with its references resolved against the cluster's current objects.
// The second result is false if this session has not read enough of the cluster to resolve the references.
func (m *Manager) Resolve(route store.Key, earlier store.Content) (_ store.Content, known bool) {
	events, synced := m.routeDependencies(route)
	if !synced {
		return earlier, false
	}
	return translate.Resolve(m.resolverConfig(route.Cluster), events, route, earlier)
}

// Protection returns a hash of the AccessPolicies that would apply to an earlier version of a route; see
// translate.Protection. If this session has not read the cluster, it returns the hash of the policies that applied when
// the version was compiled.
func (m *Manager) Protection(route store.Key, earlier store.Content) string {
	events, synced := m.routeDependencies(route)
	if !synced {
		return record.AccessIn(earlier.Payload)
	}
	return translate.Protection(m.resolverConfig(route.Cluster), events, earlier)
}

// Foresee predicts how an earlier version of a route would route requests once all its AccessPolicies are enforced. The
// last argument holds other versions of the route, which supply the policies' settings; see translate.Foresee. If this
// session has not read the cluster, Foresee returns the given version unchanged.
func (m *Manager) Foresee(route store.Key, earlier store.Content, known []store.Content) store.Content {
	events, synced := m.routeDependencies(route)
	if !synced {
		return earlier
	}
	return translate.Foresee(m.resolverConfig(route.Cluster), events, route, earlier, known)
}

// resolverConfig returns the settings with which any replica resolves references. Only a shard's owner has read its
// Secrets, so a Secret that is not cached may still exist.
func (m *Manager) resolverConfig(cluster string) translate.Config {
	cfg := m.cfg.Translate
	cfg.Cluster, cfg.Level, cfg.OnDemand = cluster, m.cfg.Store.Level(), m.requester(cluster) != nil
	return cfg
}

// routeDependencies returns the objects that a route in a namespace can depend on, and reports whether the cluster has
// been read completely.
func (c *cache) routeDependencies(namespace string) (events []event.Event, synced bool) {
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

// routeDependencies returns the cached objects that the route with key k can depend on. The second result is false if
// this session has not read the route's cluster completely, or may have missed changes in that cluster.
func (m *Manager) routeDependencies(k store.Key) (events []event.Event, known bool) {
	events, synced := m.peek(k.Cluster).routeDependencies(k.Namespace)
	return events, synced && (m.cfg.Hears == nil || m.cfg.Hears(k.Cluster)) && !m.IsUnproven(k.Cluster)
}

// hasEarlier reports whether a record has an earlier version that must be kept up to date: the target of a rollback, or
// a previous version that refers to another namespace and so depends on a ReferenceGrant.
func hasEarlier(r *store.Record) bool {
	return r != nil && canHaveAccessPolicy(r.Key) && (r.Rollback != nil || refersToOtherNamespace(r.Key, r.Prev))
}

func refersToOtherNamespace(k store.Key, c *store.Content) bool {
	return c != nil && slices.ContainsFunc(c.Refs, func(ref store.Key) bool { return ref.Namespace != k.Namespace })
}

// notifyEarlier finds the records whose earlier versions a log entry may have changed, and passes their keys to the
// running controllers.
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

// earlierChanged marks a record, so that compileEarlier reads the record's earlier versions from the store again. It
// ignores records of other shards.
func (c *Controller) earlierChanged(k store.Key) {
	if !c.shard.Covers(k) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.earlier[k] = true
	c.signal()
}

// compileEarlier gives the compiler the earlier versions of each record that earlierChanged has marked.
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
		if c.paused || !refersToOtherNamespace(k, previous) ||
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

// addEarlier queues an operation that updates an earlier version of a record (kind record.KindEarlier). If the Raft
// group's format level is too low for such updates, it adds the record's rollback to the list of rollbacks that must
// end instead.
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

// outdatedRollback identifies a rollback that must end. key has the kind record.KindEarlier, and names both the record
// and the version that it was rolled back to.
type outdatedRollback struct {
	key    store.Key
	reason string
}

// endOutdated ends the rollbacks in c.outdated. A rollback must end if the restored version would change which requests
// pass the route's AccessPolicies. It must also end if a ReferenceGrant that the restored version needs was withdrawn,
// and the Raft group's format level is too low to update that version.
func (c *Controller) endOutdated(ctx context.Context) {
	for _, o := range c.outdated {
		k, hash := o.key.Replaces()
		r, err := c.db.Get(k)
		if err != nil || r == nil || r.Rollback == nil || r.Rollback.Content.Hash != hash {
			continue
		}
		end := store.Command{Rollback: &store.RollbackCommand{Key: k, At: r.Rollback.At, Time: time.Now().Unix(),
			Why: "the rollback ended, because " + o.reason}}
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
