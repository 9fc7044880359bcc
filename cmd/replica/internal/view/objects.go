package view

import (
	"fmt"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/statusview"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/record"
)

// addObjects adds the objects that a query selects.
func (b statusView) addObjects(v *api.View, q api.Query) {
	page := admin.NewPage(q)
	for k := range page.Keys(b.Pipeline.Gateways) {
		if !selects(q, api.Gateways, k) {
			continue
		}
		if g, ok := b.viewGateway(k); ok {
			g.MemberState = b.newest(k.Cluster, "Gateway", g.Namespace, g.Name, q.Specs)
			v.Gateways = append(v.Gateways, g)
			page.Count()
		}
	}
	b.addRoutes(v, q, page)
	b.addAttached(v, q, page)
	b.addExports(v, q, page)
	v.Continue = page.Continue()
}

// addRoutes adds the routes that a query selects.
func (b statusView) addRoutes(v *api.View, q api.Query, page *admin.Page) {
	basis := func() string { return fmt.Sprint(b.Pipeline.LastRebuild(), b.detached) }
	if q == (api.Query{OmitLive: true}) && b.Statuses.Leading() {
		v.LiveRoutes, v.Routes = b.Statuses.RouteViews.Read(basis(), b.Pipeline.Routes, b.viewRoute)
	} else if q == (api.Query{Only: api.Gateways, OmitLive: true}) && b.Statuses.Leading() {
		v.RouteCount = new(b.Statuses.RouteViews.Count(basis(), b.Pipeline.Routes, b.viewRoute))
	} else if q.Only == api.AllObjects || q.Only == api.Routes {
		for k := range page.Keys(func() []record.Key { return b.routeKeys(q) }) {
			if !selects(q, api.Routes, k) {
				continue
			}
			if rt, ok := b.viewRoute(k); ok && q.OmitLive && rt.IsLive() {
				v.LiveRoutes += len(rt.Parents)
			} else if ok {
				v.Routes = append(v.Routes, rt)
				page.Count()
			}
		}
	}
	for i := range v.Routes {
		rt := &v.Routes[i]
		rt.MemberState = b.newest(rt.Cluster, rt.Kind, rt.Namespace, rt.Name, q.Specs)
		if q.Name != "" {
			rt.Proxies = b.proxiesOfRoute(*rt)
		}
	}
}

