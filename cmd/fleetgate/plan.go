package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/accesslog"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/internal/plan"
)

// planFlags are the flags of `fleetgate plan`.
type planFlags struct {
	files, baseFiles, clusters, failOn          []string
	namespace, format, replayLog, host, gateway string
	allClusters                                 bool
	timeout                                     time.Duration
}

// newPlanCommand returns `fleetgate plan`.
func newPlanCommand(a *replicaClient) *cobra.Command {
	var f planFlags
	cmd := &cobra.Command{
		Use:   "plan -f FILE|DIR|-",
		Short: "Show what manifests would change in the running fleet",
		Long: "Compile manifests against the live state, and write nothing. It lists the objects that would be\n" +
			"refused, routes that would lose protection, other teams' routes that would win or lose, requests\n" +
			"that would be answered differently, and connections that would close. The requests are samples\n" +
			"for each match, or come from an access log. Requests from the log of ingress-nginx are compared with\n" +
			"the backends that the log names.\n\n" +
			"Exit code 2 means that there is a finding of a kind in --fail-on. On Kubernetes, your user needs the\n" +
			"same permission as for explain.",
		Example: "  fleetgate plan -f apps/\n" +
			"  fleetgate plan -f apps/ --base ../main/apps/ --all-clusters -o markdown\n" +
			"  fleetgate plan -f converted/ --replay ingress-nginx.log",
		Args: cobra.NoArgs,
	}
	fs := cmd.Flags()
	fs.StringArrayVarP(&f.files, "filename", "f", nil, "file, directory, or - for stdin; may be repeated")
	fs.StringArrayVar(&f.baseFiles, "base", nil,
		"the manifests before the change; objects that only they have are deleted; may be repeated")
	fs.StringVarP(&f.namespace, "namespace", "n", "", `namespace of objects that name none (default "default")`)
	fs.StringArrayVar(&f.clusters, "cluster", nil,
		"member cluster that gets the manifests; may be repeated (default: the only one)")
	fs.BoolVar(&f.allClusters, "all-clusters", false, "every member cluster gets the manifests")
	fs.StringVar(&f.replayLog, "replay", "", "access log of Fleetgate or ingress-nginx, or - for stdin")
	fs.StringVar(&f.host, "host", "", "host of the requests whose lines in the log have none")
	fs.StringVar(&f.gateway, "gateway", "", "NAMESPACE/NAME of the Gateway that gets the requests of the log "+
		"(default: the Gateways that have the host)")
	fs.StringSliceVar(&f.failOn, "fail-on", nil, "findings that make the exit code 2: "+
		strings.Join(plan.FindingKinds, ", ")+", or none (default: refused,protection, and with --replay requests)")
	fs.DurationVar(&f.timeout, "timeout", 15*time.Minute, "how long to wait for the plan of one cluster")
	addFormat(cmd, &f.format, "json, yaml, markdown")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		if err := f.validateAndDefault(); err != nil {
			return usageError{err}
		}
		return a.runPlan(cmd.Context(), &f)
	}
	return cmd
}

// validateAndDefault validates the flags, and sets the defaults that depend on other flags.
func (f *planFlags) validateAndDefault() error {
	f.host = strings.ToLower(f.host)
	inputs := slices.Concat(f.files, f.baseFiles, []string{f.replayLog})
	switch {
	case len(f.files) == 0:
		return errors.New("name manifests with -f")
	case len(inputs)-len(slices.DeleteFunc(slices.Clone(inputs), func(name string) bool { return name == "-" })) > 1:
		return errors.New("only one of -f, --base and --replay can read stdin")
	case f.replayLog == "" && f.host+f.gateway != "":
		return errors.New("--host and --gateway need --replay")
	case !accesslog.IsHost(f.host):
		return fmt.Errorf("--host %s: want a host, such as shop.example.com", f.host)
	case f.gateway != "" && strings.Count(f.gateway, "/") != 1:
		return fmt.Errorf("--gateway %s: want NAMESPACE/NAME", f.gateway)
	case f.allClusters && len(f.clusters) > 0:
		return errors.New("use --cluster or --all-clusters, not both")
	case len(f.failOn) == 0 && f.replayLog == "":
		f.failOn = []string{"refused", "protection"}
	case len(f.failOn) == 0:
		f.failOn = []string{"refused", "protection", "requests"}
	}
	for _, finding := range f.failOn {
		if finding != "none" && !slices.Contains(plan.FindingKinds, finding) {
			return fmt.Errorf("--fail-on %s: want %s, or none", finding, strings.Join(plan.FindingKinds, ", "))
		}
	}
	return nil
}

