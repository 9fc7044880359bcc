// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostview"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newHostCommand returns `fleetgate host`.
func newHostCommand(a *replicaClient) *cobra.Command {
	cmd := &cobra.Command{Use: "host", Aliases: []string{"hosts"}, Args: cobra.NoArgs,
		Short: "Show hostnames, where they are served, and their DNS records",
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() }}
	cmd.AddCommand(newHostList(a), newHostShow(a), withDryRun(&a.dryRun, newHostPrune(a)))
	return cmd
}

func newHostList(a *replicaClient) *cobra.Command {
	var f listFlags
	var problems bool
	cmd := &cobra.Command{Use: "list [PART]", Aliases: []string{"ls"}, Args: cobra.MaximumNArgs(1),
		Short: "List the hostnames of all routes, or those that contain a text",
		Long: "List the hostnames of all routes, or those that contain a text, with their clusters and DNS records.\n" +
			"* stands for the routes without a hostname. On Kubernetes, your user needs the ClusterRole\n" +
			"fleetgate-inspect.",
		Example: "  fleetgate host list\n  fleetgate host list example.com --problems -o wide"}
	f.add(cmd, "json, yaml, wide, name")
	cmd.Flags().StringVar(&f.cluster, "cluster", "", "only hostnames with a route in this member cluster")
	cmd.Flags().BoolVar(&problems, "problems", false, "only hostnames with a problem in DNS")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		v, err := a.askForHosts(cmd.Context(), &f)
		if err != nil {
			return err
		}
		found := list[hostview.Summary]{APIVersion: api.Version, Kind: "HostList", Knowledge: v.Knowledge}
		found.Items, err = a.readHosts(cmd.Context(),
			url.Values{"q": {strings.Join(args, "")}, "cluster": {f.cluster}, "problems": {strconv.FormatBool(problems)}})
		if err != nil {
			return err
		}
		if f.format != "name" {
			return printList(a.out, f.format, found, hostTable(found.Items, f.format == "wide"), "No hostnames found.")
		}
		for _, h := range found.Items {
			a.line(0, "%s", h.Hostname)
		}
		return nil
	}
	return cmd
}

// askForHosts returns a view without objects. It fails if a filter is wrong, or if there is no leader to ask about
// hostnames.
func (a *replicaClient) askForHosts(ctx context.Context, f *listFlags) (api.View, error) {
	v, err := a.ask(ctx, api.Query{Only: api.NoObjects})
	if err != nil {
		return v, err
	}
	a.warnUnread(v, f.cluster)
	return v, cmp.Or(ledBy(v), f.check(v))
}

// readHosts reads all pages of a list of hostnames.
func (a *replicaClient) readHosts(ctx context.Context, query url.Values) ([]hostview.Summary, error) {
	all := []hostview.Summary{}
	for {
		var page hostview.Page
		if err := a.client().Read(ctx, "/v1/hosts?"+query.Encode(), &page); err != nil {
			return nil, a.explain(err)
		}
		all = append(all, page.Items...)
		if page.Continue == "" {
			return all, nil
		}
		query.Set("continue", page.Continue)
	}
}

func hostTable(items []hostview.Summary, wide bool) *table.Table {
	t := &table.Table{Head: []string{"HOSTNAME", "CLUSTERS", "ROUTES", "DNS", "TARGETS", "DNS-PROBLEM"},
		WideHead: []string{"MESSAGE"}}
	some := func(names []string) string { return joinSome(names, wide) }
	for _, h := range items {
		var first api.Finding
		if len(h.DNS.Findings) > 0 {
			first = h.DNS.Findings[0]
		}
		t.Add([]string{h.Hostname, some(h.Clusters), strconv.Itoa(h.Routes), h.DNS.State, some(h.DNS.Targets),
			orNone(first.Reason)}, first.Message)
	}
	return t
}

// joinSome returns a cell with the first few names, or with all of them.
func joinSome(names []string, all bool) string {
	const shown = 3
	if more := len(names) - shown; more > 0 && !all {
		return fmt.Sprintf("%s + %d more", strings.Join(names[:shown], ","), more)
	}
	return orNone(strings.Join(names, ","))
}

func newHostPrune(a *replicaClient) *cobra.Command {
	var yes bool
	cmd := &cobra.Command{Use: "prune", Args: cobra.NoArgs,
		Short: "Delete the DNS records of hostnames that have no route any more",
		Long: "Delete the DNS records of all hostnames that have no route any more, at once. Fleetgate deletes such\n" +
			"records by itself after 10 minutes, unless there are so many that a mistake is likely.",
		Example: "  fleetgate host prune --dry-run\n  fleetgate host prune --yes"}
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask for confirmation")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error { return a.pruneHosts(cmd.Context(), yes) }
	return cmd
}

// pruneHosts lists the unused hostnames, and has the records of exactly those deleted once the user agrees.
func (a *replicaClient) pruneHosts(ctx context.Context, yes bool) error {
	const path = "/v1/hosts/prune"
	tried, err := a.sendDryRun(ctx, path, hostview.Prune{})
	if err != nil {
		return err
	}
	var unused hostview.Prune
	if err := json.Unmarshal(tried.Answer, &unused); err != nil {
		return fmt.Errorf("reading the answer: %w", err)
	}
	if len(unused.Hostnames) == 0 {
		a.line(0, "No hostname is unused.")
		return nil
	}
	for _, name := range unused.Hostnames {
		a.line(0, "%s", name)
	}
	count := counted(len(unused.Hostnames), "unused hostname")
	if a.dryRun {
		return a.tried("would delete the DNS records of " + count)
	}
	if err := a.confirm(yes, "Delete the DNS records of "+count+"?"); err != nil {
		return err
	}
	pruned, err := decodeAnswer[hostview.Prune](a.change(ctx, path, unused))
	if err == nil {
		a.line(0, "the leader deletes the DNS records of %s", counted(len(pruned.Hostnames), "hostname"))
	}
	return err
}
