// SPDX-License-Identifier: Apache-2.0

package nginx

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// blocklist holds the values of one header that the ConfigMap refuses on all hosts.
//
// Whole values become rules of the Gateway's AccessPolicy, which also covers the routes that are added later. Only a
// route can match an expression, so for these each rule gets a twin that answers 403.
type blocklist struct {
	key, header string
	values      []string // whole values, in any case
	patterns    []string // expressions for the whole header
}

// These limits leave room for both lists in one AccessPolicy, and for the twins in a route's budget of expressions.
const (
	valuesPerRule    = 16
	maxBlockedValues = 15 * valuesPerRule
	maxPatternLength = 768
	maxPatterns      = 6
)

var policyValue = regexp.MustCompile(`^[!-~]([ -~]{0,254}[!-~])?$`)

// readBlocklists reads block-user-agents and block-referers, once the hosts are known.
func (c *conversion) readBlocklists() {
	k := c.controller
	// A TLS listener admits nobody if its Gateway's policy has rules, and its ListenerSet cannot lift that policy.
	inRoutes := slices.ContainsFunc(c.classes, func(cl *class) bool {
		return slices.ContainsFunc(cl.hosts, func(s *server) bool { return s.passthrough != nil })
	})
	for _, b := range []blocklist{{key: "block-user-agents", header: "User-Agent"},
		{key: "block-referers", header: "Referer"}} {
		if err := b.read(split(k.text(b.key)), inRoutes); err != nil {
			k.deny(b.key, err.Error())
			continue
		}
		if b.values != nil {
			k.differs(b.key, "a value is also refused as one element of a list with commas")
		}
		if b.patterns != nil {
			k.differs(b.key, "each rule gets a twin that answers 403. A route that is added later needs one too")
		}
		k.blocklists = append(k.blocklists, b)
	}
}

// read parses the items as the keys of nginx's map, into which ingress-nginx pastes them. inRoutes turns whole values
// into expressions too.
func (b *blocklist) read(items []string, inRoutes bool) error {
	for _, item := range items {
		parsed, _ := parseDirectives(item + " 1;")
		if len(parsed) != 1 || !slices.Equal(parsed[0].args, []string{"1"}) ||
			slices.Contains([]string{"default", "include"}, parsed[0].name) {
			return fmt.Errorf("nginx does not read %q as one value. Put it in quotes, or remove it", item)
		}
		key := parsed[0].name
		value := strings.TrimPrefix(key, `\`)
		switch {
		case strings.HasPrefix(key, "~"):
			pattern := searchPattern(key)
			if pattern == "" {
				return fmt.Errorf("a route cannot match %q in the same way. Write a short expression for RE2", item)
			}
			b.addPattern(pattern)
		case !policyValue.MatchString(value):
			return fmt.Errorf("%q is empty, too long, or not ASCII. Remove it", item)
		case inRoutes || len(b.values) == maxBlockedValues:
			b.addPattern("(?i:" + regexp.QuoteMeta(value) + ")")
		default:
			b.values = append(b.values, value)
		}
	}
	if len(b.patterns) > maxPatterns {
		return fmt.Errorf("its expressions have more than %d bytes. Shorten the list", maxPatterns*maxPatternLength)
	}
	return nil
}

// searchPattern returns an expression for the headers in which nginx finds ~PATTERN or ~*PATTERN, or "".
func searchPattern(key string) string {
	pattern, flags := key[1:], ""
	if rest, ignoresCase := strings.CutPrefix(pattern, "*"); ignoresCase {
		pattern, flags = rest, "i"
	}
	whole := ".*(?" + flags + ":" + pattern + ").*"
	_, alone := regexp.Compile(pattern)
	_, wrapped := regexp.Compile(whole)
	if alone != nil || wrapped != nil || !headerValue.MatchString(pattern) || len(whole) > maxPatternLength {
		return ""
	}
	return whole
}

// addPattern adds an alternative to the last expression, or begins another one if that is full.
func (b *blocklist) addPattern(pattern string) {
	if last := len(b.patterns) - 1; last >= 0 && len(b.patterns[last])+len(pattern) < maxPatternLength {
		b.patterns[last] += "|" + pattern
	} else {
		b.patterns = append(b.patterns, pattern)
	}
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

// blocksInRoutes reports whether rules get twins.
func (k *controller) blocksInRoutes() bool {
	return slices.ContainsFunc(k.blocklists, func(b blocklist) bool { return b.patterns != nil })
}

// withTwins puts twins that answer 403 before the rules of one location. A twin has one more header than its rule, and
// so is tried first. If the rule has the same header, the twin replaces that match, and wins by its position.
func (c *conversion) withTwins(ing *ingress, rules []rule) []rule {
	if len(rules) == 0 || !c.controller.blocksInRoutes() {
		return rules
	}
	var twins []rule
	refusal := Map{"filters": c.filters(ing, []filter{respond("blocked", 403)})}
	for _, b := range c.controller.blocklists {
		for _, r := range rules {
			others := slices.DeleteFunc(slices.Clone(r.headers), func(header Map) bool {
				return strings.EqualFold(scalar(header["name"]), b.header)
			})
			for _, pattern := range b.patterns {
				headers := append(slices.Clone(others), headerLike(b.header, pattern))
				twins = append(twins, rule{r.at, r.method, headers, refusal})
			}
		}
	}
	return append(twins, rules...)
}