func (a *replicaClient) runPlan(ctx context.Context, f *planFlags) error {
	proposal, report, err := f.buildProposal(a.in)
	if err != nil {
		return err
	}
	v, err := a.ask(ctx, api.Query{Only: api.NoObjects, OmitLive: true})
	if err != nil {
		return err
	}
	clusters, err := f.targetClusters(v)
	if err != nil {
		return err
	}
	log := &accesslog.Log{}
	if f.replayLog != "" {
		if log, err = a.readAccessLog(f); err != nil {
			return fmt.Errorf("reading the log %s: %w", f.replayLog, err)
		}
		report.Log = &log.Summary
	}
	for _, c := range clusters {
		proposal.Cluster = c.Name
		result, err := a.requestPlan(ctx, f.timeout, proposal, log.Entries, v.Index)
		if err != nil {
			return fmt.Errorf("cluster %s: %w", c.Name, a.explain(err))
		}
		if why := v.Unread(c); why != "" {
			result.Notes = append(result.Notes, why)
		}
		report.Clusters = append(report.Clusters, result)
	}
	return f.reportResult(a.out, report)
}

// buildProposal reads the manifests of -f and --base, and returns the proposed change and the initial report.
func (f *planFlags) buildProposal(stdin io.Reader) (plan.Proposal, *plan.Report, error) {
	var contents [2]*gitops.Contents
	for i, names := range [][]string{f.files, f.baseFiles} {
		files, err := gitops.Read(names, stdin)
		if err = cmp.Or(err, plan.CheckSize(files)); err != nil {
			return plan.Proposal{}, nil, err
		}
		contents[i] = files.Load(f.namespace)
	}
	p, report, err := plan.Propose(contents[0], contents[1])
	if c := contents[0]; err == nil && f.replayLog == "" && len(c.Objects)+len(contents[1].Objects)+len(c.Problems)+
		len(c.Deferred)+len(c.Unrendered)+c.Charts == 0 {
		err = errors.New("the manifests have no object that Fleetgate reads")
	}
	p.Replay, p.Gateway = f.replayLog != "", f.gateway
	return p, report, err
}

// targetClusters returns the member clusters to which the manifests would be applied.
func (f *planFlags) targetClusters(v api.View) ([]api.MemberCluster, error) {
	var known []string
	for _, c := range v.Clusters {
		known = append(known, c.Name)
	}
	for _, name := range f.clusters {
		if err := knownName("member cluster", name, known); err != nil {
			return nil, cmp.Or(ledBy(v), err)
		}
	}
	switch {
	case len(known) == 0:
		return nil, cmp.Or(ledBy(v), errors.New("there is no member cluster"))
	case len(f.clusters) == 0 && !f.allClusters && len(known) > 1:
		return nil, usageError{fmt.Errorf("there are %d member clusters: name the clusters that get the manifests "+
			"with --cluster, or use --all-clusters", len(known))}
	}
	return slices.DeleteFunc(slices.Clone(v.Clusters), func(c api.MemberCluster) bool {
		return len(f.clusters) > 0 && !slices.Contains(f.clusters, c.Name)
	}), nil
}

// itemsPerProgressMessage is the number of log lines or requests between two progress messages.
const itemsPerProgressMessage = 100_000

