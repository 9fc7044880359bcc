// SPDX-License-Identifier: Apache-2.0

package main

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/fleetgate/fleetgate/loadtest/promises/readme"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

func TestTheListOfStepsIsAStudyWithAllOfThem(t *testing.T) {
	var out strings.Builder
	root := newRootCommand()
	root.SetArgs([]string{"steps"})
	root.SetOut(&out)
	if err := root.Execute(); err != nil {
		t.Fatal(err)
	}
	s, err := study.Parse("all.yaml", []byte("steps:\n"+out.String()), kinds())
	if err != nil || len(s.Steps) != len(kinds()) {
		t.Fatalf("%v, with %d steps of %d:\n%s", err, len(s.Steps), len(kinds()), &out)
	}
	var listed []map[string]map[string]any
	if err := yaml.Unmarshal([]byte(out.String()), &listed); err != nil {
		t.Fatal(err)
	}
	for i, p := range s.Steps {
		for field := range listed[i][p.Kind] {
			if !strings.Contains(kinds()[p.Kind].About, "`"+field+"`") {
				t.Errorf("the description of %s does not explain %s", p.Kind, field)
			}
		}
	}
}

func TestDocsOfSteps(t *testing.T) {
	all := kinds()
	rows := [][]string{{"step, with its defaults", "what it does", "needs"}}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		line, err := stepLine(study.Planned{Kind: name, Step: all[name].New()})
		if err != nil {
			t.Fatal(err)
		}
		rows = append(rows, []string{"`" + line + "`", all[name].About, all[name].Needs.String()})
	}
	readme.Generated(t, "../../deploy/docs/performance.md", "steps", readme.Table(rows))
}
