package assemble

import (
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

var hideQueriesMetadata, hideCodesMetadata = envoy.HideQueries(true), envoy.HideQueries(false)

// marksQueries reports whether the Gateway has an access log that hides queries, and so needs package querymark.
func (g *gateway) marksQueries() bool {
	log := g.accessLog(g.config)
	return log.HidesQueries && (log.Path != "" || log.Collector)
}

// unlogged returns the marshalled metadata of a virtual host that hides query strings from logs and spans, or nil if
// none of the host's policies expects credentials in a query. The metadata applies to the whole host, because a request
// with credentials may also match a redirect, a rule that fails closed, or no route.
func (h *host) unlogged() []byte {
	var queries, codes bool
	note := func(a *record.Attached) {
		for i := range a.Settings {
			switch strings.TrimPrefix(a.Settings[i].Field, "report.") {
			case "authentication.jwt.from.query", "authentication.apiKey.from.query":
				queries = true
			case "authentication.oidc.issuer", "authentication.forward":
				codes = true
			}
		}
	}
	if h.guard != nil {
		for _, a := range h.guard.policies.access {
			note(a)
		}
	}
	for _, it := range h.items {
		for i := range it.route.route.Policies {
			note(&it.route.route.Policies[i])
		}
	}
	switch {
	case queries:
		return hideQueriesMetadata
	case codes:
		return hideCodesMetadata
	}
	return nil
}
