// SPDX-License-Identifier: Apache-2.0

package translate

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file compiles the field allowedHostnames of an EnvoyFleet, which package assemble enforces. The field restricts
// access, so it does not wait for the other parameters to be valid.

// maxAllowedHostnames is the encoded size that the field may have. It leaves room for the rest of the Gateway's record.
const maxAllowedHostnames = 440 << 10

// compileAllowedHostnames returns the valid entries of the field, and an error about the first invalid entry. It
// returns nil if the field is absent or too large.
func compileAllowedHostnames(in *v1alpha1.AllowedHostnames) (_ *record.AllowedHostnames, first error) {
	if in == nil {
		return nil, nil
	}
	out := &record.AllowedHostnames{ByNamespace: map[string][]string{}, BySelector: map[string][]string{}}
	add := func(to map[string][]string, key string, patterns []string) {
		for _, p := range patterns {
			if p == "*" || hostname.MatchString(strings.ReplaceAll(p, "{namespace}", "a")) {
				to[key] = append(to[key], p)
			} else if first == nil {
				first = fmt.Errorf("spec.allowedHostnames: %.80q allows nothing: write a DNS name in lower case, with "+
					"or without \"*.\" before it", p)
			}
		}
	}
	for _, namespace := range slices.Sorted(maps.Keys(in.ByNamespace)) {
		add(out.ByNamespace, namespace, in.ByNamespace[namespace])
	}
	for i, entry := range in.BySelector {
		selector, err := metav1.LabelSelectorAsSelector(entry.Selector)
		if err == nil && entry.Selector != nil {
			add(out.BySelector, selector.String(), entry.Hostnames)
		} else if first == nil {
			first = fmt.Errorf("spec.allowedHostnames.bySelector[%d] allows nothing, because its selector is missing "+
				"or invalid: correct it", i)
		}
	}
	if size := len(mustMarshal(out)); size > maxAllowedHostnames {
		return nil, fmt.Errorf("spec.allowedHostnames has %d KiB, and the limit is %d KiB: replace entries by a "+
			"pattern with {namespace}", size>>10, maxAllowedHostnames>>10)
	}
	return out, first
}

// restrictHostnames sets the hostnames that other namespaces may use on a Gateway, whose listeners and Infrastructure
// are already compiled. While the parameters are invalid, a valid restriction can be added or changed. If the field is
// absent, unknown or invalid itself, the last restriction stays. Without a last one, its valid entries apply.
func restrictHostnames(v *view, g *gatewayFact, out *record.Gateway) {
	class, own, complete := v.readableParameters(g)
	written := cmp.Or(own.AllowedHostnames, class.AllowedHostnames)
	if !v.c.cfg.Allows(format.AllowedHostnames) {
		if written != nil {
			refuseOtherNamespaces(out)
		}
		return
	}
	compiled, err := compileAllowedHostnames(written) // mergedParameters has reported the error.
	out.AllowedHostnames = compiled
	certain := compiled != nil && err == nil && (complete || own.AllowedHostnames != nil)
	if certain || !value(out.Infrastructure).Invalid {
		return
	}
	last := v.lastGateway(g)
	out.AllowedHostnames = cmp.Or(value(last).AllowedHostnames, out.AllowedHostnames)
	if out.AllowedHostnames == nil && (written != nil || last == nil && v.hasUnreadableParameters(g)) {
		out.AllowedHostnames = &record.AllowedHostnames{}
	}
}

// hasUnreadableParameters reports whether an EnvoyFleet of a Gateway exists, but its fields are unknown.
func (v *view) hasUnreadableParameters(g *gatewayFact) bool {
	refs := []*parametersRef{v.parametersOfClass(g), gatewayParameters(g)}
	return slices.ContainsFunc(refs, func(r *parametersRef) bool {
		spec, err := v.fleet(r)
		return spec.Unreadable != nil || err != nil && v.c.unreadable[input{v1alpha1.Kind, r.namespace, r.name}]
	})
}

// refuseOtherNamespaces makes a Gateway refuse all ListenerSets, and the routes of other namespaces. That is how the
// restriction fails closed at a format level whose records cannot hold it.
func refuseOtherNamespaces(g *record.Gateway) {
	g.AllowedListeners = nil
	for i := range g.Listeners {
		switch allowed := &g.Listeners[i].Allowed; {
		case allowed.From == string(gatewayv1.NamespacesFromAll):
			allowed.From = string(gatewayv1.NamespacesFromSame)
		case allowed.Selector != "":
			allowed.Selector += "," + corev1.LabelMetadataName + "=" + g.Object.Namespace
		}
	}
}
