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

const changed = "it has changed in its cluster, and the change has not been read yet"

// findUnread marks the objects of a view that their clusters have changed since. Watches deliver a change only after
// kubectl has returned, and nothing at all while their connection hangs.
func (b *Builder) findUnread(all []entry) {
	ctx, cancel := context.WithTimeout(context.Background(), 1500*time.Millisecond) // A follower waits longer.
	defer cancel()
	var asking sync.WaitGroup
	for _, e := range all {
		switch of, s := e.object(); {
		case s == nil || s.Newest == 0:
		case b.Registry.IsPaused(of.Cluster) && s.Newest != e.generation(): // No compiler reads it during the pause.
			s.Unread = changed
		default:
			asking.Go(func() {
				ref := member.Ref{Kind: of.Kind, Namespace: of.Namespace, Name: of.Name}
				contain.Do(b.Log, "reading "+ref.String(), func() { s.Unread = b.unread(ctx, of.Cluster, ref, *s) })
			})
		}
	}
	asking.Wait()
}

// generation returns that of the version of an entry's object that is served.
func (e entry) generation() int64 {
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

// unread returns why a cluster may have another version of an object than the one that was seen, "" = it has not.
func (b *Builder) unread(ctx context.Context, cluster string, ref member.Ref, seen api.MemberState) string {
	known := b.Membership.Session().Manager.Object(cluster, ref.Kind, ref.Namespace, ref.Name)
	if known == nil || known.Generation != seen.Newest {
		return changed
	}
	switch source := b.Registry.Source(cluster).(type) {
	case *kube.Source:
		switch now, err := source.ReadMetadata(ctx, ref); {
		case errors.Is(err, member.ErrNotFound), err == nil && (now.UID != known.UID || now.Generation != seen.Newest):
			return changed
		case err != nil:
			return fmt.Sprintf("member cluster %s is not being read (%v)", cluster, err)
		}
	case *directory.Source:
		o, err := known.Object()
		if err != nil || b.fileSpecs.of(source.Where(ref.Kind, ref.Namespace, ref.Name), ref) != api.SpecHash(o) {
			return "its file has changed, and the change has not been read yet"
		}
	}
	return ""
}
