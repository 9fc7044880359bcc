// SPDX-License-Identifier: Apache-2.0

package api

import (
	"slices"

	"k8s.io/apimachinery/pkg/labels"
)

// Select removes from the view the objects whose labels do not match a selector. labelsOf returns an object's labels,
// or false if they are unknown.
func (v *View) Select(selector string, labelsOf func(cluster, kind, namespace, name string) (map[string]string, bool)) {
	parsed, err := labels.Parse(selector)
	if err != nil || selector == "" {
		return
	}
	v.Selector = selector
	differs := func(cluster, kind, namespace, name string) bool {
		set, known := labelsOf(cluster, kind, namespace, name)
		if !known {
			v.Unlabelled++
		}
		return !known || !parsed.Matches(labels.Set(set))
	}
	v.Gateways = slices.DeleteFunc(v.Gateways, func(g Gateway) bool {
		return differs(g.Cluster, "Gateway", g.Namespace, g.Name)
	})
	v.ListenerSets = slices.DeleteFunc(v.ListenerSets, func(l ListenerSet) bool {
		return differs(l.Cluster, "ListenerSet", l.Namespace, l.Name)
	})
	v.Routes = slices.DeleteFunc(v.Routes, func(r Route) bool {
		return differs(r.Cluster, r.Kind, r.Namespace, r.Name)
	})
	v.Policies = slices.DeleteFunc(v.Policies, func(p Policy) bool {
		return differs(p.Cluster, p.Kind, p.Namespace, p.Name)
	})
}
