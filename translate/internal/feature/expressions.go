package feature

import (
	"maps"
	"slices"
	"strings"

	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
)

// flagSetterForUserConditions is like requestFlag.setterFilter, for conditions that a policy's author wrote. It also
// adds the conditions' regular expressions to g.Expressions, where they count towards the limit on expressions that a
// proxy must compile.
//
// The expressions that headerContains builds are not counted. They were introduced after the limit, and counting them
// could make existing policies invalid.
func (g *AccessPolicyCompiler) flagSetterForUserConditions(f requestFlag,
	values map[string]condition) *httprbacv3.RBAC {
	for _, value := range slices.Sorted(maps.Keys(values)) {
		g.Expressions = appendRegexps(g.Expressions, values[value])
	}
	return f.setterFilter(values)
}

func appendRegexps(all []string, c condition) []string {
	if c == nil {
		return all
	}
	expr := c.GetUrlPath().GetPath().GetSafeRegex().GetRegex() +
		c.GetHeader().GetStringMatch().GetSafeRegex().GetRegex()
	if expr != "" && !strings.HasPrefix(expr, containsExprPrefix) {
		return append(all, expr)
	}
	for _, part := range slices.Concat(c.GetAndIds().GetIds(), c.GetOrIds().GetIds()) {
		all = appendRegexps(all, part)
	}
	return appendRegexps(all, c.GetNotId())
}
