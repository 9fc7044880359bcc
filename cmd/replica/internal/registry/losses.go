package registry

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// scopeChange is the removal of a member cluster, or a change of its scope: the namespaces that Fleetgate reads there,
// and what it may write.
type scopeChange struct {
	cluster  string
	oldScope scope.Scope
	newScope *scope.Scope // nil if the cluster is removed
}

// dropsNamespace reports whether the objects of a namespace are no longer read after the change. An empty namespace
// means the cluster-scoped objects.
func (w scopeChange) dropsNamespace(cluster, namespace string) bool {
	return cluster == w.cluster && (w.newScope == nil || namespace != "" && !w.newScope.Reads(namespace))
}

// Losses returns the objects that would be affected if a member cluster were removed or given a new scope. It changes
// nothing.
func (r *Registry) Losses(_ context.Context, q api.LossesRequest) (answer api.ClusterAnswer, err error) {
	entry, _ := r.Store.Cluster(q.Cluster)
	w := scopeChange{cluster: q.Cluster, oldScope: entry.Scope, newScope: q.Scope}
	exporters := map[[2]string][]string{} // by namespace and name of a Service
	for _, k := range r.pipe.Exports() {
		service := [2]string{k.Namespace, k.Name}
		exporters[service] = append(exporters[service], k.Cluster)
	}
	for _, k := range r.pipe.Objects() {
		loss, err := r.lossOf(w, k, exporters)
		if err != nil {
			return answer, err
		}
		if loss.Effect != "" {
			loss.Cluster = k.Cluster
			loss.Kind, loss.Namespace, loss.Name = translate.ObjectOf(k)
			answer.Losses = append(answer.Losses, loss)
		}
	}
	slices.SortFunc(answer.Losses, func(a, b api.Loss) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.Kind, b.Kind),
			cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return answer, nil
}

// lossOf returns the effect of a scope change on one object. The Effect field is empty if the object is unaffected.
func (r *Registry) lossOf(w scopeChange, k record.Key, exporters map[[2]string][]string) (api.Loss, error) {
	if kind, _, name := translate.ObjectOf(k); kind == record.AccessPolicy && w.dropsNamespace(k.Cluster, k.Namespace) {
		served, _ := r.pipe.Assembled().InEffect("", record.Key{Kind: record.KindGlobal, Name: name})
		if rollout, ok := served.Value.(*record.GlobalRollout); ok && rollout.Source == k {
			return api.Loss{Effect: api.Lifted}, nil
		}
	}
	served, lost := r.servingGateways(w, k)
	switch {
	case len(served)+len(lost) == 0:
		return api.Loss{}, nil
	case w.dropsNamespace(k.Cluster, k.Namespace) || len(served) == 0:
		return api.Loss{Effect: api.NotServed}, nil
	}
	rec, err := r.Store.Get(k)
	if err != nil || rec == nil {
		return api.Loss{}, err
	}
	fewer := map[string]bool{}
	for _, ref := range rec.Cur.Refs {
		kind, namespace, name := translate.ObjectOf(ref)
		what, by := kind+" "+namespace+"/"+name, exporters[[2]string{namespace, ref.ExportName()}]
		left := slices.DeleteFunc(slices.Clone(by), func(cluster string) bool {
			return w.dropsNamespace(cluster, namespace)
		})
		imported := kinds.Named(kind).Is(kinds.Imported) && len(left) < len(by)
		if w.dropsNamespace(ref.Cluster, ref.Namespace) || imported && len(left) == 0 {
			lost[what] = true
		} else if imported {
			fewer[what] = true
		}
	}
	names := func(set map[string]bool) string { return strings.Join(slices.Sorted(maps.Keys(set)), ", ") }
	switch {
	case len(lost) > 0:
		return api.Loss{Effect: api.Broken, Loses: names(lost)}, nil
	case len(fewer) > 0:
		return api.Loss{Effect: api.FailsOver, Loses: names(fewer)}, nil
	case k.Kind == record.KindGateway && k.Cluster == w.cluster && w.oldScope.RunsFleets(k.Namespace) &&
		!w.newScope.RunsFleets(k.Namespace):
		return api.Loss{Effect: api.Unmanaged}, nil
	}
	return api.Loss{}, nil
}

// servingGateways returns the Gateways that currently serve an object, split by whether they remain after the scope
// change. If the object is a Gateway, it counts as served by itself.
func (r *Registry) servingGateways(w scopeChange, k record.Key) (remaining, lost map[string]bool) {
	remaining, lost = map[string]bool{}, map[string]bool{}
	add := func(cluster, namespace, name string) {
		if what := "Gateway " + namespace + "/" + name; w.dropsNamespace(cluster, namespace) {
			lost[what] = true
		} else {
			remaining[what] = true
		}
	}
	switch k.Kind {
	case record.KindGateway:
		if _, ours := r.pipe.Gateway(k); ours {
			add(k.Cluster, k.Namespace, k.Name)
		}
	case record.KindListenerSet:
		if s, ok := r.pipe.ListenerSet(k); ok && s.Valid {
			add(s.Gateway.Cluster, s.Gateway.Namespace, s.Gateway.Name)
		}
	case record.KindRoute:
		s, _ := r.pipe.Route(k)
		for _, p := range s.Parents {
			if p.Attached {
				add(record.SplitName(p.Fleet))
			}
		}
	}
	return remaining, lost
}

