// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/cmd/api"
)

// defaultEdgeTimeout limits how long `fleetgate cluster add` waits for edge replicas that it installs by default.
const defaultEdgeTimeout = 2 * time.Minute

// provideEdge installs or updates the edge replicas of a cluster that has been registered. The cluster works without
// them, so a failure is only a notice unless flags have asked for them.
func (a *replicaClient) provideEdge(ctx context.Context, f *addition) error {
	isAsked, limit := f.edge && f.given("edge") || f.workload() != nil, cmp.Or(f.timeout, defaultEdgeTimeout)
	if !isAsked {
		limit = min(limit, defaultEdgeTimeout)
	}
	r, _, err := a.registrationOf(ctx, f.request.Cluster)
	switch {
	case err != nil:
	case r.Edge && (f.moves || f.workload() != nil):
		err = a.updateEdge(ctx, f)
	case f.edge && r.NeedsHome:
		err = a.installEdge(ctx, f, r, limit)
	case f.edge && !r.Edge:
		_, _ = fmt.Fprintln(a.out, "it gets no edge replicas: replicas run there, or have an earlier release")
	}
	if err == nil || isAsked {
		return err
	}
	_, _ = fmt.Fprintf(a.err, "notice: %v\n", err)
	return nil
}

// registrationOf returns the registration of a cluster, and the number of its connected edge replicas.
func (a *replicaClient) registrationOf(ctx context.Context, cluster string) (api.Registration, int, error) {
	v, err := a.view(ctx, api.Query{Only: api.NoObjects, Cluster: cluster})
	if err != nil {
		return api.Registration{}, 0, err
	}
	c, err := clusterIn(v, cluster)
	return *cmp.Or(c.Registration, &api.Registration{}), c.Edges, err
}

// installEdge installs edge replicas, and waits until the cluster's Envoys are told to use them.
func (a *replicaClient) installEdge(ctx context.Context, f *addition, r api.Registration, limit time.Duration) error {
	name := f.request.Cluster
	_, _ = fmt.Fprintln(a.out, "installing edge replicas")
	answer, err := a.edgeManifests(ctx, api.EdgeRequest{Cluster: name, Workload: f.workload()})
	if err == nil {
		class := cmp.Or(cmp.Or(answer.Workload, &api.Workload{}).StorageClass, new(""))
		err = f.person.InstallEdge(ctx, answer.Manifests, *class, limit, func(ctx context.Context) bool {
			now, connected, _ := a.registrationOf(ctx, name) // The next attempt may succeed.
			return now.Edge && connected > 0
		})
	}
	if err != nil {
		return fmt.Errorf("%s works without edge replicas, and needs the home cluster: %w. They need a volume "+
			"(--storage-class), their image (--image-pull-secret), and a connection to %s. To try again, run fleetgate "+
			"cluster add %s --edge with such flags", name, err, r.Certificates, f.context)
	}
	_, _ = fmt.Fprintln(a.out, "its edge replicas are connected")
	return nil
}

// adoptEdge makes the edge replicas of a new member cluster follow this group instead of one that was lost.
func (a *replicaClient) adoptEdge(ctx context.Context, f *addition) error {
	if err := a.updateEdge(ctx, f); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(a.out, "its edge replicas now follow this group, and its Envoys keep using them")
	return nil
}

// updateEdge gives existing edge replicas the group's address and the settings of the flags. They keep their volumes.
func (a *replicaClient) updateEdge(ctx context.Context, f *addition) error {
	var plan registration.Upgrade
	answer, err := a.edgeManifests(ctx, api.EdgeRequest{Cluster: f.request.Cluster, Workload: f.workload()})
	if err == nil {
		_, err = f.person.PlanEdge(ctx, &plan, answer.Manifests)
	}
	if err == nil {
		err = f.person.ApplyUpgrade(ctx, plan)
	}
	if err != nil {
		return fmt.Errorf("its Envoys keep using its edge replicas, which may get no changes until you run fleetgate "+
			"cluster upgrade %s: %w", f.request.Cluster, err)
	}
	return nil
}
