// SPDX-License-Identifier: Apache-2.0

package converge

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file decides which edits may be held at all.

// consent says what the Gateways of a route ask for.
type consent struct {
	on      bool // some Gateway holds failing edits
	off     bool // some Gateway does not, or belongs to another controller
	unknown bool // some parent is missing or belongs to another controller, and this replica cannot tell which
}

// consentOf returns what the Gateways of some contents of a route ask for. A parent that does not exist has no say.
func (v *Versions) consentOf(key record.Key, contents ...*store.Content) (out consent) {
	state := v.Pipeline.Assembled()
	for _, c := range contents {
		for _, p := range parentsOf(state, key, c) {
			k := record.Key{Cluster: key.Cluster, Namespace: p.Namespace, Kind: record.KindGateway, Name: p.Name}
			if p.Kind == "ListenerSet" {
				k.Kind = record.KindListenerSet
				k, _, _ = state.ParentOf(k)
			}
			if g := gatewayOf(state, k); g != nil {
				holds := g.Infrastructure != nil && g.Infrastructure.HoldsEdits
				out.on, out.off = out.on || holds, out.off || !holds
				continue
			}
			exists, known := v.Exists(key.Cluster, p.Kind, p.Namespace, p.Name)
			out.off, out.unknown = out.off || exists, out.unknown || !known
		}
	}
	return out
}

func gatewayOf(state *assemble.State, k record.Key) *record.Gateway {
	served, _ := state.InEffect("", k)
	g, _ := served.Value.(*record.Gateway)
	return g
}

// parentsOf returns the Gateways and ListenerSets that a content of a route names, and its default Gateways.
func parentsOf(state *assemble.State, key record.Key, c *store.Content) []record.Parent {
	var route struct {
		Parents []record.Parent
		Scope   string
	}
	_ = record.Unmarshal(c.Payload, &route) // A content that cannot be read has no parents.
	out := slices.DeleteFunc(route.Parents, func(p record.Parent) bool {
		return p.Group != gatewayv1.GroupName || p.Kind != "Gateway" && p.Kind != "ListenerSet"
	})
	if route.Scope == "" {
		return out
	}
	for _, k := range state.GatewaysIn(key.Cluster) {
		if g := gatewayOf(state, k); g != nil && g.Scope != "" {
			out = append(out, record.Parent{Kind: "Gateway", Namespace: k.Namespace, Name: k.Name})
		}
	}
	return out
}

// editedSpec is the spec of a route of any kind.
type editedSpec struct {
	ParentRefs         []any
	Hostnames          []string
	Rules              []map[string]any
	UseDefaultGateways string
}

// checkKindOfEdit refuses to hold an edit that its author may have made to take something off the network, or to
// protect it. The checks of a rollback compare the answers to requests, so they miss a protection that does not work
// yet, such as a new ExternalAuth filter whose Service is missing.
func (v *Versions) checkKindOfEdit(key record.Key, earlier, newest *store.Content) error {
	var was, now editedSpec
	if json.Unmarshal(specOf(earlier), &was) != nil || json.Unmarshal(specOf(newest), &now) != nil {
		return refusef("the route is too large for its spec to be kept")
	}
	guards := guardsOf(now)
	switch {
	case isSubset(now.ParentRefs, was.ParentRefs) && isSubset(now.Hostnames, was.Hostnames) &&
		isSubset(now.Rules, was.Rules) && now.UseDefaultGateways == was.UseDefaultGateways:
		return refusef("it only removes parents, hostnames or rules")
	case !isSubset(guards, guardsOf(was)), len(guards) > 0 && !slices.Equal(now.Hostnames, was.Hostnames):
		return refusef("it changes a rule that may restrict access")
	case !isSubset(was.ParentRefs, now.ParentRefs) && v.hasNewParent(key, earlier):
		return refusef("it moves the route to another listener, which may restrict access")
	}
	return nil
}

func isSubset[T any](part, whole []T) bool {
	return !slices.ContainsFunc(part, func(a T) bool {
		return !slices.ContainsFunc(whole, func(b T) bool { return reflect.DeepEqual(a, b) })
	})
}

// guardsOf returns the matches and the filters of each rule that may be meant to refuse requests: a rule with an
// ExternalAuth or ExtensionRef filter, or one that neither forwards nor redirects.
func guardsOf(s editedSpec) (out [][2]any) {
	for _, rule := range s.Rules {
		backends, _ := rule["backendRefs"].([]any)
		leads := len(backends) > 0
		var checks []any
		for _, owner := range append([]any{rule}, backends...) {
			fields, _ := owner.(map[string]any)
			filters, _ := fields["filters"].([]any)
			for _, f := range filters {
				switch filter, _ := f.(map[string]any); filter["type"] {
				case "ExternalAuth", "ExtensionRef":
					checks = append(checks, f)
				case "RequestRedirect":
					leads = true
				}
			}
		}
		if len(checks) > 0 || !leads {
			out = append(out, [2]any{rule["matches"], checks})
		}
	}
	return out
}

// hasNewParent reports whether the newest version of a route is accepted by a parent that an earlier content lacks.
func (v *Versions) hasNewParent(key record.Key, earlier *store.Content) bool {
	state := v.Pipeline.Assembled()
	status, _ := state.RouteStatus(key)
	had := parentsOf(state, key, earlier)
	return slices.ContainsFunc(status.Parents, func(p assemble.ParentStatus) bool {
		return meta.IsStatusConditionTrue(p.Conditions, string(gatewayv1.RouteConditionAccepted)) &&
			!slices.ContainsFunc(had, func(old record.Parent) bool {
				return old.Kind == string(deref(p.Ref.Kind)) && old.Name == string(p.Ref.Name) &&
					old.Namespace == cmp.Or(string(deref(p.Ref.Namespace)), key.Namespace) &&
					old.SectionName == string(deref(p.Ref.SectionName)) && old.Port == deref(p.Ref.Port)
			})
	})
}

func deref[T any](p *T) T { return *cmp.Or(p, new(T)) }
