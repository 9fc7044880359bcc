// SPDX-License-Identifier: Apache-2.0

// Package re2 lets Go read the regular expressions that Fleetgate writes for Envoy's RE2.
package re2

import "strings"

// The first pair skips an escaped backslash, which may stand before an ordinary C.
var anyByte = strings.NewReplacer(`\\`, `\\`, `\C`, `(?s:.)`)

// ForGo replaces \C, which matches any byte and which Go lacks, by an expression that matches any character. It does
// not look for \Q, after which a backslash is literal, so it may change the meaning of a user's expression.
func ForGo(expr string) string { return anyByte.Replace(expr) }
