// SPDX-License-Identifier: Apache-2.0

package resource

import _ "embed"

// These constants describe the Lua fast path, which their names call the shortcut. It is a script that the agent
// provides to its Envoy. The script handles the common case of an ext_authz call to the agent or the limiter within the
// worker thread, and disables that call. If the script is absent or fails, Envoy makes the call.
//
// A pod keeps its script while replicas are upgraded, so the names in this file must keep their meaning.
const (
	// ShortcutVariable is the variable in Envoy's environment that holds the path of the script.
	ShortcutVariable = "FLEETGATE_SHORTCUT"
	// ShortcutNamespace is the dynamic metadata namespace in which the script stores its result. The key is the ID of
	// the ext_authz call.
	ShortcutNamespace = "fleetgate.shortcut"
	// ShortcutTaken is the result that the Lua fast path stores for a request that it allows. With any other result,
	// Envoy makes the ext_authz call and sends the result along. For a call to the agent, that result is a cache entry.
	// For a call to the limiter, it is the value of the LimiterRefused header.
	ShortcutTaken = "taken"
)

// LuaSHA256 is Lua source that defines the local function sha256, which returns a string's hash in hexadecimal.
//
//go:embed sha256.lua
var LuaSHA256 string
