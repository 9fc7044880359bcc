package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/rollout"
)

// newRollbackCommand returns `fleetgate rollback`.
func newRollbackCommand(a *replicaClient) *cobra.Command {
	var q api.RollbackRequest
	var duration, timeout time.Duration
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "rollback KIND/NAME",
		Short: "Serve an earlier version of a route at once",
		Long: "Serve the version of a route before its newest change or its deletion, or the one that was served as of an\n" +
			"index of fleetgate history, and wait until the proxies run it. If several member clusters have the route,\n" +
			"name one with --cluster, or an index with --to, which counts for all of them.\n\n" +
			"The earlier version uses the Services and ReferenceGrants of today. It is refused if requests would fail\n" +
			"with it that do not fail now. It is also refused if requests would lose protection, and so is --undo.\n" +
			"The route itself is not touched, so GitOps tools stay in sync. " +
			"The rollback ends when the route changes,\n" +
			"after --for, or with --undo. Meanwhile, the route's condition " +
			"fleetgate.io/Programmed is False, with the\n" +
			"reason RolledBack.",
		Example: "  fleetgate rollback httproute/checkout -n shop --reason INC-311\n" +
			"  fleetgate rollback httproute/checkout -n shop --to 48190 --for 2h\n" +
			"  fleetgate rollback httproute/checkout -n shop --undo",
		Args: cobra.ExactArgs(1),
	}
	fs := cmd.Flags()
	fs.StringVarP(&q.Namespace, "namespace", "n", "", "namespace of the route (default: any, if only one has it)")
	fs.StringVar(&q.Cluster, "cluster", "", "only this member cluster (default: all that have the route)")
	fs.Uint64Var(&q.To, "to", 0, "serve the version as of this index (default: before the newest change)")
	fs.DurationVar(&duration, "for", 0, "when it ends, such as 2h (default: when the route changes)")
	fs.StringVar(&q.Reason, "reason", "", "shown in the status of the route")
	fs.BoolVar(&q.Undo, "undo", false, "serve the newest version again")
	fs.BoolVar(&q.Force, "force", false, "serve the version even if requests will fail or lose protection with it")
	fs.BoolVar(&dryRun, "dry-run", false, "only show what would be served, and what differs from now")
	fs.DurationVar(&timeout, "timeout", time.Minute, "how long to wait for the proxies")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		kind, name, _ := strings.Cut(args[0], "/")
		q.Kind, q.Name = waitKinds[strings.ToLower(kind)], name
		switch {
		case !strings.HasSuffix(q.Kind, "Route") || q.Name == "":
			return usageError{fmt.Errorf("%q: want a route, such as httproute/checkout", args[0])}
		case duration < 0 || duration > 0 && duration < time.Second:
			return usageError{errors.New("--for must be at least 1s")}
		case len(q.Reason) > api.MaxReason:
			return usageError{fmt.Errorf("--reason is longer than %d bytes", api.MaxReason)}
		case q.Undo && (q.To != 0 || duration != 0 || q.Reason != ""):
			return usageError{errors.New("--undo takes none of --to, --for and --reason")}
		}
		q.Seconds, q.By = int64(duration/time.Second), a.login()
		return a.rollBack(cmd.Context(), q, timeout, dryRun)
	}
	return cmd
}

// rollback is a change that the group has accepted for one member cluster.
type rollback struct {
	api.RollbackRequest
	answer api.RollbackAnswer
}

func (r rollback) String() string {
	return fmt.Sprintf("%s %s/%s of cluster %s", r.Kind, r.Namespace, r.Name, r.Cluster)
}

// rollBack rolls a route back in each member cluster that the request means, and then waits for the proxies of all.
func (a *replicaClient) rollBack(ctx context.Context, q api.RollbackRequest, timeout time.Duration, dryRun bool) error {
	routes, err := a.routesNamed(ctx, q)
	if err != nil {
		return err
	}
	if len(routes) > 1 && q.To == 0 && !q.Undo {
		return usageError{fmt.Errorf("%d member clusters have this route, and its newest changes there may differ: name "+
			"one with --cluster, or roll all of them back to an index of `fleetgate history %s/%s` with --to", len(routes),
			strings.ToLower(q.Kind), q.Name)}
	}
	if dryRun {
		return a.previewRollbacks(ctx, q, routes)
	}
	var accepted []rollback
	var errs []error
	for _, route := range routes {
		r := rollback{RollbackRequest: q}
		r.Cluster, r.Namespace = route.Cluster, route.Namespace
		if err := a.postRollback(ctx, &r, min(timeout, electionTime)); err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r, err))
			continue
		}
		for _, problem := range r.answer.Problems {
			a.notice("%s: requests fail with the version that is now served: %s", r, problem)
		}
		a.noteLosses(r, "protection is lost")
		accepted = append(accepted, r)
	}
	end := a.now().Add(timeout)
	for _, r := range accepted {
		errs = append(errs, a.confirmRollback(ctx, r, max(end.Sub(a.now()), 0)))
	}
	return errors.Join(errs...)
}

