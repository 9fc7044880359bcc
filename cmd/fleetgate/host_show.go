// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/table"
)

func newHostShow(a *replicaClient) *cobra.Command {
	var f listFlags
	var measure time.Duration
	cmd := &cobra.Command{Use: "show NAME", Args: cobra.ExactArgs(1),
		Short: "Show where a hostname is served, and what differs",
		Long: "Show a hostname's Gateways, addresses, DNS records, certificates, policies and rates, and the matches\n" +
			"that do not work everywhere. A name without routes of its own leads to the wildcard that serves it.\n" +
			"On Kubernetes, your user needs the ClusterRole fleetgate-inspect.",
		Example: "  fleetgate host show shop.example.com\n  fleetgate host show shop.example.com --measure 0 -o json"}
	f.add(cmd, "json, yaml")
	cmd.Flags().DurationVar(&measure, "measure", 3*time.Second,
		"how long to count requests if the Envoys are not counting yet; 0 does not wait")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		parameters := url.Values{"name": args}.Encode()
		q, err := hostview.ParseQuery(parameters)
		if err != nil {
			return usageError{fmt.Errorf("%q: %w", args[0], err)}
		}
		v, err := a.askForHosts(cmd.Context(), &f)
		if err != nil {
			return err
		}
		d, err := a.readHost(cmd.Context(), parameters, measure)
		switch {
		case err != nil:
			return err
		case !d.Found:
			return usageError{withHint(fmt.Errorf("no route serves %q", q.Name), "see fleetgate host list")}
		case d.Hostname != q.Name:
			a.notice("%s has no route of its own, and is served as %s", q.Name, d.Hostname)
		}
		if f.format == "" {
			return printHost(a, d)
		}
		return printList(a.out, f.format, list[hostview.Details]{APIVersion: api.Version, Kind: "HostDetailsList",
			Knowledge: v.Knowledge, Items: []hostview.Details{d}}, nil, "")
	}
	return cmd
}

// readHost returns the details of a hostname. An Envoy's agent begins to count requests when it is first asked. So if
// some rates are missing, readHost asks again after the given time.
func (a *replicaClient) readHost(ctx context.Context, parameters string,
	measure time.Duration) (d hostview.Details, _ error) {
	err := a.client().Read(ctx, "/v1/host?"+parameters, &d)
	lacksRates := func(g hostview.Gateway) bool { return g.Rates.Proxies.Good < g.Rates.Proxies.Total }
	if err != nil || measure == 0 || !slices.ContainsFunc(d.Gateways, lacksRates) {
		return d, a.explain(err)
	}
	select {
	case <-ctx.Done():
		return d, ctx.Err()
	case <-time.After(measure):
		return a.readHost(ctx, parameters, 0)
	}
}

func printHost(a *replicaClient, d hostview.Details) error {
	a.line(0, "Hostname %s", d.Hostname)
	a.line(1, "DNS: %s", d.DNS.State)
	if len(d.DNS.Targets) > 0 {
		a.line(1, "its DNSEndpoint has %s", strings.Join(d.DNS.Targets, ", "))
	}
	if answer := d.DNS.Answer; answer != nil && answer.Error != "" {
		a.line(1, "the name servers do not answer: %s", answer.Error)
	} else if answer != nil {
		a.line(1, "the name servers answer %s", cmp.Or(strings.Join(answer.Targets, ", "), "nothing"))
	}
	if answer := d.DNS.Answer; answer != nil && !answer.Time.IsZero() {
		a.line(1, "they were last asked at %s", answer.Time.UTC().Format(time.RFC3339))
	}
	for _, f := range d.DNS.Findings {
		a.line(1, "%s: %s: %s", strings.ToLower(f.Severity), f.Reason, f.Message)
	}
	for _, section := range []struct {
		title string
		table *table.Table
		more  int
	}{
		{"Gateways", hostGatewayTable(d.Gateways), d.MoreGateways},
		{"Not in the DNSEndpoint", hostReasonTable(d), 0},
		{"Matches that do not work everywhere", hostDifferenceTable(d.Differences), d.MoreDifferences},
		{"Certificates", hostCertificateTable(d.Gateways), 0},
		{"Global and host policies", hostPolicyTable(d.Gateways), 0},
		{"Routes", hostRouteTable(d.Routes), d.MoreRoutes},
		{"Requests per second (Envoy does not count by hostname; - means no data)", hostRateTable(d.Gateways), 0},
	} {
		if section.table.Len() == 0 {
			continue
		}
		a.line(0, "")
		a.line(0, "%s:", section.title)
		if err := section.table.Write(a.out, false); err != nil {
			return err
		}
		if section.more > 0 {
			a.line(0, "and %d more", section.more)
		}
	}
	return nil
}

func fleetOfGateway(g hostview.Gateway) string { return g.Cluster + "/" + g.Namespace + "/" + g.Name }

