package registry

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/loop"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// An Envoy that cannot reach the replicas never becomes ready, and the Gateway's status does not show that while older
// pods keep serving. This file finds such Envoys by comparing the running pods with the connected proxies.

// envoyConnectTimeout is how long a pod may run before it is expected to be connected.
const envoyConnectTimeout = 15 * time.Second

// findUnconnectedPods returns the pods that have run for longer than envoyConnectTimeout, but that appear in none of
// the proxy reports.
func findUnconnectedPods(pods []fleet.RunningPod, proxies []xds.Report, now time.Time) (out []fleet.RunningPod) {
	known := make(map[string]bool, len(proxies))
	for _, p := range proxies {
		known[p.Proxy] = true
	}
	for _, p := range pods {
		if !known[p.UID] && now.Sub(p.Since) > envoyConnectTimeout {
			out = append(out, p)
		}
	}
	return out
}

// runningPods returns the running pods of the cluster's fleets, or nil unless this replica provisions them.
func (c *Cluster) runningPods() []fleet.RunningPod {
	if p := c.Provisioner.Load(); p != nil {
		return p.RunningPods()
	}
	return nil
}

// watchUnconnectedPods periodically records which Envoy pods have not started or connected, in the clusters whose
// fleets this replica provisions. It runs until ctx is done.
func (r *Registry) watchUnconnectedPods(ctx context.Context) {
	loop.Every(ctx, envoyConnectTimeout/3, func() {
		proxies := sync.OnceValue(r.Acks.All)
		for _, c := range r.List() {
			if p := c.Provisioner.Load(); p != nil {
				pods := findUnconnectedPods(p.RunningPods(), proxies(), time.Now())
				c.unconnectedPods.Store(&pods)
				if changed := c.updateConnectionHints(p, pods, time.Now()); len(changed) > 0 {
					r.TouchStatus(changed)
				}
				c.stuckPods.Store(new(p.StuckPods()))
			} else {
				c.unconnectedPods.Store(nil)
				c.connectionHints.Store(nil)
				c.stuckPods.Store(nil)
			}
		}
	})
}

// connectionHints holds what the conditions of a cluster's Gateways say about unconnected pods. It is immutable.
type connectionHints struct {
	provisioner *fleet.Provisioner
	since       time.Time // when the provisioner was first seen
	byGateway   map[record.Key]string
}

// updateConnectionHints derives the hints from the unconnected pods of a provisioner, and returns the Gateways whose
// hints have changed. A new writer gives no hints at first, because Envoys may still be reconnecting to its group.
func (c *Cluster) updateConnectionHints(p *fleet.Provisioner, pods []fleet.RunningPod,
	now time.Time) (changed []record.Key) {
	last := cmp.Or(c.connectionHints.Load(), &connectionHints{})
	next := &connectionHints{provisioner: p, since: now}
	if last.provisioner == p {
		next.since = last.since
	}
	if now.Sub(next.since) >= envoyConnectTimeout {
		next.byGateway = c.describeByGateway(pods)
	}
	c.connectionHints.Store(next)
	for k, hint := range next.byGateway {
		if last.byGateway[k] != hint {
			changed = append(changed, k)
		}
	}
	for k := range last.byGateway {
		if next.byGateway[k] == "" {
			changed = append(changed, k)
		}
	}
	return changed
}

// describeByGateway returns a hint for each Gateway with unconnected pods. It names only the Gateway's first pod.
func (c *Cluster) describeByGateway(pods []fleet.RunningPod) map[record.Key]string {
	hints := map[record.Key]string{}
	for _, pod := range pods {
		k := record.Key{Cluster: c.Name, Namespace: pod.Namespace, Kind: record.KindGateway, Name: pod.Gateway}
		if hints[k] == "" {
			hints[k] = fmt.Sprintf("pod %[1]s runs, but is connected to no replica: it must reach %[2]s and %[3]s, so "+
				"check that DNS works for it, the NetworkPolicies of its namespace, and kubectl -n %[4]s logs %[1]s",
				pod.Name, c.XDS, c.Certificates, pod.Namespace)
		}
	}
	return hints
}

// ConnectionHint says which pod of a Gateway runs without being connected, and what that pod must reach. It returns ""
// if there is no such pod, or if this replica is not the cluster's writer.
func (r *Registry) ConnectionHint(gateway record.Key) string {
	if c := r.Get(gateway.Cluster); c != nil {
		if hints := c.connectionHints.Load(); hints != nil {
			return hints.byGateway[gateway]
		}
	}
	return ""
}

