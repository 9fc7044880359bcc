// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

// killLeaders repeatedly kills the leader and restarts it. Each round creates a route in a namespace that the leader
// compiled, so the route has to wait for the election and for the next owner of its shard.
func (i *installation) killLeaders(
	ctx context.Context, b *study.Bench, size map[string]int, proxies, rounds int,
) error {
	for range rounds {
		var victim *local.Replica
		f := fault{metric: "leader-recovery", choose: func() (_ *local.Replica, c change, err error) {
			victim, c, err = i.leaderAndChange(ctx)
			return victim, c, err
		}}
		if err := storm(ctx, b, size, proxies, i, f); err != nil {
			return err
		}
		if err := i.restart(ctx, b, size, victim); err != nil {
			return err
		}
	}
	return nil
}

// leaderAndChange returns the leader, and a change that creates a route in one of the leader's shards of the first
// cluster.
func (i *installation) leaderAndChange(ctx context.Context) (*local.Replica, change, error) {
	v, err := i.view(ctx)
	if err != nil {
		return nil, change{}, err
	}
	at := slices.IndexFunc(i.Replicas, func(r *local.Replica) bool { return strings.HasPrefix(v.Leader, r.Name+"-") })
	namespace := namespaceOwnedBy(v.Leader, v.Shards)
	if at < 0 || namespace == "" {
		return nil, change{}, fmt.Errorf("the leader %q is no replica with a shard of cluster %s", v.Leader, local.Cluster)
	}
	text, _ := i.change()
	write := func() error { return i.write(text+".yaml", route(namespace, text, filter(text))) }
	return i.Replicas[at], change{text, write}, nil
}

// namespaceOwnedBy returns a namespace of the first cluster that a replica compiles, or "" if it finds none.
func namespaceOwnedBy(replica string, shards []api.Shard) string {
	const tried, end = 100_000, "0000000000000000"
	for n := range tried {
		namespace := fmt.Sprintf("tenant-%d", n)
		hash := fmt.Sprintf("%016x", store.Hash(namespace))
		if slices.ContainsFunc(shards, func(s api.Shard) bool {
			return s.Cluster == local.Cluster && s.Owner == replica && s.From <= hash && (hash < s.To || s.To == end)
		}) {
			return namespace
		}
	}
	return ""
}

// view returns the state of the group, without objects.
func (i *installation) view(ctx context.Context) (v api.View, err error) {
	url := "http://" + i.Replicas[0].Admin + "/v1/view?only=" + string(api.NoObjects)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return v, err
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return v, err
	}
	defer func() { _ = resp.Body.Close() }()
	if err := json.NewDecoder(resp.Body).Decode(&v); err != nil {
		return v, fmt.Errorf("%s answered with %s: %w", url, resp.Status, err)
	}
	return v, nil
}
