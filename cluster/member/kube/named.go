package kube

import (
	"context"
	"reflect"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/translate/event"
	table "github.com/fleetgate/fleetgate/translate/kinds"
)

// The events of one watch are ordered, but those of different watches are not. A route may therefore arrive before a
// backend that was created earlier, and would answer 500 until that backend arrives too. To prevent this, the backends
// that a new or changed route refers to are read from the API server, if they are not known yet, before the route is
// delivered.

const (
	fetchTimeout  = time.Second // after that, the watch delivers the object
	parallelReads = 16
)

// backendID identifies a backend that a route refers to.
type backendID struct {
	kind string
	at   key
}

// backends returns the backends that a route refers to, anywhere in its spec, if their objects have to exist.
func backends(o member.Object) map[backendID]bool {
	out := map[backendID]bool{}
	eachOfType(reflect.ValueOf(o).Elem().FieldByName("Spec"), func(b gatewayv1.BackendObjectReference) {
		id := backendID{"Service", key{o.GetNamespace(), string(b.Name)}}
		group := ""
		if b.Group != nil {
			group = string(*b.Group)
		}
		if b.Kind != nil {
			id.kind = string(*b.Kind)
		}
		if b.Namespace != nil {
			id.at.namespace = string(*b.Namespace)
		}
		if kind := table.Named(id.kind); kind.Is(table.MustExist) && kind.Group == group {
			out[id] = true
		}
	})
	return out
}

// eachOfType calls found for each struct of a type in a part of a spec.
func eachOfType[T any](v reflect.Value, found func(T)) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		eachOfType(v.Elem(), found)
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			eachOfType(v.Index(i), found)
		}
	case v.Kind() == reflect.Struct && v.Type() == reflect.TypeFor[T]():
		found(v.Interface().(T))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			eachOfType(v.Field(i), found)
		}
	}
}

// isRoute reports whether a kind is a Gateway API route.
func (k *kind) isRoute() bool { return k.group == gatewayGroup && strings.HasSuffix(k.name, "Route") }

// recordRoute records a route that is new or has a new generation, and may refer to other backends than before.
func (r *runner) recordRoute(k *kind, o member.Object) {
	if !k.isRoute() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if old := r.kept[k].objects[keyOf(o)]; old == nil || old.UID != o.GetUID() ||
		old.Generation != o.GetGeneration() {
		r.fresh = append(r.fresh, o)
	}
}

// fetch is the state of the reads for the routes of one namespace.
type fetch struct {
	began   time.Time
	running int // calls of readBackends
}

// fetchMissingBackends starts to read the unknown backends that new and changed routes refer to. It does nothing before
// the first complete view, because no route is compiled until the backends are listed.
func (r *runner) fetchMissingBackends() {
	routes := map[string][]member.Object{}
	for _, o := range r.fresh {
		routes[o.GetNamespace()] = append(routes[o.GetNamespace()], o)
	}
	r.fresh = nil
	if !r.announced || r.wrongCluster {
		return
	}
	if r.fetches == nil {
		r.fetches = map[string]*fetch{}
	}
	for namespace, own := range routes {
		missing, f := r.unknownBackends(own), r.fetches[namespace]
		if len(missing) == 0 || f != nil && time.Since(f.began) >= fetchTimeout { // The wait must end.
			continue
		}
		if f == nil {
			f = &fetch{began: time.Now()}
			r.fetches[namespace] = f
		}
		f.running++
		r.running.Go(func() {
			r.readBackends(missing)
			r.post(func() {
				f.running--
				if f.running == 0 {
					delete(r.fetches, namespace)
				}
			})
		})
	}
}

// readBackends reads backends, each in its API version, and passes them to the loop. It gives up after fetchTimeout,
// and starts no more requests once one has failed.
func (r *runner) readBackends(missing map[backendID]string) {
	ctx, cancel := context.WithTimeout(r.ctx, fetchTimeout)
	defer cancel()
	reading, failed := errgroup.WithContext(ctx)
	for id, version := range missing {
		select {
		case r.api.fetching <- struct{}{}:
		case <-failed.Done():
			continue
		}
		reading.Go(func() error {
			defer func() { <-r.api.fetching }()
			if failed.Err() != nil {
				return failed.Err()
			}
			k := kindOf(id.kind)
			o, err := r.api.read(ctx, k, version, id.at.namespace, id.at.name)
			if o != nil {
				r.post(func() { r.addBackend(k, o) })
			}
			return err
		})
	}
	if err := reading.Wait(); err != nil {
		r.log.Info("cannot fetch backends that routes refer to, waiting for their watch", "err", err)
	}
}

// addBackend delivers a backend that was read by name, unless its watch has reached that revision and so may have seen
// its deletion.
func (r *runner) addBackend(k *kind, o member.Object) {
	f := r.followerOf(k, o.GetNamespace())
	if r.wrongCluster || f != nil && f.revision != "" && !kubeclient.IsOlder(f.revision, o.GetResourceVersion()) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kept[k].objects[keyOf(o)] != nil {
		return
	}
	_, full := r.kept[k].upsert(o)
	if full == nil { // otherwise its watch reports that the budget is exhausted
		r.emit(k, o, "")
	}
}

// postponeForBackends removes the events that wait for a fetch from r.events, and returns them. To keep their order, it
// postpones the events of all routes, Gateways and policies in the namespace of a waiting route.
func (r *runner) postponeForBackends() (later []member.Event) {
	if len(r.fetches) == 0 {
		return nil
	}
	return r.postpone(func(e member.Event) bool {
		of := table.Named(e.Kind)
		return r.fetches[e.Namespace] != nil && !e.Unknown && e.Name != event.Any && (of.Proxied() || of.Is(table.Policy))
	})
}

// unknownBackends returns the backends of routes that have not been delivered yet, each with the API version to read.
// It omits backends of a kind that is not served, because they cannot exist, and those in namespaces that are not read.
func (r *runner) unknownBackends(routes []member.Object) map[backendID]string {
	out := map[backendID]string{}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range routes {
		for id := range backends(o) {
			k := kindOf(id.kind)
			if version := r.versions[k]; version != "" && r.kept[k].objects[id.at] == nil &&
				r.scope.Load().Reads(id.at.namespace) {
				out[id] = version
			}
		}
	}
	return out
}
