package view

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/directory"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cmd/api"
)

const unreadChangeMessage = "it has changed in its cluster, and the change has not been read yet"

// markUnreadChanges marks the entries whose objects have changed in their clusters since the replica last read them. It
// asks the clusters directly, because a watch may deliver a change only after kubectl has returned, and delivers
// nothing while its connection hangs.
func (b *Builder) markUnreadChanges(all []objectEntry) {
	// Use a short timeout, because a follower that has forwarded the query to the leader does not wait much longer for
	// the response.
	ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond)
	defer cancel()
	var asking sync.WaitGroup
	for _, e := range all {
		switch of, s := e.refAndMemberState(); {
		case s == nil || s.Newest == 0:
		case b.Registry.IsPaused(of.Cluster) && s.Newest != e.servedGeneration():
			// The replica has seen the change, but compiles nothing while the cluster is paused.
			s.Unread = unreadChangeMessage
		default:
			asking.Go(func() {
				ref := member.Ref{Kind: of.Kind, Namespace: of.Namespace, Name: of.Name}
				contain.Do(b.Log, "reading "+ref.String(), func() { s.Unread = b.unreadReason(ctx, of.Cluster, ref, *s) })
			})
		}
	}
	asking.Wait()
}

// servedGeneration returns the generation of the served version of the entry's object.
func (e objectEntry) servedGeneration() int64 {
	switch {
	case e.Gateway != nil:
		return e.Gateway.Generation
	case e.ListenerSet != nil:
		return e.ListenerSet.Generation
	case e.Route != nil:
		return e.Route.Generation
	case e.Policy != nil:
		return e.Policy.Generation
	}
	return 0
}

// unreadReason compares an object in its cluster with the version that the view shows (seen). It returns why the two
// may differ, or "" if they are the same.
func (b *Builder) unreadReason(ctx context.Context, cluster string, ref member.Ref, seen api.MemberState) string {
	known := b.Membership.Session().Manager.Object(cluster, ref.Kind, ref.Namespace, ref.Name)
	if known == nil || known.Generation != seen.Newest {
		return unreadChangeMessage
	}
	switch source := b.Registry.Source(cluster).(type) {
	case *kube.Source:
		switch now, err := source.ReadMetadata(ctx, ref); {
		case errors.Is(err, member.ErrNotFound), err == nil && (now.UID != known.UID || now.Generation != seen.Newest):
			return unreadChangeMessage
		case err != nil:
			return fmt.Sprintf("member cluster %s is not being read (%v)", cluster, err)
		}
	case *directory.Source:
		o, err := known.Object()
		if err != nil || b.specHashes.lookup(source.Where(ref.Kind, ref.Namespace, ref.Name), ref) != api.SpecHash(o) {
			return "its file has changed, and the change has not been read yet"
		}
	}
	return ""
}
