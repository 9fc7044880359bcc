package feature

import (
	"encoding/json"
	"slices"
	"strings"
	"unicode"

	"github.com/fleetgate/fleetgate/translate/credential"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// addAgentCheck adds a stage in which Envoy asks the agent, the process next to it, to allow or deny each request.
// check names the agent's checker. credentials is the SDS secret name that Seal returned for the valid passwords or
// keys. The checker receives the listed request headers.
func (g *Guard) addAgentCheck(check, credentials string, settings credential.Settings, headers ...string) error {
	text, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	q := envoy.Question{Check: check, Credentials: credentials, Settings: text}
	var s fastPath
	if g.canCacheCredentials(settings, headers) {
		s = g.authFastPath(q, settings, headers)
		q.Shortcut = s.id
	}
	ask, err := envoy.AskAgent(q, headers...)
	if err != nil {
		return err
	}
	if s.filter != nil {
		ask.MetadataContextNamespaces = []string{resource.ShortcutNamespace}
		g.addFastPath(s, ask, g.auth.usesCurrentMethod())
	}
	g.addPausingFilters(ask)
	return nil
}

// canCacheCredentials reports whether Envoy may cache the credentials that the agent has accepted. Credentials in a
// query or a cookie are not cached, because the rest of the query or Cookie header changes between requests. Nor does a
// policy with several authentication methods use the cache: a cache hit avoids the call to the agent, but the filters
// of later methods rely on that call to make Envoy skip them.
func (g *Guard) canCacheCredentials(s credential.Settings, headers []string) bool {
	// Whitespace separates the fast path's settings, so these names must not contain any. Nothing but the CRD schema
	// has checked that so far.
	names := s.Policy + s.Header + strings.Join(headers, "")
	return g.allowsFastPath() && len(authMethodsOf(g.Spec)) == 1 && !strings.ContainsFunc(names, unicode.IsSpace) &&
		!slices.ContainsFunc(s.From, func(from credential.Source) bool { return from.Header == "" })
}

// authFastPath returns the Lua fast path for an auth check that reads the given headers, in that order.
func (g *Guard) authFastPath(q envoy.Question, s credential.Settings, headers []string) fastPath {
	kind := "login policy=" + s.Policy
	if s.Header != "" {
		kind += " header=" + s.Header
	}
	if w := &g.auth; w.choices != nil {
		kind += " flag=" + w.flag.metadataKey() + " way=" + w.flagValues(w.currentMethod)[0]
	}
	var from []string
	for _, name := range headers {
		from = append(from, "from="+name)
	}
	return newFastPath(q.Check+" "+q.Credentials+" "+string(q.Settings), kind, from)
}
