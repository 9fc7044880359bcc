package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/escape"
	"github.com/fleetgate/fleetgate/cmd/internal/gitops"
	"github.com/fleetgate/fleetgate/cmd/rollout"
	"github.com/fleetgate/fleetgate/translate/kinds"
	"github.com/fleetgate/fleetgate/translate/record"
)

// errNotYet means that the expected state was not reached within the timeout.
var errNotYet = errors.New("timed out")

// poll calls ask until it reports true, the timeout expires, or ctx is cancelled. Without a timeout it calls ask once.
// It retries after an error, unless that is a finding or wrong usage, which waiting does not change.
func poll(ctx context.Context, timeout time.Duration, ask func(context.Context) (bool, error)) error {
	if timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}
	var last error
	for {
		done, err := ask(ctx)
		var usage usageError
		switch {
		case done && err == nil || errors.Is(err, errFindings) || errors.As(err, &usage):
			return err
		case err == nil:
			last = errNotYet
		case ctx.Err() == nil || last == nil: // an error that only the timeout caused does not replace an earlier one
			last = err
		}
		if timeout <= 0 {
			return last
		}
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return last
			}
			return ctx.Err()
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// waitKinds maps the names that users may type to the kinds that proxies run.
var waitKinds = func() map[string]string {
	out := map[string]string{"gtw": "Gateway", "lset": "ListenerSet"}
	for _, k := range kinds.All() {
		if k.Proxied() || record.HasTargets(k.Name) {
			out[strings.ToLower(k.Name)], out[k.Resource] = k.Name, k.Name
		}
	}
	return out
}()

// waitFlags are the flags of `fleetgate wait`.
type waitFlags struct {
	common    rollout.Target // the fields that flags set for all targets
	condition string
	files     []string
	timeout   time.Duration
	format    string
}

// waitResult is the output of `fleetgate wait -o json`.
type waitResult struct {
	APIVersion string      `json:"apiVersion"`
	Kind       string      `json:"kind"` // WaitResult
	For        string      `json:"for"`  // live, delete or rollback
	Reached    bool        `json:"reached"`
	Items      []waitedFor `json:"items"`
}

type waitedFor struct {
	Cluster   string `json:"cluster,omitempty"` // "" = all that have it
	Namespace string `json:"namespace,omitempty"`
	Kind      string `json:"kind"`
	Name      string `json:"name"`
	Reached   bool   `json:"reached"`
	Message   string `json:"message"`
}

// newWaitCommand returns `fleetgate wait`, which waits for a rollout.
func newWaitCommand(a *replicaClient) *cobra.Command {
	var f waitFlags
	cmd := &cobra.Command{
		Use:   "wait (KIND/NAME | -f FILE|DIR|-)",
		Short: "Wait until all proxies run a Gateway, ListenerSet, route or policy",
		Long: "Wait until all proxies of the fleet run the latest version of an object, in every member cluster\n" +
			"that has it. With -f, the object must also be the same as in the manifests, so an older version does\n" +
			"not count. The command ends early if the object cannot become live: the manifest is invalid, or a\n" +
			"proxy rejected it. Nothing counts as live in a cluster that is paused or not being read, nor does a\n" +
			"Gateway or ListenerSet with a listener that has a problem. An AccessPolicy or a TrafficPolicy that\n" +
			"is still invalid, conflicted or without its target when the timeout expires cannot become live.\n\n" +
			"If a backend has no ready pod, or clients refuse a certificate, the command prints \"requests fail:\" and\n" +
			"the cause. It still exits with 0 once the object is live. With --pods, it waits for a route's pods.\n\n" +
			"Exit codes: 0 the object is live, 1 the timeout expired, 2 the object cannot become live, 3 no\n" +
			"replica answers, 4 there is no leader.",
		Example: "  fleetgate wait httproute/nginx-route -n default\n  kubectl apply -f shop/ && fleetgate wait -f " +
			"shop/ --timeout 2m\n  fleetgate wait httproute/old --for delete",
		Args: cobra.MaximumNArgs(1),
	}
	fs := cmd.Flags()
	fs.StringArrayVarP(&f.files, "filename", "f", nil,
		"wait for the objects in these manifests: file, directory, or - for stdin")
	fs.StringVarP(&f.common.Namespace, "namespace", "n", "", "namespace of the object (default: any)")
	fs.StringVar(&f.common.Cluster, "cluster", "", "member cluster of the object (default: all that have it)")
	fs.StringVar(&f.condition, "for", "live", "what to wait for: live, delete, or rollback")
	fs.Int64Var(&f.common.Generation, "generation", 0, "minimum metadata.generation that must be live")
	fs.BoolVar(&f.common.NeedsPods, "pods", false,
		"with --for live, also wait until each backend of a route has a ready pod")
	addTimeout(fs, &f.timeout, time.Minute, "within", "how long to wait for all objects together")
	addFormat(cmd, &f.format, "json, yaml")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		targets, err := f.targets(args, a)
		if err != nil {
			return err
		}
		return a.waitForAll(cmd.Context(), targets, f)
	}
	return cmd
}

// waitForAll waits for one object after another, up to the first that fails, and prints the results.
func (a *replicaClient) waitForAll(ctx context.Context, targets []rollout.Target, f waitFlags) (err error) {
	result, end := waitResult{APIVersion: api.Version, Kind: "WaitResult", For: f.condition}, a.now().Add(f.timeout)
	for _, t := range targets {
		item := waitedFor{Cluster: t.Cluster, Namespace: t.Namespace, Kind: t.Kind, Name: t.Name,
			Message: "not checked, because an earlier object failed"}
		if err == nil {
			if item.Message, err = a.waitFor(ctx, t, f, max(end.Sub(a.now()), 0)); err != nil {
				item.Message = err.Error()
			}
		}
		if item.Reached = err == nil; item.Reached && f.format == "" {
			_, err = fmt.Fprintln(a.out, item.Message)
		}
		result.Items = append(result.Items, item)
	}
	if result.Reached = err == nil; f.format == "" || errors.As(err, new(usageError)) {
		return err
	}
	return errors.Join(err, printList(a.out, f.format, result, nil, ""))
}

