// SPDX-License-Identifier: Apache-2.0

package view

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/call"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
)

// Each member cluster has one writer: the replica that writes its statuses. Only the writer has both the cluster's
// objects and the ACKs of its proxies. So the leader merges a view from parts: its own part, and one part from each
// other writer.

// viewPartCall asks a writer for its part of a view.
const viewPartCall call.Call[viewPartRequest, viewPart] = "view-part"

// writerCatchUpTimeout is how long a cluster's writer may wait before it answers a viewPartCall. The writer waits until
// it has learned that the requested clusters are assigned to it, and has reached the leader's served index. This
// timeout plus the timeout in markUnreadChanges must stay below admin.ViewPartTimeout.
const writerCatchUpTimeout = time.Second

type viewPartRequest struct {
	Query    api.Query
	Clusters []string
	Detached []string // clusters whose objects may differ from the served versions
	Index    uint64
}

// viewPart holds the objects that a query selects in one writer's clusters, in the order of the view.
type viewPart struct {
	Entries    []objectEntry
	LiveRoutes int        // see api.View; set only if the view is not paginated
	RouteCount *api.Count // see api.View
	More       bool       // there may be more objects beyond this page
	Behind     []string   // the clusters that are left out because the writer has not caught up
}

// objectEntry is one object of a viewPart. Exactly one of the fields from Gateway to LiveParents is set.
type objectEntry struct {
	Cluster     string
	At          *api.Position    `json:",omitempty"` // nil if the view is not paginated
	Gateway     *api.Gateway     `json:",omitempty"`
	ListenerSet *api.ListenerSet `json:",omitempty"`
	Route       *api.Route       `json:",omitempty"`
	Policy      *api.Policy      `json:",omitempty"`
	Export      *api.Export      `json:",omitempty"`
	LiveParents int              `json:",omitempty"` // set instead of Route for an omitted live route: its parent count
	// Labels is nil if the labels are unknown, or if the query has no selector.
	Labels *map[string]string `json:",omitempty"`
}

// refAndMemberState returns a reference to the entry's object, and a pointer to the field that describes the object in
// its member cluster. The pointer is nil for a ServiceExport and for an omitted route.
func (e objectEntry) refAndMemberState() (api.Ref, *api.MemberState) {
	ref := func(kind, namespace, name string) api.Ref {
		return api.Ref{Cluster: e.Cluster, Kind: kind, Namespace: namespace, Name: name}
	}
	switch {
	case e.Gateway != nil:
		return ref("Gateway", e.Gateway.Namespace, e.Gateway.Name), &e.Gateway.MemberState
	case e.ListenerSet != nil:
		return ref("ListenerSet", e.ListenerSet.Namespace, e.ListenerSet.Name), &e.ListenerSet.MemberState
	case e.Route != nil:
		return ref(e.Route.Kind, e.Route.Namespace, e.Route.Name), &e.Route.MemberState
	case e.Policy != nil:
		return ref(e.Policy.Kind, e.Policy.Namespace, e.Policy.Name), &e.Policy.MemberState
	}
	return api.Ref{}, nil
}

// addTo adds an entry to a view, and reports whether the entry counts toward the page limit.
func (e objectEntry) addTo(v *api.View) (listed bool) {
	switch {
	case e.Gateway != nil:
		v.Gateways = append(v.Gateways, *e.Gateway)
	case e.ListenerSet != nil:
		v.ListenerSets = append(v.ListenerSets, *e.ListenerSet)
	case e.Route != nil:
		v.Routes = append(v.Routes, *e.Route)
	case e.Policy != nil:
		v.Policies = append(v.Policies, *e.Policy)
	case e.Export != nil:
		v.Exports = append(v.Exports, *e.Export)
	default:
		v.LiveRoutes += e.LiveParents
		return false
	}
	return true
}

// mergeParts adds the objects of parts to a view, up to the page limit, and then applies the query's label selector.
func mergeParts(v *api.View, q api.Query, parts []viewPart) {
	var all []objectEntry
	more := false
	for _, p := range parts {
		all, more = append(all, p.Entries...), more || p.More
		v.LiveRoutes += p.LiveRoutes
		if p.RouteCount != nil {
			sum := *cmp.Or(v.RouteCount, &api.Count{})
			v.RouteCount = &api.Count{Good: sum.Good + p.RouteCount.Good, Total: sum.Total + p.RouteCount.Total}
		}
	}
	if len(parts) > 1 {
		slices.SortStableFunc(all, func(a, b objectEntry) int {
			if a.At != nil && b.At != nil && a.At.List != b.At.List {
				return a.At.List - b.At.List
			}
			return cmp.Compare(a.Cluster, b.Cluster)
		})
	}
	labels, listed := map[api.Ref]map[string]string{}, 0
	for i, e := range all {
		if !e.addTo(v) {
			continue
		}
		if e.Labels != nil {
			ref, _ := e.refAndMemberState()
			labels[ref] = *e.Labels
		}
		listed++
		if listed == q.Limit {
			if more || i+1 < len(all) {
				v.Continue = e.At.Token()
			}
			break
		}
	}
	v.Select(q.Selector, func(cluster, kind, namespace, name string) (map[string]string, bool) {
		set, known := labels[api.Ref{Cluster: cluster, Kind: kind, Namespace: namespace, Name: name}]
		return set, known
	})
}

