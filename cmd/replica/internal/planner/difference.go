package planner

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	"google.golang.org/protobuf/proto"

	"github.com/fleetgate/fleetgate/cmd/internal/plan"
	"github.com/fleetgate/fleetgate/translate/envoy"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// differences reports whether a client or a backend can tell two answers apart, and names the settings that differ.
// Which route answers makes no difference.
func differences(a, b passage) (settings []string, differs bool) {
	if !slices.Equal(summaries(a.Outcomes, true), summaries(b.Outcomes, true)) {
		return nil, true
	}
	if a.Route != "" && b.Route != "" {
		settings = slices.Concat(ruleDifferences(a.Taken, b.Taken), policyDifferences(a, b))
		settings = append(settings, leafDifferences(a, b, settings)...)
	}
	if asksOtherwise(a.Answer, b.Answer) {
		settings = append(settings, "ExternalAuth")
	}
	if !slices.EqualFunc(a.Outcomes, b.Outcomes, func(x, y explain.Outcome) bool { return x.Body == y.Body }) {
		settings = append(settings, "body")
	}
	return settings, len(settings) > 0 ||
		!slices.Equal(slices.Sorted(slices.Values(a.Requires)), slices.Sorted(slices.Values(b.Requires)))
}

// summaries describes outcomes without their reasons, sorted. targets adds what depends on the path of the request.
func summaries(outcomes []explain.Outcome, targets bool) (out []string) {
	for _, o := range outcomes {
		text := fmt.Sprintf("%s %.4g %d", o.Action, o.Percent, o.Status)
		if o.Action == explain.Forward {
			text += " " + o.Backend.String()
		}
		if targets {
			text += " " + o.Host + " " + o.Path + " " + o.Location
		}
		out = append(out, text)
	}
	slices.Sort(out)
	return out
}

// aspects are the parts of a rule that outcomes do not show. Each function returns an Envoy route with only that part.
var aspects = []struct {
	name string
	of   func(*routev3.Route) proto.Message
}{
	{"request headers", func(r *routev3.Route) proto.Message {
		out := &routev3.Route{RequestHeadersToRemove: slices.Clone(r.RequestHeadersToRemove),
			RequestHeadersToAdd: slices.Clone(r.RequestHeadersToAdd)}
		for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
			out.RequestHeadersToAdd = append(out.RequestHeadersToAdd, c.RequestHeadersToAdd...)
			out.RequestHeadersToRemove = append(out.RequestHeadersToRemove, c.RequestHeadersToRemove...)
		}
		return out
	}},
	{"response headers", func(r *routev3.Route) proto.Message {
		out := &routev3.Route{ResponseHeadersToRemove: slices.Clone(r.ResponseHeadersToRemove),
			ResponseHeadersToAdd: slices.Clone(r.ResponseHeadersToAdd)}
		for _, c := range r.GetRoute().GetWeightedClusters().GetClusters() {
			out.ResponseHeadersToAdd = append(out.ResponseHeadersToAdd, c.ResponseHeadersToAdd...)
			out.ResponseHeadersToRemove = append(out.ResponseHeadersToRemove, c.ResponseHeadersToRemove...)
		}
		return out
	}},
	{"timeouts", func(r *routev3.Route) proto.Message { return r.GetRoute().GetTimeout() }},
	{"retries", func(r *routev3.Route) proto.Message { return r.GetRoute().GetRetryPolicy() }},
	{"mirrors", func(r *routev3.Route) proto.Message {
		return &routev3.RouteAction{RequestMirrorPolicies: r.GetRoute().GetRequestMirrorPolicies()}
	}},
	{"CORS", func(r *routev3.Route) proto.Message { return r.TypedPerFilterConfig[envoy.CORSFilter] }},
}

func ruleDifferences(a, b *routev3.Route) (out []string) {
	for _, aspect := range aspects {
		if a != nil && b != nil && !proto.Equal(aspect.of(a), aspect.of(b)) {
			out = append(out, aspect.name)
		}
	}
	return out
}

// policyDifferences names the fields of policies that have other values.
func policyDifferences(a, b passage) []string {
	before, after := valuesOf(a.Answer, ""), valuesOf(b.Answer, "")
	both := maps.Clone(before)
	maps.Copy(both, after)
	selective := selectorDifferences(a, b)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(both)), func(field string) bool {
		if field == fieldRules || field == fieldExceptions || field == fieldLimits {
			return !slices.Contains(selective, field)
		}
		return slices.Equal(before[field], after[field]) || sameSpecs(a, b, field)
	})
}

