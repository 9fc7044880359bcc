package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// drainFlags are the flags of `fleetgate cluster drain`.
type drainFlags struct {
	maxErrors      uint
	percent        int
	force          bool
	undo, wait     bool
	timeout        time.Duration
	format         string
	toleratedRate  uint // requests per second
	allowUncounted bool
}

// drainReport is the output of `fleetgate cluster drain -o json`.
type drainReport struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"` // always "DrainReport"
	api.DrainResult
	DryRun bool             `json:"dryRun,omitempty"`
	Wait   *drainWaitResult `json:"wait,omitempty"` // only with --wait
}

// newClusterDrain returns `fleetgate cluster drain`.
func newClusterDrain(a *replicaClient) *cobra.Command {
	var f drainFlags
	cmd := &cobra.Command{Use: "drain NAME", Short: "Move the requests to a member cluster's Services to others",
		Long: "Let other clusters take the requests that routes send to a member cluster through\n" +
			"ServiceImports, at the Gateways of all clusters. A complete drain also takes it out of the DNS\n" +
			"records that Fleetgate publishes. It keeps serving the Services and hostnames that no other\n" +
			"cluster has, and the command names them. It refuses, also in a dry run, if the other clusters\n" +
			"fail more requests, or lack a path or an access check.\n\n" +
			"With --wait, it ends once all proxies have acknowledged the change, and their counters show that\n" +
			"the cluster gets no more than its share. After a complete drain, its Gateways in DNS must also\n" +
			"have had no clients for one TTL. If the timeout expires first, it exits with 1, and the drain stays.\n" +
			"If errors rise at the Gateways that it affects, it exits with 2, and the drain stays too.",
		Example: "  fleetgate cluster drain prod-eu --dry-run\n  fleetgate cluster drain prod-eu --percent 50\n" +
			"  fleetgate cluster drain prod-eu --wait\n  fleetgate cluster drain prod-eu --undo",
		Args: cobra.ExactArgs(1)}
	fs := cmd.Flags()
	fs.IntVar(&f.percent, "percent", 100, "share of the cluster's requests that the other clusters take, from 1 to 100")
	fs.BoolVar(&f.undo, "undo", false, "end the drain")
	fs.BoolVar(&f.force, "force", false, "drain even if the other clusters do worse, or lack its access checks")
	fs.BoolVar(&f.wait, "wait", false, "wait until the change has taken effect")
	fs.DurationVar(&f.timeout, "timeout", 10*time.Minute, "how long --wait waits")
	fs.UintVar(&f.toleratedRate, "tolerate", 0, "requests a second that --wait lets remain, such as health probes")
	fs.UintVar(&f.maxErrors, "max-errors", 1, "percentage points by which --wait lets 5xx responses rise")
	fs.BoolVar(&f.allowUncounted, "allow-uncounted", false, "let --wait ignore the requests that cannot be counted")
	addFormat(cmd, &f.format, "json, yaml")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case f.undo && fs.Changed("percent"):
			return usageError{errors.New("--undo ends the whole drain: leave out either it or --percent")}
		case f.percent < 1 || f.percent > 100:
			return usageError{fmt.Errorf("--percent %d: want 1 to 100, or --undo to end the drain", f.percent)}
		case f.timeout <= 0:
			return usageError{fmt.Errorf("--timeout %s: want a positive duration", f.timeout)}
		case !f.wait && fs.Changed("max-errors"):
			return usageError{errors.New("--max-errors says when a wait fails: add --wait")}
		case !f.wait && (f.toleratedRate > 0 || f.allowUncounted):
			return usageError{errors.New("--tolerate and --allow-uncounted say when a wait ends: add --wait")}
		case f.undo:
			f.percent = 0
		}
		return a.drainCluster(cmd.Context(), args[0], f)
	}
	return withDryRun(&a.dryRun, cmd)
}

