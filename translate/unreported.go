package translate

import (
	"slices"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/record"
)

// This file removes the policies in Report mode from a compiled route, Gateway or ListenerSet.

const tooLargeToReport = "it is too large with its reporting policies, so they report nothing: make them smaller"

func isReportOnlyEntry(a record.Attached) bool { return a.Guard != nil && a.Guard.Reports }

// withoutReports returns a record without its Report-mode policies, and reports whether it had any. If idle is not
// empty, the record still lists the policies, with idle as the reason why they do not run.
func withoutReports(content compiled, idle string) (_ compiled, had bool) {
	strip := func(policies []record.Attached) (out []record.Attached) {
		for _, a := range policies {
			had = had || isReportOnlyEntry(a)
			if !isReportOnlyEntry(a) {
				out = append(out, a)
			} else if idle != "" {
				out = append(out, record.Attached{Policy: a.Policy, Section: a.Section,
					Guard: &record.Guard{Reports: true, Idle: idle}})
			}
		}
		return out
	}
	switch r := content.value.(type) {
	case record.Route:
		r.Policies = strip(r.Policies)
		if had {
			r.Rules = rulesWithoutReportOnly(r.Rules)
			return compiled{value: r, refs: refsOfRoute(r)}, true
		}
	case record.Gateway:
		r.Policies = strip(r.Policies)
		if had {
			return compiled{value: r, refs: refsOfGateway(r)}, true
		}
	case record.ListenerSet:
		r.Policies = strip(r.Policies)
		if had {
			return compiled{value: r, refs: refsOfSet(r)}, true
		}
	}
	return content, false
}

func rulesWithoutReportOnly(rules []record.Rule) []record.Rule {
	rules = slices.Clone(rules)
	for i := range rules {
		rules[i].Matches = slices.Clone(rules[i].Matches)
		for j, m := range rules[i].Matches {
			out := &rules[i].Matches[j]
			out.Bytes = routeWithoutReportOnly(m.Bytes)
			if m.Variants != nil {
				out.Variants = map[string][]byte{}
			}
			for at, variant := range m.Variants {
				out.Variants[at] = routeWithoutReportOnly(variant)
			}
		}
	}
	return rules
}

func routeWithoutReportOnly(encoded []byte) []byte {
	route := new(routev3.Route)
	err := proto.Unmarshal(encoded, route)
	envoy.RemoveReports(route)
	return mustBytes(route, err)
}

// sameButForReports reports whether two versions of a record are equal apart from their Report-mode policies.
func sameButForReports(a, b Put) bool {
	bare := func(put Put) []byte {
		var content compiled
		switch value, _ := record.Decode(put.Key.Kind, put.Payload); r := value.(type) {
		case *record.Route:
			content.value = *r
		case *record.Gateway:
			content.value = *r
		case *record.ListenerSet:
			content.value = *r
		default:
			return put.Payload
		}
		content, _ = withoutReports(content, "")
		return mustMarshal(content.value)
	}
	return record.Equal(bare(a), bare(b))
}
