// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"

	"github.com/fleetgate/fleetgate/cluster/internal/hedge"
	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A watch whose packets are dropped, or whose API server has lost touch with etcd, looks like that of a quiet cluster.
// The marks of other replicas show what it misses, but there may be none, and Secrets have none. So a Source now and
// then starts a watch of one object, which takes the same way and must deliver it at once.
const (
	probeEvery = 10 * time.Second
	probeGap   = 250 * time.Millisecond // pause after each probe
	lateAfter  = 5 * time.Second        // for which no attempt of a probe has been answered
	auditEvery = 2 * time.Minute
)

var errLagging = errors.New("the API server does not deliver changes in time")

// untilTick returns the time until the clock shows a multiple of an interval. Replicas that check a cluster at the same
// time notice its faults together, so none of them seems better than the others.
func untilTick(interval time.Duration) time.Duration {
	return time.Until(time.Now().Add(interval).Truncate(interval))
}

// probe notes whether watches are current, until ctx ends.
func (r *runner) probe(ctx context.Context) {
	f := &follower{kind: kindOf(kindNamespace), version: "v1", in: metav1.NamespaceSystem}
	if slices.Contains(r.only, "Service") { // an edge replica may not watch Namespaces
		f = &follower{kind: kindOf("Service"), version: "v1",
			only: &member.Ref{Namespace: metav1.NamespaceDefault, Name: "kubernetes"}}
	}
	for {
		began, next := time.Now(), untilTick(probeEvery)
		switch err := r.probeOnce(ctx, f, noteWatches); {
		case err == nil || apierrors.IsForbidden(err): // but no error that a proxy may send
			r.hearing.record(began)
		case errors.Is(err, errLagging):
			next = reconfirm
		case r.Connected():
			r.rediscover() // which reports all other faults of the API server
		}
		if !pause(ctx, probeGap) {
			return
		}
		select {
		case <-ctx.Done():
		case <-r.hearing.asked:
		case <-time.After(time.Until(began.Add(next))):
		}
	}
}

// hearing holds when the last probe began that the API server has answered.
type hearing struct {
	asked chan struct{} // holds a token if the next probe must begin at once

	mu      sync.Mutex
	last    time.Time
	changed chan struct{} // closed and replaced with last
}

func (h *hearing) record(began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.changed)
	h.last, h.changed = began, make(chan struct{})
}

func (h *hearing) get() (time.Time, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.last, h.changed
}

// Heard returns the last time at which changes are known to have reached the Source; Connected needs up to 15 s to
// notice that they do not. It probes at once, and waits until that time is after the call, or ctx ends.
func (s *Source) Heard(ctx context.Context) time.Time {
	called := time.Now()
	select {
	case s.hearing.asked <- struct{}{}:
	default:
	}
	for {
		last, changed := s.hearing.get()
		if !last.Before(called) {
			return last
		}
		select {
		case <-ctx.Done():
			return last
		case <-changed:
		}
	}
}

// pause waits for a time. It reports false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// audit probes each kind that has objects, until ctx ends. An API server has a cache for each kind, which can stand
// still alone, and for all replicas. The objects of such a kind are listed instead.
func (r *runner) audit(ctx context.Context) {
	auditKinds(ctx, func(k *kind) bool { return r.lags(ctx, k) }, func(k *kind) {
		limited, cancel := context.WithTimeout(ctx, auditEvery)
		defer cancel()
		_ = r.Relist(limited, record.PlaceOf(k.name, event.Any)) // its followers report their failures
	})
}

// auditKinds is the schedule of audit. A kind that lags is listed once for each audit, but probed more often, so that
// its finding ends soon after the fault.
func auditKinds(ctx context.Context, lags func(*kind) bool, list func(*kind)) {
	for pause(ctx, untilTick(auditEvery)) {
		var lagging []*kind
		for _, k := range kinds {
			if lags(k) {
				list(k)
				lagging = append(lagging, k)
			}
		}
		for len(lagging) > 0 && untilTick(auditEvery) > probeEvery && pause(ctx, probeEvery) {
			lagging = slices.DeleteFunc(lagging, func(k *kind) bool { return !lags(k) })
		}
	}
}

// lags probes a kind, and notes the result.
func (r *runner) lags(ctx context.Context, k *kind) bool {
	f := r.sampleOf(k)
	if f == nil {
		r.note("watches of "+k.name, nil)
		return false
	}
	return errors.Is(r.probeOnce(ctx, f, "watches of "+k.name), errLagging)
}

// sampleOf returns what to probe of a kind: one of its objects, or nil if there is none.
func (r *runner) sampleOf(k *kind) *follower {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.kept[k].objects {
		return &follower{kind: k, version: cmp.Or(r.versions[k], k.versions[0]),
			only: &member.Ref{Namespace: id.namespace, Name: id.name}}
	}
	return nil
}

// probeOnce starts a watch, and notes under a subject whether it delivers the newest state in time. It returns
// errLagging if it has not by the end.
func (r *runner) probeOnce(ctx context.Context, f *follower, subject string) error {
	limited, cancel := context.WithTimeout(ctx, 2*kubeclient.RequestTimeout)
	defer cancel()
	noted := make(chan struct{})
	late := time.AfterFunc(lateAfter, func() { r.note(subject, errLagging); close(noted) })
	_, err := hedge.Do(limited, func(ctx context.Context) (none struct{}, _ error) {
		// A streamed list begins only when the API server's cache has caught up with etcd.
		err := r.api.firstEvent(ctx, f, metav1.ListOptions{SendInitialEvents: new(true), AllowWatchBookmarks: true,
			ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan})
		if err != nil && !apierrors.IsTimeout(err) && ctx.Err() == nil { // the server cannot stream lists
			err = r.api.firstEvent(ctx, f, metav1.ListOptions{})
		}
		return none, err
	}, nil)
	if !late.Stop() {
		<-noted
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && (limited.Err() != nil || apierrors.IsTimeout(err)):
		r.note(subject, errLagging)
		return errLagging
	}
	r.note(subject, nil)
	return err
}

// metadataOf returns the client and the options for a request of the metadata of a follower's objects.
func (a *api) metadataOf(f *follower, o metav1.ListOptions) (metadata.ResourceInterface, metav1.ListOptions) {
	namespace, name := f.selects()
	if name != "" {
		o.FieldSelector = "metadata.name=" + name
	}
	resource := schema.GroupVersionResource{Group: f.kind.group, Version: f.version, Resource: f.kind.resource}
	return a.metadata.Resource(resource).Namespace(namespace), o
}

// firstEvent starts a watch, and waits for its first event.
func (a *api) firstEvent(ctx context.Context, f *follower, o metav1.ListOptions) error {
	client, o := a.metadataOf(f, o)
	w, err := client.Watch(ctx, o)
	if err != nil {
		return err
	}
	defer w.Stop()
	switch e, open := <-w.ResultChan(); {
	case !open:
		return errors.New("the watch has ended")
	case e.Type == watch.Error:
		return apierrors.FromObject(e.Object)
	}
	return nil
}
