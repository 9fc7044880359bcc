package replica

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// view returns the objects that a query selects, and what this replica knows of the group. On the leader that is
// everything. The revision is an ETag of the content, except for its times. If it equals known, the view is nil.
func (r *replica) view(q api.Query, known string) (view *api.View, revision string) {
	beats, now := r.membership.Heartbeats(), time.Now()
	v := r.viewGroup(beats, now)
	reported := session.Reports(beats, now)
	r.survey.AddFailures(&v, q) // part of the revision, since a certificate expires without any change
	// The revision is determined before the objects are read, so that a change in the meantime leads to a new one.
	if revision = r.revision(v, reported); known != "" && revision == known && !q.Fresh {
		return nil, revision
	}
	v.AddReports(reported, r.pipe.ClustersInStore())
	r.addRegistrations(v.Clusters)
	v.Clusters = r.registry.AddRefused(v.Clusters)
	if !q.OmitLive {
		r.viewNamespaces(v.Clusters)
	}
	rollouts := r.queues.Rollouts()
	for i := range v.Clusters {
		v.Clusters[i].Rollout = rollouts[v.Clusters[i].Name]
		v.Clusters[i].Incomplete = !r.pipe.IsComplete(v.Clusters[i].Name)
	}
	v.Knowledge = r.knowledge(v.Replicas, reported, now)
	r.statusesOf(&v).addObjects(&v, q)
	v.Select(q.Selector, r.labels)
	r.survey.Annotate(&v, q)
	if q.Name != "" { // after the objects: a fleet that lacks the deletion of one is then among these
		v.Unconverged, v.Unheard = r.statuses.State.Progress.Unconverged(q.Cluster)
	}
	if q.Fresh {
		r.findUnread(&v)
	}
	v.FillRows()
	return &v, revision
}

// revision returns a hash of everything that a view is made from. Objects and their statuses are represented by
// counters of their changes, so that no object has to be read.
func (r *replica) revision(v api.View, reported map[string]shard.Report) string {
	v.Replicas = slices.Clone(v.Replicas)
	for i := range v.Replicas {
		v.Replicas[i].LastHeard = time.Time{}
	}
	b, err := json.Marshal([]any{v, reported, r.pipe.ServedIndex(), r.statuses.Observed(), r.queues.Rollouts()})
	if err != nil {
		r.log.Warn("cannot tell whether a view has changed", "err", err)
		return ""
	}
	return fmt.Sprintf("\"%x\"", sha256.Sum256(b))
}

// addObjects adds the objects that a query selects.
func (r statusView) addObjects(v *api.View, q api.Query) {
	page := admin.NewPage(q)
	for k := range page.Keys(r.pipe.Gateways) {
		if !selects(q, api.Gateways, k) {
			continue
		}
		if g, ok := r.viewGateway(k); ok {
			g.MemberState = r.newest(k.Cluster, "Gateway", g.Namespace, g.Name, q.Specs)
			v.Gateways = append(v.Gateways, g)
			page.Count()
		}
	}
	r.addRoutes(v, q, page)
	r.addAttached(v, q, page)
	r.addExports(v, q, page)
	v.Continue = page.Continue()
}

// addRoutes adds the routes that a query selects.
func (r statusView) addRoutes(v *api.View, q api.Query, page *admin.Page) {
	if q == (api.Query{OmitLive: true}) && r.statuses.Leading() {
		v.LiveRoutes, v.Routes = r.statuses.RouteViews.Read(fmt.Sprint(r.pipe.LastRebuild(), r.detached), r.pipe.Routes,
			r.viewRoute)
	} else if q.Only == api.AllObjects || q.Only == api.Routes {
		for k := range page.Keys(func() []record.Key { return r.routeKeys(q) }) {
			if !selects(q, api.Routes, k) {
				continue
			}
			if rt, ok := r.viewRoute(k); ok && q.OmitLive && rt.IsLive() {
				v.LiveRoutes += len(rt.Parents)
			} else if ok {
				v.Routes = append(v.Routes, rt)
				page.Count()
			}
		}
	}
	for i := range v.Routes {
		rt := &v.Routes[i]
		rt.MemberState = r.newest(rt.Cluster, rt.Kind, rt.Namespace, rt.Name, q.Specs)
		if q.Name != "" {
			rt.Proxies = r.proxiesOfRoute(*rt)
		}
	}
}

