// SPDX-License-Identifier: Apache-2.0

package report

import (
	_ "embed"
	"fmt"
	"math"

	"sigs.k8s.io/yaml"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

//go:embed targets.yaml
var targetsFile []byte

// target is what Fleetgate should achieve within one run. targets.yaml describes its forms.
type target struct {
	Name   string `json:"name"`
	Study  string `json:"study"` // "" = any
	Metric string `json:"metric"`
	At     size   `json:"at"`

	Against string  `json:"against"` // a peer
	Better  float64 `json:"better"`  // the factor by which Fleetgate must beat it

	From  size    `json:"from"`  // a smaller size
	Floor string  `json:"floor"` // the metric of the part that is Envoy's own work
	Most  float64 `json:"most"`  // the largest ratio to one of these or to the peer; else the largest value
}

func readTargets() ([]target, error) {
	var all []target
	if err := yaml.UnmarshalStrict(targetsFile, &all); err != nil {
		return nil, fmt.Errorf("targets.yaml: %w", err)
	}
	return all, nil
}

// has reports whether s contains all values of other.
func (s size) has(other size) bool {
	for key, value := range other {
		if s[key] != value {
			return false
		}
	}
	return true
}

// values returns what a run measured for the subjects that match, at all sizes that include at.
func values(run *result.Run, matches func(subject string) bool, metric string, at size) (all []float64) {
	for _, s := range run.Series {
		if matches(s.Subject) && s.Metric == metric && size(s.Size).has(at) {
			all = append(all, s.Values...)
		}
	}
	return all
}

func is(subject string) func(string) bool { return func(s string) bool { return s == subject } }

// measure returns the figure of a run to compare with the target. It is NaN if the run does not have it.
func (t target) measure(run *result.Run) float64 {
	ours, other := values(run, isFleetgate, t.Metric, t.At), []float64(nil)
	switch {
	case len(ours) == 0 || t.Study != "" && run.Study != t.Study:
		return math.NaN()
	case t.Against != "" && t.Most != 0:
		ours, other = values(run, is(t.Against), t.Metric, t.At), ours
	case t.Against != "":
		other = values(run, is(t.Against), t.Metric, t.At)
	case t.From != nil:
		ours, other = values(run, isFleetgate, t.Metric, t.From), ours
	case t.Floor != "":
		ours, other = values(run, isFleetgate, t.Floor, t.At), ours
	default:
		return summarize(ours).max
	}
	return pair{ours, other}.lead(result.Find(t.Metric))
}

func (t target) met(figure float64) bool {
	if t.Better != 0 {
		return figure >= t.Better && figure > 1
	}
	return figure <= t.Most
}

func (t target) wanted() string {
	switch {
	case t.Against != "" && t.Most != 0:
		return "at most " + digits(t.Most) + "x that of " + title(t.Against)
	case t.Better == 1:
		return "better than " + title(t.Against)
	case t.Against != "":
		return times(t.Better) + " better than " + title(t.Against)
	case t.From != nil:
		return "at most " + times(t.Most) + " that with " + t.From.String()
	case t.Floor != "":
		return "at most " + digits(t.Most) + "x Envoy's CPU time for it"
	default:
		return "at most " + format(t.Most, result.Find(t.Metric).Unit)
	}
}

// describe returns a figure as text. Ratios have three digits, so that a near miss does not look like the target.
func (t target) describe(figure float64) string {
	switch {
	case math.IsInf(figure, 1) || t.Against != "" && figure == 0:
		return "no ratio: one figure is 0"
	case t.Better != 0 && figure < 1:
		return digits(1/figure) + "x worse"
	case t.Better != 0:
		return digits(figure) + "x better"
	case t.From != nil || t.Against != "" || t.Floor != "":
		return digits(figure) + "x that"
	default:
		return format(figure, result.Find(t.Metric).Unit)
	}
}

// line compares the median of the runs' figures with the target. It returns false if no run has one.
func (t target) line(runs []*result.Run) (tableLine, bool) {
	var figures []float64
	for _, run := range runs {
		if figure := t.measure(run); !math.IsNaN(figure) {
			figures = append(figures, figure)
		}
	}
	figure, verdict := median(figures), "missed"
	if t.met(figure) {
		verdict = "met"
	}
	cells := []string{t.Name, t.At.String(), t.wanted(), t.describe(figure), verdict}
	return tableLine{verdict, cells}, len(figures) > 0
}

// targetTable compares the runs with the targets whose sizes they measured.
func targetTable(runs []*result.Run, targets []target) table {
	t := table{Title: "Targets", Head: []string{"Quantity", "Size", "Wanted", "Measured", "Result"}}
	for _, target := range targets {
		if line, measured := target.line(runs); measured {
			t.Lines = append(t.Lines, line)
		}
	}
	if missing := len(targets) - len(t.Lines); missing > 0 {
		t.Note = fmt.Sprintf("These runs measured %d of %d targets.", len(t.Lines), len(targets))
	}
	return t.folded(1)
}
