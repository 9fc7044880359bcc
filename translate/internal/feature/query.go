package feature

import (
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
)

// hideQuery keeps the query out of the default access logs, which prefer x-envoy-original-path to the path, if it may
// carry credentials. From format.UnloggedQueries on, the virtual host does that for all answers, for which assembly
// reads these settings. The header then serves only connections that still drain, and backends that read it.
func hideQuery(g *Guard) error {
	a, before := valueOf(g.Spec.Authentication), len(g.Settings)
	for _, s := range valueOf(a.JWT).From {
		if s.Query != "" {
			g.describe("authentication.jwt.from.query", s.Query)
		}
	}
	for _, s := range valueOf(a.APIKey).From {
		if s.Query != "" {
			g.describe("authentication.apiKey.from.query", s.Query)
		}
	}
	if len(g.Settings) == before {
		return nil
	}
	g.run(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		RequestMutations: []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Append{
			Append: &corev3.HeaderValueOption{AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
				Header: &corev3.HeaderValue{Key: "x-envoy-original-path", Value: "%PATH(NQ:PATH)%"}}}}}}})
	return nil
}
