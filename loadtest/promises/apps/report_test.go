// SPDX-License-Identifier: Apache-2.0

package apps

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cmd/table"
)

// row is a flow with its results.
type row struct {
	app *application
	flow
	results map[*way]result
}

func (r *row) String() string { return r.app.name + ": " + r.name }

// finding is the verdict about a flow on one kind of kernel.
type finding struct {
	flow, kernel string
	verdict      verdict
	why          string
}

func (f finding) String() string {
	return fmt.Sprintf("%s, on the %s: %s: %s", f.flow, f.kernel, f.verdict, f.why)
}

func (r *row) findings(kernels []kernel) (out []finding) {
	for _, k := range kernels {
		v, why := judge(r.results[k.direct], r.results[k.baseline], r.results[k.candidate],
			knownDifferences[r.String()])
		out = append(out, finding{r.String(), k.name, v, why})
	}
	return out
}

func (r *row) isSlow(kernels []kernel) bool {
	return slices.ContainsFunc(r.findings(kernels), func(f finding) bool { return f.verdict == slow })
}

// cell shows the time of a way, or that its client did not get what it gets directly.
func (r *row) cell(k kernel, w *way) string {
	switch got := r.results[w]; {
	case got.failure != "":
		return "failed"
	case got.digest != r.results[k.direct].digest:
		return "other bytes"
	default:
		return seconds(got.took)
	}
}

// report prints the table with its notes, and returns the findings that do not pass.
func report(out io.Writer, rows []*row, kernels []kernel) (faults []finding) {
	t := table.Table{Head: []string{"FLOW", "BYTES", "DIRECT"}}
	for _, k := range kernels {
		t.Head = append(t.Head, "| BASELINE", "CANDIDATE", strings.ToUpper(k.name))
	}
	notes := []string{"The old kernel refuses TCP_RTO_MAX_MS, as Linux does before 6.15."}
	if len(kernels) == 1 {
		notes = append(notes, "THIS MACHINE'S KERNEL IS THAT OLD, so no new kernel was tried.")
	}
	for _, r := range rows {
		direct := kernels[0].direct
		cells := []string{r.String(), fmt.Sprint(r.results[direct].size), r.cell(kernels[0], direct)}
		for i, f := range r.findings(kernels) {
			k := kernels[i]
			cells = append(cells, "| "+r.cell(k, k.baseline), r.cell(k, k.candidate), string(f.verdict))
			if !f.verdict.passes() {
				faults = append(faults, f)
			} else if f.verdict == known {
				notes = append(notes, fmt.Sprintf("Known: %s: %s.", f.flow, f.why))
			}
		}
		t.Add(cells)
	}
	t.Write(out, false)
	fmt.Fprintf(out, "\n%s\n\n", strings.Join(slices.Compact(notes), "\n"))
	return faults
}
