// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// newRouteShow returns `fleetgate route show`.
func newRouteShow(a *replicaClient) *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{Use: "show [KIND/]NAME",
		Short: "Show one route with its conditions, rules, backends and policies",
		Long: "Show a route as it is served: its conditions at each parent, which proxies have it, and for each\n" +
			"rule its matches, filters and backends, and the policies in effect from the Gateway to the backend.\n" +
			"On Kubernetes, your user needs the ClusterRole fleetgate-inspect.",
		Example: "  fleetgate route show checkout -n shop\n  fleetgate route show grpcroute/orders -n shop -o yaml",
		Args:    cobra.ExactArgs(1)}
	f.add(cmd, "json, yaml")
	f.addFilters(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		found, v, err := a.routeGraphs(cmd.Context(), &f, args[0])
		if err != nil {
			return err
		}
		if f.format != "" {
			return errors.Join(printList(a.out, f.format, found, nil, ""), ledBy(v))
		}
		for i, g := range found.Items {
			if i > 0 {
				_, _ = fmt.Fprintln(a.out)
			}
			printRouteDetails(a, g)
		}
		return ledBy(v)
	}
	return cmd
}

// routeGraphs returns the graphs of the routes that have the given name and match the filters, or an error if there are
// none.
func (a *replicaClient) routeGraphs(ctx context.Context, f *listFlags, arg string) (found list[api.Graph], v api.View,
	err error) {
	q := api.HistoryQuery{Name: arg}
	if strings.Contains(arg, "/") {
		if err := named(arg, &q); err != nil {
			return found, v, err
		}
	}
	if v, err = a.ask(ctx, api.Query{Only: api.Routes, Cluster: f.cluster, Namespace: f.namespace,
		Name: q.Name}); err == nil {
		err = f.check(v)
	}
	if err != nil {
		return found, v, err
	}
	found = list[api.Graph]{APIVersion: api.Version, Kind: "GraphList", Knowledge: v.Knowledge}
	for _, r := range v.Routes {
		if q.Kind != "" && q.Kind != r.Kind {
			continue
		}
		var g api.Graph
		of := api.GraphQuery{Cluster: r.Cluster, Kind: r.Kind, Namespace: r.Namespace, Name: r.Name}
		if err := a.client().Read(ctx, "/v1/graph?"+of.Encode(), &g); err != nil {
			return found, v, a.explain(err)
		}
		if g.Found {
			a.warnUnread(v, r.Cluster)
			found.Items = append(found.Items, g)
		}
	}
	if len(found.Items) == 0 {
		return found, v, a.unknownRouteError(ctx, f, arg)
	}
	return found, v, nil
}

// unknownRouteError returns the error for a route that was not found. The error suggests the most similar name.
func (a *replicaClient) unknownRouteError(ctx context.Context, f *listFlags, arg string) error {
	v, _ := a.view(ctx, routes().query(f)) // The view serves only for the suggestion, so errors are ignored.
	names := routes().completionSource()
	if !strings.Contains(arg, "/") {
		names = names.withoutKindPrefix()
	}
	return knownName("route", arg, slices.DeleteFunc(names.extract(v), func(name string) bool { return name == arg }))
}

// line prints one indented line. It removes line breaks from the arguments, and escapes control characters.
func (t terminal) line(depth int, format string, args ...any) {
	_, _ = fmt.Fprintln(t.out, strings.Repeat("  ", depth)+escape.Line(fmt.Sprintf(format, args...)))
}

func printRouteDetails(a *replicaClient, g api.Graph) {
	r := g.Routes[0]
	a.line(0, "%s %s/%s in cluster %s, generation %d", r.Kind, r.Namespace, r.Name, r.Cluster, r.Generation)
	hostnames := slices.Clone(r.Hostnames)
	for _, p := range r.Parents {
		if len(r.Hostnames)+len(p.Hostnames) == 0 && api.FindCondition(p.Conditions, "Accepted").Status == "True" {
			hostnames = append(hostnames, "*")
		}
		hostnames = append(hostnames, p.Hostnames...)
	}
	if len(r.Hostnames) == 0 {
		slices.Sort(hostnames)
	}
	a.line(1, "hostnames %s", orAny(strings.Join(slices.Compact(hostnames), ", ")))
	if r.Failure != nil {
		a.line(1, "requests fail: %s", r.Failure)
	}
	if r.Where != "" {
		a.line(1, "file %s", r.Where)
	}
	if r.RolledBack != "" {
		a.line(1, "%s", r.RolledBack)
	}
	for _, p := range r.Parents {
		a.line(1, "parent %s", p.Name())
		describeConditions(a, "    ", p.Conditions)
	}
	for _, gateway := range g.Gateways {
		for _, v := range gateway.Versions {
			if !v.HasSubject {
				a.line(1, "%d proxies of %s/%s lack this version: %s", v.Count, gateway.Namespace, gateway.Name,
					strings.Join(v.Proxies, ", "))
			}
		}
	}
	for i, rule := range r.Rules {
		a.line(1, "rule %d %s", i, rule.Name)
		printRuleDetails(a, rule, g.Backends)
	}
}

func printRuleDetails(a *replicaClient, rule api.GraphRule, backends []api.GraphBackend) {
	for _, part := range []struct {
		what  string
		lines []string
	}{{"problem", rule.Problems}, {"match", rule.Matches}, {"filter", rule.Filters}} {
		for _, text := range part.lines {
			a.line(2, "%s: %s", part.what, text)
		}
	}
	for _, share := range rule.Backends {
		state := "unknown"
		if i := slices.IndexFunc(backends, func(b api.GraphBackend) bool { return b.ID == share.Backend }); i >= 0 {
			state = cmp.Or(backends[i].Problem, fmt.Sprint("ready endpoints: ", backends[i].Endpoints))
			if backends[i].Picker != "" {
				state += ", picker: " + backends[i].Picker
			}
			if backends[i].Unused {
				state = "not used while the rule denies all requests"
			}
		}
		a.line(2, "backend: %s, %.4g%%, %s", share.Backend, share.Percent, state)
	}
	for _, at := range rule.Effective {
		a.line(2, "policies in effect at %s, listener %s", at.Gateway, at.Listener)
		for _, p := range at.Policies {
			a.line(3, "%s, of %s", p, p.Target)
			for _, s := range settingsToShow(p) {
				a.line(4, "%s: %s", s.Field, s.Value)
			}
		}
	}
}
