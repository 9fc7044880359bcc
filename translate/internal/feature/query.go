package feature

import (
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
)

// hideQuery keeps the query out of the default access logs, which prefer x-envoy-original-path to the path, if it may
// carry credentials. It comes first, so that it also covers the requests that other checks refuse.
func hideQuery(g *Guard) error {
	if a := g.Spec.Authentication; a == nil || !readsQuery(a) {
		return nil
	}
	g.run(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		RequestMutations: []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Append{
			Append: &corev3.HeaderValueOption{AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
				Header: &corev3.HeaderValue{Key: "x-envoy-original-path", Value: "%PATH(NQ:PATH)%"}}}}}}})
	return nil
}

func readsQuery(a *v1alpha1.Authentication) (reads bool) {
	if a.JWT != nil {
		for _, s := range a.JWT.From {
			reads = reads || s.Query != ""
		}
	}
	if a.APIKey != nil {
		for _, s := range a.APIKey.From {
			reads = reads || s.Query != ""
		}
	}
	return reads
}
