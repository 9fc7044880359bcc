package remote

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/edge"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/fleets"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/keys"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
)

// An edge replica matters most while the group is unreachable, so it answers `fleetgate status` by itself.

// Describe adds the state of this edge replica to a status view.
func (e *Edge) Describe(v *api.View) {
	v.Edge = &api.EdgeReplica{Cluster: e.follower.Cluster, Group: e.follower.Address, Ready: e.hasConfiguration(),
		Connected: e.follower.Connected(), Current: e.follower.Current().UTC().Truncate(time.Second),
		Gateways: len(fleets.GatewaysOf(e.pipe, e.follower.Cluster)), Routes: len(e.pipe.Routes()),
		HomeAddresses: strings.Fields(e.readHomeAddresses())}
	if err := e.follower.Trouble(); err != nil && !v.Edge.Connected {
		v.Edge.Trouble = err.Error()
	}
	for _, c := range e.registry.List() {
		for _, p := range c.Problems() {
			v.Edge.Problems = append(v.Edge.Problems, p.String())
		}
	}
	v.Notice = fmt.Sprintf("edge replica %s answers from its copy. It knows no statuses, and only its own proxies: "+
		"for everything else, use the context of the cluster where Fleetgate is installed", e.Pod)
}

// hasConfiguration reports whether this replica has its cluster's configuration, even if that configuration is
// outdated.
func (e *Edge) hasConfiguration() bool { return len(serving.CompleteClusters(e.store)) > 0 }

// publishAdminCA writes the CA certificate of the admin port to the ConfigMap of the edge replicas, where users and
// metrics scrapers find it. It retries until the API server answers.
func (e *Edge) publishAdminCA(ctx context.Context) error {
	home, err := e.Home()
	if err != nil {
		return err
	}
	for {
		if err = home.PublishEdgeAuthority(ctx, e.PeerCA); err == nil {
			return nil
		}
		e.Log.Debug("cannot publish the CA certificate of the admin port, retrying", "err", err)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(keys.PollInterval):
		}
	}
}

// Readyz answers 200 once this edge replica has the configuration of its cluster, whether or not the group can be
// reached.
func (e *Edge) Readyz(w http.ResponseWriter, _ *http.Request) {
	if !e.hasConfiguration() {
		http.Error(w, "this edge replica has not received its configuration yet: see its log", http.StatusServiceUnavailable)
		return
	}
	_, _ = fmt.Fprintln(w, "ok")
	if !e.follower.Connected() {
		_, _ = fmt.Fprintln(w, edge.ErrAway)
	}
}

// Measure fills in the metrics that are specific to an edge replica.
func (e *Edge) Measure(m *metrics.Replica) {
	m.Ready, m.Edge = e.hasConfiguration(), &metrics.Edge{Connected: e.follower.Connected(),
		LastConfirmed: e.follower.Current()}
}