func (a *replicaClient) readAccessLog(f *planFlags) (*accesslog.Log, error) {
	from := a.in
	if f.replayLog != "-" {
		file, err := os.Open(f.replayLog)
		if err != nil {
			return nil, err
		}
		defer func() { _ = file.Close() }()
		from = file
	}
	log, err := accesslog.Read(from, func(lines int) {
		if lines%itemsPerProgressMessage == 0 {
			_, _ = fmt.Fprintf(a.err, "read %d lines\n", lines)
		}
	})
	switch {
	case err != nil:
		return nil, err
	case log.Requests == 0 && log.Unreadable > 0:
		return nil, fmt.Errorf("no line has a request; line %d: %s", log.Faults[0].Lines[0], log.Faults[0].Reason)
	case log.Requests == 0:
		return nil, errors.New("it has no requests: check that the access log is switched on")
	}
	for i := range log.Entries {
		log.Entries[i].Host = cmp.Or(log.Entries[i].Host, f.host)
	}
	return log, nil
}

// requestPlan uploads a proposed change and the access log's entries to a replica, and returns the resulting plan. The
// replica must have applied the Raft log up to the given index. The replica reads the entries only as fast as it
// replays them, so the progress of the upload is printed as the progress of the replay.
func (a *replicaClient) requestPlan(ctx context.Context, timeout time.Duration, p plan.Proposal,
	entries []accesslog.Entry, index uint64) (result plan.Result, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	page := fmt.Sprint("/v1/plan?index=", index)
	group := a.client()
	for len(group.Servers) > 1 { // Skip unresponsive replicas, which would use up the whole timeout.
		if _, err := group.Get(ctx, group.Servers[0], "/livez"); err == nil {
			break
		}
		group.Servers = group.Servers[1:]
	}
	body, err := group.Stream(ctx, page, "application/json", func(to io.Writer) error {
		w := bufio.NewWriterSize(to, 64<<10)
		encoder := json.NewEncoder(w)
		err := encoder.Encode(p)
		for i := 0; i < len(entries) && err == nil; i++ {
			if err = encoder.Encode(&entries[i]); (i+1)%itemsPerProgressMessage == 0 {
				_, _ = fmt.Fprintf(a.err, "cluster %s: replayed %d of %d different requests\n", p.Cluster, i+1,
					len(entries))
			}
		}
		return cmp.Or(err, w.Flush())
	})
	if err != nil && ctx.Err() != nil {
		return result, fmt.Errorf("no plan within %s: raise --timeout", timeout)
	}
	if err != nil {
		return result, err
	}
	defer func() { _ = body.Close() }()
	return result, json.NewDecoder(body).Decode(&result)
}

// reportResult prints the report, and returns an error if the report has a finding of a kind in --fail-on. If --fail-on
// includes "requests", reportResult also fails if no request of the access log could be compared, or too much of the
// log is unreadable.
func (f *planFlags) reportResult(out io.Writer, r *plan.Report) (err error) {
	switch f.format {
	case "":
		_, err = io.WriteString(out, r.Text())
	case "markdown":
		_, err = io.WriteString(out, r.Markdown())
	default:
		err = printList(out, f.format, r, nil, "")
	}
	found := slices.DeleteFunc(slices.Clone(f.failOn), func(finding string) bool { return !r.Has(finding) })
	compared := slices.ContainsFunc(r.Clusters, func(c plan.Result) bool { return c.Counts.Compared > 0 })
	switch {
	case err != nil:
		return err
	case len(found) > 0:
		return fmt.Errorf("%w: %s", errFindings, strings.Join(found, ", "))
	case r.Log != nil && !compared && slices.Contains(f.failOn, "requests"):
		return fmt.Errorf("%w: no request of the log could be compared", errFindings)
	case r.Log != nil && r.Log.Incomplete() && slices.Contains(f.failOn, "requests"):
		return fmt.Errorf("%w: more than a tenth of the log cannot be read: correct its format, or remove those lines",
			errFindings)
	}
	return nil
}
