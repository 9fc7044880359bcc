package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
)

// errTried ends a dry run at the first step that would change something. It does not indicate a failure.
var errTried = errors.New("this was a dry run")

// withDryRun adds --dry-run to a command, and returns the command. With that flag, replicaClient.change sends actions
// as dry runs.
func withDryRun(dryRun *bool, cmd *cobra.Command) *cobra.Command {
	cmd.Flags().BoolVar(dryRun, "dry-run", false, "only check the request, and show what it would do")
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := run(cmd, args); !errors.Is(err, errTried) {
			return err
		}
		return nil
	}
	return cmd
}

// readOnlyPostPaths lists the API paths that take a POST but change nothing.
var readOnlyPostPaths = []string{"/v1/clusters/check", "/v1/clusters/losses", "/v1/rollback/preview",
	"/v1/clusters/drain-progress"}

// change posts a request to the given path of the replicas' admin API. In a dry run, it prints what the request would
// do, and returns errTried.
func (a *replicaClient) change(ctx context.Context, path string, request any) ([]byte, error) {
	if !a.dryRun || slices.Contains(readOnlyPostPaths, path) {
		body, err := a.client().Change(ctx, path, request)
		return body, a.explain(err)
	}
	tried, err := a.sendDryRun(ctx, path, request)
	if err != nil {
		return nil, err
	}
	var answer api.ClusterAnswer
	_ = json.Unmarshal(tried.Answer, &answer) // Ignore the error: only a ClusterAnswer has notes to print.
	a.printNotes(answer.Notes)
	return nil, a.tried(tried.Action)
}

// sendDryRun sends a request as a dry run.
func (a *replicaClient) sendDryRun(ctx context.Context, path string, request any) (api.DryRun, error) {
	body, err := a.client().Change(ctx, api.DryRunPath(path), request)
	if err != nil {
		err = fmt.Errorf("dry run: %w", a.explain(err))
	}
	return decodeAnswer[api.DryRun](body, err)
}

// decodeAnswer decodes a JSON response body. If requestErr is not nil, it returns that error instead.
func decodeAnswer[T any](body []byte, requestErr error) (answer T, _ error) {
	if requestErr != nil {
		return answer, requestErr
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return answer, fmt.Errorf("reading the answer: %w", err)
	}
	return answer, nil
}

// tried ends a dry run that passed its checks: it prints the action that would have been taken, and returns errTried.
func (t terminal) tried(action string) error {
	_, _ = fmt.Fprintf(t.out, "%s (dry run: nothing was changed)\n", escape.Line(action))
	return errTried
}

// confirm is like terminal.confirm, but a dry run needs no confirmation.
func (a *replicaClient) confirm(yes bool, question string) error {
	return a.terminal.confirm(yes || a.dryRun, question)
}
