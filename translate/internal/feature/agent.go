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

// addAgentCheck adds the filters with which Envoy asks the agent, a process in the same pod, to allow or deny each
// request. The check parameter selects what the agent verifies, such as credential.CheckBasic. credentials is the SDS
// name of the secret with the valid passwords or API keys, as returned by AddSealedSecret. Envoy sends the listed
// request headers to the agent.
func (g *AccessPolicyCompiler) addAgentCheck(check, credentials string, settings credential.Settings,
	headers ...string) error {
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
	value := g.auth.exempt[g.auth.currentMethod]
	if value == "" {
		return nil
	}
	settings.Exempt, q.Shortcut = true, ""
	if q.Settings, err = json.Marshal(settings); err != nil {
		return err
	}
	if ask, err = envoy.AskAgent(q, headers...); err != nil {
		return err
	}
	ask.FilterEnabledMetadata = g.auth.flag.matcher(value)
	g.addPausingFilters(ask)
	return nil
}

// canCacheCredentials reports whether Envoy may cache the credentials that the agent has accepted.
//
// Credentials in a query or a cookie are not cached, because the rest of the query or Cookie header changes between
// requests.
//
// A policy with several authentication methods caches nothing. Such a policy relies on the call to the agent to pause
// the request, which makes Envoy skip the filters of the remaining methods. A cache hit would omit that call.
func (g *AccessPolicyCompiler) canCacheCredentials(s credential.Settings, headers []string) bool {
	// The policy and header names go into the Lua fast path's settings, which are separated by whitespace. So do not
	// cache if a name contains whitespace. Up to here, only the CRD schema has checked the names.
	names := s.Policy + s.Header + strings.Join(headers, "")
	return g.allowsFastPath() && len(authMethodsOf(g.Spec)) == 1 && !strings.ContainsFunc(names, unicode.IsSpace) &&
		!slices.ContainsFunc(s.From, func(from credential.Source) bool { return from.Header == "" })
}

// authFastPath returns the Lua filter that caches accepted credentials inside Envoy, so that Envoy can skip the given
// call to the agent. headers lists, in order, the request headers that may carry the credentials.
func (g *AccessPolicyCompiler) authFastPath(q envoy.Question, s credential.Settings, headers []string) fastPath {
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
