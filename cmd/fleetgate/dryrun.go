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

// errTried ends a dry run at the step that would have changed something. It is no failure.
var errTried = errors.New("this was a dry run")

// withDryRun adds --dry-run to a command, and returns it. With that flag, replicaClient.change only tries an action.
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

// inquiries are the pages that take a POST, but change nothing.
var inquiries = []string{"/v1/clusters/check", "/v1/clusters/losses", "/v1/rollback/preview",
	"/v1/clusters/drain-progress"}

// change posts a request to the group. In a dry run, it prints what an action would do, and returns errTried.
func (a *replicaClient) change(ctx context.Context, page string, request any) ([]byte, error) {
	if !a.dryRun || slices.Contains(inquiries, page) {
		body, err := a.client().Change(ctx, page, request)
		return body, a.explain(err)
	}
	tried, err := a.try(ctx, page, request)
	if err != nil {
		return nil, err
	}
	var answer api.ClusterAnswer
	_ = json.Unmarshal(tried.Answer, &answer) // other answers have no notes
	a.printNotes(answer.Notes)
	return nil, a.tried(tried.Action)
}

// try sends a request as a dry run.
func (a *replicaClient) try(ctx context.Context, page string, request any) (api.DryRun, error) {
	body, err := a.client().Change(ctx, api.DryRunPath(page), request)
	if err != nil {
		err = fmt.Errorf("dry run: %w", a.explain(err))
	}
	return decodeAnswer[api.DryRun](body, err)
}

// decodeAnswer decodes the answer to a request, unless the request has failed.
func decodeAnswer[T any](body []byte, failed error) (answer T, _ error) {
	if failed != nil {
		return answer, failed
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return answer, fmt.Errorf("reading the answer: %w", err)
	}
	return answer, nil
}

// tried ends a dry run whose checks have passed.
func (t terminal) tried(action string) error {
	_, _ = fmt.Fprintf(t.out, "%s (dry run: nothing was changed)\n", escape.Line(action))
	return errTried
}

// confirm is like terminal.confirm, but a dry run needs no confirmation.
func (a *replicaClient) confirm(yes bool, question string) error {
	return a.terminal.confirm(yes || a.dryRun, question)
}
