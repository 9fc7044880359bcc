// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// blocklist holds the values of one request header, User-Agent or Referer, that the ingress-nginx ConfigMap blocks on
// all hosts. The values become Deny rules in the Gateway's AccessPolicy, so that they also apply to routes that are
// added later.
type blocklist struct {
	configMapKey, header string
	values               []string // blocked if the header equals one of them
	substrings           []string // blocked if the header contains one of them
	caseSensitive        bool     // nginx matches some entry case-sensitively, whereas a Deny rule ignores case
}

// These limits let the rules for both block-user-agents and block-referers fit into one AccessPolicy.
const (
	maxValuesPerDenyRule = 16
	maxRulesPerBlocklist = 15
)

// literalPattern matches the text of a regular expression that consists only of literal characters.
const literalPattern = `(?:[^\\.^$|?*+()\[\]{}]|\\[^A-Za-z0-9])+`

var (
	validDenyRuleValueRegexp = regexp.MustCompile(`^[!-~]([ -~]{0,254}[!-~])?$`)
	literalRegexp            = regexp.MustCompile(literalPattern)
	escapedCharRegexp        = regexp.MustCompile(`\\(.)`)
	// substringSearchRegexp recognizes the regular expressions that only search for literal substrings: A|B, (A|B) or
	// (?:A|B), with an optional .* at either end.
	substringSearchRegexp = regexp.MustCompile(fmt.Sprintf(`^(?:\^?\.\*)?(?:(%[1]s)|\((?:\?:)?(%[1]s)\))(?:\.\*\$?)?$`,
		literalPattern+`(?:\|`+literalPattern+`)*`))
)

// readBlocklists reads block-user-agents and block-referers.
func (k *controller) readBlocklists() {
	for _, b := range []blocklist{{configMapKey: "block-user-agents", header: "User-Agent"},
		{configMapKey: "block-referers", header: "Referer"}} {
		if err := b.read(splitList(k.text(b.configMapKey))); err != nil {
			k.deny(b.configMapKey, "ALL hosts of the Gateway get 403, because "+err.Error())
		} else if len(b.denyRules()) > 0 {
			k.markDifferent(b.configMapKey, b.describeDifferences())
			k.blocklists = append(k.blocklists, b)
		}
	}
}

// read adds the items of a ConfigMap value to the blocklist. It parses each item as a key of an nginx map block,
// because ingress-nginx pastes the items into such a block.
func (b *blocklist) read(items []string) error {
	for _, item := range items {
		parsed, _ := parseDirectives(item + " 1;")
		if len(parsed) != 1 || !slices.Equal(parsed[0].args, []string{"1"}) ||
			slices.Contains([]string{"default", "include"}, parsed[0].name) {
			return fmt.Errorf("nginx does not read %q as one value. Put it in quotes, or remove it", item)
		}
		if !b.add(parsed[0].name) {
			return fmt.Errorf("no rule can express %q. Write it in ASCII as a whole value, as ~*TEXT or as ~*(A|B), "+
				`with \. for a dot and no other operators, or remove it. Then convert again`, item)
		}
	}
	if n := len(b.denyRules()); n > maxRulesPerBlocklist {
		return fmt.Errorf("the list needs %d rules of %d values, and the policy has room for %d. Shorten it", n,
			maxValuesPerDenyRule, maxRulesPerBlocklist)
	}
	return nil
}

// add adds the header values that one key of an nginx map block matches. It reports whether an AccessPolicy rule can
// express the key.
func (b *blocklist) add(key string) bool {
	list, found := &b.values, []string{strings.TrimPrefix(key, `\`)}
	if pattern, isExpression := strings.CutPrefix(key, "~"); isExpression {
		pattern, ignoresCase := strings.CutPrefix(pattern, "*")
		b.caseSensitive = b.caseSensitive || !ignoresCase
		found = searchedSubstrings(pattern)
		if found != nil {
			list = &b.substrings
		} else {
			found = []string{anchoredLiteral(pattern)}
		}
	}
	*list = append(*list, found...)
	return !slices.ContainsFunc(found, func(v string) bool { return !validDenyRuleValueRegexp.MatchString(v) })
}

// describeDifferences describes how the blocklist's Deny rules behave differently from the check in nginx.
func (b *blocklist) describeDifferences() string {
	each := []string{"the preflights of enable-cors are answered before this check"}
	if b.values != nil {
		each = append(each, "a value is also refused as one element of a list with commas")
	}
	if b.caseSensitive {
		each = append(each, "an expression with ~ is refused in any case, like one with ~*")
	}
	return strings.Join(each, ", and ")
}

// searchedSubstrings returns the alternatives of a regular expression that only searches for literal substrings. It
// returns nil for any other expression.
func searchedSubstrings(pattern string) (texts []string) {
	if m := substringSearchRegexp.FindStringSubmatch(pattern); m != nil {
		for _, text := range literalRegexp.FindAllString(m[1]+m[2], -1) {
			texts = append(texts, escapedCharRegexp.ReplaceAllString(text, "$1"))
		}
	}
	return texts
}

// anchoredLiteral returns the literal of a regular expression of the form ^LITERAL$, or "" for any other expression.
func anchoredLiteral(pattern string) string {
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || strings.Contains(pattern, "(?") || re.Op != syntax.OpConcat || len(re.Sub) != 3 ||
		re.Sub[0].Op != syntax.OpBeginText || re.Sub[1].Op != syntax.OpLiteral || re.Sub[2].Op != syntax.OpEndText {
		return ""
	}
	return string(re.Sub[1].Rune)
}

func (b *blocklist) denyRules() (rules []Map) {
	deny := func(field string, all []string) {
		for values := range slices.Chunk(all, maxValuesPerDenyRule) {
			header := Map{"name": b.header, field: values}
			rules = append(rules, Map{"action": "Deny", "match": Map{"headers": []Map{header}}})
		}
	}
	deny("anyOf", b.values)
	deny("contains", b.substrings)
	return rules
}

// blockingRules returns the AccessPolicy rules that enforce the blocklists, followed by a rule that allows all other
// requests. It returns nil if nothing is blocked.
func (k *controller) blockingRules() (rules []Map) {
	for _, b := range k.blocklists {
		rules = append(rules, b.denyRules()...)
	}
	if rules == nil {
		return nil
	}
	return append(rules, Map{"action": "Allow"})
}
