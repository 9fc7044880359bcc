// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/fleetgate/fleetgate/cluster/member"
)

// A watch whose packets are dropped, or whose API server has lost touch with etcd, looks like that of a quiet cluster.
// So a Source keeps starting a watch of one object, which takes the same way and must deliver it at once.
//
// The watch of a single kind can stand still too, for example with the API server's cache of that kind. So the Source
// also proves that it is current for one kind after the other, which restarts such a watch.

const (
	probeEvery   = time.Second
	probeGap     = 250 * time.Millisecond // pause after a probe that Heard has asked for
	probeTimeout = 4 * time.Second
	auditEvery   = 2 * time.Second
	auditTimeout = 30 * time.Second // enough to list a kind again
)

var errLagging = errors.New("the API server does not deliver changes in time")

// probe notes whether watches are current, until ctx ends.
func (r *runner) probe(ctx context.Context) {
	for gap := time.Duration(0); pause(ctx, gap); {
		select {
		case <-ctx.Done():
			return
		case <-r.hearing.asked:
			gap = probeGap
		case <-time.After(probeEvery - gap):
			gap = 0
		}
		began := time.Now()
		answered, err := r.probeOnce(ctx)
		if ctx.Err() == nil {
			r.note(noteWatches, err)
		}
		if answered {
			r.hearing.record(began)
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

// Heard returns the last time at which changes are known to have reached the Source; Connected needs seconds to notice
// that they do not. It probes at once, and waits until that time is after the call, or ctx ends.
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

// audit checks the kinds in turn, until ctx ends. It stays with one that does not catch up.
func (r *runner) audit(ctx context.Context) {
	for i := 0; pause(ctx, auditEvery); {
		r.mu.Lock()
		synced := r.synced
		r.mu.Unlock()
		if !synced {
			continue
		}
		limited, cancel := context.WithTimeout(ctx, auditTimeout)
		late := r.catchUp(limited, kinds[i].name, nil) != nil
		cancel()
		if !late {
			r.note(noteAudit, nil)
			i = (i + 1) % len(kinds)
		} else if ctx.Err() == nil && r.Connected() {
			r.note(noteAudit, fmt.Errorf("%s: %w", kinds[i].name, errLagging))
		}
	}
}

// probeOnce returns errLagging if a new watch does not deliver the newest state in time. The followers report all other
// errors. A lack of rights counts as an answer, but no error that a proxy may send.
func (r *runner) probeOnce(ctx context.Context) (answered bool, _ error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	f := &follower{kind: kindOf(kindNamespace), version: "v1", in: metav1.NamespaceSystem}
	if slices.Contains(r.only, "Service") { // an edge replica may not watch Namespaces
		f = &follower{kind: kindOf("Service"), version: "v1",
			only: &member.Ref{Namespace: metav1.NamespaceDefault, Name: "kubernetes"}}
	}
	// A streamed list begins only when the API server's cache has caught up with etcd.
	err := r.api.firstEvent(ctx, f, metav1.ListOptions{SendInitialEvents: new(true), AllowWatchBookmarks: true,
		ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan})
	if err != nil && !apierrors.IsTimeout(err) { // the server cannot stream lists
		err = r.api.firstEvent(ctx, f, metav1.ListOptions{})
	}
	if err != nil && (ctx.Err() != nil || apierrors.IsTimeout(err)) {
		return false, errLagging
	}
	return err == nil || apierrors.IsForbidden(err), nil
}

// firstEvent starts a watch, and waits for its first event.
func (a *api) firstEvent(ctx context.Context, f *follower, o metav1.ListOptions) error {
	client, o := a.metadataOf(f, o)
	w, err := client.Watch(ctx, o)
	if err != nil {
		return err
	}
	defer w.Stop()
	_, err = nextEvent(w)
	return err
}

// nextEvent returns the next event of a watch, or why it has ended.
func nextEvent(w watch.Interface) (watch.Event, error) {
	e, open := <-w.ResultChan()
	switch {
	case !open:
		return e, errors.New("the watch has ended")
	case e.Type == watch.Error:
		return e, apierrors.FromObject(e.Object)
	}
	return e, nil
}