// leafDifferences names the changed leaves of policies, unless they are a part of a field that is named already. It
// leaves out those that choose requests or clusters.
func leafDifferences(a, b passage, named []string) []string {
	paths := changed(a.traffic, b.traffic)
	for _, p := range a.guards {
		if q := (policyChange{p, a, b}).successor(); q != nil && p.spec != nil && q.spec != nil && p.text != q.text {
			paths = append(paths, slices.DeleteFunc(changed(p.leaves, q.leaves), func(path string) bool {
				return !isPartOf(path, fieldLogin) && path != "global.until"
			})...)
		}
	}
	return slices.DeleteFunc(distinct(paths), func(path string) bool {
		return slices.ContainsFunc(named, func(field string) bool { return isPartOf(path, field) })
	})
}

// onlyReports reports whether a policy has the mode Report. Its other settings then have names of their own.
func onlyReports(p explain.Policy) bool {
	return slices.ContainsFunc(p.Settings, func(s explain.Setting) bool { return s.Field == "mode" })
}

// settingsInEffect returns the settings of a policy that act on the request of an answer.
func settingsInEffect(p explain.Policy) []explain.Setting {
	if p.ReplacedBy != "" || p.Kind == record.AccessPolicy && onlyReports(p) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Settings), func(s explain.Setting) bool { return s.OverriddenBy != "" })
}

// valuesOf returns the values in effect of each field of the policies of a kind, "" = any.
func valuesOf(a explain.Answer, kind string) map[string][]string {
	out := map[string][]string{}
	for _, p := range a.Policies {
		for _, s := range settingsInEffect(p) {
			if kind == "" || kind == p.Kind {
				out[s.Field] = append(out[s.Field], s.Value)
			}
		}
	}
	return out
}

// answersOf is answerOf for two answers. If they read alike, it adds the values of the AccessPolicies' fields that
// differ.
func answersOf(before, after explain.Answer, r plan.Request, fields []string) (was, is plan.Answer) {
	was, is = answerOf(before, r), answerOf(after, r)
	if was.Text == is.Text {
		was.Text += describeFields(before, fields)
		is.Text += describeFields(after, fields)
	}
	return was, is
}

func describeFields(a explain.Answer, fields []string) (text string) {
	values := valuesOf(a, record.AccessPolicy)
	values[fieldLimits] = effectsOf(a, fieldLimits)
	for _, field := range fields {
		if len(values[field]) > 0 {
			text += fmt.Sprintf("; %s (%s)", field, strings.Join(values[field], "; "))
		}
	}
	return text
}

// answerOf returns what may be shown of an answer. A fixed body may be that of any ConfigMap, and the query of a
// logged request may hold credentials.
func answerOf(a explain.Answer, r plan.Request) plan.Answer {
	a.Outcomes = slices.Clone(a.Outcomes)
	for i := range a.Outcomes {
		o := &a.Outcomes[i]
		o.Body = ""
		if r.Line > 0 {
			o.Path, o.Location = withoutQuery(o.Path), withoutQuery(o.Location)
		}
	}
	return plan.Answer{Route: a.Route, Text: a.WithoutHints(), Outcomes: a.Outcomes, Requires: a.Requires}
}

func withoutQuery(target string) string {
	if path, _, has := strings.Cut(target, "?"); has {
		return path + "?..."
	}
	return target
}

// maxGroups limits the memory for the differences of a log.
const maxGroups = 100_000

// addDifference counts requests in the group of those with the same routes and answers, and the same path if one
// is given.
func (c *comparison) addDifference(r plan.Request, path string, count int, before, after plan.Answer,
	settings []string) {
	c.result.Counts.Different += count
	key := fmt.Sprint(r.Gateway, "\n", before.Route, "\n", after.Route, summaries(before.Outcomes, false),
		summaries(after.Outcomes, false), settings, path)
	if len(before.Outcomes) == 0 {
		key += before.Text
	}
	if len(after.Outcomes) == 0 {
		key += "\n" + after.Text
	}
	list := &c.result.Requests
	at, known := c.groups[key]
	switch {
	case known && at < len(list.Items):
		list.Items[at].Count += count
	case !known && len(c.groups) < maxGroups:
		c.groups[key] = list.Total
		list.Add(plan.Difference{Request: r, Count: count, Before: before, After: after, Settings: settings})
	}
}
