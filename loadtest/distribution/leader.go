// SPDX-License-Identifier: Apache-2.0

package distribution

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/local"
	"github.com/fleetgate/fleetgate/loadtest/study"
)

var errNoShard = errors.New("the leader has no shard of the cluster")

// killLeaders repeatedly kills the leader and restarts it. Each round creates a route in a namespace that the leader
// compiled, so the route has to wait for the election and for the next owner of its shard. Shards are balanced by their
// load alone, so a round uses the first cluster of which the leader has one.
func (i *installation) killLeaders(
	ctx context.Context, b *study.Bench, size map[string]int, proxies, rounds int,
) error {
	for range rounds {
		err := errNoShard
		for c := 0; c < size["clusters"] && errors.Is(err, errNoShard); c++ {
			err = i.killLeader(ctx, b, size, proxies, local.ClusterName(c))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (i *installation) killLeader(
	ctx context.Context, b *study.Bench, size map[string]int, proxies int, cluster string,
) error {
	var victim *local.Replica
	f := fault{metric: "leader-recovery", cluster: cluster, choose: func() (_ *local.Replica, c change, err error) {
		victim, c, err = i.leaderAndChange(ctx, cluster)
		return victim, c, err
	}}
	if err := storm(ctx, b, size, proxies, i, f); err != nil {
		return err
	}
	return i.restart(ctx, b, size, victim)
}

// leaderAndChange returns the leader, and a change that creates a route in one of the leader's shards of a cluster.
func (i *installation) leaderAndChange(ctx context.Context, cluster string) (*local.Replica, change, error) {
	v, err := i.view(ctx)
	if err != nil {
		return nil, change{}, err
	}
	at := slices.IndexFunc(i.Replicas, func(r *local.Replica) bool { return strings.HasPrefix(v.Leader, r.Name+"-") })
	namespace := namespaceOwnedBy(v.Leader, cluster, v.Shards)
	if at < 0 || namespace == "" {
		return nil, change{}, fmt.Errorf("%w %s: it is %q", errNoShard, cluster, v.Leader)
	}
	text, _ := i.change()
	write := func() error { return i.writeIn(cluster, text+".yaml", route(namespace, text, filter(text))) }
	return i.Replicas[at], change{text, write}, nil
}

// namespaceOwnedBy returns a namespace of a cluster that a replica compiles, or "" if it finds none.
func namespaceOwnedBy(replica, cluster string, shards []api.Shard) string {
	const tried, end = 100_000, "0000000000000000"
	for n := range tried {
		namespace := fmt.Sprintf("tenant-%d", n)
		hash := fmt.Sprintf("%016x", store.Hash(namespace))
		if slices.ContainsFunc(shards, func(s api.Shard) bool {
			return s.Cluster == cluster && s.Owner == replica && s.From <= hash && (hash < s.To || s.To == end)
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
