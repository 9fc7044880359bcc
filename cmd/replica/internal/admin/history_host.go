// SPDX-License-Identifier: Apache-2.0

package admin

import (
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// hostFilter selects the changes that may concern a host. An object without a hostname matches every host, so it is
// judged by what it is connected to today. Where that is unknown, it is selected.
type hostFilter struct {
	host      string
	listeners map[record.Key][]record.Listener // of all Gateways and ListenerSets
	named     bool                             // some route or listener has a hostname that matches
	used      map[record.Key]bool              // what may serve the host, and its backends, certificates and policies
}

// server is a route, a Gateway or a ListenerSet, with what it refers to.
type server struct {
	key   record.Key
	value any
	refs  []record.Key
}

// newHostFilter reads what serves a host today. For the host "" it returns nil, which selects everything.
func newHostFilter(db *store.Store, host string) (*hostFilter, error) {
	if host == "" {
		return nil, nil
	}
	f := &hostFilter{host: host, listeners: map[record.Key][]record.Listener{}, used: map[record.Key]bool{}}
	var candidates []server
	err := db.Scan(func(r *store.Record) error {
		value := decodeServer(r.Key.Kind, payloadOf(converge.Served(r)))
		if value != nil && r.Key.Kind != record.KindRoute {
			f.listeners[r.Key] = record.AsGateway(value).Listeners
		}
		if named, unnamed := f.matches(value); named || unnamed {
			f.named, candidates = f.named || named, append(candidates, server{r.Key, value, slices.Collect(r.Refs())})
		}
		return nil
	})
	for _, kind := range []record.Kind{record.KindRoute, record.KindListenerSet, record.KindGateway} { // parents last
		for _, s := range candidates {
			if s.key.Kind == kind && f.mayServe(s.key, s.value) {
				f.use(s)
			}
		}
	}
	return f, err
}

// selects reports whether the change of a record between two payloads may concern the host.
func (f *hostFilter) selects(k record.Key, before, after []byte) bool {
	if f == nil || f.used[k] && !isServer(k.Kind) {
		return true
	}
	return f.mayServe(k, decodeServer(k.Kind, before)) || f.mayServe(k, decodeServer(k.Kind, after))
}

// mayServe reports whether a version of a route, a Gateway or a ListenerSet may serve the host.
func (f *hostFilter) mayServe(k record.Key, value any) bool {
	named, unnamed := f.matches(value)
	if named || !unnamed {
		return named
	}
	switch v := value.(type) {
	case *record.Route:
		return v.Scope != "" || len(v.Parents) == 0 ||
			slices.ContainsFunc(v.Parents, func(p record.Parent) bool { return f.admits(k.Cluster, p) })
	case *record.Gateway:
		if v.Scope != "" { // routes need not name it
			return true
		}
	}
	return !f.named || f.used[k] || f.listeners[k] == nil
}

// matches reports whether an object has a hostname that matches the host, and whether it takes every host.
func (f *hostFilter) matches(value any) (named, unnamed bool) {
	var names []string
	if r, ok := value.(*record.Route); ok {
		names, unnamed = r.Hostnames, len(r.Hostnames) == 0
	}
	for _, l := range record.AsGateway(value).Listeners {
		names, unnamed = append(names, l.Hostname), unnamed || l.Hostname == ""
	}
	return slices.ContainsFunc(names, func(n string) bool { return n != "" && explain.MatchesDomain(n, f.host) }), unnamed
}

// admits reports whether a parentRef leads to a listener for the host, or to none that is known.
func (f *hostFilter) admits(cluster string, p record.Parent) bool {
	known := false
	for _, l := range f.listeners[parentKey(cluster, p)] {
		if (p.SectionName == "" || p.SectionName == l.Name) && (p.Port == 0 || p.Port == l.Port) {
			known = true
			if f.takes(l) {
				return true
			}
		}
	}
	return !known
}

// takes reports whether a listener gets requests for the host. TCP and UDP know no hostnames, so they count only for a
// host that nothing names.
func (f *hostFilter) takes(l record.Listener) bool {
	if l.Protocol == "TCP" || l.Protocol == "UDP" {
		return !f.named
	}
	return l.Hostname == "" || explain.MatchesDomain(l.Hostname, f.host)
}

// use marks the parents of an object and what it refers to, except for what only the listeners of other hosts have.
func (f *hostFilter) use(s server) {
	foreign, sections := map[record.Key]bool{}, map[string]bool{} // by Secret, and by the name of a listener
	for _, l := range record.AsGateway(s.value).Listeners {
		sections[l.Name] = !f.takes(l)
		for _, k := range l.SecretKeys {
			was, seen := foreign[k]
			foreign[k] = sections[l.Name] && (was || !seen)
		}
	}
	for _, k := range s.refs {
		f.used[k] = f.used[k] || !foreign[k]
	}
	for _, a := range record.PoliciesIn(s.value) {
		if !sections[a.Section] {
			f.used[a.Key(s.key.Cluster)] = true
		}
	}
	switch v := s.value.(type) {
	case *record.Route:
		for _, p := range v.Parents {
			f.used[parentKey(s.key.Cluster, p)] = true
		}
	case *record.ListenerSet:
		f.used[parentKey(s.key.Cluster, v.Parent)] = true
	}
}

func parentKey(cluster string, p record.Parent) record.Key {
	k := record.Key{Cluster: cluster, Namespace: p.Namespace, Kind: record.KindGateway, Name: p.Name}
	if p.Kind == "ListenerSet" {
		k.Kind = record.KindListenerSet
	}
	return k
}

func isServer(kind record.Kind) bool {
	return kind == record.KindRoute || kind == record.KindGateway || kind == record.KindListenerSet
}

// decodeServer returns the route, Gateway or ListenerSet in a payload, or nil.
func decodeServer(kind record.Kind, payload []byte) any {
	if payload == nil || !isServer(kind) {
		return nil
	}
	value, err := record.Decode(kind, payload)
	if err != nil {
		return nil
	}
	if r, ok := value.(*record.Route); ok { // those of all tenants are held at once
		r.Rules, r.Spec = nil, nil
	}
	return value
}
