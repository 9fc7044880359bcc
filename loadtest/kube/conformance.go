// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/loadtest/kube/build"
	"github.com/fleetgate/fleetgate/loadtest/kube/controlplane"
	"github.com/fleetgate/fleetgate/loadtest/kube/rig"
)

// exitFindings is the exit code when the suite ran and tests failed.
const exitFindings = 2

// atOnce is how many of the suite's parallel tests run at the same time by default.
const atOnce = 8

// suiteRun holds the options of the command conformance.
type suiteRun struct {
	rig.Options
	install, class, out string
	hang                string
	tests               []string
	parallel, runs      int
	killEvery           time.Duration
	inference           bool
	extra               []string
}

func newConformanceCommand(at directory) *cobra.Command {
	var s suiteRun
	cmd := &cobra.Command{
		Use:   "conformance [-- FLAG-OF-THE-SUITE...]",
		Short: "Install Fleetgate in a cluster and run the Gateway API's conformance suite against it",
		Long: "Install Fleetgate in a cluster and run the Gateway API's official conformance suite v1.7.0 against " +
			"it: the five profiles of gateways, with the features that the GatewayClass publishes.\n" +
			"Then it runs Fleetgate's own tests (named Own...) of features that the suite names but does not test. " +
			"Their outcomes are counted separately.\n" +
			"It uses the clusters that are up, and leaves them up. If there are none, it starts some, and stops them " +
			"afterwards. It writes the suite's report,\n" +
			"the outcome of each test and the log to --out. Exit code 2 means that tests failed.\n\n" +
			"With several clusters, it installs Fleetgate in the first one, with the others as member clusters, and " +
			"runs the suite on all of them at the same time. --hang shows how one member cluster affects the others.",
		Example: "  " + self + " conformance\n" +
			"  " + self + " conformance --test HTTPRouteWeight --test UDPRoute\n" +
			"  " + self + " conformance --channel experimental\n" +
			"  " + self + " conformance --inference\n" +
			"  " + self + " conformance --runs 10\n" +
			"  " + self + " conformance --clusters 2 --kill-every 20s\n" +
			"  " + self + " conformance --clusters 3 --hang c3\n" +
			"  " + self + " conformance -- -debug -cleanup-test-resources=false",
		RunE: func(cmd *cobra.Command, args []string) error {
			dir, err := at(cmd.Context())
			if err != nil {
				return err
			}
			s.Dir, s.extra = dir, args
			return s.run(cmd.Context(), cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.StringVar(&s.install, "install", "", "the manifest that installs Fleetgate (default: deploy/install.yaml of "+
		"the repository; \"none\": Fleetgate is installed already)")
	f.StringVar(&s.class, "class", "fleetgate", "the name of the GatewayClass")
	f.StringVar(&s.out, "out", "",
		"the directory for the report, results and log (default: conformance, next to the clusters' state)")
	f.BoolVar(&s.inference, "inference", false, "run the suite v1.6.0 of the Gateway API Inference Extension instead")
	f.StringArrayVar(&s.tests, "test", nil, "run only this test; may be repeated")
	f.IntVar(&s.parallel, "parallel", atOnce,
		"how many of the suite's parallel tests run at the same time, in all clusters together")
	f.IntVar(&s.Clusters, "clusters", 1, "number of clusters, if they have to be started")
	f.IntVar(&s.runs, "runs", 1, "how often to run the suite; stops at the first failure")
	f.DurationVar(&s.killEvery, "kill-every", 0, "kill the next replica of Fleetgate with SIGKILL at this "+
		"interval, and list the kills in kills.tsv next to the report (default: never)")
	f.StringVar(&s.hang, "hang", "", "a member cluster whose API server does not respond during the run; the suite "+
		"runs on the other member clusters")
	f.StringVar(&s.Channel, "channel", "standard",
		"the Gateway API's CRDs, if a cluster has to be started: standard or experimental")
	return cmd
}

func (s suiteRun) run(ctx context.Context, out, progress io.Writer) error {
	program, err := build.ConformanceTest(ctx, progress)
	if err != nil {
		return err
	}
	root, err := build.Root(ctx)
	if err != nil {
		return err
	}
	if s.out == "" {
		s.out = filepath.Join(filepath.Dir(s.Dir), "conformance")
	}
	if s.out, err = filepath.Abs(s.out); err != nil {
		return err
	}
	if err := os.MkdirAll(s.out, 0o755); err != nil {
		return fmt.Errorf("create the directory of the report: %w", err)
	}
	r, down, err := s.cluster(ctx, progress)
	if err != nil {
		return err
	}
	defer down()
	if len(s.tested(r.State().Clusters)) == 0 {
		return usageError{fmt.Errorf("--hang %s leaves no member cluster to test: use --clusters 3", s.hang)}
	}
	if s.install == "" {
		s.install = filepath.Join(root, "deploy", "install.yaml")
	}
	if s.inference {
		if err := prepareInference(ctx, r, progress); err != nil {
			return err
		}
	}
	if err := s.prepare(ctx, r, progress); err != nil {
		return err
	}
	if s.hang != "" {
		if err := r.Hang(ctx, s.hang, controlplane.APIServer); err != nil {
			return err
		}
	}
	for n := 1; n <= max(1, s.runs) && err == nil; n++ {
		at := s.out
		if s.runs > 1 {
			at = filepath.Join(at, fmt.Sprintf("run-%02d", n))
			_, _ = fmt.Fprintf(progress, "conformance: run %d of %d\n", n, s.runs)
		}
		err = s.once(ctx, r, program, at, out, progress)
	}
	return err
}

// once runs the suite on every cluster at the same time, and kills replicas meanwhile if --kill-every is set.
func (s suiteRun) once(ctx context.Context, r *rig.Rig, program, at string, out, progress io.Writer) error {
	work, end := context.WithCancel(ctx)
	var kills, suites sync.WaitGroup
	var killed error
	if s.killEvery > 0 {
		kills.Go(func() {
			if killed = s.kill(work, r, filepath.Join(at, "kills.tsv"), progress); killed != nil {
				end() // a run without its faults proves nothing
			}
		})
	}
	clusters := s.tested(r.State().Clusters)
	errs := make([]error, len(clusters))
	for i, c := range clusters {
		suites.Go(func() {
			in := at
			if len(clusters) > 1 {
				in = filepath.Join(at, c.Name)
			}
			errs[i] = s.suite(work, r, c, program, in, out, progress)
		})
	}
	suites.Wait()
	end()
	kills.Wait()
	return cmp.Or(killed, errors.Join(errs...))
}

// tested returns the clusters on which the suite runs.
func (s suiteRun) tested(all []rig.Cluster) []rig.Cluster {
	if s.hang == "" {
		return all
	}
	return slices.DeleteFunc(slices.Clone(all[1:]), func(c rig.Cluster) bool { return c.Name == s.hang })
}

// cluster attaches to the running clusters, or starts some that stop when this command exits.
func (s suiteRun) cluster(ctx context.Context, progress io.Writer) (*rig.Rig, func(), error) {
	r, err := rig.Attach(s.Dir)
	if err == nil || !errors.Is(err, rig.ErrNotRunning) {
		return r, func() {}, err
	}
	s.Clusters, s.ManyEnvoys = max(1, s.Clusters), true
	if r, err = start(ctx, s.Options, progress); err != nil {
		return nil, nil, err
	}
	return r, func() {
		if err := r.Down(); err != nil {
			_, _ = fmt.Fprintln(progress, "kube:", err)
		}
	}, nil
}

// suite runs the suite on one cluster, inside the rig's network, and reports the outcome.
func (s suiteRun) suite(ctx context.Context, r *rig.Rig, c rig.Cluster, program, at string, out,
	progress io.Writer) error {
	if err := os.MkdirAll(at, 0o755); err != nil {
		return fmt.Errorf("create the directory of the report: %w", err)
	}
	results, own, report := filepath.Join(at, resultsFile), filepath.Join(at, ownResultsFile),
		filepath.Join(at, "report.yaml")
	for _, stale := range []string{results, own, report} {
		if err := os.Remove(stale); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("remove the report of an earlier run: %w", err)
		}
	}
	log, err := os.Create(filepath.Join(at, "suite.log"))
	if err != nil {
		return fmt.Errorf("write the suite's log: %w", err)
	}
	defer func() { _ = log.Close() }()
	args := []string{
		program, "-test.v", "-test.timeout=60m", "-test.parallel=" +
			strconv.Itoa(max(1, s.parallel/len(s.tested(r.State().Clusters)))), "-test.run=" + s.pattern(),
		"-gateway-class=" + s.class,
		"-results=" + results, "-own-results=" + own, "-report-output=" + report, "-organization=fleetgate",
		"-project=fleetgate",
		"-url=https://github.com/fleetgate/fleetgate", "-contact=https://github.com/fleetgate/fleetgate/issues",
		"-version=" + s.version(ctx),
		"-usable-address=" + usable(c), "-unusable-address=unusable.example",
	}
	_, _ = fmt.Fprintf(progress,
		"conformance: running; each outcome is written to %s as it is known, the suite's log to %s\n", results,
		log.Name())
	start := time.Now()
	code, err := r.Run(ctx, rig.Command{Args: append(args, s.extra...),
		Env: append(r.State().Environment(), "KUBECONFIG="+c.NodeKubeconfig), Dir: at, Stdout: log, Stderr: log})
	if err != nil {
		return err
	}
	if !s.inference { // The Inference Extension has no optional features.
		if err := writeFeatures(report, filepath.Join(at, "features.md")); err != nil {
			return err
		}
	}
	return printResults(out, c.Name, s.tests, at, log.Name(), time.Since(start), code)
}

// pattern returns the value of -test.run.
func (s suiteRun) pattern() string {
	switch {
	case !s.inference:
		return chosen(s.tests)
	case len(s.tests) == 0:
		return "^TestInference$"
	default:
		return "^TestInference$/^(" + strings.Join(s.tests, "|") + ")$"
	}
}

// chosen returns the pattern for -test.run: the official suite and then our own tests, or only the named tests of
// either. It does not use the suite's own flag -run-test, with which the suite would not read the supported features
// from the GatewayClass.
func chosen(tests []string) string {
	if len(tests) == 0 {
		return "^(TestConformance|TestOwn)$"
	}
	var of []string
	for _, t := range tests {
		in := "TestConformance"
		if strings.HasPrefix(t, "Own") {
			in = "TestOwn"
		}
		if !slices.Contains(of, in) {
			of = append(of, in)
		}
	}
	return "^(" + strings.Join(of, "|") + ")$/^(" + strings.Join(tests, "|") + ")$"
}

// usable returns an address in the range of the cluster's load balancers that is assigned only on request: automatic
// assignment starts at the other end of the range.
func usable(c rig.Cluster) string {
	a := c.LoadBalancerCIDR.Addr().As4()
	return fmt.Sprintf("%d.%d.255.200", a[0], a[1])
}

// version returns the version of the tested software for the report.
func (s suiteRun) version(ctx context.Context) string {
	v, err := build.Describe(ctx)
	if err != nil {
		return "unknown"
	}
	return v
}
