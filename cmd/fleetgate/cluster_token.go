package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/client"
)

// issueToken creates the service account token with which the replicas access a member cluster, and prints how long it
// is valid.
func (a *replicaClient) issueToken(ctx context.Context, person *registration.Person, expires bool) (
	registration.Token, error) {
	if !expires {
		token, err := person.LastingToken(ctx)
		if err == nil {
			_, _ = fmt.Fprintf(a.out, "its token does not expire; it is in Secret %s\n", token.Secret)
		}
		return token, err
	}
	token, err := person.Token(ctx)
	if err != nil {
		return token, err
	}
	for _, w := range token.Warnings {
		_, _ = fmt.Fprintln(a.err, "notice: the API server warns:", w)
	}
	_, _ = fmt.Fprintf(a.out, "its token is valid for %s, and is renewed at least every hour. If the replicas are down "+
		"for that long, run this\ncommand again, or use --token-expires=false\n", formatLifetime(token.Life))
	return token, nil
}

// formatLifetime formats a duration in hours if it is a whole number of hours, and in minutes otherwise.
func formatLifetime(d time.Duration) string {
	d = d.Round(time.Minute)
	if d%time.Hour == 0 {
		return counted(int(d.Hours()), "hour")
	}
	return counted(int(d.Minutes()), "minute")
}

// rightsTimeout is how long to wait for newly granted permissions to take effect.
const rightsTimeout = 15 * time.Second

// register sends a cluster's registration with each kubeconfig in turn, until the replicas accept one. If they refuse
// all, it retries until retryTimeout has elapsed, because new permissions take time to become effective.
func (a *replicaClient) register(ctx context.Context, q api.RegisterRequest, kubeconfigs [][]byte,
	retryTimeout time.Duration) error {
	for begin := time.Now(); ; {
		var refusals []error
		for _, k := range kubeconfigs {
			q.Kubeconfig = string(k)
			answer, err := a.changeCluster(ctx, "register", q)
			if !errors.As(err, new(client.Refusal)) {
				a.printNotes(answer.Notes)
				return err
			}
			refusals = append(refusals, err)
		}
		if time.Since(begin) >= retryTimeout {
			return errors.Join(slices.CompactFunc(refusals, func(a, b error) bool { return a.Error() == b.Error() })...)
		}
		if err := sleepBeforeRetry(ctx); err != nil {
			return err
		}
	}
}

// awaitRights waits until the service account token in kubeconfig has all the permissions that Fleetgate needs. It asks
// the member cluster's API server directly, at the address in the user's own kubeconfig.
func awaitRights(ctx context.Context, person *registration.Person, kubeconfig []byte, q api.RegisterRequest) error {
	within, cancel := context.WithTimeout(ctx, rightsTimeout)
	defer cancel()
	missing, err := person.AwaitRights(within, kubeconfig, q.Scope)
	if err == nil && len(missing) > 0 {
		err = missingPermissionError(missing[0].What, missing[0].Detail)
	}
	return err
}

// awaitRightsOfReplicas waits until the replicas report that they have all permissions in a registered cluster.
func (a *replicaClient) awaitRightsOfReplicas(ctx context.Context, cluster string) error {
	for begin := time.Now(); ; {
		last := time.Since(begin) >= rightsTimeout
		answer, err := a.changeCluster(ctx, "check", api.ClusterRequest{Cluster: cluster})
		i := slices.IndexFunc(answer.Checks, func(p api.CheckPoint) bool { return p.Permission && !p.OK })
		switch {
		case err != nil || i < 0:
			return err
		case last:
			return missingPermissionError(answer.Checks[i].What, answer.Checks[i].Detail)
		}
		if err := sleepBeforeRetry(ctx); err != nil {
			return err
		}
	}
}

func sleepBeforeRetry(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Second):
		return nil
	}
}

func missingPermissionError(right, detail string) error {
	return fmt.Errorf("the service account lacks permissions that it was just granted, such as the %s (%s): check "+
		"how this cluster authorizes requests", right, detail)
}
