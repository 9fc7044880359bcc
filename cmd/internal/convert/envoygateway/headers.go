// SPDX-License-Identifier: Apache-2.0

package envoygateway

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// convertHeaderChanges converts the header changes in a policy or an HTTPRouteFilter that have no verdict yet. It
// returns nil if there are none.
func convertHeaderChanges(f field, direction envoy.Direction) Map {
	out := Map{}
	for _, operation := range []string{"remove", "set", "add"} {
		for _, change := range f.at(operation).items() {
			if change.hasVerdict[change.path] {
				continue
			}
			if problem := headerProblem(operation, change.takeValue(), direction); problem != "" {
				change.markLost(problem)
			} else if problem := addHeaderChange(out, operation, change.value); problem != "" {
				change.markLostNoDeny(problem)
			}
		}
	}
	return deleteEmptyValuesOrNil(out)
}

// convertModifiers converts the header modifiers in a rule's filter. A request header change that Fleetgate rejects is
// kept, which makes the rule respond with 500. That is safer than dropping the change, since the backend may rely on
// it.
func (w ruleWriter) convertModifiers(filter Map) {
	for name, in := range map[string]envoy.Direction{"requestHeaderModifier": envoy.Request,
		"responseHeaderModifier": envoy.Response} {
		modifier, ok := filter[name].(Map)
		if !ok {
			continue
		}
		out := Map{}
		for _, operation := range []string{"remove", "set", "add"} {
			changes, _ := modifier[operation].([]any)
			for _, change := range changes {
				problem := headerProblem(operation, change, in)
				if problem == "" {
					problem = addHeaderChange(out, operation, change)
				} else if in == envoy.Request && !onlyAffectsKeepalive(change) {
					appendToListField(out, operation, change)
					problem += ". Until then, its rule answers 500"
				}
				if problem != "" {
					w.notes.NotConverted("spec.rules", problem)
				}
			}
		}
		filter[name] = out
	}
}

// onlyAffectsKeepalive reports whether a header change only says whether a connection stays open.
func onlyAffectsKeepalive(change any) bool {
	value := strings.ToLower(scalarText(valueAt(change, "value")))
	return headerName(change) == "connection" && (value == "close" || value == "keep-alive")
}

// headerProblem returns why Fleetgate rejects a header change, or "" if the change is valid.
func headerProblem(operation string, change any, in envoy.Direction) string {
	name := headerName(change)
	err := envoy.CheckHeader(name)
	if err == nil || in.MayWrite(name) || operation == "remove" && in.MayRemove(name) {
		return ""
	}
	return fmt.Sprintf("the header %s cannot be changed: %v", name, err)
}

// addHeaderChange adds a header change to modifier. If the value has an Envoy command operator, which Envoy Gateway
// expands but Fleetgate would send literally, it returns a message instead. If such a change would set the header,
// modifier removes the header, so that clients cannot forge it.
func addHeaderChange(modifier Map, operation string, change any) (problem string) {
	name, value := headerName(change), scalarText(valueAt(change, "value"))
	switch {
	case slices.ContainsFunc(commandOperatorPattern.FindAllString(value, -1), func(op string) bool { return op != "%%" }):
		if operation == "set" && !slices.Contains(changedHeaders(modifier), name) {
			appendToListField(modifier, "remove", name)
		}
		return "the header " + name + " is left out, since a value is text, without Envoy's operators. Backends find " +
			"the client in X-Forwarded-For"
	case strings.Contains(value, "%%"):
		change = mergeMaps(change.(Map), Map{"value": strings.ReplaceAll(value, "%%", "%")})
	}
	appendToListField(modifier, operation, change)
	return ""
}

func appendToListField(m Map, name string, item any) {
	list, _ := m[name].([]any)
	m[name] = append(list, item)
}

// headerName returns the lowercase name of the header that a change affects.
func headerName(change any) string {
	return strings.ToLower(cmp.Or(scalarText(valueAt(change, "name")), scalarText(change)))
}

