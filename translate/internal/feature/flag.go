package feature

import (
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	rbacv3 "github.com/envoyproxy/go-control-plane/envoy/config/rbac/v3"
	statev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/common/set_filter_state/v3"
	httprbacv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/rbac/v3"
	setstatev3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/http/set_filter_state/v3"
	matcherv3 "github.com/envoyproxy/go-control-plane/envoy/type/matcher/v3"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// A flag passes a decision about a request on to later filters, in dynamic metadata, which no client can write. Envoy
// cannot nest conditional filters in a slot. But it notes which shadow rule of an RBAC filter a request matches.
type flag string

const flagNamespace = "envoy.filters.http.rbac"

// newFlag returns the flag of a name. The policies of a request share the flags whose names are equal.
func newFlag(name string) flag { return flag(resource.FlagPrefix + name + ".") }

func (f flag) key() string { return string(f) + "shadow_effective_policy_id" }

// set returns the filter that gives the flag the first value, in lexical order, whose condition holds. If none does,
// the flag stays as it is.
func (f flag) set(values map[string]condition) *httprbacv3.RBAC {
	rules := &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{}}
	for value, c := range values {
		rules.Policies[value] = &rbacv3.Policy{Principals: []condition{c},
			Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}}}
	}
	return &httprbacv3.RBAC{ShadowRules: rules, ShadowRulesStatPrefix: string(f)}
}

// matcher matches the requests for which the flag has one of some values.
func (f flag) matcher(values ...string) *matcherv3.MetadataMatcher {
	var each []*matcherv3.ValueMatcher
	for _, v := range values {
		each = append(each,
			&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactly(v)}})
	}
	return metadataAt(flagNamespace, []string{f.key()}, anyValue(each))
}

// is holds if the flag has one of some values.
func (f flag) is(values ...string) condition {
	if len(values) == 0 {
		return not(always())
	}
	return holds(f.matcher(values...))
}

// format returns the format that yields the flag's value.
func (f flag) format() string { return "%DYNAMIC_METADATA(" + flagNamespace + ":" + f.key() + ")%" }

// toFilterState returns the filter that copies the flag into the filter state of the same name.
func (f flag) toFilterState() *setstatev3.Config {
	return &setstatev3.Config{OnRequestHeaders: []*statev3.FilterStateValue{filterState(string(f), f.format())}}
}

// filterState returns the setting that gives a key of the filter state the result of a format.
func filterState(key, format string) *statev3.FilterStateValue {
	text := &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: format}}
	return &statev3.FilterStateValue{FactoryKey: "envoy.string",
		Key: &statev3.FilterStateValue_ObjectKey{ObjectKey: key},
		Value: &statev3.FilterStateValue_FormatString{FormatString: &corev3.SubstitutionFormatString{
			Format: &corev3.SubstitutionFormatString_TextFormatSource{TextFormatSource: text}}}}
}
