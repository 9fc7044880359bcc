// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"fmt"
	"maps"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
)

// confirm delivers deletions once it is certain that the kind itself is not being removed. Reading the CRD shows this,
// because a CRD is marked as being deleted before the first of its objects is deleted.
func (r *runner) confirm() {
	for _, k := range kinds {
		r.mu.Lock()
		gone := r.kept[k].release()
		r.mu.Unlock()
		r.emitDeleted(k, gone)
		if r.wrongCluster {
			continue
		}
		r.verify(k)
		ids := r.doubted(k, unconfirmed)
		switch {
		case k.name == kindGrant:
			r.resolve(k, append(ids, r.lostUnseenWithKind(k)...), true)
		case k.custom:
			r.askDefined(k, ids)
		default:
			r.resolve(k, ids, true)
		}
	}
}

// askDefined reads the CRD of some deleted objects. If the read fails or exceeds fetchTimeout, a working CRD watch
// decides instead, because it has had time to show a deletion. The watch never decides for AccessPolicies, because a
// mistake would leave routes unprotected.
func (r *runner) askDefined(k *kind, ids []key) {
	timeout, watched := kubeclient.RequestTimeout, k != access && r.watchesDefinitions()
	if watched {
		timeout = fetchTimeout
	}
	r.ask(topic{k, unconfirmed}, ids, func() (func([]key), error) {
		ctx, cancel := context.WithTimeout(r.ctx, timeout)
		defer cancel()
		defined, err := r.api.defined(ctx, k)
		switch {
		case err == nil:
			return func(ids []key) { r.resolve(k, ids, defined) }, nil
		case !watched:
			return nil, err
		}
		<-ctx.Done()
		return func(ids []key) {
			if r.watchesDefinitions() {
				r.resolve(k, ids, r.watchShows(k))
			}
		}, nil
	})
}

func (r *runner) watchesDefinitions() bool {
	f := r.followed[place{kind: kindOf(kindCRD)}]
	return f != nil && f.isCurrent()
}

// watchShows reports whether the CRD watch has a kind's CRD, and that CRD is not being deleted.
func (r *runner) watchShows(k *kind) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	all, id := r.kept[kindOf(kindCRD)], key{name: k.definition()}
	if _, gone := all.gone[id]; gone || all.objects[id] == nil {
		return false
	}
	crd, err := all.objects[id].Object()
	return err == nil && crd.GetDeletionTimestamp() == nil
}

// lostUnseenWithKind returns all objects of a kind if both discovery and the watch of CRDs say that it is gone.
func (r *runner) lostUnseenWithKind(k *kind) []key {
	if !r.missing[k] || !r.watchesDefinitions() || r.watchShows(k) {
		return nil
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.kept[k].objects))
}

// resolve delivers unconfirmed deletions if their kind is defined, and otherwise holds them.
func (r *runner) resolve(k *kind, ids []key, defined bool) {
	r.accessLost = r.accessLost || k == access && !defined
	r.locked(func() { ids = r.kept[k].resolve(ids, defined) })
	r.emitDeleted(k, ids)
	if k.name == kindCRD && len(ids) > 0 {
		r.rediscover()
	}
}

func (r *runner) emitDeleted(k *kind, gone []key) {
	for _, id := range gone {
		r.forgetStatus(k.ref(id))
		r.events = append(r.events, member.Event{Kind: k.name, Namespace: id.namespace, Name: id.name})
	}
}

// defined reports whether the CRD of a kind exists and is not being deleted. If reading the CRD is forbidden, it
// returns true, except for Fleetgate's kinds: an uninstall revokes that permission before it deletes their CRDs, while
// open watches continue.
func (a *api) defined(ctx context.Context, k *kind) (bool, error) {
	crd, err := a.metadata.Resource(schema.GroupVersionResource{Group: crdGroup, Version: "v1",
		Resource: "customresourcedefinitions"}).Get(ctx, k.definition(), metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return false, nil
	case apierrors.IsForbidden(err) && k.group != access.group:
		return true, nil
	case err != nil:
		return false, fmt.Errorf("reading CRD %s: %w", k.definition(), err)
	}
	return crd.DeletionTimestamp == nil, nil
}
