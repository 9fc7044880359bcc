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

// askAgent adds a stage in which one of the agent's checkers decides. credentials is a result of Seal. The checker gets
// the named headers of the request.
func (g *Guard) askAgent(check, credentials string, settings credential.Settings, headers ...string) error {
	text, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	q := envoy.Question{Check: check, Credentials: credentials, Settings: text}
	var s shortcut
	if g.mayRemember(settings, headers) {
		s = g.loginShortcut(q, settings, headers)
		q.Shortcut = s.id
	}
	ask, err := envoy.AskAgent(q, headers...)
	if err != nil {
		return err
	}
	if s.filter != nil {
		ask.MetadataContextNamespaces = []string{resource.ShortcutNamespace}
		g.spare(s, ask, g.ways.taken())
	}
	g.await(ask)
	return nil
}

// mayRemember reports whether Envoy may remember whom the agent has admitted. A query or a cookie has other parts that
// change from one request to the next. And the filters of further logins rely on being skipped after a question.
func (g *Guard) mayRemember(s credential.Settings, headers []string) bool {
	names := s.Policy + s.Header + strings.Join(headers, "") // Only the schema keeps separators out of them.
	return g.takesShortcuts() && len(loginsOf(g.Spec)) == 1 && !strings.ContainsFunc(names, unicode.IsSpace) &&
		!slices.ContainsFunc(s.From, func(from credential.Source) bool { return from.Header == "" })
}

// loginShortcut returns the shortcut for a login that reads some headers, in their order.
func (g *Guard) loginShortcut(q envoy.Question, s credential.Settings, headers []string) shortcut {
	kind := "login policy=" + s.Policy
	if s.Header != "" {
		kind += " header=" + s.Header
	}
	if w := &g.ways; w.choices != nil {
		kind += " flag=" + w.flag.key() + " way=" + w.values(w.adding)[0]
	}
	var from []string
	for _, name := range headers {
		from = append(from, "from="+name)
	}
	return newShortcut(q.Check+" "+q.Credentials+" "+string(q.Settings), kind, from)
}
