// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// overload is the load average for each core above which a machine counts as overloaded. It is more than 1, because
// the average before a run includes the end of the previous study.
const overload = 2

// warnings returns the reasons to distrust the figures of runs whose values are pooled by study.
func warnings(runs []*result.Run) []string {
	var all []string
	for _, s := range (&Report{runs: runs}).studies() {
		all = slices.Concat(all, s.overloaded(), s.mixed())
	}
	return all
}

// overloaded warns of the highest load with which a run of the study began, if that is too high.
func (s study) overloaded() []string {
	var worst result.Machine
	for _, run := range s.runs {
		if m := run.Machine; m.Load > overload*float64(m.Cores) && m.Load > worst.Load {
			worst = m
		}
	}
	if worst.Load == 0 {
		return nil
	}
	return []string{fmt.Sprintf("%s began on an overloaded machine, with a load of %.1f on %d cores. "+
		"Its times may be too long: repeat it when the machine is idle.", s.name, worst.Load, worst.Cores)}
}

// mixed warns of each circumstance in which the runs of the study differ. It ignores what a run has not recorded.
func (s study) mixed() []string {
	seen := map[string][]string{}
	for _, run := range s.runs {
		for what, value := range circumstances(run) {
			if value != "" && !slices.Contains(seen[what], value) {
				seen[what] = append(seen[what], value)
			}
		}
	}
	var all []string
	for _, what := range slices.Sorted(maps.Keys(seen)) {
		if len(seen[what]) > 1 {
			all = append(all, fmt.Sprintf("%s pools runs with different %s: %s. Move them to separate directories.",
				s.name, what, strings.Join(seen[what], " and ")))
		}
	}
	return all
}

// unlike warns of each study that two versions ran with different parameters. A run may not have recorded its steps.
func unlike(before, after []*result.Run) []string {
	var all []string
	for _, a := range before {
		for _, b := range after {
			otherSteps := len(a.Steps) > 0 && len(b.Steps) > 0 && !slices.Equal(a.Steps, b.Steps)
			if a.Study == b.Study && (a.Quick != b.Quick || otherSteps) {
				all = append(all, a.Study+" ran with different parameters before and after, "+
					"so a difference may not come from the code. Repeat it with the same study file and form.")
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// circumstances returns the properties that must be equal for runs to count as repetitions, keyed by their names in a
// warning.
func circumstances(run *result.Run) map[string]string {
	all := map[string]string{"machines": machine(run.Machine), "forms": "full",
		"parameters": strings.Join(run.Steps, ", ")}
	if run.Quick {
		all["forms"] = "quick"
	}
	for name, version := range run.Versions {
		all["versions of "+title(name)] = version
	}
	return all
}

// separateNamesakes renames runs so that studies with different questions have different names. A study is named after
// its file, so unrelated studies can share a name. All but the first get a number.
func separateNamesakes(runs []*result.Run) []*result.Run {
	questions := map[string][]string{}
	var all []*result.Run
	for _, run := range runs {
		if !slices.Contains(questions[run.Study], run.About) {
			questions[run.Study] = append(questions[run.Study], run.About)
		}
		renamed := *run
		if i := slices.Index(questions[run.Study], run.About); i > 0 {
			renamed.Study = fmt.Sprintf("%s-%d", run.Study, i+1)
		}
		all = append(all, &renamed)
	}
	return all
}

// writeWarnings writes each warning as a paragraph.
func writeWarnings(out io.Writer, warnings []string) error {
	for _, warning := range warnings {
		if _, err := fmt.Fprintf(out, "Warning: %s\n\n", warning); err != nil {
			return err
		}
	}
	return nil
}
