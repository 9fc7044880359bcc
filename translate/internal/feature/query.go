package feature

import (
	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
)

// hideQueryFromLogs keeps the query string out of the default access logs if the policy reads credentials from it. It
// adds a filter that sets x-envoy-original-path to the path without the query. Those logs prefer that header to the
// real path.
//
// From format level format.UnloggedQueries on, package assemble finds the entries that this function adds to
// g.Settings, and makes the whole virtual host log no queries. The header is then needed only for connections that are
// still draining, and for backends that read it.
func hideQueryFromLogs(g *AccessPolicyCompiler) error {
	a, before := valueOrZero(g.Spec.Authentication), len(g.Settings)
	for _, s := range valueOrZero(a.JWT).From {
		if s.Query != "" {
			g.describeSetting("authentication.jwt.from.query", s.Query)
		}
	}
	for _, s := range valueOrZero(a.APIKey).From {
		if s.Query != "" {
			g.describeSetting("authentication.apiKey.from.query", s.Query)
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
