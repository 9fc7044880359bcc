package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newGatewayCommand returns `fleetgate gateway`.
func newGatewayCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "gateway", Aliases: []string{"gateways", "gtw"},
		Short: "Show Gateways, and let Envoys join their fleets", Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(gateways().command(a), newGatewayShow(a), newGatewayBootstrap(a))
	return cmd
}

// gateways returns the listing of Gateways.
func gateways() listing[api.Gateway] {
	return listing[api.Gateway]{kind: "GatewayList", what: "Gateways", only: api.Gateways, namespaced: true,
		name: func(g api.Gateway) string { return kindAndName("Gateway", g.Name) },
		example: "  fleetgate gateway list -o wide\n" +
			"  fleetgate gateway list --cluster prod-eu -o name",
		labelled: "labels",
		failure:  gatewayFailure,
		of:       func(v api.View) []api.Gateway { return v.Gateways },
		at:       func(g api.Gateway) (string, string) { return g.Cluster, g.Namespace }, table: gatewayTable}
}

// gatewayFailure returns why requests fail at a Gateway that its line in the table may show as programmed.
func gatewayFailure(g api.Gateway) *api.Finding {
	return listenerFailure(api.Ref{Kind: "Gateway", Namespace: g.Namespace, Name: g.Name}, g.Listeners, g.Failure)
}

// listenerFailure returns the first mistake that the conditions of some listeners of an object show, or else other.
func listenerFailure(owner api.Ref, listeners []api.Listener, other *api.Finding) *api.Finding {
	for _, l := range listeners {
		c := api.Cause(l.Conditions) // A listener that is PartiallyInvalid serves its requests.
		if c != nil && c.Type != "Programmed" && c.Type != "PartiallyInvalid" && c.Severity() == api.SeverityError {
			return &api.Finding{Subject: owner, Reason: c.Reason, Message: "listener " + l.Name + ": " + c.Message}
		}
	}
	return other
}

// gatewayTable has the columns of `kubectl get gateway`.
func gatewayTable(items []api.Gateway, now time.Time, s scope) *table.Table {
	t := &table.Table{Head: s.head("NAME", "CLASS", "ADDRESS", "PROGRAMMED", "AGE"),
		WideHead: []string{"PROXIES", "ROUTES", "REASON"}}
	for _, g := range items {
		cells := s.row(g.Cluster, g.Namespace, g.Name, g.Class, strings.Join(g.Addresses, ","), orUnknown(g.Programmed),
			table.Age(now, g.Created))
		t.Add(cells, fmt.Sprintf("%d/%d", g.Acked, g.Proxies), attachedRoutes(g.Listeners), orNone(g.Reason))
	}
	return t
}

// attachedRoutes returns the sum of the routes that are attached to listeners.
func attachedRoutes(listeners []api.Listener) string {
	var sum int32
	for _, l := range listeners {
		sum += l.AttachedRoutes
	}
	return fmt.Sprint(sum)
}

func orUnknown(s string) string {
	if s == "" {
		return "Unknown"
	}
	return s
}

func newGatewayShow(a *replicaClient) *cobra.Command {
	var f listFlags
	cmd := &cobra.Command{Use: "show NAME", Short: "Show one Gateway with its conditions and listeners",
		Example: "  fleetgate gateway show web -n shop",
		Args:    cobra.ExactArgs(1)}
	f.add(cmd, "json, yaml")
	f.addFilters(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		list, v, err := gateways().ask(cmd.Context(), a, &f)
		if err != nil {
			return err
		}
		name := strings.TrimPrefix(args[0], "gateway/")
		var names []string
		for _, g := range list.Items {
			names = append(names, g.Name)
		}
		if err := knownName("Gateway", name, names); err != nil {
			return a.whyNoGateway(cmd.Context(), api.Query{Cluster: f.cluster, Namespace: f.namespace, Name: name}, err)
		}
		list.Items = slices.DeleteFunc(list.Items, func(g api.Gateway) bool { return g.Name != name })
		if f.format != "" {
			return errors.Join(printList(a.out, f.format, list, &table.Table{}, ""), ledBy(v))
		}
		for i, g := range list.Items {
			if i > 0 {
				_, _ = fmt.Fprintln(a.out)
			}
			describeGateway(a, g)
		}
		return ledBy(v)
	}
	return cmd
}

// whyNoGateway returns the error for a Gateway that views do not list: that its class does not exist, or else unknown.
func (a *replicaClient) whyNoGateway(ctx context.Context, q api.Query, unknown error) error {
	q.Only = api.Gateways
	if v, err := a.view(ctx, q); err == nil && len(v.Failures) > 0 {
		return usageError{errors.New(v.Failures[0].String())}
	}
	return unknown
}

func describeGateway(a *replicaClient, g api.Gateway) {
	p := func(format string, args ...any) { _, _ = fmt.Fprintf(a.out, format+"\n", args...) }
	p("Gateway %s/%s in cluster %s, class %s, generation %d", g.Namespace, g.Name, g.Cluster, g.Class, g.Generation)
	p("  address     %s", orNone(strings.Join(g.Addresses, ", ")))
	p("  programmed  %s: %s", orUnknown(g.Programmed), g.Message)
	if g.Failure != nil {
		a.line(1, "requests fail: %s", g.Failure)
	}
	describeConditions(a, "  ", g.Conditions)
	for _, l := range g.Listeners {
		p("  listener %s: %s, port %d, hostname %s, %d routes", l.Name, l.Protocol, l.Port, orAny(l.Hostname),
			l.AttachedRoutes)
		for _, c := range l.Certificates {
			a.line(2, "certificate %s: for %s, issued by %s, valid until %s", c.Secret,
				orNone(strings.Join(c.Names, ", ")), orNone(c.Issuer), c.NotAfter.Format(time.RFC3339))
		}
		describeConditions(a, "    ", l.Conditions)
	}
}

func describeConditions(a *replicaClient, indent string, list []api.Condition) {
	for _, c := range list {
		_, _ = fmt.Fprintf(a.out, "%s%-28s %-7s %s: %s\n", indent, c.Type, c.Status, c.Reason, c.Message)
	}
}

func orAny(s string) string {
	if s == "" {
		return "*"
	}
	return s
}
