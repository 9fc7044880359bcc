// SPDX-License-Identifier: Apache-2.0

// Command loadtest measures how a Gateway and its control plane scale, and compares them with other products. This
// package contains only the command line; the studies are in loadtest/.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
)

// Exit codes.
const (
	exitFailed     = 1
	exitRegression = 2
	exitUsage      = 64
)

// usageError is a mistake on the command line.
type usageError struct{ error }

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second Ctrl-C does not wait for the cleanup
	err := newRootCommand().ExecuteContext(ctx)
	if err != nil {
		fmt.Fprintln(os.Stderr, "loadtest:", err)
	}
	os.Exit(exitCode(err))
}

func exitCode(err error) int {
	var usage usageError
	switch {
	case err == nil:
		return 0
	case errors.As(err, &usage):
		return exitUsage
	case errors.Is(err, errRegression):
		return exitRegression
	default:
		return exitFailed
	}
}

func newRootCommand() *cobra.Command {
	root := &cobra.Command{
		Use:   "loadtest",
		Short: "Measure how a gateway's control plane scales with the number of routes, changes and proxies",
		Long: "Measure how a gateway's control plane scales with the number of routes, changes and proxies.\n\n" +
			"Exit codes: 0 success, 1 failed or interrupted (measurements are kept), 2 compare found a\n" +
			"regression, 64 wrong usage.",
		Example: "  loadtest list\n" +
			"  loadtest run route-probe --local --quick\n" +
			"  loadtest run route-probe --context prod -n shop --gateway infra/public --backend web:8080",
		SilenceUsage: true, SilenceErrors: true,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usageError{fmt.Errorf("%w (see %s --help)", err, cmd.CommandPath())}
	})
	root.AddCommand(
		newListCommand(),
		newStepsCommand(),
		newRunCommand(),
		newBaselineCommand(),
		newReportCommand(),
		newCompareCommand(),
	)
	return root
}
