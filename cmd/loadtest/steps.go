// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/fleetgate/fleetgate/loadtest/study"
)

func newStepsCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "steps",
		Short: "List the steps that a study can have, with their fields and defaults",
		Args:  cobra.NoArgs,
		RunE:  func(cmd *cobra.Command, _ []string) error { return listSteps(cmd.OutOrStdout(), kinds()) },
	}
}

// listSteps writes each kind of step as a line that can be copied into a study, below a comment.
func listSteps(out io.Writer, all study.Kinds) error {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		kind := all[name]
		line, err := stepLine(study.Planned{Kind: name, Step: kind.New()})
		if err != nil {
			return err
		}
		about := strings.ReplaceAll(kind.About, ". ", ".\n# ")
		if _, err := fmt.Fprintf(out, "# %s\n# It needs %s.\n- %s\n\n", about, kind.Needs, line); err != nil {
			return err
		}
	}
	return nil
}

// stepLines returns the steps of a study, or of its quick form.
func stepLines(s study.Study, quick bool) ([]string, error) {
	plan := s.Steps
	if quick {
		plan = s.Quick
	}
	var lines []string
	for _, p := range plan {
		line, err := stepLine(p)
		if err != nil {
			return nil, err
		}
		lines = append(lines, line)
	}
	return lines, nil
}

// stepLine returns a step with all its fields as in a study file: `rest: {for: 1m0s}`.
func stepLine(p study.Planned) (string, error) {
	var fields yaml.Node
	if err := fields.Encode(p.Step); err != nil {
		return "", fmt.Errorf("encoding the step %s: %w", p.Kind, err)
	}
	fields.Style = yaml.FlowStyle
	text, err := yaml.Marshal(&fields)
	return p.Kind + ": " + strings.TrimSpace(string(text)), err
}
