package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/table"
)

// newHistoryCommand returns `fleetgate history`.
func newHistoryCommand(a *replicaClient) *cobra.Command {
	var f listFlags
	var q api.HistoryQuery
	var since time.Duration
	cmd := &cobra.Command{
		Use:   "history [KIND/NAME]",
		Short: "Show what changed, in all member clusters",
		Long: "Show what changed in the configuration of the Envoys, in all member clusters, newest first. BY is the\n" +
			"field manager that made the change, such as kubectl or argocd-controller, or the file in a directory of\n" +
			"manifests. It is empty if that is unknown, as for deletions, or if the reason is a change of another\n" +
			"object. What operators do with this program is listed too, with their user names. On Kubernetes, your\n" +
			"user needs the ClusterRole fleetgate-inspect.\n\n" +
			"LIVE says how many proxies have acknowledged the change, and how long after it reached a replica\n" +
			"the last one did; -o wide shows the stages. The leader keeps this in memory, so it is <unknown> for\n" +
			"changes from before the last change of leader.\n\n" +
			"The replicas keep the newest 16 MiB of changes, some 14,000 edits of routes with one rule. Changes of\n" +
			"endpoints, and the content of Secrets, are not among them.",
		Example: "  fleetgate history --since 1h\n  fleetgate history --host shop.example.com\n" +
			"  fleetgate history httproute/checkout -n shop -o wide",
		Args: cobra.MaximumNArgs(1),
	}
	f.add(cmd, "json, yaml, wide")
	f.addFilters(cmd)
	fs := cmd.Flags()
	fs.StringVar(&q.Host, "host", "", "only what may serve this host, with its Services, certificates and policies")
	fs.BoolVar(&q.Actions, "actions", false, "only the actions of operators, such as rollbacks and backups")
	fs.DurationVar(&since, "since", 0, "only changes of this last period, such as 1h (default: all)")
	fs.IntVar(&q.Limit, "limit", 50, "how many changes to show at most")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if q.Limit < 1 || q.Limit > api.MaxChanges-1 || since < 0 {
			return usageError{fmt.Errorf("--limit must be from 1 to %d, and --since must not be negative", api.MaxChanges-1)}
		}
		if len(args) == 1 {
			if err := named(args[0], &q); err != nil {
				return err
			}
		}
		v, err := a.ask(cmd.Context(), api.Query{Only: api.NoObjects})
		if err != nil {
			return err
		}
		q.Cluster, q.Namespace = f.cluster, f.namespace
		if since > 0 {
			q.Since = a.now().Add(-since)
		}
		found := list[api.Change]{APIVersion: api.Version, Kind: "ChangeList", Knowledge: v.Knowledge}
		limit := q.Limit
		q.Limit++ // shows whether there are more
		if err := a.client().Read(cmd.Context(), "/v1/history?"+q.Encode(), &found.Items); err != nil {
			return a.explain(err)
		}
		if q.Actions { // a replica of an earlier release does not select them
			found.Items = slices.DeleteFunc(found.Items, func(c api.Change) bool { return c.Operation == "" })
		}
		if len(found.Items) == 0 { // namespaces and clusters in the history may be gone, so only no result is suspicious
			if err := f.check(v); err != nil {
				return err
			}
		}
		if len(found.Items) > limit {
			found.Items = found.Items[:limit]
			_, _ = fmt.Fprintf(a.err, "notice: there are older changes: --limit shows more than %d\n", limit)
		}
		s := scope{clusters: f.cluster == "" && len(v.Clusters) > 1 || f.format == "wide"}
		return printList(a.out, f.format, found, historyTable(found.Items, a.now(), s, f.format == "wide"),
			"No changes found.")
	}
	return cmd
}

// named sets the kind and the name that a KIND/NAME argument contains.
func named(arg string, q *api.HistoryQuery) error {
	kind, name, ok := strings.Cut(arg, "/")
	if !ok || kind == "" || name == "" {
		return usageError{fmt.Errorf("%q: want KIND/NAME, such as httproute/checkout", arg)}
	}
	q.Kind, q.Name = kind, name
	if known := waitKinds[strings.ToLower(kind)]; known != "" {
		q.Kind = known
	}
	return nil
}

// historyTable shows the first difference of each change, or all of them, each on its own line.
func historyTable(items []api.Change, now time.Time, s scope, all bool) *table.Table {
	t := &table.Table{Head: append([]string{"INDEX", "TIME", "LIVE"}, s.head("OBJECT", "BY", "CHANGE")...)}
	for _, c := range items {
		object := strings.TrimSpace(c.Kind + " " + c.Name)
		if c.Namespace != "" && c.Kind != "Namespace" {
			object = c.Kind + " " + c.Namespace + "/" + c.Name
		}
		details := c.Differences
		switch {
		case c.Action != api.Changed:
			details = []string{strings.ToLower(c.Action)}
		case len(details) == 0:
			details = []string{"nothing that concerns Envoy"}
		}
		cells := append([]string{fmt.Sprint(c.Index), clock(now, c.Time), c.Live.String()},
			s.row(c.Cluster, "", object, c.By)...)
		if all {
			details = slices.Concat(details, livenessDetails(c.Live))
		}
		addDetails(t, cells, details, all)
	}
	return t
}

// livenessDetails returns the lines that -o wide adds to a change: its stages, and why it is rejected.
func livenessDetails(l *api.Liveness) (lines []string) {
	if l == nil {
		return nil
	}
	var stages []string
	for _, s := range l.Stages {
		stages = append(stages, fmt.Sprintf("%s %.1fms", s.Name, 1000*s.Seconds))
	}
	if len(stages) > 0 {
		lines = append(lines, "(stages: "+strings.Join(stages, ", ")+")")
	}
	if l.State == api.ChangeRejected {
		lines = append(lines, "(rejected: "+strings.Join(strings.Fields(l.Reason), " ")+")")
	}
	return lines
}

// clock returns a time in the local time zone, with its date unless that is today's.
func clock(now, at time.Time) string {
	if at.IsZero() {
		return "<unknown>"
	}
	now, at = now.Local(), at.Local()
	if now.YearDay() == at.YearDay() && now.Year() == at.Year() {
		return at.Format(time.TimeOnly)
	}
	return at.Format(time.DateTime)
}
