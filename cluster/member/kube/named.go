package kube

import (
	"context"
	"reflect"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/member"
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

var backendReference = reflect.TypeFor[gatewayv1.BackendObjectReference]()

// backendID identifies a backend that a route refers to.
type backendID struct {
	kind string
	at   key
}

// backends returns the backends that a route refers to, anywhere in its spec, if their objects have to exist.
func backends(o member.Object) map[backendID]bool {
	out := map[backendID]bool{}
	eachBackend(reflect.ValueOf(o).Elem().FieldByName("Spec"), func(b gatewayv1.BackendObjectReference) {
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

// eachBackend calls found for each backend reference in a part of a spec.
func eachBackend(v reflect.Value, found func(gatewayv1.BackendObjectReference)) {
	switch {
	case v.Kind() == reflect.Pointer && !v.IsNil():
		eachBackend(v.Elem(), found)
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			eachBackend(v.Index(i), found)
		}
	case v.Kind() == reflect.Struct && v.Type() == backendReference:
		found(v.Interface().(gatewayv1.BackendObjectReference))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			eachBackend(v.Field(i), found)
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

// fetchMissingBackends reads the unknown backends that new and changed routes refer to. Before the first complete view
// it has nothing to do: no route is compiled without the lists of backends.
func (r *runner) fetchMissingBackends() {
	routes := r.fresh
	r.fresh = nil
	if !r.announced || r.wrongCluster {
		return
	}
	missing := r.unknownBackends(routes)
	if len(missing) == 0 {
		return
	}
	var under errgroup.Group
	under.SetLimit(parallelReads)
	ctx, cancel := context.WithTimeout(r.ctx, fetchTimeout)
	defer cancel()
	type answer struct {
		k *kind
		o member.Object
	}
	found := make(chan answer, len(missing)) // nothing receives before all reads have started
	for id, version := range missing {
		k := kindOf(id.kind)
		under.Go(func() error {
			o, err := r.api.read(ctx, k, version, id.at.namespace, id.at.name)
			if o != nil {
				found <- answer{k, o}
			}
			return err
		})
	}
	go func() {
		if err := under.Wait(); err != nil {
			r.log.Info("cannot fetch backends that routes refer to, waiting for their watch", "err", err)
		}
		close(found)
	}()
	for a := range found {
		r.mu.Lock()
		_, full := r.kept[a.k].upsert(a.o)
		r.mu.Unlock()
		if full == nil { // otherwise its watch reports that the budget is exhausted
			r.emit(a.k, a.o, "")
		}
	}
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
