// SPDX-License-Identifier: Apache-2.0

package pathspelling

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func whole(expr string) *regexp.Regexp {
	return regexp.MustCompile("^(?:" + strings.ReplaceAll(expr, `\C*`, `(?s:.*)`) + ")$")
}

// TestFoldsOfSpellingsOverlap checks what lets a tree of routes find the protected paths near each of its keys.
func TestFoldsOfSpellingsOverlap(t *testing.T) {
	r, found := rand.New(rand.NewPCG(1, 0)), 0
	pieces := []string{"/", "/", "a", "A", "b", ":", "%3A", "%2f", "%5C", ".", ";", "%3b", "%20", "%0a", "%C3"}
	draw := func(n int) string {
		var b strings.Builder
		for range n {
			b.WriteString(pieces[r.IntN(len(pieces))])
		}
		return "/" + b.String()
	}
	for range 300 {
		path := draw(r.IntN(4))
		spellings, key := whole(Expr(path, true)), Fold(path+"/")
		for range 300 {
			other := draw(r.IntN(7))
			if !spellings.MatchString(other) {
				continue
			}
			found++
			if fold := Fold(other[:r.IntN(len(other)+1)]); !strings.HasPrefix(fold, key) && !strings.HasPrefix(key, fold) {
				t.Fatalf("%s spells %s, but their keys are %q and %q", other, path, fold, key)
			}
		}
	}
	if found < 1000 {
		t.Errorf("only %d spellings were drawn", found)
	}
}

func TestSpellingsOfRegularExpressions(t *testing.T) {
	for expr, paths := range map[string]string{
		`/users/[0-9]+/edit`:   "/users/7/edit /Users/7;x/edit/ //users/7%2Fedit. !/users/x/edit !/users/7/editor",
		`(?i)^/admin(/|$)(.*)`: "/admin;x /;x/admin/users !/administrator",
		`/v1/[a-z:]{2,9}`:      "/v1/a%3Ab /V1/AB !/v1/a !/v1/a%40b",
		`/a\b|/b{2,}?`:         "/A /bbb; !/b !/ab",
		`/café[^\x00-\x7f]*`:   "!/cafe",

		`/[^/]+/[^/]+/settings(/.*)?`:   "/a/b/Settings /a;x/b/settings;x/y !/ !/docs/ !/README.md",
		`/[a-zA-Z0-9_-]{22}`:            "/aaaaaaaaaaaaaaaaaaaaaa; !/About !/docs/",
		`/[A-Z0-9]{20}`:                 "/abcdefghijabcdefghij !/feed/",
		`/api/v[0-9]+/users/[^/]+/keys`: "/API/v1/users/a/keys/ !/api/v1/items/ !/api/v1/users/A",
	} {
		s := OfRegex(expr)
		for path := range strings.FieldsSeq(paths) {
			path, other := strings.CutPrefix(path, "!")
			if whole(s.Expr).MatchString(path) == other || s.Header != nil {
				t.Errorf("%s, %s: the spellings are %+v", expr, path, s)
			}
		}
	}
}

func TestLargeExpressionsAreWidened(t *testing.T) {
	long := strings.Repeat("/x", 500)
	for expr, paths := range map[string]string{
		`/u/[^/]{1,64}/keys`:                 "/U/ann/keys /u/ann;x/keys/ !/u/ann/keys !/u/Ann !/",
		`/[A-Z]/[^/]{32}`:                    "/a/b !/a",
		`/a(?:$$$$$$$$$$){200}`:              "/A !/B",
		`/Keys/[^/]{32}`:                     "/keys/0a /KEYS/0a !/keys !/Other",
		`/x(?:/a){900}`:                      "/X/a/a !/X/b",
		`/x/` + strings.Repeat("[a-z]-", 20): "/X/" + strings.Repeat("a-", 20) + " !/X/a- !/x/" + strings.Repeat("a-", 30),
		"(" + strings.Repeat(".", 20) + ")":  "/A !/ !/a",
		long:                                 long + ";a !" + long + "/x !/X",
	} {
		s := OfRegex(expr)
		if strings.Contains(s.Expr, "{") || len(s.Expr) > 4*maxExprLength || s.Choices > maxChoices+2 {
			t.Errorf("%.50s has %d bytes and %d choices", expr, len(s.Expr), s.Choices)
		}
		for path := range strings.FieldsSeq(paths) {
			path, other := strings.CutPrefix(path, "!")
			if other == (whole(s.Expr).MatchString(path) &&
				(s.Header == nil || whole(s.Header.GetStringMatch().GetSafeRegex().Regex).MatchString(path))) {
				t.Errorf("%.50s: %.50s is refused: %t", expr, path, other)
			}
		}
	}
}

func TestOnlyWildcardsCanBeDisguised(t *testing.T) {
	for expr, want := range map[string]int{`/static/.*`: 0, `(?i)/a(/|$)(.*)`: 0, `/u/[0-9]+`: 0, `.*\.css`: 2,
		`/u/[^/]+`: 2, `/a/.+`: 2, `.*a.{600}`: 1, `(`: 1} {
		if got := len(Disguises(expr)); got != want {
			t.Errorf("%s has %d conditions, want %d", expr, got, want)
		}
	}
}
