package kube

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// sampleSize is the number of objects that are read by name after a list lacked some.
const sampleSize = 64

// errTruncated means that a list of the API server lacked objects that exist.
var errTruncated = errors.New("the API server's lists are incomplete")

// Expect names the objects that the cluster had when it was last read, for example by another replica. If the first
// list lacks one of them, that object is unknown until it has been read by name. Expect must be called before Run.
func (s *Source) Expect(objects []member.Ref) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.expected = map[*kind]map[key]bool{}
	for _, o := range objects {
		k := kindOf(o.Kind)
		if s.expected[k] == nil {
			s.expected[k] = map[key]bool{}
		}
		s.expected[k][key{o.Namespace, o.Name}] = true
	}
}

// reportMissing reports expected objects as unknown if the first list of their follower lacks them.
func (r *runner) reportMissing(f *follower) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.expected[f.kind] {
		if !f.covers(id) {
			continue
		}
		delete(r.expected[f.kind], id)
		if r.kept[f.kind].expect(id) {
			r.events = append(r.events, member.Event{Kind: f.kind.name, Namespace: id.namespace, Name: id.name,
				Unknown: true})
		}
	}
}

// verify checks whether objects that a list lacked still exist, because a list may be incomplete, or come from another
// cluster. It reads a sample of them by name, and accepts the list if none of the sample exists. Otherwise it settles
// only the sample, and the next call continues with the other objects.
func (r *runner) verify(k *kind) {
	ids := r.doubted(k, unlisted)
	var version string
	r.locked(func() { version = r.versions[k] })
	sample := spread(ids, sampleSize)
	if k.byName { // Its list was a read by name.
		sample = nil
	} else if version == "" {
		return
	}
	r.ask(topic{k, unlisted}, ids, func() (func([]key), error) {
		read, err := r.readAll(k, version, sample)
		if apierrors.IsForbidden(err) { // only lists are permitted, so the list must be accepted
			err = nil
		}
		if err != nil && len(read) == 0 {
			return nil, err
		}
		id, unidentified := r.api.awaitIdentity(r.ctx)
		switch {
		case unidentified != nil:
			return nil, unidentified
		case r.isForeign(id):
			return func([]key) { r.disconnect(kubeclient.WrongCluster(id, r.id)) }, nil
		}
		return func(ids []key) { r.settle(k, ids, read, err == nil) }, err
	})
}

// settle restores the unlisted objects that were found by name, and confirms the deletion of those that were not found.
// If the whole sample was read and none was found, all unlisted objects count as deleted.
func (r *runner) settle(k *kind, ids []key, read map[key]member.Object, whole bool) {
	var truncated error
	for _, id := range ids {
		if read[id] != nil {
			truncated = errTruncated
		}
	}
	r.note("lists of "+k.name, truncated)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range ids {
		switch o, wasRead := read[id]; {
		case o != nil:
			changed, err := r.kept[k].upsert(o)
			if changed && err == nil {
				r.emit(k, o, "")
			}
		case !wasRead && (truncated != nil || !whole):
			continue
		}
		r.kept[k].confirmUnlisted([]key{id})
	}
}

// readAll reads objects by name. A nil entry means that the object does not exist. After an error, readAll starts no
// more requests and returns what it has read.
func (r *runner) readAll(k *kind, version string, ids []key) (map[key]member.Object, error) {
	var mu sync.Mutex
	read := map[key]member.Object{}
	ctx, cancel := context.WithTimeout(r.ctx, kubeclient.RequestTimeout)
	defer cancel()
	reading, failed := errgroup.WithContext(ctx)
	reading.SetLimit(parallelReads)
	for _, id := range ids {
		reading.Go(func() error {
			if failed.Err() != nil {
				return failed.Err()
			}
			o, err := r.api.read(ctx, k, version, id.namespace, id.name)
			if err == nil {
				mu.Lock()
				defer mu.Unlock()
				read[id] = o
			}
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		return read, fmt.Errorf("reading the objects that a list lacks: %w", err)
	}
	return read, nil
}

// spread returns at most n of the keys, evenly spread over all of them.
func spread(ids []key, n int) []key {
	if len(ids) <= n {
		return ids
	}
	out := make([]key, n)
	for i := range out {
		out[i] = ids[i*(len(ids)-1)/(n-1)]
	}
	return out
}
