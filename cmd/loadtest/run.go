// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/load"
	"github.com/fleetgate/fleetgate/loadtest/peers"
	"github.com/fleetgate/fleetgate/loadtest/report"
	"github.com/fleetgate/fleetgate/loadtest/result"
	"github.com/fleetgate/fleetgate/loadtest/study"
	"github.com/fleetgate/fleetgate/loadtest/subject"
)

// runFlags holds the flags of `run`.
type runFlags struct {
	where    subject.Options
	local    string // directory of a local Kubernetes; "" = measure another one
	peers    bool
	release  string // an earlier commit to compare with
	gateways []string
	quick    bool
	seed     uint64
	set      []string // FIELD=VALUE
	out      string
	progress io.Writer

	installed []subject.Options // peers that were installed on the local Kubernetes
	fresh     *subject.Clusters // for studies that need new clusters
}

// defaultDirectory stands for the directory that loadtest/kube uses.
const defaultDirectory = "default"

func newRunCommand() *cobra.Command {
	var r runFlags
	cmd := &cobra.Command{
		Use:   "run STUDY...",
		Short: "Run studies: those of `loadtest list`, `all` of them, or your own files",
		Long: "Run studies: those of `loadtest list`, `all` of them, or your own files.\n" +
			"`loadtest steps` lists what such a file can contain.\n\n" +
			"With --local, you need no other flags: Fleetgate is measured on a Kubernetes that runs on this\n" +
			"machine. If `make kube && bin/kube up --detach` has started one, that is used. Otherwise this\n" +
			"command starts one. Studies with thousands of tenants start a new one for each subject.\n\n" +
			"To measure an existing installation, you need permission to write HTTPRoutes in one namespace, and\n" +
			"to read their Gateway. Name that Gateway, and a Service that answers GET / with 200.\n\n" +
			"All objects that a run creates have the label " + load.RunLabel + ". They are deleted at the end, even\n" +
			"after Ctrl-C. If a run is killed, the next one deletes them. Measurements are always kept.\n\n" +
			"A study has no time limit. But a run on another machine takes its objects for abandoned after three\n" +
			"times its estimate plus ten minutes, so give concurrent runs different namespaces.",
		Example: "  loadtest run route-probe --local --quick\n" +
			"  loadtest run route-probe --context prod -n shop --gateway infra/public --backend web:8080\n" +
			"  loadtest run ./mine.yaml --local",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) == 0 {
				return usageError{errors.New("name at least one study; see loadtest list")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			all, err := findAll(args)
			if err != nil {
				return err
			}
			if err := r.override(all); err != nil {
				return usageError{err}
			}
			r.progress = cmd.ErrOrStderr()
			return r.run(cmd.Context(), all)
		},
	}
	f := cmd.Flags()
	f.StringVar(&r.local, "local", "",
		"measure on a local Kubernetes, which is started if necessary; --local=DIR names its directory")
	f.Lookup("local").NoOptDefVal = defaultDirectory
	f.BoolVar(&r.peers, "peers", false,
		"with --local: also measure Envoy Gateway, and Contour in the study saas (first build: 20 minutes)")
	f.StringVar(&r.release, "release", "",
		"with --local: in the studies saas and request-cost, also measure this earlier commit of Fleetgate")
	f.StringVar(&r.where.Kubeconfig, "kubeconfig", "", "kubeconfig (default: the one that kubectl uses)")
	f.StringVar(&r.where.Context, "context", "", "context of the kubeconfig")
	f.StringVarP(&r.where.Namespace, "namespace", "n", "", "namespace for the routes (default: that of the context)")
	f.StringSliceVar(&r.gateways, "gateway", nil,
		"Gateway to measure, as NAME or NAMESPACE/NAME; if repeated, they are measured one after another")
	f.StringVar(&r.where.Backend, "backend", "",
		"Service that answers GET / with 200, as SERVICE:PORT (default: that of an existing route)")
	f.StringVar(&r.where.Address, "address", "",
		"HOST:PORT at which the Gateway answers HTTP (default: the address in its status)")
	f.StringSliceVar(&r.where.Metrics, "metrics", nil,
		"URL of the control plane's metrics, for its CPU and memory; one for each replica")
	f.BoolVar(&r.quick, "quick", false, "run the quick form of each study, which takes about a minute")
	f.Uint64Var(&r.seed, "seed", 1, "seed of the random number generator")
	f.StringArrayVar(&r.set, "set", nil, "FIELD=VALUE, in place of what the study's file gives its steps; may be repeated")
	f.StringVarP(&r.out, "out", "o", "",
		"directory for the results, with a subdirectory for each study (default: loadtest-results/TIME)")
	return cmd
}

// override applies --set.
func (r *runFlags) override(all []study.Study) error {
	for _, assignment := range r.set {
		field, value, ok := strings.Cut(assignment, "=")
		if !ok {
			return fmt.Errorf("--set %s: want FIELD=VALUE", assignment)
		}
		for _, s := range all {
			if err := s.Set(field, value); err != nil {
				return fmt.Errorf("--set: %w", err)
			}
		}
	}
	return nil
}

