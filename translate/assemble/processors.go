// SPDX-License-Identifier: Apache-2.0

package assemble

import (
	"fmt"
	"slices"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Envoy trusts a processor or picker far more than a backend, so a Gateway's owner can list the namespaces whose
// processors and pickers it calls. The server's namespace counts, not the route's. The Gateway gets no Envoy cluster
// for a server in any other namespace.

func processorNamespacesOf(r *record.Gateway) []string {
	if r.Infrastructure == nil {
		return nil
	}
	return r.Infrastructure.ProcessorNamespaces
}

// listingContent returns the version of a Gateway whose processorNamespaces apply. A list in the newest version applies
// even while an earlier version is served.
func listingContent(served *record.Gateway, cur *decoded) *record.Gateway {
	newest, ok := cur.value.(*record.Gateway)
	if ok && cur.err == nil && newest.Level >= format.ListedNamespaces && processorNamespacesOf(newest) != nil {
		return newest
	}
	return served
}

func (g *gateway) processorNamespaces() []string { return processorNamespacesOf(g.listing) }

// omits reports whether the Gateway has processorNamespaces, and they do not cover a namespace.
func (g *gateway) omits(namespace string) bool {
	allowed := g.processorNamespaces()
	return allowed != nil && namespace != g.key.Namespace && !slices.Contains(allowed, namespace) &&
		!slices.Contains(allowed, "*")
}

func (g *gateway) isForeignProcessor(k record.Key) bool {
	return k.Namespace != g.key.Namespace && isProcessor(k)
}

func (g *gateway) refusesProcessor(k record.Key) bool {
	return g.processorNamespaces() != nil && isProcessor(k) && g.omits(k.Namespace)
}

// processorRefusal returns the problem of a refused processor. It has no Cause, since another Gateway may call it.
func (g *gateway) processorRefusal(k record.Key) record.Problem {
	return record.Problem{Condition: string(gatewayv1.RouteConditionResolvedRefs), Rule: -1,
		Reason: string(gatewayv1.RouteReasonRefNotPermitted), Code: record.CodeReferentInvalid,
		Message: fmt.Sprintf("%s is a processor or picker, and Gateway %s/%s calls none of that namespace: ask its "+
			"owner to add %s to processorNamespaces in its EnvoyFleet", describe(k), g.key.Namespace, g.key.Name,
			k.Namespace)}
}

// noteProcessor updates g.processors for a backend that has changed.
func (g *gateway) noteProcessor(k record.Key) {
	if _, was := g.processors[k]; !g.isForeignProcessor(k) || was == g.refersTo(k) {
		return
	} else if was {
		delete(g.processors, k)
	} else {
		g.processors[k] = struct{}{}
	}
	g.overruling = append(g.overruling, g.key) // Its status changes.
}

// processorNotices returns a notice if the Gateway calls processors in other namespaces, and has no
// processorNamespaces. It also names the refused pickers of exported pools, because no route of this Gateway reports
// them.
func (g *gateway) processorNotices() []record.Problem {
	var names []string
	for k := range g.processors {
		if g.processorNamespaces() == nil || g.refusesProcessor(k) && g.pools.backends[k] > 0 {
			names = append(names, k.Namespace)
		}
	}
	if len(names) == 0 {
		return nil
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	who := "namespace " + names[0]
	if len(names) > 1 {
		who += fmt.Sprintf(" and %d more", len(names)-1)
	}
	what := "it calls processors or pickers of " + who + ", which can take much of its Envoys' memory"
	if g.processorNamespaces() != nil {
		what = "it does not call the pickers of the exported pools of " + who
	}
	p := record.Limited(-1, what+": list the namespaces that may have them in processorNamespaces of its EnvoyFleet")
	p.Reason = "TenantProcessors"
	return []record.Problem{p}
}
