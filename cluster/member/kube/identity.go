package kube

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// identify waits until the cluster reports its identity. It returns false if the context ends first.
func (r *runner) identify() bool {
	for {
		id, _, err := kubeclient.Identity(r.ctx, r.api.metadata)
		if r.ctx.Err() != nil {
			return false
		}
		if err == nil {
			err = r.recognize(id)
		}
		r.note(noteCluster, err)
		if err == nil {
			r.id = id
			return true
		}
		select {
		case <-r.ctx.Done():
			return false
		case <-time.After(reconfirm):
		}
	}
}

// recognize returns an error unless this is the cluster that the Source reads: the one that it was made for, or the
// first one that answered.
func (s *Source) recognize(id types.UID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.uid == "" {
		s.uid = id
		close(s.identified)
	}
	if s.uid != id {
		return kubeclient.WrongCluster(id, s.uid)
	}
	return nil
}

// UID returns the UID of the cluster's kube-system namespace. It waits until the cluster has answered once.
func (s *Source) UID(ctx context.Context) (types.UID, error) {
	select {
	case <-s.identified:
	case <-ctx.Done():
		return "", ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.uid, nil
}

// checkIdentity reports whether the known cluster answers. If another one does, all followers are stopped until the
// known cluster is back. The same happens if the identity cannot be read: the list is discarded, and the follower
// starts again. One answer holds for all deltas that the loop has taken before.
func (r *runner) checkIdentity() bool {
	if r.sameCluster {
		return true
	}
	id, _, err := kubeclient.Identity(r.ctx, r.api.metadata)
	if err == nil && id == r.id {
		r.sameCluster = true
		return true
	}
	if err == nil {
		err = kubeclient.WrongCluster(id, r.id)
	}
	r.disconnect(err)
	return false
}

// disconnect stops all followers.
func (r *runner) disconnect(why error) {
	r.note(noteCluster, why)
	r.wrongCluster = true
	for _, f := range r.followed {
		f.stop()
	}
	clear(r.followed)
	r.stopSingles()
}

// reconnect starts the followers again if the known cluster is back.
func (r *runner) reconnect() {
	id, _, err := kubeclient.Identity(r.ctx, r.api.metadata)
	if err != nil || id != r.id {
		return
	}
	r.note(noteCluster, nil)
	r.wrongCluster = false
	for _, k := range kinds {
		r.mu.Lock()
		version := r.versions[k]
		r.mu.Unlock()
		if version != "" && !k.byName && r.following(k) == "" {
			r.follow(k, version)
		}
	}
}