// run runs studies one after another. It continues after a study that fails.
func (r *runFlags) run(ctx context.Context, all []study.Study) (failed error) {
	if r.peers && r.local == "" {
		return usageError{errors.New("--peers needs --local: peers are installed on a local Kubernetes only")}
	}
	if r.release != "" && r.local == "" {
		return usageError{errors.New("--release needs --local: it is installed on a local Kubernetes only")}
	}
	if r.release != "" {
		commit, err := build.Commit(ctx, r.release)
		if err != nil {
			return usageError{fmt.Errorf("--release %q is no commit of this repository: %w", r.release, err)}
		}
		r.release = commit
	}
	if r.out == "" {
		r.out = filepath.Join("loadtest-results", time.Now().UTC().Format("20060102-150405"))
	}
	r.fresh = &subject.Clusters{Beside: r.directory(), Progress: r.progress}
	// Studies with clusters of their own come first, so that the shared cluster does not run beside them.
	shared := slices.DeleteFunc(slices.Clone(all), func(s study.Study) bool { return s.Needs == study.Fresh })
	failed = r.each(ctx, slices.DeleteFunc(all, func(s study.Study) bool { return s.Needs != study.Fresh }))
	if ctx.Err() != nil {
		return failed
	}
	if r.local != "" && needs(shared) > study.Nothing {
		stop, err := r.startLocal(ctx)
		if err != nil {
			return errors.Join(failed, err)
		}
		defer func() { failed = errors.Join(failed, stop()) }()
	}
	return errors.Join(failed, r.each(ctx, shared))
}

func (r *runFlags) each(ctx context.Context, all []study.Study) (failed error) {
	for _, s := range all {
		if err := r.one(ctx, s); err != nil {
			_, _ = fmt.Fprintf(r.progress, "%s: %v\n", s.Name, err)
			failed = errors.Join(failed, fmt.Errorf("%s: %w", s.Name, err))
		}
		if ctx.Err() != nil {
			break
		}
	}
	return failed
}

func needs(all []study.Study) study.Need {
	most := study.Nothing
	for _, s := range all {
		most = max(most, s.Needs)
	}
	return most
}

// directory returns the directory of the local Kubernetes, or "" for the default.
func (r *runFlags) directory() string {
	if r.local == defaultDirectory {
		return ""
	}
	return r.local
}

func (r *runFlags) startLocal(ctx context.Context) (stop func() error, err error) {
	r.where.Local, stop, err = subject.StartLocal(ctx, r.directory(), r.progress)
	if err != nil || !r.peers {
		return stop, err
	}
	peer, err := peers.TunedEnvoyGateway(ctx, r.where.Local, r.progress)
	if err != nil {
		return nil, errors.Join(err, stop())
	}
	r.installed = []subject.Options{peer}
	return stop, nil
}

// installations returns the installations to measure, one after another.
func (r *runFlags) installations() []subject.Options {
	var all []subject.Options
	for _, gateway := range r.gateways {
		where := r.where
		where.Gateway = gateway
		all = append(all, where)
	}
	if len(all) == 0 {
		all = append(all, r.where) // subject.Find knows the Gateway of a local Kubernetes, or returns what is missing
	}
	return append(all, r.installed...)
}

// starters returns the subjects of a study that needs new clusters.
func (r *runFlags) starters() []study.Starter {
	if r.local == "" {
		return nil
	}
	all := []study.Starter{r.fresh.Fleetgate()}
	if r.release != "" {
		all = append(all, r.fresh.Release(r.release))
	}
	if r.peers {
		all = append(all, r.fresh.Peer("envoy-gateway", peers.TunedEnvoyGateway),
			r.fresh.Peer("contour", peers.Contour))
	}
	return all
}

// estimate returns how long a study takes for all subjects.
func (r *runFlags) estimate(s study.Study) time.Duration {
	subjects := len(r.installations())
	switch {
	case s.Needs == study.Nothing || s.Alone:
		subjects = 1
	case s.Needs == study.Fresh:
		subjects = len(r.starters())
	case r.comparesRelease(s):
		subjects++
	}
	return s.Estimate(r.quick) * time.Duration(subjects)
}

// one runs a study and writes its measurements, even if it ends early.
func (r *runFlags) one(ctx context.Context, s study.Study) (failed error) {
	var earlier []*study.Subject
	if r.comparesRelease(s) {
		subject, stop, err := r.fresh.ReleaseBesideLocal(r.release).Start(ctx)
		if err != nil {
			return err
		}
		defer func() { failed = errors.Join(failed, stop()) }()
		earlier = append(earlier, subject)
	}
	return r.measure(ctx, s, earlier)
}

// comparesRelease reports whether a study of the shared cluster also measures --release, in a second cluster.
func (r *runFlags) comparesRelease(s study.Study) bool {
	return r.release != "" && s.IsJoint(r.quick)
}

