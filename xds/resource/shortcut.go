// SPDX-License-Identifier: Apache-2.0

package resource

import _ "embed"

// The shortcut is a script that the agent gives to its Envoy. It does the common case of a question to the agent or to
// the limiter within the worker thread, and switches that question off. If the script is absent or fails, the question
// is asked.
//
// A pod keeps its script while replicas are upgraded, so what this file names must keep its meaning.
const (
	// ShortcutVariable is the variable in Envoy's environment that has the path of the script.
	ShortcutVariable = "FLEETGATE_SHORTCUT"
	// ShortcutNamespace is the dynamic metadata in which the script leaves its result, under the ID of the question.
	ShortcutNamespace = "fleetgate.shortcut"
	// ShortcutTaken is the result for a request that passes. Any other one is a part of the question: a ticket for the
	// agent, or the value of LimiterRefused.
	ShortcutTaken = "taken"
)

// LuaSHA256 defines the local function sha256, which returns the hash of a text in hexadecimal digits.
//
//go:embed sha256.lua
var LuaSHA256 string
