package keys

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keyset"
	"github.com/fleetgate/fleetgate/translate/format"
)

// The calls that only the leader answers.
const (
	ListCall   call.Call[call.Empty, []api.Key]          = "list-keys"
	RotateCall call.Call[api.RotateKeyRequest, struct{}] = "rotate-key"
)

// keyReportCall asks a replica which keys it uses, and can carry a newer key set in either direction.
const keyReportCall call.Call[keyReportRequest, keyReportResponse] = "keys"

// Group is the subset of *group.Group that a Rotator uses.
type Group interface {
	call.Caller
	Members() []group.Member
	Propose(context.Context, store.Command) (store.Result, error)
}

// A Rotator drives a key rotation while its replica is the leader. Each step of a rotation is a new key set. The
// Rotator writes the key set to the Kubernetes Secret in its own cluster, and sends it to the other replicas, which
// update their own Secrets. A Secret holds the whole state of the rotation, so any leader can continue the rotation.
type Rotator struct {
	keyring  *Keyring
	group    Group
	edgeFeed *edge.Feed

	// The fields below are reset when a leadership term begins.
	resealed atomic.Pointer[resealCompletion]
	stepErr  atomic.Pointer[error] // stepErr says why the last attempt at a step failed.
}

// NewRotator returns the Rotator of a member of the Raft group. feed is nil if the replica serves no edge replicas.
func NewRotator(ring *Keyring, g Group, feed *edge.Feed) *Rotator {
	return &Rotator{keyring: ring, group: g, edgeFeed: feed}
}

// Handle registers the handlers for calls about keys.
func (r *Rotator) Handle(m call.Mux) {
	keyReportCall.Handle(m, r.handleKeyReport)
	ListCall.Handle(m, func(ctx context.Context, _ call.Empty) ([]api.Key, error) { return r.listKeys(ctx), nil })
	RotateCall.HandleAction(m, func(ctx context.Context, q api.RotateKeyRequest) (struct{}, error) {
		return struct{}{}, r.beginRotation(ctx, q)
	})
}

// listKeys describes the group's keys. It runs on the leader.
func (r *Rotator) listKeys(ctx context.Context) (out []api.Key) {
	set := r.keyring.set.Load()
	for _, name := range keyset.Names {
		used := set.Keys[name][0]
		k := api.Key{Name: string(name), Fingerprint: used.Fingerprint, Created: admin.UnixTime(used.Created),
			Expires: admin.UnixTime(used.Expires)}
		for _, other := range set.Keys[name][1:] {
			k.Others = append(k.Others, other.Fingerprint)
		}
		if set.Key == name {
			k.Phase, k.Since = string(set.Phase), admin.UnixTime(set.Since)
			k.WaitsFor = set.DescribeUnconfirmed(r.gatherReports(ctx, set))
			if stuck := r.stepErr.Load(); stuck != nil {
				k.WaitsFor = append(k.WaitsFor, "the leader: "+(*stuck).Error())
			}
		}
		out = append(out, k)
	}
	return out
}

var errFormatTooOldToRotate = errors.New(
	"replicas, edge replicas or proxies of an earlier release may still run, and " +
		"cannot follow a rotation: run fleetgate upgrade finish first")

// beginRotation takes the first step of a rotation. It runs on the leader.
func (r *Rotator) beginRotation(ctx context.Context, q api.RotateKeyRequest) error {
	set, name := r.keyring.set.Load(), keyset.Name(q.Name)
	switch {
	case r.keyring.Store.Level() < format.Rotating:
		return errFormatTooOldToRotate
	case set.Entries == nil:
		return errors.New("these replicas read their keys from files, which they do not change: replace the files as " +
			"deploy/docs/keys.md describes")
	case set.Key == name, len(set.Keys[name]) > 0 && set.Keys[name][0].Fingerprint != q.Fingerprint:
		return nil
	}
	next, err := set.Begin(name, time.Now())
	if err != nil || group.IsDryRun(ctx) {
		return err
	}
	if err := r.keyring.refresh(ctx, next); err != nil {
		return fmt.Errorf("%w; if that is forbidden, apply the manifests of this release", err)
	}
	if r.keyring.set.Load().Key != name {
		return errors.New("the keys have changed in the meantime: try again")
	}
	return nil
}

// Lead advances rotations while this replica leads.
func (r *Rotator) Lead(ctx context.Context) {
	r.resetProgress()
	for {
		changed := r.keyring.setChanged.Wait()
		set := r.keyring.set.Load()
		if r.keyring.Store.Level() >= format.Rotating && (set.Entries != nil || set.Key != "") {
			r.setStepError(r.advance(ctx, set))
		}
		pause := time.Second
		// Without a rotation, check rarely. The only purpose is to deliver a key set that a former leader did not send
		// to all replicas.
		if set.Key == "" {
			pause = time.Minute
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-time.After(pause):
		}
	}
}

// advance sends a key set to the replicas that lack it, and takes the next step once the set is confirmed everywhere.
func (r *Rotator) advance(ctx context.Context, set *keyset.Set) error {
	survey := r.gatherReports(ctx, set)
	// Discard the resealing progress: a replica that has just joined may still encrypt with another key.
	if !set.IsUsedByAll(survey) {
		r.resetProgress()
		return nil
	}
	if set.Reseals() && survey.Resealed == 0 {
		return r.resealAll(ctx, set)
	}
	if set.Key == "" || set.Phase == keyset.Manual || len(set.DescribeUnconfirmed(survey)) > 0 {
		return nil
	}
	next, err := set.Advance(survey.Resealed, time.Now())
	if err != nil || ctx.Err() != nil {
		return err
	}
	return r.keyring.refresh(ctx, next)
}
