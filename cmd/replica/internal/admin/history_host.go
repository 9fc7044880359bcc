// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// hostFilter selects the history entries that may affect the requests for one host.
//
// A route or listener without a hostname would match every host, so the filter judges it by its current attachments: a
// route by its parents, and a listener by its routes. If those attachments are unknown, the filter selects the entry.
type hostFilter struct {
	host        string
	listeners   map[record.Key][]record.Listener // for every Gateway and ListenerSet
	hostIsNamed bool                             // whether any route or listener has a matching hostname
	// relevant holds the objects that may serve the host, and their backends, certificates and policies.
	relevant map[record.Key]bool
}

// routingObject is a route, Gateway or ListenerSet, with the records that it references.
type routingObject struct {
	key   record.Key
	value any
	refs  []record.Key
}

// newHostFilter builds a filter from the objects that currently serve a host. If host is empty, it returns a nil
// filter, which selects everything.
func newHostFilter(db *store.Store, host string) (*hostFilter, error) {
	if host == "" {
		return nil, nil
	}
	f := &hostFilter{host: host, listeners: map[record.Key][]record.Listener{}, relevant: map[record.Key]bool{}}
	var candidates []routingObject
	err := db.Scan(func(r *store.Record) error {
		value := decodeRoutingObject(r.Key.Kind, payloadOf(converge.ServedContent(r)))
		if value != nil && r.Key.Kind != record.KindRoute {
			f.listeners[r.Key] = record.AsGateway(value).Listeners
		}
		if named, unnamed := f.matchHostnames(value); named || unnamed {
			f.hostIsNamed = f.hostIsNamed || named
			candidates = append(candidates, routingObject{r.Key, value, slices.Collect(r.Refs())})
		}
		return nil
	})
	for _, kind := range []record.Kind{record.KindRoute, record.KindListenerSet, record.KindGateway} { // parents last
		for _, s := range candidates {
			if s.key.Kind == kind && f.mayServe(s.key, s.value) {
				f.markRelevant(s)
			}
		}
	}
	return f, err
}

// selects reports whether a change of a record may affect the host. The arguments before and after are the record's old
// and new payloads.
func (f *hostFilter) selects(k record.Key, before, after []byte) bool {
	if f == nil || f.relevant[k] && !isRoutingKind(k.Kind) {
		return true
	}
	return f.mayServe(k, decodeRoutingObject(k.Kind, before)) || f.mayServe(k, decodeRoutingObject(k.Kind, after))
}

// mayServe reports whether a version of a route, a Gateway or a ListenerSet may serve the host.
func (f *hostFilter) mayServe(k record.Key, value any) bool {
	named, unnamed := f.matchHostnames(value)
	if named || !unnamed {
		return named
	}
	switch v := value.(type) {
	case *record.Route:
		return v.Scope != "" || len(v.Parents) == 0 ||
			slices.ContainsFunc(v.Parents, func(p record.Parent) bool { return f.parentMayServe(k.Cluster, p) })
	case *record.Gateway:
		if v.Scope != "" { // Routes can attach to a default Gateway without naming it.
			return true
		}
	}
	return !f.hostIsNamed || f.relevant[k] || f.listeners[k] == nil
}

// matchHostnames examines the hostnames of a route, Gateway or ListenerSet. The result named is true if one of them
// matches f.host. The result unnamed is true if the route, or one of the listeners, has no hostname and so accepts
// every host.
func (f *hostFilter) matchHostnames(value any) (named, unnamed bool) {
	var names []string
	if r, ok := value.(*record.Route); ok {
		names, unnamed = r.Hostnames, len(r.Hostnames) == 0
	}
	for _, l := range record.AsGateway(value).Listeners {
		names, unnamed = append(names, l.Hostname), unnamed || l.Hostname == ""
	}
	return slices.ContainsFunc(names, func(n string) bool { return n != "" && explain.MatchesDomain(n, f.host) }), unnamed
}

// parentMayServe reports whether a parentRef selects a listener that serves the host. It also returns true if the
// parentRef selects no known listener.
func (f *hostFilter) parentMayServe(cluster string, p record.Parent) bool {
	known := false
	for _, l := range f.listeners[parentKey(cluster, p)] {
		if (p.SectionName == "" || p.SectionName == l.Name) && (p.Port == 0 || p.Port == l.Port) {
			known = true
			if f.listenerServesHost(l) {
				return true
			}
		}
	}
	return !known
}

// listenerServesHost reports whether a listener receives requests for f.host. A TCP or UDP listener has no hostname. It
// is assumed to receive those requests only if no route or listener has a hostname that matches f.host.
func (f *hostFilter) listenerServesHost(l record.Listener) bool {
	if l.Protocol == "TCP" || l.Protocol == "UDP" {
		return !f.hostIsNamed
	}
	return l.Hostname == "" || explain.MatchesDomain(l.Hostname, f.host)
}

// markRelevant marks an object's parents, references and policies as relevant. It skips the Secrets and policies that
// belong only to listeners for other hosts.
func (f *hostFilter) markRelevant(s routingObject) {
	// The first map is keyed by Secret, and the second by listener name.
	secretOnlyForOtherHosts, listenerOnlyForOtherHosts := map[record.Key]bool{}, map[string]bool{}
	for _, l := range record.AsGateway(s.value).Listeners {
		listenerOnlyForOtherHosts[l.Name] = !f.listenerServesHost(l)
		for _, k := range l.SecretKeys {
			was, seen := secretOnlyForOtherHosts[k]
			secretOnlyForOtherHosts[k] = listenerOnlyForOtherHosts[l.Name] && (was || !seen)
		}
	}
	for _, k := range s.refs {
		f.relevant[k] = f.relevant[k] || !secretOnlyForOtherHosts[k]
	}
	for _, a := range record.PoliciesIn(s.value) {
		if !listenerOnlyForOtherHosts[a.Section] {
			f.relevant[a.Key(s.key.Cluster)] = true
		}
	}
	switch v := s.value.(type) {
	case *record.Route:
		for _, p := range v.Parents {
			f.relevant[parentKey(s.key.Cluster, p)] = true
		}
	case *record.ListenerSet:
		f.relevant[parentKey(s.key.Cluster, v.Parent)] = true
	}
}

func parentKey(cluster string, p record.Parent) record.Key {
	k := record.Key{Cluster: cluster, Namespace: p.Namespace, Kind: record.KindGateway, Name: p.Name}
	if p.Kind == "ListenerSet" {
		k.Kind = record.KindListenerSet
	}
	return k
}

func isRoutingKind(kind record.Kind) bool {
	return kind == record.KindRoute || kind == record.KindGateway || kind == record.KindListenerSet
}

// decodeRoutingObject returns the route, Gateway or ListenerSet in a payload, or nil.
func decodeRoutingObject(kind record.Kind, payload []byte) any {
	if payload == nil || !isRoutingKind(kind) {
		return nil
	}
	value, err := record.Decode(kind, payload)
	if err != nil {
		return nil
	}
	// Drop the large fields, because the routes of all tenants are in memory at once.
	if r, ok := value.(*record.Route); ok {
		r.Rules, r.Spec = nil, nil
	}
	return value
}
