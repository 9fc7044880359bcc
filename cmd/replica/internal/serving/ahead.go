package serving

import (
	"bytes"
	"maps"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// This file sends endpoints to proxies before the Raft log commits them, so that proxies learn of dead pods even
// without a quorum. The owner of a shard sends every endpoint change to all replicas at once, and repeats it each
// second until it is committed. A replica serves the newest update that it received until that owner has committed the
// same or newer endpoints.
//
// If the shard gets a new owner first, the update stays until the new owner sends an update that is at least as new,
// or confirms the log (confirm.go). The log alone is not enough: a replica that was cut off may replay entries of the
// new owner that are older than the update.

// uncommittedUpdate is an endpoint update that is served before it is committed, and the time at which it first
// arrived.
type uncommittedUpdate struct {
	shard.EndpointUpdate
	arrivedAt time.Time
	standIn   *standIn // the stand-in that has the record (standin.go); nil if an owner sent the update
	// ofOwner is the newest update from an owner that this update overrides, or nil. If this replica is that owner, it
	// must still send that update to the other replicas.
	ofOwner *shard.EndpointUpdate
}

// isAheadOf reports whether the update may have a change that a copy of the cluster with the given marks lacks.
func (a uncommittedUpdate) isAheadOf(marks record.Marks) bool {
	for place, own := range a.Marks {
		if m, ok := marks[place]; ok && !m.Covers(own) {
			return true
		}
	}
	return false
}

// TakeUncommitted serves each update that is newer than the endpoints that are currently served. It also remembers
// these updates, so that a log entry that is committed later but has older endpoints does not replace them.
func (p *Pipeline) TakeUncommitted(all []shard.EndpointUpdate) { p.takeUncommitted(all, nil) }

// takeUncommitted implements TakeUncommitted. An owner may lag behind a stand-in that watches its pods, or behind a
// former owner that has read more of the cluster. So their updates are replaced only if outdated lists them.
func (p *Pipeline) takeUncommitted(all []shard.EndpointUpdate, outdated map[store.Key]uncommittedUpdate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range all {
		old, was := p.uncommitted[a.Key]
		lags := old.standIn.isFollowing() || old.Epoch < a.Epoch && old.isAheadOf(a.Marks)
		if lags && !sameUpdate(old, outdated[a.Key]) {
			if old.ofOwner == nil || a.Newer(*old.ofOwner) {
				old.ofOwner = &a
				p.uncommitted[a.Key] = old
			}
			continue
		}
		rec, err := p.db.Get(a.Key)
		if was && !a.Newer(old.EndpointUpdate) || p.lastProposal[a.Key].supersedes(a) || err != nil || rec == nil ||
			a.Epoch < p.shardEpochOf(a.Key) {
			continue
		}
		p.uncommitted[a.Key] = uncommittedUpdate{EndpointUpdate: a, arrivedAt: time.Now()}
		if p.serveEndpoints(a.Key, a.Payload, p.server.Endpoints) {
			continue
		}
		delete(p.uncommitted, a.Key)
		if was {
			// Restore the previous update. An unusable payload would also block the endpoints of other records that
			// belong to the same Envoy cluster.
			p.uncommitted[a.Key] = old
		}
	}
}

// SentAhead implements shard.Config.SentAhead. It returns the uncommitted endpoints from a shard's former owners.
func (p *Pipeline) SentAhead(of store.Shard) (out []shard.EndpointUpdate) {
	for k, a := range p.copyUncommitted() {
		if a.Epoch < of.Epoch && of.Covers(k) {
			out = append(out, a.EndpointUpdate)
		}
	}
	return out
}

// serveEndpoints builds the xDS resources for the payload of an endpoints record, and passes them to serve. It reports
// whether the payload was usable. A nil payload stands for the assembled record. The caller holds mu.
func (p *Pipeline) serveEndpoints(k store.Key, payload []byte, serve func(string, []resource.Resource)) bool {
	byFleet, err := p.state.UncommittedEndpoints(k, func(of record.Key) ([]byte, bool) {
		if of == k {
			return payload, payload != nil
		}
		return p.uncommittedPayload(of)
	})
	if err != nil {
		p.log.Warn("endpoints are not served before they are committed", "err", err)
		return false
	}
	for f, resources := range byFleet {
		p.runRecoveringForFleet(f, func() { serve(f, resources) })
	}
	return true
}

// uncommittedPayload returns the uncommitted payload of an endpoints record, if there is one. The caller holds mu.
func (p *Pipeline) uncommittedPayload(k record.Key) ([]byte, bool) {
	a, ok := p.uncommitted[k]
	return a.Payload, ok
}

// shardEpochOf returns the epoch of the shard that a key belongs to.
func (p *Pipeline) shardEpochOf(k store.Key) uint64 {
	s, _ := p.shardOf(k)
	return s.Epoch
}

func (p *Pipeline) shardOf(k store.Key) (_ store.Shard, ok bool) {
	for _, s := range p.db.Shards(k.Cluster) {
		if s.Covers(k) {
			return s, true
		}
	}
	return store.Shard{}, false
}

// proposalID identifies a committed proposal by its shard epoch and sequence number.
type proposalID struct{ epoch, seq uint64 }

// supersedes reports whether the committed proposal already contains the given update, or newer endpoints from the same
// shard owner. It also returns true if the proposal comes from a later owner, whose endpoints are not necessarily
// newer.
func (l proposalID) supersedes(a shard.EndpointUpdate) bool {
	return l.epoch > a.Epoch || l.epoch == a.Epoch && l.seq > a.After
}

// dropSupersededUpdates drops an uncommitted endpoint update once its shard's owner has committed the same endpoints,
// newer endpoints, or a deletion. Messages can be lost or late, so the dropped update may be older than the committed
// endpoints. If the two differ, dropSupersededUpdates serves the committed endpoints. The caller holds mu.
func (p *Pipeline) dropSupersededUpdates(put *store.PutCommand, changes []store.Change) {
	if put == nil {
		return
	}
	for _, op := range put.Ops {
		if op.Key.Kind != record.KindEndpoints {
			continue
		}
		now := proposalID{put.Epoch, put.Seq}
		if op.Content != nil {
			p.lastProposal[op.Key] = now
		}
		a, ok := p.uncommitted[op.Key]
		if !ok || a.Epoch != put.Epoch || !now.supersedes(a.EndpointUpdate) {
			continue
		}
		if op.Content == nil && !slices.ContainsFunc(changes, func(c store.Change) bool { return c.Key == op.Key }) {
			continue // the deletion was refused
		}
		delete(p.uncommitted, op.Key)
		if op.Content != nil && !bytes.Equal(a.Payload, op.Content.Payload) {
			p.serveEndpoints(op.Key, op.Content.Payload, p.serveCommitted)
		}
	}
}

// serveCommitted serves endpoints from the log in place of uncommitted endpoints. The caller holds mu.
func (p *Pipeline) serveCommitted(fleet string, resources []resource.Resource) {
	p.server.Apply([]xds.Update{{Fleet: fleet, Index: p.lastChangeIndex[fleet], Resources: resources}})
}

// forgetIfDeleted forgets the last proposal of a record if the change deletes that record. Uncommitted endpoints that
// came from a shard owner are kept, because they may be newer than the deletion. Those that an edge replica compiled
// itself are dropped. The caller holds mu.
func (p *Pipeline) forgetIfDeleted(c store.Change) {
	if c.Record != nil {
		return
	}
	delete(p.lastProposal, c.Key)
	if p.confirmState.callOwner == nil {
		delete(p.uncommitted, c.Key)
	}
}

// scheduleRecheckIfOwnerChanged wakes recheckUncommitted if any uncommitted endpoints came from a shard's former owner.
// The caller holds mu.
func (p *Pipeline) scheduleRecheckIfOwnerChanged() {
	for k, a := range p.uncommitted {
		if a.Epoch != p.shardEpochOf(k) {
			loop.Notify(p.confirmState.recheckNeeded)
			return
		}
	}
}

// copyUncommitted returns a copy of the uncommitted endpoints.
func (p *Pipeline) copyUncommitted() map[store.Key]uncommittedUpdate {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return maps.Clone(p.uncommitted)
}

func sameUpdate(a, b uncommittedUpdate) bool { return a.Epoch == b.Epoch && a.Seq == b.Seq }

// revertToCommitted replaces the given updates with the committed endpoints. It skips a key for which a newer update
// has arrived.
func (p *Pipeline) revertToCommitted(updates map[store.Key]uncommittedUpdate) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for k, a := range updates {
		if !sameUpdate(p.uncommitted[k], a) {
			continue
		}
		delete(p.uncommitted, k)
		p.serveEndpoints(k, nil, p.serveCommitted) // The store's record may be newer than those of the next steps.
	}
}

// withUncommitted returns r with its committed endpoints replaced by uncommitted endpoints, if there are any. The
// caller holds mu.
func (p *Pipeline) withUncommitted(fleet string, r resource.Resource) resource.Resource {
	if r.Type != resource.Endpoints || len(p.uncommitted) == 0 {
		return r
	}
	for part := range r.Parts.All() {
		k, err := assemble.ParsePart(part)
		if _, ok := p.uncommittedPayload(k); err != nil || !ok {
			continue
		}
		byFleet, err := p.state.UncommittedEndpoints(k, p.uncommittedPayload)
		if i := slices.IndexFunc(byFleet[fleet],
			func(ahead resource.Resource) bool { return ahead.Name == r.Name }); err == nil && i >= 0 {
			r.Bytes, r.Version = byFleet[fleet][i].Bytes, byFleet[fleet][i].Version
			return r // r now includes the uncommitted endpoints of every record that it is built from.
		}
	}
	return r
}
