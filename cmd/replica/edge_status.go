package replica

import (
	"context"
	"fmt"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// An edge replica matters most while the group is away, so it answers `fleetgate status` by itself.

// asEdge turns a view into that of an edge replica, if this is one.
func (r *replica) asEdge(v *api.View) {
	if r.follower == nil {
		return
	}
	v.Edge = &api.EdgeReplica{Cluster: r.follower.Cluster, Group: r.follower.Address, Ready: r.hasCopy(),
		Connected: r.follower.Connected(), Current: r.follower.Current().UTC().Truncate(time.Second),
		Gateways: len(fleets.GatewaysOf(r.pipe, r.follower.Cluster)), Routes: len(r.pipe.Routes())}
	if err := r.follower.Trouble(); err != nil && !v.Edge.Connected {
		v.Edge.Trouble = err.Error()
	}
	for _, c := range r.registry.List() {
		for _, p := range c.Problems() {
			v.Edge.Problems = append(v.Edge.Problems, p.String())
		}
	}
	v.Notice = fmt.Sprintf("edge replica %s answers from its copy. It knows no statuses, and only its own proxies: "+
		"for everything else, use the context of the cluster where Fleetgate is installed", r.cfg.Pod)
}

// hasCopy reports whether this is an edge replica that has the configuration of its cluster, of whatever age.
func (r *replica) hasCopy() bool { return r.follower != nil && len(serving.CompleteClusters(r.db)) > 0 }

// publishEdgeAuthority writes the CA certificate of the admin port to the ConfigMap of the edge replicas, where users
// and scrapers find it. It retries until the API server answers.
func (r *replica) publishEdgeAuthority(ctx context.Context) error {
	home, err := r.cfg.home()
	if err != nil {
		return err
	}
	for {
		if err = home.PublishEdgeAuthority(ctx, r.cfg.PeerCA); err == nil {
			return nil
		}
		r.log.Debug("cannot publish the CA certificate of the admin port, retrying", "err", err)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(keys.Interval):
		}
	}
}
