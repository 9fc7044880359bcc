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

// A fastPath is a Lua filter that can make one ext_authz call unnecessary: see resource.ShortcutVariable. The agent's
// script shortcut.lua reads the filter's settings.
type fastPath struct {
	id     string
	filter *luav3.Lua
}

// fastPathLoader is the Lua code that runs the agent's script, if Envoy has one. It catches errors, because an error
// would make Envoy reject the route.
const fastPathLoader = `local f=os.getenv("` + resource.ShortcutVariable + `") ` +
	`if f then xpcall(dofile,function(e) io.stderr:write(f,": ",e,"\n") end,f) end`

// allowsFastPath reports whether the group's format level allows the Lua fast path in a policy's records.
func (g *Guard) allowsFastPath() bool { return g.Allows(format.GlobalPolicies) }

// newFastPath returns the Lua fast path for the ext_authz call that question identifies. The settings consist of a line
// with the kind and its fields, and one more line of fields for each element of list. Fields have the form NAME=VALUE
// and are separated by spaces. The settings are a single string, because Envoy is slow to load a Struct with many
// messages.
//
// The ID is a 128-bit hash of everything that determines the call's result, so that no tenant can share another
// tenant's results.
func newFastPath(question, kind string, list []string) fastPath {
	settings := "kind=" + kind + "\n" + strings.Join(list, "\n")
	sum := sha256.Sum256([]byte(settings + "\n\n" + question))
	id := hex.EncodeToString(sum[:16])
	context := &structpb.Struct{Fields: map[string]*structpb.Value{
		"settings": structpb.NewStringValue("id=" + id + " " + settings)}}
	return fastPath{id, &luav3.Lua{FilterContext: context, ClearRouteCache: wrapperspb.Bool(false),
		DefaultSourceCode: &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: fastPathLoader}},
		// All policies share one Lua VM per worker, which survives route changes.
		SharedVmId: "shortcut"}}
}

// addFastPath adds a fast path, and disables its ext_authz filter for the requests that the fast path allows. If when
// is not nil, the ext_authz filter is also disabled for requests that do not satisfy it.
func (g *Guard) addFastPath(s fastPath, ask *authzv3.ExtAuthz, when condition) {
	g.addFilters(s.filter)
	needed := metadataMatcher(resource.ShortcutNamespace, []string{s.id}, &matcherv3.ValueMatcher{
		MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactMatcher(resource.ShortcutTaken)}})
	needed.Invert = true
	ask.FilterEnabledMetadata = needed
	if when != nil {
		g.enableOnlyIf(ask, allOf(when, hasMetadata(needed)))
	}
}

// enableOnlyIf disables an ext_authz filter for requests that do not satisfy when. It does nothing if when is nil.
func (g *Guard) enableOnlyIf(ask *authzv3.ExtAuthz, when condition) {
	if when != nil {
		f := newFlag("limited")
		g.addFilters(f.setterFilter(map[string]condition{"no": not(when), "yes": always()}))
		ask.FilterEnabledMetadata = f.matcher("yes")
	}
}

// resultFormat returns the Envoy format string that expands to the result that the fast path has stored for the
// ext_authz call.
func (s fastPath) resultFormat() string {
	return "%DYNAMIC_METADATA(" + resource.ShortcutNamespace + ":" + s.id + ")%"
}
