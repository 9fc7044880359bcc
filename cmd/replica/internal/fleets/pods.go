package fleets

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/fleetgate/fleetgate/cluster/enroll"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/fleet/v1alpha1"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// Pods matches the proxies that connect to a replica with their pods in member clusters.
type Pods struct {
	Pipeline *serving.Pipeline
	Registry *registry.Registry
	Departed *converge.Departed // Departed holds the proxies whose pods were deleted.
	// InPods reports whether a fleet's proxies run in pods, and so have the UIDs of their pods as their IDs.
	InPods func(fleet string) bool
	Log    *slog.Logger
}

// Provisioned returns a function that looks up in the store whether Fleetgate provisions a fleet. Members of the Raft
// group use that function to tell Pods which fleets run in pods.
func Provisioned(db *store.Store) func(fleet string) bool {
	return func(fleet string) bool {
		entry, _ := db.Fleet(fleet)
		return entry.Provisioned
	}
}

// Run periodically disconnects the proxies of deleted pods, until ctx is done.
func (p *Pods) Run(ctx context.Context) error {
	checker := converge.PodChecker{Deleted: p.Departed, Server: p.Pipeline.Server(), Log: p.Log, RunsInPods: p.InPods,
		Lister: func(cluster string) func(context.Context) (map[string]bool, error) {
			if c := p.Registry.Get(cluster); c != nil && c.Infrastructure != nil {
				return c.Infrastructure.Pods
			}
			return nil
		}}
	return checker.Run(ctx)
}

// Review asks the API server of a member cluster which pod a token belongs to, and finds the Gateway of that pod.
func (p *Pods) Review(ctx context.Context, cluster, token string) (enroll.Pod, error) {
	c := p.Registry.Get(cluster)
	// Do not return enroll.ErrDenied, so that the pod retries: after the Raft group was bootstrapped again, the cluster
	// may soon be registered again.
	if c == nil {
		return enroll.Pod{}, fmt.Errorf("this replica has no member cluster %q", cluster)
	}
	if c.Infrastructure == nil {
		return enroll.Pod{}, fmt.Errorf("%w: Fleetgate runs no fleets in member cluster %q", enroll.ErrDenied, cluster)
	}
	pod, err := c.Infrastructure.Review(ctx, token)
	if err == nil {
		pod.Gateway, err = c.Infrastructure.GatewayOf(ctx, pod)
	}
	if err != nil && !errors.Is(err, enroll.ErrDenied) {
		err = fmt.Errorf("member cluster %s: %w", cluster, err)
	}
	return pod, err
}

// clusterLoadTimeout limits how long a pod waits for a newly started replica to load the pod's cluster. The pod then
// retries.
const clusterLoadTimeout = 5 * time.Second

// GatewayOfAccount returns the Gateway whose fleet runs under a service account.
func (p *Pods) GatewayOfAccount(cluster, namespace, account string) (string, bool) {
	ctx, cancel := context.WithTimeout(context.Background(), clusterLoadTimeout)
	defer cancel()
	p.Pipeline.PrioritizeCluster(cluster)
	if p.Pipeline.AwaitCluster(ctx, cluster, 0) != nil {
		return "", false
	}
	for _, g := range GatewaysOf(p.Pipeline, cluster) {
		if g[0] != namespace {
			continue
		}
		if i, ok := p.Pipeline.Infrastructure(gatewayKey(cluster, namespace, g[1])); ok &&
			fleet.Name(g[1], i.Class) == account {
			return g[1], true
		}
	}
	return "", false
}

// HasAccount reports whether the parameters of a pod's Gateway name the pod's service account. For a pod that
// renews its certificate, any account will do: its replacement may never start.
func (p *Pods) HasAccount(cluster string, pod enroll.Pod, renews bool) bool {
	i, ok := p.Pipeline.Infrastructure(gatewayKey(cluster, pod.Namespace, pod.Gateway))
	var spec v1alpha1.EnvoyFleetSpec
	return ok && json.Unmarshal([]byte(i.Asked.Parameters), &spec) == nil && spec.Pod != nil &&
		spec.Pod.ServiceAccountName != nil && (renews || *spec.Pod.ServiceAccountName == pod.ServiceAccount)
}
