// SPDX-License-Identifier: Apache-2.0

package report

import (
	"bytes"
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

func TestReportsBeginWithTheirWarnings(t *testing.T) {
	for want, change := range map[string]func(*result.Run){
		"overloaded machine, with a load of 299.0 on 2 cores": func(r *result.Run) { r.Machine.Load = 299 },
		"different machines: 2 cores":                         func(r *result.Run) { r.Machine.Cores = 8 },
		"versions of Fleetgate: v0.1.0-37bb93f and abc":       func(r *result.Run) { r.Versions["fleetgate"] = "abc" },
		"versions of Envoy Gateway: 1.9.1 and 2":              func(r *result.Run) { r.Versions[peer] = "2" },
		"different forms: full and quick":                     func(r *result.Run) { r.Quick = true },
		"parameters: rest: {for: 1s} and rest: {for: 9s}":     func(r *result.Run) { r.Steps[0] = "rest: {for: 9s}" },
	} {
		t.Run(want, func(t *testing.T) {
			runs := []*result.Run{routes(1), routes(2)}
			for _, run := range runs {
				run.Steps = []string{"rest: {for: 1s}"}
			}
			change(runs[1])
			r := newReport(t, runs...)
			header, _, _ := strings.Cut(text(t, func(b *bytes.Buffer) error { return r.HTML(b) }), "</header>")
			line, _, _ := strings.Cut(text(t, func(b *bytes.Buffer) error { return r.Text(b) }), "\n")
			if len(r.Warnings) != 1 || !strings.Contains(header, want) || !strings.Contains(line, want) {
				t.Errorf("the warnings are %q, and the text begins with %q", r.Warnings, line)
			}
		})
	}
}

func TestRepetitionsGetNoWarning(t *testing.T) {
	later, other := routes(2), fanout(3)
	later.Steps, later.Machine.Load = []string{"rest: {for: 1s}"}, 3
	delete(later.Versions, peer)
	other.Versions["fleetgate"] = "abc" // Different studies are never pooled.
	if r := newReport(t, routes(1), later, other); len(r.Warnings) > 0 {
		t.Error(r.Warnings)
	}
}

func TestComparisonWarnsOnlyOfDifferencesWithinAVersion(t *testing.T) {
	newer := routes(2)
	newer.Versions["fleetgate"] = "abc"
	for want, after := range map[bool][]*result.Run{false: {newer}, true: {newer, routes(3)}} {
		c, err := Compare([]*result.Run{routes(1)}, after)
		if err != nil {
			t.Fatal(err)
		}
		if got := text(t, func(b *bytes.Buffer) error { return c.Text(b) }); strings.HasPrefix(got, "Warning: ") != want {
			t.Errorf("with %d newer runs:\n%s", len(after), got)
		}
	}
}

func TestComparisonWarnsOfOtherParameters(t *testing.T) {
	for name, test := range map[string]struct {
		change   func(*result.Run)
		warnings int
	}{
		"the same":        {func(*result.Run) {}, 0},
		"no record":       {func(r *result.Run) { r.Steps = nil }, 0},
		"the quick form":  {func(r *result.Run) { r.Quick = true }, 1},
		"a longer period": {func(r *result.Run) { r.Steps[0] = "rest: {for: 9s}" }, 1},
	} {
		runs := []*result.Run{routes(1), routes(2), routes(3)}
		for _, run := range runs {
			run.Steps = []string{"rest: {for: 1s}"}
		}
		test.change(runs[2])
		c, err := Compare(runs[:2], runs[2:])
		if err != nil {
			t.Fatal(err)
		}
		got := text(t, func(b *bytes.Buffer) error { return c.Text(b) })
		if strings.Count(got, "ran with different parameters") != test.warnings {
			t.Errorf("%s: want %d warnings in:\n%s", name, test.warnings, got)
		}
	}
}

func TestStudiesThatOnlyShareANameAreNotPooled(t *testing.T) {
	runs := []*result.Run{routes(1), fanout(2), routes(3)}
	for _, run := range runs {
		run.Study = "mine"
	}
	all := newReport(t, runs...).studies()
	if len(all) != 2 || all[0].title() != "mine, 2 runs" || all[1].title() != "mine-2" {
		t.Errorf("there are %d studies, of which the first is %q", len(all), all[0].title())
	}
}
