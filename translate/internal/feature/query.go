package feature

import (
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
)

// hideQuery keeps the query string out of the default access logs if it may carry credentials. It sets
// x-envoy-original-path, which those logs prefer to the path. From format.UnloggedQueries on, assembly reads the
// settings recorded here and makes the virtual host hide the query for all responses. The header is then needed only
// for connections that are still draining, and for backends that read it.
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
	g.addFilters(&headermutationv3.HeaderMutation{Mutations: &headermutationv3.Mutations{
		RequestMutations: []*mutationv3.HeaderMutation{{Action: &mutationv3.HeaderMutation_Append{
			Append: &corev3.HeaderValueOption{AppendAction: corev3.HeaderValueOption_OVERWRITE_IF_EXISTS_OR_ADD,
				Header: &corev3.HeaderValue{Key: "x-envoy-original-path", Value: "%PATH(NQ:PATH)%"}}}}}}})
	return nil
}