// previewRollbacks prints what a request would do to routes. It has a path of its own, because a replica of an earlier
// release would ignore a field that asks for a dry run.
func (a *replicaClient) previewRollbacks(ctx context.Context, q api.RollbackRequest, routes []api.Route) error {
	var errs []error
	for _, route := range routes {
		r := rollback{RollbackRequest: q}
		r.Cluster, r.Namespace = route.Cluster, route.Namespace
		body, err := a.change(ctx, "/v1/rollback/preview", r.RollbackRequest)
		if err == nil {
			err = json.Unmarshal(body, &r.answer)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", r, err))
			continue
		}
		_, _ = fmt.Fprintf(a.out, "%s: %s (dry run)\n", r, r.answer.Serves)
		for _, difference := range r.answer.Differences {
			_, _ = fmt.Fprintln(a.out, " ", escape.Line(difference))
		}
		for _, problem := range r.answer.Problems {
			a.notice("%s: requests would fail: %s", r, problem)
		}
		a.noteLosses(r, "protection would be lost")
	}
	return errors.Join(errs...)
}

// noteLosses prints the checks that requests lose by a forced rollback.
func (a *replicaClient) noteLosses(r rollback, what string) {
	for _, loss := range r.answer.Losses {
		a.notice("%s: %s: %s", r, what, loss)
	}
}

// electionTime is how long a rollback waits for a leader. An incident may be why the last one is gone.
const electionTime = 10 * time.Second

// postRollback sends a request and stores its answer. It tries again for some time while there is no leader.
func (a *replicaClient) postRollback(ctx context.Context, r *rollback, patience time.Duration) error {
	for began := time.Now(); ; time.Sleep(time.Second / 4) {
		body, err := a.change(ctx, "/v1/rollback", r.RollbackRequest)
		if err == nil {
			return json.Unmarshal(body, &r.answer)
		}
		if !errors.Is(err, client.ErrNoLeader) || time.Since(began) >= patience {
			return err
		}
	}
}

// confirmRollback waits until the proxies run what was accepted, and prints it.
func (a *replicaClient) confirmRollback(ctx context.Context, r rollback, timeout time.Duration) error {
	if r.answer.Index == 0 && !r.answer.RolledBack { // nothing was changed, or the replica is too old to tell
		_, err := fmt.Fprintf(a.out, "%s: %s\n", r, r.answer.Serves)
		return err
	}
	outcome, state := rollout.Pending, "no replica has answered since"
	err := poll(ctx, timeout, func(ctx context.Context) (bool, error) {
		v, err := a.view(ctx, api.Query{Cluster: r.Cluster, Namespace: r.Namespace, Name: r.Name})
		if err == nil {
			outcome, state = rollout.JudgeRollback(v, r.RollbackRequest, r.answer)
		}
		return outcome != rollout.Pending, err
	})
	switch {
	case outcome == rollout.Impossible:
		return fmt.Errorf("%w: %s: %s", errFindings, r, state)
	case errors.Is(err, errNotYet):
		return fmt.Errorf("%s: the change is accepted, but not served everywhere yet: %s; see fleetgate proxy list", r, state)
	case err != nil:
		return fmt.Errorf("%s: the change is accepted, but it is unknown whether proxies run it: %w", r, err)
	}
	_, err = fmt.Fprintf(a.out, "%s: %s: %s\n", r, r.answer.Serves, state)
	return err
}

// routesNamed returns the routes that a request means. They must be in the same namespace.
func (a *replicaClient) routesNamed(ctx context.Context, q api.RollbackRequest) ([]api.Route, error) {
	v, err := a.ask(ctx, api.Query{Only: api.Routes, Cluster: q.Cluster, Namespace: q.Namespace, Name: q.Name})
	if err != nil {
		return nil, err
	}
	found := slices.DeleteFunc(v.Routes, func(r api.Route) bool { return r.Kind != q.Kind })
	if back := slices.DeleteFunc(slices.Clone(found), isAsWritten); q.Undo && len(back) > 0 {
		found = back
	} else if !q.Undo {
		deleted, err := a.deletedRoutes(ctx, q, found)
		if err != nil {
			return nil, err
		}
		found = append(found, deleted...)
	}
	if len(found) == 0 {
		return nil, usageError{fmt.Errorf("there is no %s %q, and the history has no deleted one", q.Kind, q.Name)}
	}
	for _, route := range found {
		if route.Namespace != found[0].Namespace {
			return nil, usageError{fmt.Errorf("namespaces %s and %s have a %s %s: name one with -n", found[0].Namespace,
				route.Namespace, q.Kind, q.Name)}
		}
	}
	return found, nil
}

// isAsWritten reports whether a route is not rolled back.
func isAsWritten(r api.Route) bool {
	return !r.Held && !slices.ContainsFunc(r.Parents, func(p api.Parent) bool {
		return api.FindCondition(p.Conditions, api.ConditionProgrammed).Reason == api.RolledBack
	})
}

// deletedRoutes returns the deleted routes that a request means: those deleted after its index, or else after the
// newest change of the routes that exist.
func (a *replicaClient) deletedRoutes(ctx context.Context, q api.RollbackRequest,
	existing []api.Route) (deleted []api.Route, err error) {
	var changes []api.Change
	query := api.HistoryQuery{Cluster: q.Cluster, Namespace: q.Namespace, Kind: q.Kind, Name: q.Name}
	if err := a.client().Read(ctx, "/v1/history?"+query.Encode(), &changes); err != nil {
		return nil, a.explain(err)
	}
	for _, c := range changes {
		same := func(r api.Route) bool { return r.Cluster == c.Cluster && r.Namespace == c.Namespace }
		exists := slices.ContainsFunc(existing, same)
		if q.To == 0 && exists || c.Index <= q.To && len(existing)+len(deleted) > 0 {
			break
		}
		if c.Action == api.Deleted && !exists && !slices.ContainsFunc(deleted, same) {
			deleted = append(deleted, api.Route{Cluster: c.Cluster, Namespace: c.Namespace})
		}
	}
	return deleted, nil
}
