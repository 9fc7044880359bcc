package kube

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// identity lets concurrent callers share the requests for the identity of a cluster, and their backoff.
type identity struct {
	turn chan struct{} // full while a caller uses the other fields

	last      identified
	began     time.Time // when the last completed request began
	backoff   backoff
	notBefore time.Time
}

// identified holds the results of kubeclient.Identity.
type identified struct {
	id       types.UID
	revision string
	err      error
}

// readIdentity returns the cluster's identity, from a request that began after this call.
func (a *api) readIdentity(ctx context.Context) identified {
	i, called := &a.identity, time.Now()
	select {
	case i.turn <- struct{}{}:
		defer func() { <-i.turn }()
	case <-ctx.Done():
		return identified{err: ctx.Err()}
	}
	if i.began.After(called) {
		return i.last
	}
	if !pause(ctx, time.Until(i.notBefore)) {
		return identified{err: ctx.Err()}
	}
	var got identified
	began := time.Now()
	got.id, got.revision, got.err = kubeclient.Identity(ctx, a.metadata)
	if ctx.Err() == nil {
		i.last, i.began, i.notBefore = got, began, time.Now().Add(i.backoff.after(got.err, 0))
	}
	return got
}

// awaitIdentity is like readIdentity, but retries for kubeclient.RequestTimeout. A server that has just started refuses
// its first requests, and it may belong to another cluster.
func (a *api) awaitIdentity(ctx context.Context) (types.UID, error) {
	ctx, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
	defer cancel()
	first := a.readIdentity(ctx)
	for got := first; ; got = a.readIdentity(ctx) {
		if got.err == nil {
			return got.id, nil
		}
		if !pause(ctx, minProbePause) {
			return "", first.err // The last error only says that ctx has ended.
		}
	}
}

// identify waits until the cluster reports its identity. It returns false if the context ends first.
func (r *runner) identify() bool {
	for {
		got := r.api.readIdentity(r.ctx)
		id, err := got.id, got.err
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
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.uid == "" {
		return "", ctx.Err()
	}
	return s.uid, nil
}

// SetUID replaces a known UID with that of a recreated cluster. It must not be called during a Run.
func (s *Source) SetUID(uid types.UID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.uid = uid
}

// isForeign reports whether id identifies another cluster. An identity that could not be read is not foreign.
func (r *runner) isForeign(id types.UID) bool { return id != "" && id != r.id }

// disconnect stops all followers, until discover finds that the known cluster answers.
func (r *runner) disconnect(why error) {
	r.note(noteCluster, why)
	if !r.wrongCluster {
		r.rediscover()
	}
	r.wrongCluster = true
	for _, f := range r.followed {
		f.stop()
	}
	clear(r.followed)
	r.stopSingles()
}

// reconnect starts the followers again.
func (r *runner) reconnect() {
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
