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

// A requestFlag passes a decision about a request to later filters, which use it to decide whether to run. It is needed
// because Envoy cannot nest conditional filters in a filter slot.
//
// An RBAC filter with only shadow rules sets the flag: Envoy records the name of the matching rule in dynamic metadata,
// which clients cannot write. That rule name is the flag's value.
type requestFlag string

const flagMetadataNamespace = "envoy.filters.http.rbac"

// newFlag returns the flag with the given name. All policies that apply to a request share flags of the same name.
func newFlag(name string) requestFlag { return requestFlag(resource.FlagPrefix + name + ".") }

func (f requestFlag) metadataKey() string { return string(f) + "shadow_effective_policy_id" }

// setterFilter returns a filter that sets the flag. The map gives the condition for each possible flag value. The
// filter tries the values in lexical order, and sets the first one whose condition holds. If no condition holds, the
// flag is unchanged.
func (f requestFlag) setterFilter(values map[string]condition) *httprbacv3.RBAC {
	rules := &rbacv3.RBAC{Policies: map[string]*rbacv3.Policy{}}
	for value, c := range values {
		rules.Policies[value] = &rbacv3.Policy{Principals: []condition{c},
			Permissions: []*rbacv3.Permission{{Rule: &rbacv3.Permission_Any{Any: true}}}}
	}
	return &httprbacv3.RBAC{ShadowRules: rules, ShadowRulesStatPrefix: string(f)}
}

// matcher matches the requests for which the flag has one of the given values.
func (f requestFlag) matcher(values ...string) *matcherv3.MetadataMatcher {
	var each []*matcherv3.ValueMatcher
	for _, v := range values {
		each = append(each,
			&matcherv3.ValueMatcher{MatchPattern: &matcherv3.ValueMatcher_StringMatch{StringMatch: exactMatcher(v)}})
	}
	return metadataMatcher(flagMetadataNamespace, []string{f.metadataKey()}, orMatcher(each))
}

// hasValue returns the condition that the flag has one of the given values.
func (f requestFlag) hasValue(values ...string) condition {
	if len(values) == 0 {
		return not(always())
	}
	return hasMetadata(f.matcher(values...))
}

// formatString returns the Envoy format string that expands to the flag's value.
func (f requestFlag) formatString() string {
	return "%DYNAMIC_METADATA(" + flagMetadataNamespace + ":" + f.metadataKey() + ")%"
}

// copyToFilterStateFilter returns a filter that copies the flag's value from dynamic metadata into Envoy's filter
// state, with the flag's name as the key.
func (f requestFlag) copyToFilterStateFilter() *setstatev3.Config {
	return &setstatev3.Config{OnRequestHeaders: []*statev3.FilterStateValue{filterStateValue(string(f),
		f.formatString())}}
}

// filterStateValue returns the configuration that sets a filter state key to the expansion of a format string.
func filterStateValue(key, format string) *statev3.FilterStateValue {
	text := &corev3.DataSource{Specifier: &corev3.DataSource_InlineString{InlineString: format}}
	return &statev3.FilterStateValue{FactoryKey: "envoy.string",
		Key: &statev3.FilterStateValue_ObjectKey{ObjectKey: key},
		Value: &statev3.FilterStateValue_FormatString{FormatString: &corev3.SubstitutionFormatString{
			Format: &corev3.SubstitutionFormatString_TextFormatSource{TextFormatSource: text}}}}
}