// addExports adds the ServiceExports that have a problem, if the query selects all kinds of objects.
func (b *Builder) addExports(v *api.View, q api.Query, page *admin.Page) {
	if q.Only != api.AllObjects {
		return
	}
	for k := range page.Keys(b.Pipeline.Exports) {
		s, ok := b.Pipeline.Export(k)
		if conditions := api.Conditions(s.Conditions); ok && selects(q, api.AllObjects, k) &&
			api.FirstBad(conditions) != nil {
			v.Exports = append(v.Exports, api.Export{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name,
				Conditions: conditions, Where: b.where(k.Cluster, s.Object)})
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
func (b statusView) addAttached(v *api.View, q api.Query, page *admin.Page) {
	for k := range page.Keys(func() []record.Key { return b.attachedKeys(q) }) {
		if selects(q, api.ListenerSets, k) {
			if l, ok := b.viewListenerSet(k); ok {
				l.MemberState = b.newest(k.Cluster, "ListenerSet", l.Namespace, l.Name, q.Specs)
				v.ListenerSets = append(v.ListenerSets, l)
				page.Count()
			}
		}
		if selects(q, api.Policies, k) {
			if p, ok := b.viewPolicy(k); ok {
				p.MemberState = b.newest(k.Cluster, p.Kind, p.Namespace, p.Name, q.Specs)
				v.Policies = append(v.Policies, p)
				page.Count()
			}
		}
	}
}

// newest describes an object as it is in its member cluster. Unless the cluster was read completely, a missing object
// is not reported as deleted.
func (b *Builder) newest(cluster, kind, namespace, name string, specs bool) api.MemberState {
	own := b.Membership.Session()
	if own == nil {
		return api.MemberState{}
	}
	o := own.Manager.Object(cluster, kind, namespace, name)
	if o == nil {
		return api.MemberState{Gone: own.Manager.Synced(cluster)}
	}
	out := api.MemberState{Newest: o.Generation}
	if !specs {
		return out
	}
	whole, err := o.Object()
	if err != nil {
		b.Log.Debug("cannot compute the hash of an object's spec", "err", err)
		return out
	}
	out.SpecHash = api.SpecHash(whole)
	return out
}

// labels returns the labels of an object in its member cluster. Records do not contain them.
func (b *Builder) labels(cluster, kind, namespace, name string) (_ map[string]string, known bool) {
	own := b.Membership.Session()
	if own == nil {
		return nil, false
	}
	packed := own.Manager.Object(cluster, kind, namespace, name)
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
func (b *Builder) where(cluster string, o record.Object) string {
	if src, ok := b.Registry.Source(cluster).(interface {
		Where(kind, namespace, name string) string
	}); ok {
		return src.Where(o.Kind, o.Namespace, o.Name)
	}
	return ""
}

func (b *Builder) created(cluster, kind, namespace, name string) int64 {
	if own := b.Membership.Session(); own != nil {
		if o := own.Manager.Object(cluster, kind, namespace, name); o != nil {
			if !o.Created.IsZero() {
				return o.Created.Unix()
			}
		}
	}
	id, _, err := b.Store.Identity(cluster, kind, namespace, name)
	if err != nil {
		b.Log.Debug("cannot show the age of an object", "err", err)
	}
	return id.Created
}

func (b statusView) viewGateway(k record.Key) (api.Gateway, bool) {
	s, ok := b.Pipeline.Gateway(k)
	if !ok {
		return api.Gateway{}, false
	}
	c := b.Statuses.State.Converged(record.FleetName(k.Cluster, k.Namespace, k.Name), s.Index, k)
	st := b.gatewayStatus(k, s, c)
	g := api.Gateway{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name, Class: s.Class, Addresses: []string{},
		Programmed: "Unknown", Created: b.created(k.Cluster, "Gateway", k.Namespace, k.Name),
		Where:      b.where(k.Cluster, s.Object),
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

func (b statusView) viewListenerSet(k record.Key) (api.ListenerSet, bool) {
	s, ok := b.Pipeline.ListenerSet(k)
	if !ok {
		return api.ListenerSet{}, false
	}
	st := b.listenerSetStatus(k, s)
	listeners := api.Listeners(api.ListenersOfEntries(s.Listeners), s.Facts, api.ListenersOfEntries(st.Listeners))
	return api.ListenerSet{Cluster: k.Cluster, Namespace: k.Namespace, Name: k.Name,
		Gateway: s.Gateway.Namespace + "/" + s.Gateway.Name,
		Created: b.created(k.Cluster, s.Object.Kind, k.Namespace, k.Name), Generation: s.Object.Generation,
		Index: s.Index, Listeners: listeners, Conditions: api.Conditions(st.Conditions),
		Where: b.where(k.Cluster, s.Object)}, true
}

func (b statusView) viewPolicy(k record.Key) (api.Policy, bool) {
	s, ok := b.Pipeline.Policy(k)
	if !ok {
		return api.Policy{}, false
	}
	return api.Policy{Cluster: k.Cluster, Kind: s.Object.Kind, Namespace: s.Object.Namespace, Name: s.Object.Name,
		Created:    b.created(k.Cluster, s.Object.Kind, s.Object.Namespace, s.Object.Name),
		Generation: s.Object.Generation, Where: b.where(k.Cluster, s.Object), Global: s.Global,
		Ancestors: statusview.Ancestors(b.policyStatus(k, s), s.Object.Namespace, b.isOurs)}, true
}

func (b statusView) viewRoute(k record.Key) (api.Route, bool) {
	s, ok := b.Pipeline.Route(k)
	if !ok {
		return api.Route{}, false
	}
	out := api.Route{Cluster: k.Cluster, Kind: s.Object.Kind, Namespace: s.Object.Namespace, Name: s.Object.Name,
		Hostnames: s.Hostnames, Generation: s.Object.Generation, Index: s.Index,
		Created: b.created(k.Cluster, s.Object.Kind, s.Object.Namespace, s.Object.Name),
		Where:   b.where(k.Cluster, s.Object), Parents: statusview.Parents(s, b.routeStatus(k, s), b.isOurs)}
	if out.Hostnames == nil {
		out.Hostnames = []string{}
	}
	return withRollback(out, s), true
}
