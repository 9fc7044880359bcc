// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cluster/atomicfile"
	"github.com/fleetgate/fleetgate/loadtest/report"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// reportFile is the name of the page that writeReport puts beside the results.
const reportFile = "report.html"

func newReportCommand() *cobra.Command {
	var markdown bool
	cmd := &cobra.Command{
		Use:   "report DIR",
		Short: "Report all results in a directory as an HTML page and a table",
		Long: "Report all results in a directory, including its subdirectories, as an HTML page and a table.\n\n" +
			"The page is DIR/" + reportFile + ", and needs no other file. Several runs of the same study are combined.\n" +
			"A warning says if they differ in machine, versions or parameters, or began on an overloaded machine.",
		Example: "  loadtest report loadtest-results",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return usageError{errors.New("name one directory with results, such as loadtest-results")}
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return writeReport(args[0], markdown, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	cmd.Flags().BoolVar(&markdown, "markdown", false, "print the table as Markdown, for a README")
	return cmd
}

// writeReport writes the page of all results in dir and below it, and prints the table.
func writeReport(dir string, markdown bool, out, progress io.Writer) error {
	runs, err := result.ReadAll(dir)
	if err != nil {
		return err
	}
	r, err := report.New(runs)
	if err != nil {
		return err
	}
	path := filepath.Join(dir, reportFile)
	var page bytes.Buffer
	if err := r.HTML(&page); err != nil {
		return err
	}
	if err := atomicfile.Write(path, page.Bytes(), 0o644); err != nil {
		return err
	}
	write := r.Text
	if markdown {
		write = r.Markdown
	}
	if err := write(out); err != nil {
		return err
	}
	_, err = fmt.Fprintf(progress, "\npage: %s\n", path)
	return err
}