// measure is like one, with further subjects that are running already.
func (r *runFlags) measure(ctx context.Context, s study.Study, further []*study.Subject) error {
	estimate := r.estimate(s)
	o := study.Options{Quick: r.quick, Seed: r.seed, Progress: progressPrinter(r.progress), Fresh: r.starters()}
	if s.Needs == study.Gateway || s.Needs == study.Local {
		// A run on another machine cannot see whether this run was killed, so it assumes so after this time.
		until := time.Now().Add(3*estimate + 5*time.Minute)
		var err error
		if o.Subjects, err = r.subjects(ctx, until); err != nil {
			return err
		}
		o.Subjects = append(o.Subjects, further...)
	}
	_, _ = fmt.Fprintf(r.progress, "%s: %s This takes about %s. Ctrl-C stops it and keeps the measurements.\n", s.Name,
		s.About,
		rough(estimate))
	machine := result.ThisMachine() // before the run adds to the machine's load
	steps, err := stepLines(s, r.quick)
	if err := errors.Join(err, warnOfLoad(r.progress, s.Name, machine)); err != nil {
		return err
	}
	built, _ := debug.ReadBuildInfo()
	dir := filepath.Join(r.out, s.Name)
	write := func(run *result.Run) error {
		run.Command = strings.Join(append([]string{filepath.Base(os.Args[0])}, os.Args[1:]...), " ")
		run.Machine, run.Steps = machine, steps
		run.Versions = withOwnCommit(run.Versions, built)
		return result.Write(dir, run)
	}
	o.Save = func(run *result.Run) { _ = write(run) } // the last write reports a lasting failure
	run, failed := study.Run(ctx, s, o)
	if run == nil {
		return failed
	}
	if err := write(run); err != nil {
		return errors.Join(failed, err)
	}
	_, _ = fmt.Fprintf(r.progress, "\n%s: results are in %s\n", s.Name, dir)
	return failed
}

// withOwnCommit returns versions plus the commit of this program, if its build has recorded one. The commit identifies
// the method of measuring. It also identifies the product in studies without a subject, which start the fleetgate
// binary beside this program.
func withOwnCommit(versions map[string]string, built *debug.BuildInfo) map[string]string {
	all := maps.Clone(versions)
	if built != nil {
		for _, setting := range built.Settings {
			if setting.Key == "vcs.revision" {
				all["loadtest"] = fmt.Sprintf("%.8s", setting.Value)
			}
		}
		if slices.Contains(built.Settings, debug.BuildSetting{Key: "vcs.modified", Value: "true"}) {
			all["loadtest"] += "-dirty"
		}
	}
	return all
}

// warnOfLoad prints what the report will say about the machine, while there is still time to stop the study.
func warnOfLoad(to io.Writer, name string, machine result.Machine) error {
	r, err := report.New([]*result.Run{{Study: name, Machine: machine}})
	if err != nil {
		return err
	}
	for _, warning := range r.Warnings {
		_, _ = fmt.Fprintln(to, "Warning:", warning)
	}
	return nil
}

// subjects finds the installations, and deletes the objects that killed runs left there.
func (r *runFlags) subjects(ctx context.Context, until time.Time) ([]*study.Subject, error) {
	owner, err := load.Self()
	if err != nil {
		return nil, err
	}
	var all []*study.Subject
	for _, where := range r.installations() {
		s, err := subject.Find(ctx, where, load.Mark{Run: uuid.NewString()[:8], Owner: owner, Until: until})
		if err != nil {
			return nil, err
		}
		removed, err := s.Load.CleanAbandoned(ctx)
		if err != nil {
			return nil, err
		}
		if len(removed) > 0 {
			_, _ = fmt.Fprintf(r.progress, "deleted objects that killed runs had left: %s\n", strings.Join(removed, ", "))
		}
		if slices.ContainsFunc(all, func(other *study.Subject) bool { return other.Name == s.Name }) {
			s.Name = s.Load.Target.Gateway.String()
		}
		all = append(all, s)
	}
	return all, nil
}

// progressPrinter returns a function that prints the progress of a run: on a terminal it rewrites one line, elsewhere
// it prints a line every ten seconds.
func progressPrinter(to io.Writer) func(study.Progress) {
	file, is := to.(*os.File)
	terminal := is && term.IsTerminal(int(file.Fd()))
	var last time.Time
	var step string
	return func(p study.Progress) {
		line := p.Subject + "  " + p.Step
		if p.Overdue {
			line += ": takes longer than estimated"
		} else if p.Left >= time.Second {
			line += ": about " + rough(p.Left) + " left"
		}
		switch {
		case terminal:
			_, _ = fmt.Fprintf(to, "\r\033[K%s", strings.TrimSpace(line))
		case step != p.Subject+p.Step || time.Since(last) >= 10*time.Second:
			_, _ = fmt.Fprintln(to, strings.TrimSpace(line))
			last, step = time.Now(), p.Subject+p.Step
		}
	}
}
