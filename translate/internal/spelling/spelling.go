// SPDX-License-Identifier: Apache-2.0

// Package spelling removes the request headers that a backend may mistake for one that the Gateway sets or judges.
//
// PHP reads x.user as X-User, and lighttpd does the same with x~user. Only such alternative spellings are removed.
// Every other name with punctuation must reach the backend: S3 clients sign such headers, and Kubernetes uses them to
// restrict a user's rights. Names with an underscore are left to the EnvoyFleet's withUnderscoresAction.
package spelling

import (
	"regexp"
	"slices"
	"strings"

	mutationv3 "github.com/envoyproxy/go-control-plane/envoy/config/common/mutation_rules/v3"
	headermutationv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/header_mutation/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"
)

// These are classes of the characters that a backend may read as a dash. They list ranges of ASCII, because the program
// of a negated class is much larger, and each tenant has a copy.
const (
	Separator = "[!-/^-`|-~]"  // all of them
	NoDash    = "[!-,.^-`|-~]" // all but the dash
	Odd       = "[!-,.^`|-~]"  // all but the dash and the underscore
)

// Others returns a regular expression for the names that have a character of class in place of at least one dash of
// name. The name must have a dash. RE2 has no negation, so there is one alternative for each position of the first
// replaced dash.
func Others(name, class string) string {
	first, rest, _ := strings.Cut(name, "-")
	here := class + strings.ReplaceAll(rest, "-", Separator)
	if !strings.Contains(rest, "-") {
		return first + here
	}
	return first + "(?:" + here + "|-" + Others(rest, class) + ")"
}

// dashed matches the names that have other spellings, and everywhere matches those whose other spellings a connection
// manager removes from all requests.
var dashed, everywhere = regexp.MustCompile(`^[0-9a-z]*-[-0-9a-z]*$`), regexp.MustCompile(`^x-(forwarded-.+|real-ip)$`)

// Ambiguous returns the names that need Removal, in lower case, sorted and without duplicates.
func Ambiguous(names []string) (out []string) {
	for _, name := range names {
		name = strings.ToLower(name)
		if dashed.MatchString(name) && !everywhere.MatchString(name) {
			out = append(out, name)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// maxSize bounds the sum of each name's length times its dashes, which is about the size of the expression's program.
// It allows about a hundred ordinary names.
const maxSize = 4096

// anyOdd matches all names with odd punctuation.
const anyOdd = "[!-~]*" + Odd + "[!-~]*"

// Removal returns the mutations that remove the other spellings of some Ambiguous names. If these are too many for one
// cheap expression, it removes all names with odd punctuation.
func Removal(names []string) *headermutationv3.Mutations {
	var each []string
	size := 0
	for _, name := range names {
		size += len(name) * strings.Count(name, "-")
		if size > maxSize {
			each = []string{anyOdd}
			break
		}
		each = append(each, Others(name, Odd))
	}
	matcher := &matcherv3.StringMatcher{MatchPattern: &matcherv3.StringMatcher_SafeRegex{
		SafeRegex: &matcherv3.RegexMatcher{Regex: strings.Join(each, "|")}}}
	return &headermutationv3.Mutations{RequestMutations: []*mutationv3.HeaderMutation{{
		Action: &mutationv3.HeaderMutation_RemoveOnMatch_{
			RemoveOnMatch: &mutationv3.HeaderMutation_RemoveOnMatch{KeyMatcher: matcher}}}}}
}