func (a *replicaClient) drainCluster(ctx context.Context, cluster string, f drainFlags) error {
	var watch *drainErrorWatch
	if f.wait && !a.dryRun && f.percent > 0 {
		watch = a.measureUsualErrors(ctx, cluster, f.maxErrors)
	}
	result, err := a.requestDrain(ctx, api.ClusterDrainRequest{Cluster: cluster, Percent: f.percent, Force: f.force})
	if err != nil {
		return err
	}
	report := drainReport{APIVersion: api.Version, Kind: "DrainReport", DrainResult: result, DryRun: a.dryRun}
	if !isData(f.format) {
		if _, err := fmt.Fprint(a.out, describeDrain(result, a.dryRun)); err != nil {
			return err
		}
	}
	if f.percent > 0 {
		a.warnOfOtherDrains(ctx, cluster)
	}
	if f.wait && !a.dryRun {
		report.Wait, err = a.awaitDrain(ctx, result, f, watch)
	}
	if isData(f.format) {
		return errors.Join(printList(a.out, f.format, report, nil, ""), err)
	}
	return err
}

// warnOfOtherDrains prints a warning for each other cluster that is also drained. Such a cluster receives requests
// again if no undrained cluster can serve those requests.
func (a *replicaClient) warnOfOtherDrains(ctx context.Context, cluster string) {
	v, err := a.view(ctx, api.Query{Only: api.NoObjects})
	if err != nil {
		_, _ = fmt.Fprintf(a.err, "warning: cannot tell whether other clusters are drained: %v\n", err)
	}
	for _, c := range v.Clusters {
		if c.Name != cluster && c.Drain != nil {
			_, _ = fmt.Fprintf(a.err, "warning: %s is drained by %d%% too, and gets back what no third cluster can take\n",
				escape.Line(c.Name), c.Drain.Percent)
		}
	}
}

// requestDrain sends a drain request, as a dry run if --dry-run is set. Unlike replicaClient.change, it returns the
// response even in a dry run.
func (a *replicaClient) requestDrain(ctx context.Context, q api.ClusterDrainRequest) (api.DrainResult, error) {
	const page = "/v1/clusters/drain"
	if !a.dryRun {
		return decodeAnswer[api.DrainResult](a.change(ctx, page, q))
	}
	tried, err := a.sendDryRun(ctx, page, q)
	return decodeAnswer[api.DrainResult](tried.Answer, err)
}

// describeDrain describes the effect of a drain, and lists the Services and hostnames that no other cluster can take
// over.
func describeDrain(r api.DrainResult, dryRun bool) string {
	is, end := "is", "\n"
	if dryRun {
		is, end = "would be", " (dry run: nothing was changed)\n"
	}
	if r.Percent == 0 {
		return fmt.Sprintf("%s %s no longer drained%s", escape.Line(r.Cluster), is, end)
	}
	var only, gaps []string
	for _, hostname := range r.OnlyHosts {
		if why := r.Gaps[hostname]; why != "" {
			gaps = append(gaps, hostname+": "+why)
		} else {
			only = append(only, hostname)
		}
	}
	return fmt.Sprintf("%s %s drained by %d%%%s", escape.Line(r.Cluster), is, r.Percent, end) +
		listWithHeading("These hostnames lose access checks, which the other clusters lack:", r.Unprotected) +
		listWithHeading("It keeps the requests to these Services, which no other cluster in service can take:",
			r.OnlyServices) +
		listWithHeading("The pods of other clusters may be out of reach:", r.Networks) +
		listWithHeading("Only its Gateways serve these hostnames:", only) +
		listWithHeading("No other cluster can take all requests for these hostnames:", gaps) +
		listWithHeading("This may be incomplete, because:", r.Unknown)
}

// listWithHeading returns a heading followed by the first maxListedNames names, or "" if there are no names.
func listWithHeading(heading string, names []string) string {
	if len(names) == 0 {
		return ""
	}
	lines := []string{heading}
	for _, name := range names[:min(len(names), maxListedNames)] {
		lines = append(lines, escape.Line(name))
	}
	if more := len(names) - maxListedNames; more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more, which -o json lists", more))
	}
	return strings.Join(lines, "\n  ") + "\n"
}
