// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/metadata"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
)

// evidence is what a consistent read has shown of the objects of one follower. Without objects and lastChange, it
// proves only a follower whose watch reaches revision, which that of a quiet kind never does.
type evidence struct {
	revision   string         // the cluster's revision
	objects    map[key]string // resourceVersion of each object at revision; nil = not listed
	lastChange string         // no object has changed between this resourceVersion and revision; "" = unknown
	err        error
}

const (
	// fewObjects is the number of objects of a follower up to which a proof lists their metadata at once.
	fewObjects = 500
	// An API server sends a bookmark two seconds before a watch ends, so such a watch gets one after about a second.
	replaySeconds = 3
	listTimeout   = time.Minute
)

// metadataOf returns the client and the options for a request of the metadata of a follower's objects.
func (a *api) metadataOf(f *follower, o metav1.ListOptions) (metadata.ResourceInterface, metav1.ListOptions) {
	namespace, name := f.selects()
	o.LabelSelector = f.kind.selector
	if name != "" {
		o.FieldSelector = "metadata.name=" + name
	}
	resource := schema.GroupVersionResource{Group: f.kind.group, Version: f.version, Resource: f.kind.resource}
	return a.metadata.Resource(resource).Namespace(namespace), o
}

// listVersions reads the newest versions of a follower's objects, unless there are more than limit, 0 = no limit.
func (a *api) listVersions(ctx context.Context, f *follower, limit int64) *evidence {
	timeout := kubeclient.RequestTimeout
	if limit == 0 {
		timeout = listTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client, o := a.metadataOf(f, metav1.ListOptions{Limit: limit})
	list, err := client.List(ctx, o)
	if err != nil {
		return &evidence{err: err}
	}
	out := &evidence{revision: list.ResourceVersion}
	if list.Continue != "" {
		return out
	}
	out.objects = make(map[key]string, len(list.Items))
	for i := range list.Items {
		if o := &list.Items[i]; f.kind.name != kindCRD || isOurDefinition(o.Name) {
			out.objects[keyOf(o)] = o.ResourceVersion
		}
	}
	return out
}

// replay watches the changes of a follower's objects from one resourceVersion to another, at a cost that does not
// depend on the number of objects. It returns nil if the API server cannot tell, or if urgent is closed first.
func (a *api) replay(ctx context.Context, f *follower, from, to string, urgent <-chan struct{}) *evidence {
	if from == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replaySeconds*time.Second)
	defer cancel()
	go func() {
		select {
		case <-urgent:
			cancel()
		case <-ctx.Done():
		}
	}()
	client, o := a.metadataOf(f, metav1.ListOptions{ResourceVersion: from, AllowWatchBookmarks: true,
		TimeoutSeconds: new(int64(replaySeconds))})
	w, err := client.Watch(ctx, o)
	if err != nil {
		return nil
	}
	defer w.Stop()
	for {
		e, err := nextEvent(w)
		o, ok := e.Object.(metav1.Object)
		if err != nil || !ok {
			return nil
		}
		if e.Type != watch.Bookmark {
			from = o.GetResourceVersion()
		}
		if reaches(o.GetResourceVersion(), to) {
			return &evidence{revision: to, lastChange: from}
		}
	}
}

// reaches reports whether a resourceVersion is known to be the same as another one, or later.
func reaches(revision, other string) bool {
	return other != "" && revision == other || kubeclient.IsOlder(other, revision)
}
