package restrict

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

func TestLiteralPrefix(t *testing.T) {
	for expr, want := range map[string]string{"/admin(?!/health)(/.*)?": "/admin", "^/admins?(": "/admin",
		"/a/(b|c)(?!x)": "/a/", "/a(?!x)|/b": "/", "/a(|/b": "/", "(?i)/admin(": "/", `/a\(|/b\)`: "/",
		"/a[(]|/b[)]": "/", "/é(": "/", "/?x": "/", "admin(": "/", "": "/"} {
		if got := literalPrefix(expr); got != want {
			t.Errorf("%q begins with %q, want %q", expr, got, want)
		}
	}
}

// TestPrefixCoversAllMatches: whatever path a random expression matches begins with its prefix.
func TestPrefixCoversAllMatches(t *testing.T) {
	r, matched := rand.New(rand.NewPCG(1, 1)), 0
	draw := func(n int, from ...string) (out string) {
		for range r.IntN(n) {
			out += from[r.IntN(len(from))]
		}
		return out
	}
	for range 20_000 {
		expr := "/" + draw(8, "a", "b", "/", "|", "(", ")", "*", "?", "+", "{0}", "[", "]", `\`, "^", "(?i)", `\Q`, `\E`)
		whole, err := regexp.Compile("^(?:" + expr + ")$")
		if _, invalid := regexp.Compile(expr); invalid != nil || err != nil {
			continue
		}
		for range 20 {
			if path := "/" + draw(4, "a", "b", "/", "A"); whole.MatchString(path) {
				matched++
				if !strings.HasPrefix(path, literalPrefix(expr)) {
					t.Fatalf("%q matches %s, which does not begin with %s", expr, path, literalPrefix(expr))
				}
			}
		}
	}
	if matched < 1000 {
		t.Errorf("only %d paths matched", matched)
	}
}