// changedHeaders returns the sorted names of the headers that a modifier changes.
func changedHeaders(modifier Map) (names []string) {
	for _, value := range modifier {
		changes, _ := value.([]any)
		for _, change := range changes {
			names = append(names, headerName(change))
		}
	}
	return sortedSet(names)
}

// addResponseHeaders merges the given header changes, which may be nil, into the rule's ResponseHeaderModifier. On a
// conflict, the given changes win.
func addResponseHeaders(rule, modifier Map) {
	if modifier != nil {
		own := ensureHeaderModifier(rule, "ResponseHeaderModifier", "responseHeaderModifier")
		maps.Copy(own, combineModifiers(own, modifier))
	}
}

// addRequestHeaders merges the given header changes, which may be nil, into the rule's RequestHeaderModifier. On a
// conflict, the rule's own changes win.
func addRequestHeaders(rule, modifier Map) {
	if modifier != nil {
		own := ensureHeaderModifier(rule, "RequestHeaderModifier", "requestHeaderModifier")
		maps.Copy(own, combineModifiers(modifier, own))
	}
}

// ensureHeaderModifier returns the rule's header modifier of a kind. It adds an empty modifier if the rule has none.
func ensureHeaderModifier(rule Map, kind, name string) Map {
	if filterSettingsOf(rule, kind) == nil {
		addFilter(rule, Map{"type": kind, name: Map{}})
	}
	return filterSettingsOf(rule, kind)
}

// combineModifiers returns one header modifier that stands for applying first and then second. A modifier removes
// headers before it sets or adds any, and each of its lists can name a header only once. So a change in first is
// dropped if second:
//   - has the same operation for that header,
//   - removes the header, or
//   - sets a header that first adds.
func combineModifiers(first, second Map) Map {
	out := Map{}
	for operation, overriding := range map[string][]string{"remove": {"remove"}, "set": {"remove", "set"},
		"add": {"remove", "set", "add"}} {
		var replaced []string
		for _, later := range overriding {
			replaced = append(replaced, changedHeaders(Map{later: second[later]})...)
		}
		earlier, _ := first[operation].([]any)
		later, _ := second[operation].([]any)
		if len(earlier)+len(later) > 0 {
			out[operation] = append(slices.DeleteFunc(append([]any{}, earlier...), func(change any) bool {
				return slices.Contains(replaced, headerName(change))
			}), later...)
		}
	}
	return out
}

// containsJSONString reports whether any string or key in the JSON form of value equals the given name, ignoring case.
func containsJSONString(value any, name string) bool {
	return strings.Contains(strings.ToLower(jsonKey(value)), jsonKey(strings.ToLower(name)))
}

// matchesOnHeader reports whether any rule of the route may match on the header.
func (r *route) matchesOnHeader(header string) bool {
	return slices.ContainsFunc(mapsIn(r.spec["rules"]), func(rule Map) bool {
		return containsJSONString(rule["matches"], header)
	})
}

// policiesUseHeader reports whether a SecurityPolicy or a rate limit for the route on a listener may read or set the
// header.
func (c *converter) policiesUseHeader(r *route, l *listener, header string) bool {
	return c.securityUsesHeader(r, l, header) || slices.ContainsFunc(r.policyTargets(l), func(scope objectRef) bool {
		return c.trafficPolicies[scope] != nil &&
			containsJSONString(objectValueAt(c.trafficPolicies[scope].object, "spec", "rateLimit"), header)
	})
}

// securityUsesHeader reports whether a SecurityPolicy for the route on a listener may read or set the header.
func (c *converter) securityUsesHeader(r *route, l *listener, header string) bool {
	return slices.ContainsFunc(r.policyTargets(l), func(scope objectRef) bool {
		s := c.securityPolicies[scope]
		if s == nil {
			return false
		}
		spec, _ := s.root().value.(Map)
		return spec["extAuth"] != nil && (s.hasForwardAuth() || valueAt(spec, "extAuth", "grpc") != nil) ||
			containsJSONString(mergeMaps(spec, Map{"cors": nil}), header) ||
			(s.accessPolicySpec["authentication"] != nil || spec["extAuth"] != nil) &&
				(header == "authorization" || header == "cookie")
	})
}