// addExports adds the ServiceExports that have a problem, if the query selects all kinds of objects.
func (r *replica) addExports(v *api.View, q api.Query, page *admin.Page) {
	if q.Only != api.AllObjects {
		return
	}
	for k := range page.Keys(r.pipe.Exports) {
		s, ok := r.pipe.Export(k)
		if conditions := api.Conditions(s.Conditions); ok && selects(q, api.AllObjects, k) &&
			api.FirstBad(conditions) != nil {
			v.Exports = append(v.Exports, api.Export{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name,
				Conditions: conditions, Where: r.where(k.Cluster, s.Object)})
			page.Count()
		}
	}
}

// selects reports whether a query asks for the object of a record.
func selects(q api.Query, kind api.Objects, k record.Key) bool {
	_, namespace, name := translate.ObjectOf(k)
	return q.Selects(kind, k.Cluster, namespace, name)
}

// addAttached adds the ListenerSets and policies that a query selects.
func (r statusView) addAttached(v *api.View, q api.Query, page *admin.Page) {
	for k := range page.Keys(func() []record.Key { return r.attachedKeys(q) }) {
		if selects(q, api.ListenerSets, k) {
			if l, ok := r.viewListenerSet(k); ok {
				l.MemberState = r.newest(k.Cluster, "ListenerSet", l.Namespace, l.Name, q.Specs)
				v.ListenerSets = append(v.ListenerSets, l)
				page.Count()
			}
		}
		if selects(q, api.Policies, k) {
			if p, ok := r.viewPolicy(k); ok {
				p.MemberState = r.newest(k.Cluster, p.Kind, p.Namespace, p.Name, q.Specs)
				v.Policies = append(v.Policies, p)
				page.Count()
			}
		}
	}
}

// withoutReplaced removes the disconnected proxies that a provisioned fleet no longer lists, because a rollout replaced
// their pods.
func withoutReplaced(proxies []xds.Report, fleet func(name string) (store.Fleet, bool)) []xds.Report {
	return slices.DeleteFunc(proxies, func(p xds.Report) bool {
		if p.Connected || p.Crashes.Since(time.Now().Add(-time.Minute)) > 0 { // a pod that keeps crashing is not listed
			return false
		}
		state, ok := fleet(p.Fleet)
		return ok && state.Provisioned && !slices.Contains(state.Proxies, p.Proxy)
	})
}

// viewGroup returns a view without objects and member clusters.
func (r *replica) viewGroup(beats map[string]shard.Heartbeat, now time.Time) api.View {
	index, hash := r.db.StateHash()
	v := api.View{APIVersion: api.Version, Kind: "View", ClusterID: r.db.ClusterID(), Index: index, StateHash: hash,
		Replicas: []api.Replica{}, Gateways: []api.Gateway{}, ListenerSets: []api.ListenerSet{}, Routes: []api.Route{},
		Policies: []api.Policy{}, Shards: []api.Shard{}}
	v.Proxies = slices.DeleteFunc(withoutReplaced(r.statuses.Acks.All(), r.db.Fleet), func(p xds.Report) bool {
		return !p.Connected && r.pipe.Due(p.Fleet, math.MaxUint64) == 0 // its Gateway is gone too
	})
	if r.joined() {
		v.Leader = r.membership.LeaderID()
	}
	if v.Leader == "" {
		v.Notice = r.membership.NoLeader()
		v.Proxies = r.xds.Proxies()
	}
	r.role.describe(&v)
	votes := map[string]bool{}
	if r.joined() {
		for _, m := range r.group.Members() {
			votes[m.ID] = m.Voter
		}
	}
	for _, rep := range r.db.Replicas() {
		b := beats[rep.ID]
		out := api.Replica{ID: rep.ID, Raft: rep.Raft, XDS: rep.XDS, Admin: rep.Admin, Version: rep.Version,
			Role: "Follower", Live: b.IsLive(now), Drained: rep.Drained,
			Applied: b.Applied, Shards: b.Shards, Proxies: b.Proxies, LastHeard: b.Heard.UTC().Truncate(time.Second)}
		if out.Live && b.Report != nil {
			out.Trouble = b.Report.Trouble
		} else if r.joined() {
			out.Trouble = r.group.Complaint(rep.ID)
		}
		switch {
		case rep.ID == v.Leader:
			out.Role, out.Live = "Leader", true
		case !out.Live:
			out.Role = "Unreachable"
		case !votes[rep.ID]:
			out.Role = "Nonvoter"
		}
		v.Replicas = append(v.Replicas, out)
	}
	r.addLag(&v)
	v.Format = r.viewFormat(v, beats, now)
	var loads map[uint64]float64
	if r.joined() {
		loads = r.leader.Loads()
	}
	_, shards := r.db.Table()
	for _, s := range shards {
		v.Shards = append(v.Shards, api.Shard{ID: s.ID, Cluster: s.Cluster, From: fmt.Sprintf("%016x", s.From),
			To: fmt.Sprintf("%016x", s.To), Owner: shard.ReplicaOf(s.Owner), Epoch: s.Epoch,
			Next: shard.ReplicaOf(s.Next), Placed: s.Placed, LoadPercent: math.Round(1000*loads[s.ID]) / 10})
	}
	return v
}