// targets returns the objects that the command line names.
func (f *waitFlags) targets(args []string, a *replicaClient) ([]rollout.Target, error) {
	t := f.common
	t.Deleted, t.RolledBack = f.condition == "delete", f.condition == "rollback"
	switch {
	case f.condition != "live" && !t.Deleted && !t.RolledBack:
		return nil, usageError{fmt.Errorf("--for %s: want live, delete or rollback", f.condition)}
	case t.Generation < 0:
		return nil, usageError{fmt.Errorf("--generation %d: want a number that is not negative", t.Generation)}
	case (len(args) == 0) == (len(f.files) == 0):
		return nil, usageError{errors.New("name either one KIND/NAME, or manifests with -f")}
	case len(args) == 1:
		kind, name, ok := strings.Cut(args[0], "/")
		if !ok || name == "" || waitKinds[strings.ToLower(kind)] == "" {
			return nil, usageError{fmt.Errorf("%q: want KIND/NAME, where KIND is gateway, listenerset, httproute, "+
				"grpcroute, tlsroute, tcproute, udproute, accesspolicy or trafficpolicy", args[0])}
		}
		t.Kind, t.Name = waitKinds[strings.ToLower(kind)], name
		return []rollout.Target{t}, nil
	}
	manifests, err := gitops.Read(f.files, a.in)
	if err != nil {
		return nil, err
	}
	return targetsIn(manifests, t, a)
}

// targetsIn returns a copy of t for each object in manifests that proxies run. It fails if an API server would reject a
// manifest, since that can never become live.
func targetsIn(manifests gitops.Files, t rollout.Target, a *replicaClient) ([]rollout.Target, error) {
	objects, problems := decodeToWait(manifests, t.Namespace)
	for _, p := range problems {
		_, _ = fmt.Fprintln(a.err, p)
	}
	if len(problems) > 0 {
		return nil, fmt.Errorf("%w: the manifests are invalid", errFindings)
	}
	var out []rollout.Target
	for _, o := range objects {
		kind := o.GetObjectKind().GroupVersionKind().Kind
		if waitKinds[strings.ToLower(kind)] != "" {
			t.Kind, t.Namespace, t.Name, t.Spec = kind, o.GetNamespace(), o.GetName(), api.SpecHash(o)
			out = append(out, t)
		}
	}
	if len(out) == 0 {
		return nil, usageError{errors.New("-f: the manifests contain no Gateway, ListenerSet or route, and no policy")}
	}
	return out, nil
}

// viewOfTarget returns the view by which to judge a target. Before that ends the wait, the member clusters must confirm
// that they have no newer version.
func (a *replicaClient) viewOfTarget(ctx context.Context, t rollout.Target) (api.View, error) {
	q := api.Query{Cluster: t.Cluster, Namespace: t.Namespace, Name: t.Name, Specs: t.Spec != ""}
	v, err := a.view(ctx, q)
	if err != nil {
		return v, err
	}
	a.warnUnread(v, t.Cluster)
	if o, _ := t.Judge(v); o == rollout.Pending || t.Deleted || t.RolledBack {
		return v, nil
	}
	q.Fresh = true
	return a.view(ctx, q)
}

// waitFor waits for one object, and describes the result. left is what remains of the timeout, which is for all.
func (a *replicaClient) waitFor(ctx context.Context, t rollout.Target, f waitFlags,
	left time.Duration) (string, error) {
	leaderless, misapplied, last := false, false, "no replica has answered yet"
	verb := map[string]string{"live": "live", "delete": "deleted", "rollback": "rolled back"}[f.condition]
	known := time.Now().Add(min(left/2, 3*time.Second)) // a namespace that was just created takes a moment to be read
	err := poll(ctx, left, func(ctx context.Context) (bool, error) {
		v, err := a.viewOfTarget(ctx, t)
		if err != nil {
			return false, err
		}
		if err := (&listFlags{cluster: f.common.Cluster, namespace: f.common.Namespace}).check(v); err != nil {
			if time.Now().Before(known) {
				return false, errors.New(err.Error()) // no longer wrong usage, so poll asks again
			}
			return false, err
		}
		var o rollout.Outcome
		o, last = t.Judge(v)
		last = escape.Line(last)
		leaderless, misapplied = v.Leader == "", t.Misapplied(v)
		if o == rollout.Impossible {
			return false, fmt.Errorf("%w: %s cannot become %s: %s", errFindings, t, verb, last)
		}
		return o == rollout.Reached, nil
	})
	switch {
	case errors.Is(err, errNotYet) && leaderless:
		return "", fmt.Errorf("%s after %s: %s: %w", t, f.timeout, last, errNoLeader)
	case errors.Is(err, errNotYet) && misapplied:
		return "", fmt.Errorf("%w: %s is not in effect as written: %s", errFindings, t, last)
	case errors.Is(err, errNotYet) && t.Deleted:
		return "", fmt.Errorf("%s still exists after %s: %s; see fleetgate status", t, f.timeout, last)
	case errors.Is(err, errNotYet):
		return "", fmt.Errorf("%s is not %s after %s: %s; see fleetgate status", t, verb, f.timeout, last)
	case err != nil:
		return "", err
	}
	return fmt.Sprintf("%s is %s: %s", t, verb, last), nil
}
