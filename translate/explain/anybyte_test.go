// SPDX-License-Identifier: Apache-2.0

package explain

import (
	"testing"

	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
)

// TestExpressionsWithAnyByte: policies find tokens in cookies and queries with \C, and not only with \C*.
func TestExpressionsWithAnyByte(t *testing.T) {
	m := &matcherv3.RegexMatcher{Regex: `\?(?:\B\C)*t\\C=\C*`}
	for value, want := range map[string]bool{`?t\C=x`: true, `?[t\C=x`: true, `?at\C=x`: false} {
		if got := matchesRegex(m, value); got != want {
			t.Errorf("%s matches: %t", value, got)
		}
	}
}
