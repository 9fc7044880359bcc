// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/corazawaf/coraza/v3/collection"
	"github.com/corazawaf/coraza/v3/experimental/plugins/plugintypes"
	"github.com/corazawaf/coraza/v3/types"
	"github.com/corazawaf/coraza/v3/types/variables"
)

// partVariables maps the fields of an exemption to the variables that they cover.
var partVariables = map[string][]variables.RuleVariable{
	"arguments": {variables.Args, variables.ArgsGet, variables.ArgsPost, variables.ArgsNames, variables.ArgsGetNames,
		variables.ArgsPostNames},
	"cookies": {variables.RequestCookies, variables.RequestCookiesNames},
	"headers": {variables.RequestHeaders, variables.RequestHeadersNames},
}

// controlsParsing reports whether a rule chooses a parser, or says that a part of the request was not read.
func controlsParsing(id int) bool { return id >= 200000 && id <= 200013 }

// exempt applies the exemptions of a request's policy and route. allRules are the IDs that 0 stands for.
func exempt(tx transaction, r *request, allRules []int) {
	type target struct {
		id    int
		field string
	}
	patterns := map[target][]string{}
	for _, route := range []string{"", r.route} {
		for _, id := range r.Exempt[route] {
			tx.RemoveRuleByID(int(id))
		}
		for part, ids := range r.ExemptIn[route] {
			field, name, _ := strings.Cut(part, ":")
			pattern := strings.ReplaceAll(regexp.QuoteMeta(strings.ToLower(name)), `\*`, ".*")
			for _, id := range ids {
				patterns[target{int(id), field}] = append(patterns[target{int(id), field}], pattern)
			}
		}
	}
	for t, each := range patterns {
		names, ids := regexp.MustCompile(`(?is)\A(?:`+strings.Join(each, "|")+`)\z`), []int{t.id}
		if t == (target{0, "arguments"}) {
			tx.Variables().TX().Set("unread", []string{names.String()})
			continue
		}
		if t.id == 0 {
			ids = allRules
		}
		for _, id := range ids {
			for _, v := range partVariables[t.field] {
				tx.RemoveRuleTargetByID(id, v, "", names)
			}
		}
	}
}

// dropArguments is the operator @dropArguments. It removes the arguments whose names match its value. Exempting them
// from each rule instead would compare all JSON paths again for each rule.
type dropArguments struct{}

func (dropArguments) Evaluate(tx plugintypes.TransactionState, pattern string) bool {
	if names, err := regexp.Compile(pattern); err == nil {
		for _, args := range []collection.Map{tx.Variables().ArgsGet(), tx.Variables().ArgsPost()} {
			for _, arg := range args.FindRegex(names) {
				args.Add(arg.Key(), "") // Remove ignores a name that is only an alias.
				args.Remove(arg.Key())
			}
		}
	}
	return false
}

// plainName matches the names that may be logged. If a JSON body is parsed as a form, the whole body is one name.
var plainName = regexp.MustCompile(`^[\w.\[\]$@:-]{1,128}$`)

// countingRule matches a rule that counts values. Exempting a single value from such a rule does not help.
var countingRule = regexp.MustCompile(`\A\s*SecRule\s+"?&`)

// restrictedHeader matches the variables in which the rules for restricted headers store the offending header. The
// first rule of their chain matches every header.
var restrictedHeader = regexp.MustCompile(`\Aheader_name_92045[01]_`)

// matchedParts returns the fields of the narrowest exemption from a matched rule, or "" if the whole rule must be
// exempted.
func matchedParts(m types.MatchedRule) string {
	const maxNames = 32 // as in the CRD
	names, isHeaderList := map[string][]string{}, slices.ContainsFunc(m.MatchedDatas(), func(p types.MatchData) bool {
		return p.Variable() == variables.TX && restrictedHeader.MatchString(p.Key())
	})
	for _, place := range m.MatchedDatas() {
		if (place.ChainLevel() > 0) != isHeaderList {
			continue
		}
		field, name := fieldOf(place.Variable()), place.Key()
		if isHeaderList {
			field, name = "headers", restrictedHeader.ReplaceAllString(name, "")
		}
		if field == "" || !plainName.MatchString(name) || countingRule.MatchString(m.Rule().Raw()) {
			return ""
		}
		names[field] = append(names[field], "'"+name+"'")
	}
	var out strings.Builder
	for _, field := range slices.Sorted(maps.Keys(names)) {
		list := slices.Compact(slices.Sorted(slices.Values(names[field])))
		if len(list) > maxNames {
			return ""
		}
		fmt.Fprintf(&out, ", %s: [%s]", field, strings.Join(list, ", "))
	}
	return out.String()
}

func fieldOf(v variables.RuleVariable) string {
	for field, covered := range partVariables {
		if slices.Contains(covered, v) {
			return field
		}
	}
	return ""
}

// narrowestExemptions returns a YAML value for the exemptions field that would have kept all the rules from matching.
// It returns "" if one of the rules must not be exempted.
func narrowestExemptions(matched []types.MatchedRule, route string) string {
	idsByParts := map[string][]string{}
	for _, m := range matched {
		id, parts := m.Rule().ID(), matchedParts(m)
		if controlsParsing(id) {
			return ""
		}
		idsByParts[parts] = append(idsByParts[parts], fmt.Sprint(id))
	}
	if name := strings.Split(route, "/"); len(name) == 3 {
		route = fmt.Sprintf(", route: {kind: %s, namespace: '%s', name: '%s'}", name[0], name[1], name[2])
	}
	var entries []string
	for _, parts := range slices.Sorted(maps.Keys(idsByParts)) {
		field := "rules"
		if parts != "" {
			field = "fromRules"
		}
		entries = append(entries, fmt.Sprintf("{%s: [%s]%s%s}", field, strings.Join(idsByParts[parts], ", "), parts, route))
	}
	return "[" + strings.Join(entries, ", ") + "]"
}