// addRegistrations fills in how member clusters were registered.
func (r *replica) addRegistrations(clusters []api.MemberCluster) {
	for i := range clusters {
		c := &clusters[i]
		entry, _ := r.db.Cluster(c.Name)
		if c.Paused = entry.Paused; !entry.Registered() {
			continue
		}
		at := r.registry.ConfigOf(entry)
		c.Configured, c.MissingOn = true, nil // a replica that lacks it is about to open it
		c.Registration = &api.Registration{Server: entry.Server, UID: entry.UID, Origin: entry.Origin, XDS: at.XDS,
			Certificates: at.Certificates, Scope: entry.Scope, Created: time.Unix(entry.Created, 0).UTC(),
			Issued: admin.UnixTime(entry.Issued), Expires: admin.UnixTime(entry.Expires), Paused: entry.Paused,
			Removing: entry.Removing,
			Edge:     entry.Edge != nil && len(entry.Edge.Authority) > 0}
	}
}

// viewNamespaces fills in the namespaces of the clusters that this replica has read.
func (r *replica) viewNamespaces(clusters []api.MemberCluster) {
	if !r.joined() {
		return
	}
	weights := r.manager.Weights()
	for i, c := range clusters {
		clusters[i].Namespaces = slices.DeleteFunc(slices.Sorted(maps.Keys(weights[c.Name])),
			func(n string) bool { return n == "" })
	}
}

// knowledge describes how complete a view of this replica is: it lists the replicas whose reports are missing.
func (r *replica) knowledge(replicas []api.Replica, known map[string]shard.Report, now time.Time) api.Knowledge {
	k := api.Knowledge{Replica: r.cfg.Pod, IsLeader: r.joined() && r.group.IsLeader(),
		Time: now.UTC().Truncate(time.Second)}
	if r.joined() {
		k.Replica = r.group.ID()
	}
	for _, rep := range replicas {
		if _, reported := known[rep.ID]; !reported {
			k.Unknown = append(k.Unknown, "the report of replica "+rep.ID+
				" about member clusters, held deletions and problems")
		}
	}
	return k
}

// newest describes an object as it is in its member cluster. Unless the cluster was read completely, a missing object
// is not reported as deleted.
func (r *replica) newest(cluster, kind, namespace, name string, specs bool) api.MemberState {
	if !r.joined() {
		return api.MemberState{}
	}
	o := r.manager.Object(cluster, kind, namespace, name)
	if o == nil {
		return api.MemberState{Gone: r.manager.Synced(cluster)}
	}
	out := api.MemberState{Newest: o.Generation}
	if !specs {
		return out
	}
	whole, err := o.Object()
	if err != nil {
		r.log.Debug("cannot compute the hash of an object's spec", "err", err)
		return out
	}
	out.SpecHash = api.SpecHash(whole)
	return out
}

// labels returns the labels of an object in its member cluster. Records do not contain them.
func (r *replica) labels(cluster, kind, namespace, name string) (_ map[string]string, known bool) {
	if !r.joined() {
		return nil, false
	}
	packed := r.manager.Object(cluster, kind, namespace, name)
	if packed == nil {
		return nil, false
	}
	o, err := packed.Object()
	if err != nil {
		return nil, false
	}
	return o.GetLabels(), true
}