// UnconnectedProblems returns a problem for each member cluster with Envoys that have not started or connected.
func (r *Registry) UnconnectedProblems() (out []shard.Problem) {
	for _, c := range r.List() {
		if stuck := c.stuckPods.Load(); stuck != nil && len(*stuck) > 0 {
			out = append(out, shard.Problem{Cluster: c.Name, File: "cluster " + c.Name, Message: (*stuck)[0]})
		}
		found := c.unconnectedPods.Load()
		if found == nil || len(*found) == 0 || !r.IsFollowing(c.Name) { // The pods of a lost cluster may be gone.
			continue
		}
		if pods := findUnconnectedPods(*found, r.Acks.All(), time.Now()); len(pods) > 0 { // Some may have connected since.
			out = append(out, shard.Problem{Cluster: c.Name, File: "cluster " + c.Name,
				Message: describeUnconnectedPods(pods) + ": see fleetgate cluster check " + c.Name})
		}
	}
	return out
}

func describeUnconnectedPods(pods []fleet.RunningPod) string {
	first := fmt.Sprintf("pod %s/%s of Gateway %s", pods[0].Namespace, pods[0].Name, pods[0].Gateway)
	if len(pods) == 1 {
		return "the Envoy in " + first + " runs, but has not connected"
	}
	return fmt.Sprintf("%d Envoys run, but have not connected, such as the one in %s", len(pods), first)
}

// awaitReconnects waits up to envoyConnectTimeout for disconnected Envoy pods to reconnect, and then returns the
// reports of all proxies. An Envoy needs a few seconds to find another replica after its replica restarts.
func awaitReconnects(ctx context.Context, pods func() []fleet.RunningPod, reports func() []xds.Report) []xds.Report {
	ctx, cancel := context.WithTimeout(ctx, envoyConnectTimeout)
	defer cancel()
	for {
		all, lost := reports(), map[string]bool{}
		for _, p := range all {
			if !p.Connected {
				lost[p.Proxy] = true
			}
		}
		reconnects := slices.ContainsFunc(pods(), func(p fleet.RunningPod) bool { return lost[p.UID] })
		if !reconnects || !loop.Pause(ctx, time.Second/2) {
			return all
		}
	}
}

// checkEnvoyConnections checks whether the Envoys of a cluster can connect to the replicas. If a pod has not connected,
// or if no Envoy is connected, it dials the xDS address that the Envoys use.
func (r *Registry) checkEnvoyConnections(ctx context.Context, cluster string) []api.CheckPoint {
	c := r.Get(cluster)
	if c == nil {
		return nil
	}
	proxies := slices.DeleteFunc(awaitReconnects(ctx, c.runningPods, r.Acks.All), func(p xds.Report) bool {
		of, _, _ := record.SplitName(p.Fleet)
		return of != cluster || !p.Connected
	})
	p := api.CheckPoint{What: "Envoy connections", OK: true, Detail: fmt.Sprintf("%d are connected", len(proxies))}
	pods, dials := findUnconnectedPods(c.runningPods(), proxies, time.Now()), !c.Scope.ReadOnly &&
		resolvesInEveryCluster(c.XDS)
	switch {
	case len(pods) > 0:
		p.OK, p.Detail = false, p.Detail+"; "+describeUnconnectedPods(pods)
		p.Remedy = fmt.Sprintf("it must reach DNS, %s and %s; see kubectl -n %s logs %s", c.XDS,
			c.Certificates, pods[0].Namespace, pods[0].Name)
	case len(proxies) > 0:
		return []api.CheckPoint{p}
	case !dials:
		return nil
	default:
		p.Detail = "none is connected"
	}
	if !dials {
		return []api.CheckPoint{p}
	}
	if err := r.dialXDS(ctx, c.XDS); err != nil {
		p.OK, p.Detail = false, p.Detail+"; "+err.Error()
		p.Remedy = "see whether the load balancer of the replicas works"
		if c.registration.Load() != nil {
			p.Remedy += ", or name another address: fleetgate cluster add CONTEXT --name " + cluster + " --xds HOST:PORT"
		}
	} else {
		p.Detail += "; replicas answer at " + c.XDS
	}
	return []api.CheckPoint{p}
}

// resolvesInEveryCluster reports whether an address resolves the same way in every cluster. Only then can a replica
// dial the address to test whether the Envoys of another cluster can reach it.
func resolvesInEveryCluster(address string) bool { return address != "" && !IsClusterLocal(address) }

// xdsDialTimeout bounds how long dialXDS tries to connect.
const xdsDialTimeout = 5 * time.Second

// dialXDS returns an error unless a replica of the group answers at an address.
func (r *Registry) dialXDS(ctx context.Context, address string) error {
	ctx, cancel := context.WithTimeout(ctx, xdsDialTimeout)
	defer cancel()
	conn, err := (&tls.Dialer{Config: r.ProxyCerts.ClientConfig(pki.ServerName, "h2")}).DialContext(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("no replica answers at %s: %w", address, err)
	}
	_ = conn.Close()
	return nil
}