// addObjects adds the objects that a query selects to a view whose Clusters field is already set. The last argument
// maps each cluster to its writer: the replica that writes the cluster's statuses, and supplies its objects for the
// view.
func (b *Builder) addObjects(v *api.View, q api.Query, writers map[string]string) {
	if q.Only == api.NoObjects {
		mergeParts(v, q, nil)
		return
	}
	others := maps.Clone(writers)
	maps.DeleteFunc(others, func(_, writer string) bool { return writer == v.Knowledge.Replica })
	detached := findDivergedClusters(v)
	own := statusView{Builder: b, divergedClusters: detached,
		includesCluster: func(cluster string) bool { return others[cluster] == "" }}
	if b.Statuses.Leading() {
		own.cacheKey = fmt.Sprint("all but ", slices.Sorted(maps.Keys(others)))
	}
	var answers []relay.Answer[viewPart]
	var asking sync.WaitGroup
	asking.Go(func() {
		contain.Do(b.Log, "asking the writers for a view", func() {
			answers = b.askWritersForParts(q, slices.Sorted(maps.Keys(others)), detached)
		})
	})
	parts := []viewPart{own.listObjects(q)}
	asking.Wait()
	for _, answer := range answers {
		if answer.Err != nil {
			answer.Value = b.fallbackPart(v, q, answer.Clusters, answer.Err)
		} else if len(answer.Value.Behind) > 0 {
			parts = append(parts, b.fallbackPart(v, q, answer.Value.Behind, errWriterBehind))
		}
		parts = append(parts, answer.Value)
	}
	mergeParts(v, q, parts)
}

var errWriterBehind = errors.New("its writer has not caught up with the leader")

func (b *Builder) askWritersForParts(q api.Query, clusters, detached []string) []relay.Answer[viewPart] {
	clusters = slices.DeleteFunc(clusters, func(c string) bool { return cmp.Or(q.Cluster, c) != c })
	if len(clusters) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), admin.ViewPartTimeout)
	defer cancel()
	index := b.Pipeline.ServedIndex()
	return relay.Gather(ctx, b.Membership.Session().Relay, viewPartCall, clusters, func(own []string) viewPartRequest {
		return viewPartRequest{q, own, detached, index}
	})
}

// fallbackPart builds the view's objects for the given clusters from the leader's own data, because the clusters'
// writer has not answered or is behind. It marks those clusters as not being read, so that no client assumes that the
// objects are up to date.
func (b *Builder) fallbackPart(v *api.View, q api.Query, clusters []string, why error) viewPart {
	for i, c := range v.Clusters {
		if slices.Contains(clusters, c.Name) {
			setLeaderEntry(&v.Clusters[i], v.Leader, api.ClusterReplica{Synced: c.Synced, Disconnected: true,
				Reason: why.Error(), Since: v.Knowledge.Time})
		}
	}
	b.Statuses.CountChange() // Change the revision, so that clients fetch the view again.
	return statusView{Builder: b, divergedClusters: clusters, includesCluster: clusterSetPredicate(clusters),
		countUncachedRoutes: true}.listObjects(q)
}

func clusterSetPredicate(clusters []string) func(string) bool {
	set := map[string]bool{}
	for _, cluster := range clusters {
		set[cluster] = true
	}
	return func(cluster string) bool { return set[cluster] }
}

// Handle registers the handler for the leader's requests.
func (b *Builder) Handle(m call.Mux) { viewPartCall.Handle(m, b.handlePartRequest) }

func (b *Builder) handlePartRequest(ctx context.Context, q viewPartRequest) (viewPart, error) {
	ctx, cancel := context.WithTimeout(ctx, writerCatchUpTimeout)
	defer cancel()
	var ready, behind []string
	for _, cluster := range q.Clusters {
		if b.Statuses.AwaitWriting(ctx, []string{cluster}) == nil && b.Pipeline.AwaitCluster(ctx, cluster, q.Index) == nil {
			ready = append(ready, cluster)
		} else {
			behind = append(behind, cluster)
		}
	}
	has := clusterSetPredicate(ready)
	detached := slices.DeleteFunc(q.Detached, func(cluster string) bool { return !has(cluster) })
	p := statusView{Builder: b, divergedClusters: detached, includesCluster: has,
		cacheKey: fmt.Sprint(ready)}.listObjects(q.Query)
	p.Behind = behind
	return p, nil
}
