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

// withdrawal is the removal of a member cluster, or a change of its scope.
type withdrawal struct {
	cluster string
	from    scope.Scope
	to      *scope.Scope // nil = the cluster is removed
}

// drops reports whether the objects of a namespace are no longer read. "" stands for those without a namespace.
func (w withdrawal) drops(cluster, namespace string) bool {
	return cluster == w.cluster && (w.to == nil || namespace != "" && !w.to.Reads(namespace))
}

// Losses returns what a removal or a new scope of a member cluster would take out of service. It changes nothing.
func (r *Registry) Losses(_ context.Context, q api.LossesRequest) (answer api.ClusterAnswer, err error) {
	entry, _ := r.Store.Cluster(q.Cluster)
	w := withdrawal{cluster: q.Cluster, from: entry.Scope, to: q.Scope}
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

// lossOf returns the effect of a withdrawal on one object, which is "" if there is none.
func (r *Registry) lossOf(w withdrawal, k record.Key, exporters map[[2]string][]string) (api.Loss, error) {
	if kind, _, name := translate.ObjectOf(k); kind == record.AccessPolicy && w.drops(k.Cluster, k.Namespace) {
		served, _ := r.pipe.Assembled().InEffect("", record.Key{Kind: record.KindGlobal, Name: name})
		if rollout, ok := served.Value.(*record.GlobalRollout); ok && rollout.Source == k {
			return api.Loss{Effect: api.Lifted}, nil
		}
	}
	served, lost := r.parentsOf(w, k)
	switch {
	case len(served)+len(lost) == 0:
		return api.Loss{}, nil
	case w.drops(k.Cluster, k.Namespace) || len(served) == 0:
		return api.Loss{Effect: api.NotServed}, nil
	}
	rec, err := r.Store.Get(k)
	if err != nil || rec == nil {
		return api.Loss{}, err
	}
	fewer := map[string]bool{}
	for _, ref := range rec.Cur.Refs {
		kind, namespace, name := translate.ObjectOf(ref)
		what, by := kind+" "+namespace+"/"+name, exporters[[2]string{namespace, name}]
		left := slices.DeleteFunc(slices.Clone(by), func(cluster string) bool { return w.drops(cluster, namespace) })
		imported := kinds.Named(kind).Is(kinds.Imported) && len(left) < len(by)
		if w.drops(ref.Cluster, ref.Namespace) || imported && len(left) == 0 {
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
	case k.Kind == record.KindGateway && k.Cluster == w.cluster && w.from.RunsFleets(k.Namespace) &&
		!w.to.RunsFleets(k.Namespace):
		return api.Loss{Effect: api.Unmanaged}, nil
	}
	return api.Loss{}, nil
}

// parentsOf returns the Gateways that serve an object now: those that remain after a withdrawal, and those that do not.
// A Gateway serves itself.
func (r *Registry) parentsOf(w withdrawal, k record.Key) (remaining, lost map[string]bool) {
	remaining, lost = map[string]bool{}, map[string]bool{}
	add := func(cluster, namespace, name string) {
		if what := "Gateway " + namespace + "/" + name; w.drops(cluster, namespace) {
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

// abandoned returns the objects whose statuses are no longer written after a withdrawal: those that are no longer
// served, and those that still are. Gateways come first.
func (r *Registry) abandoned(w withdrawal) (dropped, served []event.Ref) {
	if w.from.ReadOnly {
		return nil, nil
	}
	for _, o := range r.served(w.cluster) {
		if w.drops(w.cluster, o.Namespace) {
			dropped = append(dropped, o)
		} else if w.to.ReadOnly {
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

// finalStatusTimeout bounds how long final statuses are written. With cleanUpTimeout, it is less than the time that a
// request to the leader may take.
const finalStatusTimeout = 25 * time.Second

// writeFinalStatuses gives objects their last status. Their writer must have stopped writing them.
func (r *Registry) writeFinalStatuses(ctx context.Context, to *kube.Source, objects []event.Ref,
	e status.Ending) error {
	ctx, cancel := context.WithTimeout(ctx, finalStatusTimeout)
	defer cancel()
	e.Controllers, e.Now = r.cfg.ControllerNames, metav1.NewTime(time.Now().UTC().Truncate(time.Second))
	return to.ChangeStatuses(ctx, objects, e.Final)
}

// rescope commits a registration with another scope, and then writes what it may not write in the new one: the final
// statuses and, in a cluster that has become read-only, the removal of our finalizers. It returns what it could not do.
func (r *Registry) rescope(ctx context.Context, from scope.Scope, next store.Cluster) (notes []string, err error) {
	to := next.Scope
	dropped, served := r.abandoned(withdrawal{cluster: next.Name, from: from, to: &to})
	release := to.ReadOnly && !from.ReadOnly
	if err := r.storeCluster(ctx, next); err != nil || len(dropped) == 0 && !release {
		return nil, err
	}
	ctx = context.WithoutCancel(ctx)
	r.stopWriting(ctx, r.Relay.Reader(next.Name)) // from here on its writer keeps to the new scope
	note := r.noteIn(&notes, next.Name)
	next.Scope = from
	c, err := r.openClients(ctx, next)
	if err != nil {
		note("statuses and finalizers in the cluster were not updated", err)
		return notes, nil
	}
	source := c.Source.(*kube.Source)
	if release {
		note(finalizersRemain, source.Release(ctx, r.cfg.ControllerNames))
	}
	note(statusesRemain, r.writeFinalStatuses(ctx, source, dropped, status.Ending{
		Message: fmt.Sprintf("Fleetgate no longer reads this namespace of member cluster %s", next.Name)}))
	note(statusesRemain, r.writeFinalStatuses(ctx, source, served, status.Ending{Served: true,
		Message: "Fleetgate only reads this cluster, and no longer updates this status: see fleetgate status"}))
	return notes, nil
}

// What remains in a cluster if it cannot be cleaned up.
const (
	finalizersRemain = "its GatewayClasses may still have Fleetgate's finalizer; remove it with kubectl edit"
	statusesRemain   = "some of its objects keep a status that is no longer true"
)

// noteIn returns a function that logs an error of a clean-up, and adds it to notes.
func (r *Registry) noteIn(notes *[]string, cluster string) func(what string, err error) {
	return func(what string, err error) {
		if err != nil {
			r.Log.Warn("cannot clean up a member cluster", "cluster", cluster, "what", what, "err", err)
			*notes = append(*notes, fmt.Sprintf("%s: %v", what, err))
		}
	}
}
