package feature

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"unicode"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/cluster/policy/v1alpha1"
	"github.com/fleetgate/fleetgate/translate/envoy"
)

// regexRewriteFilter returns a filter that rewrites the beginning of the path, either for the backend or in a
// redirect's Location. The pattern is anchored, because Envoy replaces every match.
func regexRewriteFilter(in *v1alpha1.RegexRewrite, check func(string) error) (Filter, error) {
	anchored := "^(?:" + in.Pattern + ")"
	groups, err := checkRewritePattern(in.Pattern, anchored, check)
	if err != nil {
		return Filter{}, fmt.Errorf("pattern: %w", err)
	}
	with, err := toRE2Substitution(in.Replacement, groups)
	if err != nil {
		return Filter{}, fmt.Errorf("replacement: %w", err)
	}
	rewrite := &envoy.PathRewrite{Pattern: &matcherv3.RegexMatcher{Regex: anchored}, Substitution: with}
	return Filter{Traits: setsPath, ExcludedTraits: setsPath, Edit: func(r *routev3.Route, _ Place) {
		if a := r.GetRoute(); a != nil {
			a.RegexRewrite = rewrite
		}
		// Keep a path rewrite that the redirect already has: it comes from a backendRef's filter, which takes
		// precedence.
		if a := r.GetRedirect(); a != nil && a.PathRewriteSpecifier == nil {
			a.PathRewriteSpecifier = &routev3.RedirectAction_RegexRewrite{RegexRewrite: rewrite}
		}
	}}, nil
}

// checkRewritePattern validates a pattern and returns its number of groups. It checks both the plain and the anchored
// form, because one can be valid while the other is not, as with "a)(b" and "\Qa".
func checkRewritePattern(pattern, anchored string, check func(string) error) (groups int, err error) {
	if strings.ContainsFunc(pattern, func(c rune) bool { return c > unicode.MaxASCII }) {
		return 0, errors.New("paths have only ASCII characters: write others as in a URL, such as %C3%A4")
	}
	if err := check(pattern); err != nil {
		return 0, err
	}
	if _, err := regexp.Compile(anchored); err != nil {
		return 0, errors.New(`it is not complete: end \Q with \E`)
	}
	expr, err := regexp.Compile(strings.TrimPrefix(pattern, "^"))
	if err != nil {
		return 0, errors.New("it repeats ^: remove the repetition")
	}
	if prefix, _ := expr.LiteralPrefix(); prefix != "" && prefix[0] != '/' {
		return 0, errors.New("it must match from the beginning of the path: begin it with / or with /(.*)")
	}
	return expr.NumSubexp(), nil
}

// replacementPartPattern matches the next part of a replacement: a group reference ($1 or ${1}), or a path character.
var replacementPartPattern = regexp.MustCompile(
	`^(?:\$(\d+)|\$\{(\d+)\}|\$\$|%[0-9A-Fa-f]{2}|[-A-Za-z0-9/._~!&'()*+,;=:@])`)

// toRE2Substitution converts a replacement to the syntax of RE2.
func toRE2Substitution(replacement string, groups int) (string, error) {
	switch {
	case !strings.HasPrefix(replacement, "/"):
		return "", errors.New("it is not a path: begin it with /")
	case strings.ContainsAny(replacement, "?#"):
		return "", errors.New("it has a query or a fragment: remove it, requests keep their own")
	}
	var out strings.Builder
	for rest := replacement; rest != ""; {
		part := replacementPartPattern.FindStringSubmatch(rest)
		if part == nil {
			return "", fmt.Errorf("it is not valid from %q on: write groups as $1, a dollar sign as $$, and other "+
				"characters as in a URL", rest)
		}
		rest = rest[len(part[0]):]
		if part[1]+part[2] == "" {
			out.WriteString(strings.Replace(part[0], "$$", "$", 1))
			continue
		}
		group, _ := strconv.Atoi(part[1] + part[2]) // On overflow, Atoi returns the largest int.
		if group < 1 || group > min(groups, 9) {
			return "", fmt.Errorf("%s is no group: the pattern has %d, and only $1 to $9 can be used; before a "+
				"digit, write ${1}", part[0], groups)
		}
		fmt.Fprintf(&out, `\%d`, group)
	}
	return out.String(), nil
}