func hostGatewayTable(gateways []hostview.Gateway) *table.Table {
	t := &table.Table{Head: []string{"GATEWAY", "DRAINED", "WORKING-MATCHES", "DNS", "ADDRESS", "IN-DNS", "PROBE"}}
	for _, g := range gateways {
		cells := []string{fleetOfGateway(g), fmt.Sprintf("%d%%", g.Drained),
			fmt.Sprintf("%d/%d", g.Matches.Good, g.Matches.Total), g.Reason}
		if len(g.Addresses) == 0 {
			t.Add(append(cells, orNone(""), "false", "-"))
		}
		for _, address := range g.Addresses {
			if address.Unchecked {
				address.Probe += ", not checked from outside"
			}
			t.Add(append(cells, address.Address, strconv.FormatBool(address.InDNS), address.Probe))
			cells = make([]string, len(cells))
		}
	}
	return t
}

func hostReasonTable(d hostview.Details) *table.Table {
	t := &table.Table{Head: []string{"GATEWAY", "WHY"}}
	for _, g := range d.Gateways {
		if !g.InDNS {
			t.Add([]string{fleetOfGateway(g), g.Message})
		}
	}
	return t
}

func hostDifferenceTable(differences []hostview.Difference) *table.Table {
	t := &table.Table{Head: []string{"MATCH", "GATEWAYS", "RESULT"}}
	some := func(fleets []string) string { return joinSome(fleets, false) }
	for _, d := range differences {
		for _, gap := range d.Gaps {
			t.Add([]string{d.Match, some(gap.Gateways), gap.Reason + ": " + gap.Message})
			d.Match = ""
		}
		if len(d.WorksAt) > 0 {
			t.Add([]string{d.Match, some(d.WorksAt), "works"})
		}
	}
	return t
}

func hostCertificateTable(gateways []hostview.Gateway) *table.Table {
	t := &table.Table{Head: []string{"GATEWAY", "SECRET", "ISSUER", "UNTIL", "PROBLEM"}}
	for _, g := range gateways {
		for _, c := range g.Certificates {
			t.Add([]string{fleetOfGateway(g), c.Secret, c.Issuer, c.NotAfter.Format(time.RFC3339), orNone(c.Problem)})
		}
	}
	return t
}

func hostPolicyTable(gateways []hostview.Gateway) *table.Table {
	t := &table.Table{Head: []string{"GATEWAY", "POLICY", "GLOBAL", "ONLY-REPORTS"}}
	for _, g := range gateways {
		for _, p := range g.Policies {
			t.Add([]string{fleetOfGateway(g), p.Kind + " " + p.Namespace + "/" + p.Name, strconv.FormatBool(p.Global),
				strconv.FormatBool(p.Reports)})
		}
	}
	return t
}

func hostRouteTable(routes []hostview.Route) *table.Table {
	t := &table.Table{Head: []string{"CLUSTER", "ROUTE", "PROBLEM"}}
	for _, r := range routes {
		problem := cmp.Or(r.Finding, &api.Finding{}).Reason
		t.Add([]string{r.Cluster, r.Kind + " " + r.Namespace + "/" + r.Name, orNone(problem)})
	}
	return t
}

func hostRateTable(gateways []hostview.Gateway) *table.Table {
	t := &table.Table{Head: []string{"GATEWAY", "ENVOYS", "PERIOD", "COVERS", "REQUESTS", "5XX", "REFUSED"}}
	for _, g := range gateways {
		r := g.Rates
		cells := []string{fleetOfGateway(g), fmt.Sprintf("%d/%d", r.Proxies.Good, r.Proxies.Total),
			fmt.Sprintf("%.0fs", r.Seconds)}
		if r.Proxies.Good == 0 {
			t.Add([]string{cells[0], cells[1], "-", "-", "-", "-", "-"})
		}
		add := func(covers string, rate *api.Rate, refused float64) {
			figures := []string{covers, "-", "-", "-"}
			if rate != nil {
				figures[1], figures[2] = perSecond(rate.Requests), perSecond(rate.Errors)
			}
			if refused > 0 { // An agent of an earlier release counts no refusals, so zero proves nothing.
				figures[3] = perSecond(refused)
			}
			if rate != nil || refused > 0 {
				t.Add(slices.Concat(cells, figures))
				cells = make([]string, len(cells))
			}
		}
		add("its routes", r.Routes, r.RoutesRefused)
		add("its backends, from all routes", r.Backends, 0)
		add("its ports, with all hostnames", r.Ports, 0)
		add("the policies of the whole Gateway", nil, r.GatewayRefused)
	}
	return t
}

// perSecond formats a rate so that a small one does not look like zero.
func perSecond(rate float64) string {
	if rate >= 10 {
		return fmt.Sprintf("%.0f", rate)
	}
	return fmt.Sprintf("%.2g", rate)
}
