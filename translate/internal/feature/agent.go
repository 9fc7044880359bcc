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

// addAgentCheck adds a stage in which the agent's checker named check allows or denies each request. credentials is a
// secret name returned by Seal. The checker receives the listed request headers.
func (g *Guard) addAgentCheck(check, credentials string, settings credential.Settings, headers ...string) error {
	text, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	q := envoy.Question{Check: check, Credentials: credentials, Settings: text}
	var s fastPath
	if g.canCacheResult(settings, headers) {
		s = g.authFastPath(q, settings, headers)
		q.Shortcut = s.id
	}
	ask, err := envoy.AskAgent(q, headers...)
	if err != nil {
		return err
	}
	if s.filter != nil {
		ask.MetadataContextNamespaces = []string{resource.ShortcutNamespace}
		g.addFastPath(s, ask, g.auth.usesCurrent())
	}
	g.addPausingFilters(ask)
	return nil
}

// canCacheResult reports whether Envoy may cache the credentials that the agent has accepted. Credentials in a query or
// a cookie are not cached, because the other parts of those values change between requests. A policy with several
// authentication methods is not cached either, because the filters of later methods rely on being skipped after an auth
// check.
func (g *Guard) canCacheResult(s credential.Settings, headers []string) bool {
	// Only the CRD schema keeps whitespace, which separates the fast path's settings, out of these names.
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
		kind += " flag=" + w.flag.key() + " way=" + w.flagValues(w.current)[0]
	}
	var from []string
	for _, name := range headers {
		from = append(from, "from="+name)
	}
	return newFastPath(q.Check+" "+q.Credentials+" "+string(q.Settings), kind, from)
}