// objectsLosingStatusUpdates returns the objects whose statuses Fleetgate stops writing after the scope change. The
// first list holds the objects that are no longer served. The second holds the objects that are still served, but whose
// cluster becomes read-only. Gateways come first in both lists.
func (r *Registry) objectsLosingStatusUpdates(w scopeChange) (dropped, served []event.Ref) {
	if w.oldScope.ReadOnly {
		return nil, nil
	}
	for _, o := range r.servedObjects(w.cluster) {
		if w.dropsNamespace(w.cluster, o.Namespace) {
			dropped = append(dropped, o)
		} else if w.newScope.ReadOnly {
			served = append(served, o)
		}
	}
	return gatewaysFirst(dropped), gatewaysFirst(served)
}

func gatewaysFirst(all []event.Ref) []event.Ref {
	isGateway := func(o event.Ref) bool { return o.Kind == "Gateway" }
	gateways := slices.DeleteFunc(slices.Clone(all), func(o event.Ref) bool { return !isGateway(o) })
	return append(gateways, slices.DeleteFunc(all, isGateway)...)
}

// finalStatusTimeout limits the time for writing final statuses. finalStatusTimeout plus cleanUpTimeout must be less
// than the timeout of a request to the leader, because one request to remove a cluster waits for both.
const finalStatusTimeout = 25 * time.Second

// writeFinalStatuses writes the last status that the objects get from Fleetgate. The cluster's writer must already have
// stopped updating them.
func (r *Registry) writeFinalStatuses(ctx context.Context, to *kube.Source, objects []event.Ref,
	e status.Ending) error {
	ctx, cancel := context.WithTimeout(ctx, finalStatusTimeout)
	defer cancel()
	e.Controllers, e.Now = r.cfg.ControllerNames, metav1.NewTime(time.Now().UTC().Truncate(time.Second))
	return to.ChangeStatuses(ctx, objects, e.Final)
}

// changeScope commits a registration with a new scope. It then writes the final statuses and, if the cluster has become
// read-only, removes Fleetgate's finalizers. It uses API clients with the old scope for this clean-up, because the new
// scope forbids those writes. It returns a note for each write that failed.
func (r *Registry) changeScope(ctx context.Context, from scope.Scope, next store.Cluster) (notes []string, err error) {
	to := next.Scope
	dropped, served := r.objectsLosingStatusUpdates(scopeChange{cluster: next.Name, oldScope: from, newScope: &to})
	release := to.ReadOnly && !from.ReadOnly
	if err := r.commitRegistration(ctx, next); err != nil || len(dropped) == 0 && !release {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	r.awaitRegistrationsOnWriter(ctx, r.Relay.Reader(next.Name)) // From here on, the writer uses the new scope.
	note := r.cleanUpErrorReporter(&notes, next.Name)
	next.Scope = from
	c, err := r.openWithNewClients(ctx, next)
	if err != nil {
		note("statuses and finalizers in the cluster were not updated", err)
		return notes, nil
	}
	source := c.Source.(*kube.Source)
	if release {
		note(noteFinalizersRemain, source.Release(ctx, r.cfg.ControllerNames))
	}
	note(noteStatusesRemain, r.writeFinalStatuses(ctx, source, dropped, status.Ending{
		Message: fmt.Sprintf("Fleetgate no longer reads this namespace of member cluster %s", next.Name)}))
	note(noteStatusesRemain, r.writeFinalStatuses(ctx, source, served, status.Ending{Served: true,
		Message: "Fleetgate only reads this cluster, and no longer updates this status: see fleetgate status"}))
	return notes, nil
}

// These notes tell the user what remains in a cluster after a failed clean-up.
const (
	noteFinalizersRemain = "its GatewayClasses may still have Fleetgate's finalizer; remove it with kubectl edit"
	noteStatusesRemain   = "some of its objects keep a status that is no longer true"
)

// cleanUpErrorReporter returns a function that logs a clean-up error and appends it to notes.
func (r *Registry) cleanUpErrorReporter(notes *[]string, cluster string) func(what string, err error) {
	return func(what string, err error) {
		if err != nil {
			r.Log.Warn("cannot clean up a member cluster", "cluster", cluster, "what", what, "err", err)
			*notes = append(*notes, fmt.Sprintf("%s: %v", what, err))
		}
	}
}
