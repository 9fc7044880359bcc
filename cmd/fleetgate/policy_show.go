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
	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/policyview"
)

// newPolicyShow returns `fleetgate policy show`.
func newPolicyShow(a *replicaClient) *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{Use: "show [KIND/]NAME", Args: cobra.ExactArgs(1),
		Short: "Show one policy, where it is in force, and what it refuses",
		Long: "Show a policy with its conditions. For a global policy, also show its rollout, the Gateways that have\n" +
			"it, and why others do not. Requests are counted for global policies and in the mode Report, since each\n" +
			"Envoy started. On Kubernetes, your user needs the ClusterRole fleetgate-inspect.",
		Example: "  fleetgate policy show block -n fleetgate-system\n  fleetgate policy show trafficpolicy/slow -o json"}
	f.add(cmd, "json, yaml")
	f.addFilters(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		found, v, err := a.policyDetails(cmd.Context(), &f, args[0])
		if err != nil {
			return err
		}
		if f.format != "" {
			return errors.Join(printList(a.out, f.format, found, nil, ""), ledBy(v))
		}
		for i, d := range found.Items {
			if i > 0 {
				_, _ = fmt.Fprintln(a.out)
			}
			printPolicyDetails(a, d)
		}
		return ledBy(v)
	}
	return cmd
}

// policyDetails returns the policies that have the given name and match the filters, or an error if there are none.
func (a *replicaClient) policyDetails(ctx context.Context, f *listFlags, arg string) (found list[policyview.Details],
	v api.View, err error) {
	q := api.HistoryQuery{Name: arg}
	if strings.Contains(arg, "/") {
		if err := named(arg, &q); err != nil {
			return found, v, err
		}
	}
	v, err = a.ask(ctx, api.Query{Only: api.Policies, Cluster: f.cluster, Namespace: f.namespace, Name: q.Name})
	if err == nil {
		err = f.check(v)
	}
	if err != nil {
		return found, v, err
	}
	found = list[policyview.Details]{APIVersion: api.Version, Kind: "PolicyDetailsList", Knowledge: v.Knowledge}
	for _, p := range v.Policies {
		if q.Kind != "" && !strings.EqualFold(q.Kind, p.Kind) {
			continue
		}
		var d policyview.Details
		of := api.GraphQuery{Cluster: p.Cluster, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name}
		if err := a.client().Read(ctx, "/v1/policy?"+of.Encode(), &d); err != nil {
			return found, v, cmp.Or(ledBy(v), a.explain(err))
		}
		if d.Found {
			a.warnUnread(v, p.Cluster)
			found.Items = append(found.Items, d)
		}
	}
	if len(found.Items) == 0 {
		return found, v, a.unknownPolicyError(ctx, f, arg)
	}
	return found, v, nil
}

// unknownPolicyError returns the error for a policy that was not found. The error suggests the most similar name.
func (a *replicaClient) unknownPolicyError(ctx context.Context, f *listFlags, arg string) error {
	v, _ := a.view(ctx, policies().query(f)) // The view serves only for the suggestion, so errors are ignored.
	names := policies().completionSource()
	if !strings.Contains(arg, "/") {
		names = names.withoutKindPrefix()
	}
	return knownName("policy", arg, slices.DeleteFunc(names.extract(v), func(name string) bool { return name == arg }))
}

func printPolicyDetails(a *replicaClient, d policyview.Details) {
	p := d.Policy
	a.line(0, "%s %s/%s in cluster %s, generation %d", p.Kind, p.Namespace, p.Name, p.Cluster, p.Generation)
	if p.Failure != nil {
		a.line(1, "requests fail: %s", p.Failure)
	}
	if p.Where != "" {
		a.line(1, "file %s", p.Where)
	}
	if spec, err := yaml.Marshal(d.Spec); err == nil && d.Spec != nil && d.Global == nil {
		a.line(1, "spec")
		for text := range strings.Lines(string(spec)) {
			indent := len(text) - len(strings.TrimLeft(text, " "))
			a.line(2+indent/2, "%s", strings.TrimSpace(text))
		}
	}
	for _, ancestor := range p.Ancestors {
		a.line(1, "at %s", ancestor.Name())
		describeConditions(a, "    ", ancestor.Conditions)
	}
	if r := d.Requests; r != nil {
		a.line(1, "counted by %d of %d Envoys, since they started", r.Envoys.Good, r.Envoys.Total)
		enforces := d.Global != nil && d.Global.Mode == "Enforce"
		if enforces || r.Enforced.Requests > 0 {
			a.line(2, "refused %s", r.Enforced)
		}
		if !enforces || r.Reported.Requests > 0 {
			a.line(2, "in the mode Report, would have refused %s", r.Reported)
		}
	}
	if d.Global != nil {
		printGlobalVersion(a, d.Global)
		for _, c := range d.Global.Clusters {
			printGlobalCluster(a, c)
		}
	}
}

func printGlobalVersion(a *replicaClient, g *policyview.Global) {
	a.line(1, "generation %d, mode %s", g.Generation, g.Mode)
	for _, c := range g.Checks {
		a.line(2, "%s: %s", c.Field, c.Value)
	}
	a.line(2, "clusters: %s", cmp.Or(g.ClusterSelector, "all"))
	a.line(2, "Gateways: %s", cmp.Or(g.GatewaySelector, "all"))
	if g.Until != "" {
		a.line(2, "until: %s", g.Until)
	}
	a.line(1, "rollout %s", g.Rollout.State)
	if g.Emergency {
		a.line(2, "emergency: all clusters at once")
	} else {
		a.line(2, "soakSeconds: %d, maxRefusedPercent: %d", g.SoakSeconds, g.MaxRefusedPercent)
	}
	if g.Rollout.Refused.Requests > 0 {
		a.line(2, "refused in its waves: %s", g.Rollout.Refused)
	}
	if len(g.Rollout.Wave) > 0 {
		a.line(2, "current wave: %s", strings.Join(g.Rollout.Wave, ", "))
	}
	if len(g.Rollout.Waiting) > 0 {
		a.line(2, "waiting: %s", strings.Join(g.Rollout.Waiting, ", "))
	}
}

func printGlobalCluster(a *replicaClient, c policyview.Cluster) {
	if c.LeftOut != "" {
		a.line(1, "cluster %s is left out: %s", c.Name, c.LeftOut)
	} else {
		a.line(1, "cluster %s", c.Name)
	}
	for _, g := range c.Gateways {
		has := "no version"
		if g.Generation > 0 {
			has = fmt.Sprint("generation ", g.Generation)
		}
		a.line(2, "Gateway %s/%s has %s; %s: %s", g.Namespace, g.Name, has, g.State,
			cmp.Or(g.Reason, fmt.Sprintf("%d of %d Envoys", g.Envoys.Good, g.Envoys.Total)))
	}
}