// where returns the location of an object (file:line) in a directory, "" in other clusters.
func (r *replica) where(cluster string, o record.Object) string {
	if src, ok := r.registry.Source(cluster).(interface {
		Where(kind, namespace, name string) string
	}); ok {
		return src.Where(o.Kind, o.Namespace, o.Name)
	}
	return ""
}

func (r *replica) created(cluster, kind, namespace, name string) int64 {
	if r.joined() {
		if o := r.manager.Object(cluster, kind, namespace, name); o != nil {
			if !o.Created.IsZero() {
				return o.Created.Unix()
			}
		}
	}
	id, _, err := r.db.Identity(cluster, kind, namespace, name)
	if err != nil {
		r.log.Debug("cannot show the age of an object", "err", err)
	}
	return id.Created
}

func (r statusView) viewGateway(k record.Key) (api.Gateway, bool) {
	s, ok := r.pipe.Gateway(k)
	if !ok {
		return api.Gateway{}, false
	}
	c := r.statuses.State.Converged(record.FleetName(k.Cluster, k.Namespace, k.Name), s.Index, k)
	st := r.gatewayStatus(k, s, c)
	g := api.Gateway{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name, Class: s.Class, Addresses: []string{},
		Programmed: "Unknown", Created: r.created(k.Cluster, "Gateway", k.Namespace, k.Name),
		Where:      r.where(k.Cluster, s.Object),
		Generation: s.Object.Generation, Index: s.Index, Proxies: c.Counted, Acked: c.Acked,
		Conditions: api.Conditions(st.Conditions)}
	for _, a := range st.Addresses {
		g.Addresses = append(g.Addresses, a.Value)
	}
	for _, cond := range st.Conditions {
		if cond.Type == string(gatewayv1.GatewayConditionProgrammed) {
			g.Programmed, g.Reason, g.Message = string(cond.Status), cond.Reason, cond.Message
		}
	}
	g.Listeners = api.Listeners(s.Listeners, s.Facts, st.Listeners)
	return g, true
}

func (r statusView) viewListenerSet(k record.Key) (api.ListenerSet, bool) {
	s, ok := r.pipe.ListenerSet(k)
	if !ok {
		return api.ListenerSet{}, false
	}
	st := r.listenerSetStatus(k, s)
	return api.ListenerSet{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name,
			Gateway: s.Gateway.Namespace + "/" + s.Gateway.Name, Created: r.created(k.Cluster, s.Object.Kind,
				k.Namespace,
				k.Name),
			Generation: s.Object.Generation, Index: s.Index,
			Listeners: api.Listeners(api.ListenersOfEntries(s.Listeners), s.Facts,
				api.ListenersOfEntries(st.Listeners)), Conditions: api.Conditions(st.Conditions),
			Where: r.where(k.Cluster, s.Object)},
		true
}

func (r statusView) viewPolicy(k record.Key) (api.Policy, bool) {
	s, ok := r.pipe.Policy(k)
	if !ok {
		return api.Policy{}, false
	}
	return api.Policy{Cluster: k.Cluster, Kind: s.Object.Kind, Namespace: s.Object.Namespace, Name: s.Object.Name,
		Created:    r.created(k.Cluster, s.Object.Kind, s.Object.Namespace, s.Object.Name),
		Generation: s.Object.Generation, Where: r.where(k.Cluster, s.Object),
		Ancestors: statusview.Ancestors(r.policyStatus(k, s), s.Object.Namespace, r.isOurs)}, true
}

func (r statusView) viewRoute(k record.Key) (api.Route, bool) {
	s, ok := r.pipe.Route(k)
	if !ok {
		return api.Route{}, false
	}
	out := api.Route{Cluster: k.Cluster, Kind: s.Object.Kind, Namespace: s.Object.Namespace, Name: s.Object.Name,
		Hostnames: s.Hostnames, Generation: s.Object.Generation, Index: s.Index,
		Created: r.created(k.Cluster, s.Object.Kind, s.Object.Namespace, s.Object.Name),
		Where:   r.where(k.Cluster, s.Object), Parents: statusview.Parents(s, r.routeStatus(k, s), r.isOurs)}
	if out.Hostnames == nil {
		out.Hostnames = []string{}
	}
	return withRollback(out, s), true
}
