// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"

	authzv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/ext_authz/v3"
	luav3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/lua/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/internal/fastpath"
	"github.com/fleetgate/fleetgate/xds/resource"
)

// A fastPath is a Lua filter that handles the common case of one ext_authz call inside Envoy, so that the call can be
// skipped: see resource.ShortcutVariable. The filter runs shortcut.lua, a script that the agent provides, and passes it
// settings.
type fastPath struct {
	id     string
	filter *luav3.Lua
}

// allowsFastPath reports whether the Raft group has reached the format level at which policies may use the Lua fast
// path.
func (g *AccessPolicyCompiler) allowsFastPath() bool { return g.Allows(format.GlobalPolicies) }

// newFastPath returns the Lua fast path for one ext_authz call. callIdentity is text that identifies the call.
//
// The script's settings are a single string, because Envoy is slow to load a Struct with many messages. The first line
// holds kind, optionally followed by fields. Each element of list is one more line of fields. Fields have the form
// NAME=VALUE and are separated by spaces.
//
// The fast path's ID is a 128-bit hash of the settings and callIdentity, which together determine the call's result.
// Results are cached under that ID, so no tenant can use another tenant's cached results.
func newFastPath(callIdentity, kind string, list []string) fastPath {
	settings := "kind=" + kind + "\n" + strings.Join(list, "\n")
	sum := sha256.Sum256([]byte(settings + "\n\n" + callIdentity))
	id := hex.EncodeToString(sum[:16])
	return fastPath{id, fastpath.Filter("id=" + id + " " + settings)}
}

// addFastPath adds a fast path, and makes the ext_authz filter skip the requests that the fast path has already
// allowed. If the given condition is not nil, the ext_authz filter also skips requests that do not satisfy the
// condition.
func (g *AccessPolicyCompiler) addFastPath(s fastPath, ask *authzv3.ExtAuthz, when condition) {
	g.addFilters(s.filter)
	needed := metadataMatcher(resource.ShortcutNamespace, []string{s.id}, &matcherv3.ValueMatcher{
		MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactMatcher(resource.ShortcutTaken)}})
	needed.Invert = true
	ask.FilterEnabledMetadata = needed
	if when != nil {
		g.enableOnlyIf(ask, allOf(when, hasMetadata(needed)))
	}
}

// enableOnlyIf makes an ext_authz filter run only for requests that satisfy the given condition. A nil condition
// changes nothing.
func (g *AccessPolicyCompiler) enableOnlyIf(ask *authzv3.ExtAuthz, when condition) {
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
