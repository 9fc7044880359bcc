// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// A watch looks idle if its packets are dropped or its API server has lost contact with etcd. Comparing watch positions
// (record.Mark) with other replicas reveals missed changes, but there may be no other replica, and no positions are
// kept for Secrets. So a Source periodically probes the API server: it starts a watch of one object, which takes the
// same network path and must deliver the object at once.
const (
	probeInterval        = 10 * time.Second
	minProbePause        = 250 * time.Millisecond // pause after each probe
	lagThreshold         = 5 * time.Second        // a probe that takes longer is reported as errLagging
	perKindProbeInterval = 2 * time.Minute
)

var errLagging = errors.New("the API server does not deliver changes in time")

// untilTick returns the time until the wall clock reaches the next multiple of interval. Replicas that check a cluster
// at the same time notice its faults together, so no replica appears healthier than another.
func untilTick(interval time.Duration) time.Duration {
	return time.Until(time.Now().Add(interval).Truncate(interval))
}

// streamedList requests a watch that begins only when the API server's cache has caught up with etcd.
var streamedList = metav1.ListOptions{SendInitialEvents: new(true), AllowWatchBookmarks: true,
	ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan}

// probed returns a follower that selects an object which every cluster has.
func (r *runner) probed() *follower {
	if slices.Contains(r.only, "Service") { // An edge replica has no permission to watch Namespaces.
		return &follower{kind: kindOf("Service"), version: "v1",
			only: &member.Ref{Namespace: metav1.NamespaceDefault, Name: "kubernetes"}}
	}
	return &follower{kind: kindOf(kindNamespace), version: "v1", in: metav1.NamespaceSystem}
}

// tryStreaming requests a streamed list until one succeeds. Until then, a timeout of such a list is not a sign of lag,
// because streamed lists never begin if etcd sends no watch progress notifications.
func (r *runner) tryStreaming(ctx context.Context) {
	var retries backoff
	for !r.api.streams.Load() {
		limited, cancel := context.WithTimeout(ctx, kubeclient.RequestTimeout)
		err := r.api.awaitFirstEvent(limited, r.probed(), streamedList)
		cancel()
		if err == nil {
			r.api.streams.Store(true)
		} else if !pause(ctx, retries.after(err, probeInterval)) {
			return
		}
	}
}

// probe repeatedly checks whether watches deliver changes in time, and records the result. It runs until ctx is done.
func (r *runner) probe(ctx context.Context) {
	f := r.probed()
	var retries backoff
	for before := r.currentMarks(); ; {
		began, next := time.Now(), untilTick(probeInterval)
		err := r.probeOnce(ctx, f, noteWatches)
		switch {
		case err == nil || apierrors.IsForbidden(err): // Other errors may come from a proxy in front of the API server.
			r.hearing.record(began)
			err = nil
		case errors.Is(err, errLagging):
		case r.fails(noteCluster) || r.fails(noteDiscovery): // Those problems are more precise.
			r.note(noteWatches, nil)
		default:
			if !maps.Equal(before, r.currentMarks()) { // Changes arrive, and only new requests fail.
				r.note(noteWatches, nil)
			}
			r.rediscover() // Discovery reports all other faults of the API server.
		}
		before = r.currentMarks()
		if !pause(ctx, retries.after(err, minProbePause)) {
			return
		}
		select {
		case <-ctx.Done():
		case <-r.hearing.asked:
		case <-time.After(time.Until(began.Add(next))):
		}
	}
}

func (r *runner) currentMarks() (m record.Marks) {
	r.locked(func() { m = r.marks })
	return m
}

// hearing records the start time of the last watch probe that the API server answered.
type hearing struct {
	asked chan struct{} // a value in this channel starts the next probe at once

	mu        sync.Mutex
	lastProbe time.Time
	changed   chan struct{} // closed and replaced whenever lastProbe changes
}

func (h *hearing) record(began time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	close(h.changed)
	h.lastProbe, h.changed = began, make(chan struct{})
}

func (h *hearing) get() (time.Time, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.lastProbe, h.changed
}

// Heard returns the last time at which watch events are known to have reached the Source. It starts a probe of the API
// server at once, and waits until a probe that began after the call succeeds, or until ctx is done. So it detects a
// failure sooner than Connected, which needs up to 15 s.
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

