package registry

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/store"
)

// identityAssigner assigns identities (store.Identity) to the objects of a cluster that is a directory of manifests. An
// identity is the metadata that an API server would normally assign. One replica, the cluster's writer, proposes
// identities to the Raft log for the objects that it reads. Every other replica waits until identities are committed
// for the object versions that it has read itself.
type identityAssigner struct{ r *Registry }

// proposesIdentities reports whether this replica proposes the identities of a cluster's objects. Normally the
// cluster's writer (the one replica that writes to the cluster) proposes them. A cluster without identities has no
// shards yet, and therefore no writer, so the leader proposes identities until it has chosen another replica as the
// writer.
func (r *Registry) proposesIdentities(cluster string) bool {
	if r.group.IsLeader() {
		return r.Relay.Reader(cluster) == r.Relay.Self
	}
	return r.Writes(cluster)
}

// Identify implements directory.Identifier.
func (i identityAssigner) Identify(ctx context.Context, cluster string,
	seen []store.IdentityObservation) ([]store.Identity,
	error) {
	events, cancel := i.r.Store.Subscribe()
	defer cancel()
	retry := time.NewTicker(250 * time.Millisecond)
	defer retry.Stop()
	long := time.After(10 * time.Second)
	for {
		ids, missing, err := i.committedIdentities(cluster, seen)
		if err != nil || len(missing) == 0 {
			return ids, err
		}
		if i.r.proposesIdentities(cluster) {
			for part := range slices.Chunk(missing, 1000) {
				if _, err := i.r.group.Propose(ctx,
					store.Command{Identity: &store.IdentityCommand{Cluster: cluster, Now: time.Now().Unix(),
						Objects: part}}); err != nil && ctx.Err() != nil {
					return nil, ctx.Err()
				}
			}
			if _, left, err := i.committedIdentities(cluster, seen); err == nil && len(left) == 0 {
				continue
			}
		}
		select {
		case <-ctx.Done():
			return nil, fmt.Errorf("waiting for the identities of %d objects to be committed: %w", len(missing),
				ctx.Err())
		case <-events:
		case <-retry.C:
		case <-long:
			i.r.Log.Warn("changes of manifests wait, because the writer has not read the same version of an object; "+
				"give all replicas the same files, or save that one with a change", "cluster", cluster, "object",
				member.Ref{Kind: missing[0].Kind, Namespace: missing[0].Namespace, Name: missing[0].Name}.String())
		}
	}
}

// committedIdentities returns the committed identities of the objects in seen, and the objects whose identity is not
// committed yet.
func (i identityAssigner) committedIdentities(cluster string, seen []store.IdentityObservation) (ids []store.Identity,
	missing []store.IdentityObservation, err error) {
	ids = make([]store.Identity, len(seen))
	for n, o := range seen {
		id, ok, err := i.r.Store.Identity(cluster, o.Kind, o.Namespace, o.Name)
		if err != nil {
			return nil, nil, err
		}
		if o.SpecHash == "" && !i.r.proposesIdentities(cluster) {
			// The object was deleted. Do not wait, because a writer that never saw the object will not propose its
			// deletion.
			continue
		}
		if ok != (o.SpecHash != "") || id.SpecHash != o.SpecHash {
			missing = append(missing, o)
		}
		ids[n] = id
	}
	return ids, missing, nil
}

// pruneDeletedObjects deletes the identities of objects that were deleted while no replica was watching. The callback
// must know every object of the cluster, because an object for which it returns false counts as deleted. prune reports
// whether it succeeded; if not, the caller tries again.
func (i identityAssigner) pruneDeletedObjects(ctx context.Context, cluster string, exists func(member.Ref) bool) bool {
	known, err := i.r.Store.Identities(cluster)
	if err != nil {
		i.r.Log.Warn("cannot read the identities of objects, retrying", "cluster", cluster, "err", err)
		return false
	}
	gone := deletionObservations(known, exists)
	for part := range slices.Chunk(gone, 1000) {
		if _, err := i.r.group.Propose(ctx, store.Command{Identity: &store.IdentityCommand{Cluster: cluster,
			Now: time.Now().Unix(), Objects: part}}); err != nil {
			i.r.Log.Debug("removing the identities of deleted objects failed, retrying", "cluster", cluster,
				"err", err)
			return false
		}
	}
	if len(gone) > 0 {
		i.r.Log.Info("removed the identities of deleted objects", "cluster", cluster, "objects",
			len(gone))
	}
	return true
}

// deletionObservations returns an observation without a SpecHash, which means "deleted", for each known object that no
// longer exists.
func deletionObservations(known []store.Key, exists func(member.Ref) bool) []store.IdentityObservation {
	var out []store.IdentityObservation
	for _, k := range known {
		if !exists(member.Ref{Kind: string(k.Kind), Namespace: k.Namespace, Name: k.Name}) {
			out = append(out, store.IdentityObservation{Kind: string(k.Kind), Namespace: k.Namespace, Name: k.Name})
		}
	}
	return out
}
