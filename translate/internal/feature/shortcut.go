// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// A shortcut is the filter that may spare a request one question: see resource.ShortcutVariable. The agent's script
// shortcut.lua reads its settings.
type shortcut struct {
	id     string
	filter *luav3.Lua
}

// loadShortcut runs the agent's script, if Envoy has one. An error here would make Envoy reject the route.
const loadShortcut = `local f=os.getenv("` + resource.ShortcutVariable + `") ` +
	`if f then xpcall(dofile,function(e) io.stderr:write(f,": ",e,"\n") end,f) end`

// takesShortcuts reports whether the records of a policy may have shortcuts.
func (g *Guard) takesShortcuts() bool { return g.Allows(format.GlobalPolicies) }

// newShortcut returns the shortcut of a question. Its settings are a kind with fields, and a list of further fields.
// They are one text, because Envoy takes long to load the many messages of a structure. Fields have the form
// NAME=VALUE, and spaces between them. The ID has 128 bits of all that decides the answer, so that no tenant can share
// the results of another one.
func newShortcut(question, kind string, list []string) shortcut {
	settings := "kind=" + kind + "\n" + strings.Join(list, "\n")
	sum := sha256.Sum256([]byte(settings + "\n\n" + question))
	id := hex.EncodeToString(sum[:16])
	context := &structpb.Struct{Fields: map[string]*structpb.Value{
		"settings": structpb.NewStringValue("id=" + id + " " + settings)}}
	return shortcut{id, &luav3.Lua{FilterContext: context, ClearRouteCache: wrapperspb.Bool(false),
		DefaultSourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: loadShortcut}},
		// All policies then share one interpreter in each worker, which outlives changes of routes.
		SharedVmId: "shortcut"}}
}

// spare adds a shortcut, and switches its question off for the requests that take it, or for which a condition does not
// hold. The condition may be nil.
func (g *Guard) spare(s shortcut, ask *authzv3.ExtAuthz, when condition) {
	g.run(s.filter)
	needed := metadataAt(resource.ShortcutNamespace, []string{s.id}, &matcherv3.ValueMatcher{
		MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactly(resource.ShortcutTaken)}})
	needed.Invert = true
	ask.FilterEnabledMetadata = needed
	if when != nil {
		g.askOnly(ask, allOf(when, holds(needed)))
	}
}

// askOnly switches a question off for the requests for which a condition does not hold. It does nothing for nil.
func (g *Guard) askOnly(ask *authzv3.ExtAuthz, when condition) {
	if when != nil {
		f := newFlag("limited")
		g.run(f.set(map[string]condition{"no": not(when), "yes": always()}))
		ask.FilterEnabledMetadata = f.matcher("yes")
	}
}

// result returns the format that yields what the shortcut has left for the question.
func (s shortcut) result() string {
	return "%DYNAMIC_METADATA(" + resource.ShortcutNamespace + ":" + s.id + ")%"
}
