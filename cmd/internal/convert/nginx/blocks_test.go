// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"slices"
	"strings"
	"testing"
)

func TestSearchesBecomeTextsThatAHeaderContains(t *testing.T) {
	for list, want := range map[string][]string{
		"~*GPTBot,~*AhrefsBot": {"GPTBot", "AhrefsBot"},
		`~*.*spam\.example.*`:  {"spam.example"},
		`~*(a|b\|c|d-1)`:       {"a", "b|c", "d-1"},
		`"~*^.*(?:a b|c).*$"`:  {"a b", "c"},
		"~a|b":                 {"a", "b"},
	} {
		var b blocklist
		if err := b.read(splitList(list)); err != nil || !slices.Equal(b.substrings, want) || b.values != nil {
			t.Errorf("%s: want the texts %q, got %+v (%v)", list, want, b, err)
		}
		differs := strings.Contains(b.describeDifferences(), "in any case")
		if differs == strings.Contains(list, "~*") {
			t.Errorf("%s: the difference is %q", list, b.describeDifferences())
		}
	}
}
