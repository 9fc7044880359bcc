// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

const (
	results = "../results"
	peer    = "envoy-gateway"
	second  = "contour"
	release = "796809f4" // of saasRun
	// lastRelease is that of costRun.
	lastRelease = "942debe7"
)

// The runs that the manual uses.
const (
	saasRun      = "full/saas"
	saasLargeRun = "full/saas-large"
	changeRun    = "full/route-change"
	policyRun    = "full/policy-change"
	thousandRun  = "full/thousand-routes"
	costRun      = "full/request-cost"
	outageRun    = "full/cluster-outage"
	restartRun   = "quick/cold-restart"
	largeRun     = "full/large"
	fanoutRun    = "full/fanout-1000"
	reconnectRun = "full/reconnect-1000"
	lostPodRun   = "full/lost-pod"
	lostNodeRun  = "full/lost-node"
	inferenceRun = "full/inference"
	longRun      = "full/long-run"
)

var usedRuns = []string{saasRun, saasLargeRun, changeRun, thousandRun, outageRun, restartRun, largeRun,
	policyRun, costRun, fanoutRun, reconnectRun, lostPodRun, lostNodeRun, inferenceRun, longRun}

// committed is a run in loadtest/results. A figure that it lacks fails the test, and then no page is rewritten.
type committed struct {
	*result.Run
	t    *testing.T
	name string
}

func committedRun(t *testing.T, name string) committed {
	t.Helper()
	run, err := result.Read(filepath.Join(results, name))
	if err != nil {
		t.Fatalf("the manual needs the run loadtest/results/%s: %v", name, err)
	}
	if run.Partial != "" {
		t.Fatalf("%s ended early, so repeat it: %s", name, run.Partial)
	}
	return committed{run, t, name}
}

// of returns the values of a subject, of which there must be some. Fleetgate may have had any settings.
func (c committed) of(subject, metric string, at size) []float64 {
	matches := is(subject)
	if subject == result.Fleetgate {
		matches = isFleetgate
	}
	all := values(c.Run, matches, metric, at)
	if len(all) == 0 {
		c.t.Fatalf("%s has no %s of %s at the size %v", c.name, metric, subject, map[string]int(at))
	}
	return all
}

// cell returns the median of Fleetgate's values.
func (c committed) cell(metric string, at size) string {
	return format(median(c.of(result.Fleetgate, metric, at)), result.Find(metric).Unit)
}

// duel compares Fleetgate with Envoy Gateway.
func (c committed) duel(metric string, at size) peerComparison {
	return newDuel(peer, result.Find(metric), []pair{{c.of(result.Fleetgate, metric, at), c.of(peer, metric, at)}})
}

// each returns all of Fleetgate's values, the smallest first.
func (c committed) each(metric string, at size) string {
	var texts []string
	for _, v := range slices.Sorted(slices.Values(c.of(result.Fleetgate, metric, at))) {
		texts = append(texts, format(v, result.Find(metric).Unit))
	}
	return strings.Join(texts, ", ")
}

// sizes returns the sizes at which Fleetgate has a metric, in the order of their measurement.
func (c committed) sizes(metric string) (all []size) {
	c.of(result.Fleetgate, metric, nil)
	for _, s := range c.Series {
		if isFleetgate(s.Subject) && s.Metric == metric {
			all = append(all, s.Size)
		}
	}
	return all
}

const unfinished = "did not finish"

// gaveUp reports whether the peer lacks a figure, and a note says that the run stopped waiting for it.
func (c committed) gaveUp(metric string, at size) bool {
	stopped := []string{" was measured only in part", " does not serve",
		fmt.Sprintf(" with %d tenants", at["tenants"])}
	return len(values(c.Run, is(peer), metric, at)) == 0 && slices.ContainsFunc(c.Notes, func(note string) bool {
		return slices.ContainsFunc(stopped, func(how string) bool { return strings.HasPrefix(note, peer+how) })
	})
}

func (c committed) code() string { return "`" + c.name + "`" }

func (c committed) commit() string {
	if commit := c.Versions[result.Fleetgate]; commit != "" {
		return "`" + commit + "`"
	}
	for _, note := range c.Notes { // A study that starts its own replicas records what their program prints.
		if hash := printedCommit.FindStringSubmatch(note); hash != nil {
			return "`" + hash[1] + "`"
		}
	}
	c.t.Fatalf("%s does not name its commit: build its programs in a Git checkout, and repeat it", c.name)
	return ""
}

var printedCommit = regexp.MustCompile(`\ncommit ([0-9a-f]{8})`)

func (c committed) machine() string {
	cpu := strings.NewReplacer("(R)", "", "Processor @", "at").Replace(c.Machine.CPU)
	return fmt.Sprintf("%d cores of an %s, %.0f GiB", c.Machine.Cores, cpu, float64(c.Machine.Memory)/(1<<30))
}

// arguments returns the study and the flags of a run. The recorded command has paths of the machine that ran it.
func (c committed) arguments() string {
	study := c.Study
	if own, _ := filepath.Glob(filepath.Join(results, c.name, "study.yaml")); own != nil {
		study = "loadtest/results/" + c.name + "/study.yaml"
	} else if shared, _ := filepath.Glob("../studies/" + study + ".yaml"); shared == nil {
		c.t.Errorf("%s cannot be repeated: put its study beside it, as study.yaml", c.name)
	}
	for _, flag := range []string{" --quick", " --local", " --peers", " --release " + release,
		" --release " + lastRelease} {
		if strings.Contains(c.Command, flag) {
			study += flag
		}
	}
	return "`" + study + "`"
}

func TestReportOfThePublishedRunsBeginsWithThePeers(t *testing.T) {
	r := newReport(t, committedRun(t, saasRun).Run, committedRun(t, fanoutRun).Run)
	var got []string
	for _, s := range r.scores() {
		got = append(got, strings.TrimPrefix(s.Title, "Against "))
	}
	want := []string{"Envoy Gateway", "Contour", "go-control-plane's linear cache", "go-control-plane's snapshot cache",
		"Fleetgate's earlier commit " + release}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