// pause sleeps for d. It returns false if ctx is done first.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// audit periodically probes each kind that has objects, and relists a kind whose watches lag. It runs until ctx is
// done. An API server has one watch cache per kind, and a single cache can stall. That affects all replicas alike, so
// comparing replicas would not reveal it.
func (r *runner) audit(ctx context.Context) {
	scheduleKindProbes(ctx, func(k *kind) bool { return r.isLagging(ctx, k) }, func(k *kind) {
		limited, cancel := context.WithTimeout(ctx, perKindProbeInterval)
		defer cancel()
		_ = r.Relist(limited, record.PlaceOf(k.name, event.Any)) // The kind's followers report their own failures.
	})
}

// scheduleKindProbes probes every kind once per perKindProbeInterval, and relists those that lag. In between, it probes
// the lagging kinds more often, so that the reported problem clears soon after the fault ends.
func scheduleKindProbes(ctx context.Context, lags func(*kind) bool, list func(*kind)) {
	for pause(ctx, untilTick(perKindProbeInterval)) {
		var lagging []*kind
		for _, k := range kinds {
			if lags(k) {
				list(k)
				lagging = append(lagging, k)
			}
		}
		for len(lagging) > 0 && untilTick(perKindProbeInterval) > probeInterval && pause(ctx, probeInterval) {
			lagging = slices.DeleteFunc(lagging, func(k *kind) bool { return !lags(k) })
		}
	}
}

// isLagging probes a kind, records the result, and reports whether the kind's watches lag.
func (r *runner) isLagging(ctx context.Context, k *kind) bool {
	f, subject := r.probeTarget(k), "watches of "+k.name
	if f == nil {
		r.note(subject, nil)
		return false
	}
	return r.probeOnce(ctx, f, subject) != nil && r.fails(subject)
}

// probeTarget returns a follower that selects one object of a kind, or nil if the kind has no objects.
func (r *runner) probeTarget(k *kind) *follower {
	r.mu.Lock()
	defer r.mu.Unlock()
	for id := range r.kept[k].objects {
		return &follower{kind: k, version: cmp.Or(r.versions[k], k.versions[0]),
			only: &member.Ref{Namespace: id.namespace, Name: id.name}}
	}
	return nil
}

// probeOnce starts a watch, and checks that it delivers the newest state within lagThreshold. It records a delay as a
// problem under the given subject, and clears it if the API server answers. Another error proves nothing, because a
// silent connection ends with one. It returns errLagging if the watch times out.
func (r *runner) probeOnce(ctx context.Context, f *follower, subject string) error {
	limited, cancel := context.WithTimeout(ctx, 2*kubeclient.RequestTimeout)
	defer cancel()
	noted, before := make(chan struct{}), r.currentMarks()
	late := time.AfterFunc(lagThreshold, func() {
		if maps.Equal(before, r.currentMarks()) { // Otherwise changes arrive, and only new requests wait.
			r.note(subject, errLagging)
		}
		close(noted)
	})
	err := r.api.awaitNewest(limited, f)
	if !late.Stop() {
		<-noted
	}
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil && (limited.Err() != nil || apierrors.IsTimeout(err)):
		r.note(subject, errLagging)
		return errLagging
	case err == nil || isRefusal(err):
		r.note(subject, nil)
	}
	return err
}

// awaitNewest starts a watch, and waits for the newest state that the API server can confirm. A watch without a
// resourceVersion cannot be the fallback: like a streamed list, it waits for a progress notification from etcd.
//
// A server without streamed lists answers from its cache, so there the probe tests only the network path. Behind a load
// balancer, such a server may run beside one that has them, and rejects the request as invalid.
func (a *api) awaitNewest(ctx context.Context, f *follower) error {
	if a.streams.Load() {
		err := a.awaitFirstEvent(ctx, f, streamedList)
		if !apierrors.IsBadRequest(err) && !apierrors.IsInvalid(err) {
			return err
		}
	}
	return a.awaitFirstEvent(ctx, f, metav1.ListOptions{ResourceVersion: "0"})
}

// metadataClient returns a metadata client and list options that select a follower's objects.
func (a *api) metadataClient(f *follower, o metav1.ListOptions) (metadata.ResourceInterface, metav1.ListOptions) {
	namespace, name := f.selects()
	if name != "" {
		o.FieldSelector = "metadata.name=" + name
	}
	resource := schema.GroupVersionResource{Group: f.kind.group, Version: f.version, Resource: f.kind.resource}
	return a.metadata.Resource(resource).Namespace(namespace), o
}

// awaitFirstEvent starts a watch, and waits for its first event.
func (a *api) awaitFirstEvent(ctx context.Context, f *follower, o metav1.ListOptions) error {
	client, o := a.metadataClient(f, o)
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
