package feature

import (
	"maps"
	"slices"
	"strings"

	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
)

// choose is flag.set for conditions that a policy's author writes. It lists their regular expressions, except for
// those of contains: the budget for loading is older than these, and what it has admitted must still fit.
func (g *Guard) choose(f flag, values map[string]condition) *httprbacv3.RBAC {
	for _, value := range slices.Sorted(maps.Keys(values)) {
		g.Expressions = appendExpressions(g.Expressions, values[value])
	}
	return f.set(values)
}

func appendExpressions(all []string, c condition) []string {
	if c == nil {
		return all
	}
	expr := c.GetUrlPath().GetPath().GetSafeRegex().GetRegex() +
		c.GetHeader().GetStringMatch().GetSafeRegex().GetRegex()
	if expr != "" && !strings.HasPrefix(expr, containsPrefix) {
		return append(all, expr)
	}
	for _, part := range slices.Concat(c.GetAndIds().GetIds(), c.GetOrIds().GetIds()) {
		all = appendExpressions(all, part)
	}
	return appendExpressions(all, c.GetNotId())
}
