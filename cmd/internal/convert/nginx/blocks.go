// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"fmt"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
)

// blocklist holds the values of one header that the ConfigMap refuses on all hosts. They become rules of the Gateway's
// AccessPolicy, which also covers the routes that are added later.
type blocklist struct {
	key, header string
	values      []string // whole values, in any case
}

// These limits leave room for both lists in one AccessPolicy.
const (
	valuesPerRule    = 16
	maxBlockedValues = 15 * valuesPerRule
)

var policyValue = regexp.MustCompile(`^[!-~]([ -~]{0,254}[!-~])?$`)

// readBlocklists reads block-user-agents and block-referers.
func (k *controller) readBlocklists() {
	for _, b := range []blocklist{{key: "block-user-agents", header: "User-Agent"},
		{key: "block-referers", header: "Referer"}} {
		if err := b.read(split(k.text(b.key))); err != nil {
			k.deny(b.key, err.Error())
		} else if b.values != nil {
			k.differs(b.key, "a value is also refused as one element of a list with commas")
			k.blocklists = append(k.blocklists, b)
		}
	}
}

// read parses the items as the keys of nginx's map, into which ingress-nginx pastes them.
func (b *blocklist) read(items []string) error {
	if len(items) > maxBlockedValues {
		return fmt.Errorf("it has %d values, and a policy has room for %d. Shorten it", len(items), maxBlockedValues)
	}
	for _, item := range items {
		parsed, _ := parseDirectives(item + " 1;")
		if len(parsed) != 1 || !slices.Equal(parsed[0].args, []string{"1"}) ||
			slices.Contains([]string{"default", "include"}, parsed[0].name) {
			return fmt.Errorf("nginx does not read %q as one value. Put it in quotes, or remove it", item)
		}
		value := wholeValue(parsed[0].name)
		if !policyValue.MatchString(value) {
			return fmt.Errorf("a policy matches whole values of ASCII, and %q is none. List the values, or add rules "+
				"to the routes that match the header and answer 403", item)
		}
		b.values = append(b.values, value)
	}
	return nil
}

// wholeValue returns the only value that a key of a map matches, apart from its case. It returns "" for an expression
// unless that is ~*^LITERAL$.
func wholeValue(key string) string {
	if !strings.HasPrefix(key, "~") {
		return strings.TrimPrefix(key, `\`)
	}
	pattern, ignoresCase := strings.CutPrefix(key, "~*")
	re, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil || !ignoresCase || strings.Contains(pattern, "(?") || re.Op != syntax.OpConcat || len(re.Sub) != 3 ||
		re.Sub[0].Op != syntax.OpBeginText || re.Sub[1].Op != syntax.OpLiteral || re.Sub[2].Op != syntax.OpEndText {
		return ""
	}
	return string(re.Sub[1].Rune)
}

// blockingRules returns the rules of the Gateway's AccessPolicy, or nil if it needs none.
func (k *controller) blockingRules() (rules []Map) {
	for _, b := range k.blocklists {
		for values := range slices.Chunk(b.values, valuesPerRule) {
			header := Map{"name": b.header, "anyOf": values}
			rules = append(rules, Map{"action": "Deny", "match": Map{"headers": []Map{header}}})
		}
	}
	if rules == nil {
		return nil
	}
	return append(rules, Map{"action": "Allow"})
}
