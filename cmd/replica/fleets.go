package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/record"
)

// provision reconciles the fleets of all member clusters that have an API server, while this replica leads.
func (r *replica) provision(ctx context.Context, authority []byte) {
	rollout := &envoyRollout{r: r, wake: make(chan struct{}, 1)}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { contain.Keep(ctx, r.log, "rolling out Envoys", rollout.run) })
	r.registry.Each(ctx, func(ctx context.Context, c *registry.Cluster) {
		if c.Infrastructure == nil {
			r.forgetFleets(ctx, c.Name)
			return
		}
		p := r.provisionerOf(c, authority)
		p.Rollout = rollout
		c.Provisioner.Store(p)
		defer c.Provisioner.Store(nil)
		if err := p.Run(ctx); err != nil && ctx.Err() == nil {
			p.Log.Error("fleets are not provisioned", "err", err)
		}
	})
}

// forgetFleets removes the states of fleets in a cluster where Fleetgate no longer runs Envoys.
func (r *replica) forgetFleets(ctx context.Context, cluster string) {
	for _, f := range r.db.Fleets() {
		of, namespace, name := record.SplitName(f.Name)
		if of != cluster || !f.Provisioned {
			continue
		}
		if err := r.storeFleetState(ctx, cluster, namespace, name, nil); err != nil && ctx.Err() == nil {
			r.log.Warn("cannot remove the state of a fleet that Fleetgate no longer runs", "fleet", f.Name, "err", err)
		}
	}
}

func (r *replica) provisionerOf(c *registry.Cluster, authority []byte) *fleet.Provisioner {
	return fleet.NewProvisioner(fleet.Config{
		Cluster: c.Infrastructure, Log: r.log.With("cluster", c.Name),
		Install: fleet.Install{Image: r.cfg.FleetImage, XDS: c.XDS, Certificates: c.Certificates,
			ServerName: pki.ServerName, Authority: c.Trusted(authority), PullSecrets: r.cfg.ProxyPullSecrets},
		Decide: func(namespace, gateway string) (fleet.Gateway, fleet.Decision) {
			if !c.RunsFleets(namespace) {
				return fleet.Gateway{}, fleet.Forget
			}
			return r.decide(c.Name, namespace, gateway)
		},
		All:            func() [][2]string { return r.fleetsOf(c.Name) },
		PublishedState: func(namespace, gateway string) *fleet.State { return r.fleetState(c.Name, namespace, gateway) },
		LastCrash: func(namespace, gateway, uid string) string {
			return r.statuses.LastCrash(record.FleetName(c.Name, namespace, gateway), uid)
		},
		PublishState: func(ctx context.Context, namespace, gateway string, state *fleet.State) error {
			return r.storeFleetState(ctx, c.Name, namespace, gateway, state)
		},
	})
}

// touchFleets queues the fleets of changed Gateways for reconciliation, if this replica provisions.
func (r *replica) touchFleets(keys []record.Key) {
	if !r.statuses.Leading() {
		return
	}
	for _, k := range keys {
		if k.Kind != record.KindGateway {
			continue
		}
		if c := r.registry.Get(k.Cluster); c != nil && c.Provisioner.Load() != nil {
			c.Provisioner.Load().Recheck(k.Namespace, k.Name)
		}
	}
}

// fleetsOf returns the Gateways of a cluster, including those that were deleted while the group had no leader. The
// fleet states in the store may be the only trace of the latter.
func (r *replica) fleetsOf(cluster string) [][2]string {
	out := r.gatewaysOf(cluster)
	for _, f := range r.db.Fleets() {
		if of, namespace, name := record.SplitName(f.Name); of == cluster && f.Provisioned {
			out = append(out, [2]string{namespace, name})
		}
	}
	return out
}

func (r *replica) gatewaysOf(cluster string) [][2]string {
	var out [][2]string
	for _, k := range r.pipe.Gateways() {
		if k.Cluster == cluster {
			out = append(out, [2]string{k.Namespace, k.Name})
		}
	}
	return out
}

func gatewayKey(cluster, namespace, name string) record.Key {
	return record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
}

// decide derives a Gateway's desired fleet from its committed record. A missing record means unknown, not absent: only
// a complete view of the cluster shows that a Gateway was deleted, or belongs to another controller.
func (r *replica) decide(cluster, namespace, name string) (fleet.Gateway, fleet.Decision) {
	i, ok := r.pipe.Infrastructure(gatewayKey(cluster, namespace, name))
	switch {
	case !ok:
		return r.orphaned(cluster, namespace, name)
	case !r.pipe.IsComplete(cluster): // ListenerSets, and therefore ports, may still be missing
		return fleet.Gateway{}, fleet.Unknown
	}
	g := fleet.Gateway{Cluster: cluster, Namespace: namespace, Name: name, UID: i.Object.UID, Class: i.Class,
		Labels: i.Asked.Labels, Annotations: i.Asked.Annotations, Ports: fleetPorts(i.Ports),
		Closed: fleetPorts(i.Closed)}
	for _, a := range i.Asked.Addresses {
		g.Addresses = append(g.Addresses, fleet.Address(a))
	}
	if i.Asked.Invalid {
		return g, fleet.Keep
	}
	if i.Asked.Parameters != "" {
		if err := json.Unmarshal([]byte(i.Asked.Parameters), &g.Parameters); err != nil {
			r.log.Error("cannot read the parameters of a Gateway", "gateway", namespace+"/"+name, "err", err)
			return g, fleet.Keep
		}
	}
	return g, fleet.Run
}

func fleetPorts(ports []assemble.Port) (out []fleet.Port) {
	for _, p := range ports {
		protocol := "TCP"
		if p.UDP {
			protocol = "UDP"
		}
		out = append(out, fleet.Port{Number: p.Number, Protocol: protocol})
	}
	return out
}

func setPullSecrets(c *Config, names []string) error {
	c.ProxyPullSecrets = names
	return fleet.CheckPullSecrets(names)
}

func (r *replica) orphaned(cluster, namespace, name string) (fleet.Gateway, fleet.Decision) {
	if !r.manager.Synced(cluster) {
		return fleet.Gateway{}, fleet.Unknown
	}
	gateway := r.manager.Object(cluster, "Gateway", namespace, name)
	if gateway == nil {
		return fleet.Gateway{}, fleet.Forget
	}
	g, ok := unpacked[*gatewayv1.Gateway](gateway)
	if !ok {
		return fleet.Gateway{}, fleet.Unknown
	}
	class, ok := unpacked[*gatewayv1.GatewayClass](r.manager.Object(cluster, "GatewayClass", "",
		string(g.Spec.GatewayClassName)))
	if ok && !slices.Contains(r.cfg.ControllerNames, string(class.Spec.ControllerName)) {
		return fleet.Gateway{Class: class.Name}, fleet.Remove
	}
	return fleet.Gateway{}, fleet.Unknown
}

// unpacked returns the object that a compact copy contains, and false if there is none of type T.
func unpacked[T event.Object](kept *event.Compact) (out T, ok bool) {
	if kept == nil {
		return out, false
	}
	o, err := kept.Object()
	out, ok = o.(T)
	return out, ok && err == nil
}

// fleetState returns the stored state of a provisioned fleet, or nil if there is none.
func (r *replica) fleetState(cluster, namespace, name string) *fleet.State {
	state, ok := r.db.Fleet(record.FleetName(cluster, namespace, name))
	if !ok || !state.Provisioned {
		return nil
	}
	return &fleet.State{Proxies: state.Proxies, Addresses: state.Addresses, ClusterIPs: state.ClusterIPs,
		Refused: state.Refused, Problem: state.Problem}
}

// storeFleetState commits the state of a fleet, and queues the statuses that depend on it.
func (r *replica) storeFleetState(ctx context.Context, cluster, namespace, name string, state *fleet.State) error {
	f := store.Fleet{Name: record.FleetName(cluster, namespace, name)}
	if state != nil {
		f.Proxies, f.Provisioned, f.Addresses, f.ClusterIPs, f.Refused, f.Problem = state.Proxies, true, state.Addresses,
			state.ClusterIPs, state.Refused, state.Problem
	}
	before := r.fleetState(cluster, namespace, name)
	if _, err := r.group.Propose(ctx, store.Command{Fleet: &f}); err != nil {
		return fmt.Errorf("fleet %s: %w", f.Name, err)
	}
	if before != nil && state != nil && slices.Equal(before.Proxies, state.Proxies) {
		// only the proxies matter to the statuses of routes, not the addresses
		r.statuses.Touch([]record.Key{gatewayKey(cluster, namespace, name)})
		return nil
	}
	r.statuses.TouchFleet(cluster, namespace, name)
	return nil
}

// checkPods periodically disconnects the proxies of deleted pods, until ctx is done.
func (r *replica) checkPods(ctx context.Context) error {
	checker := converge.PodChecker{Departed: &r.departed, Server: r.xds, Log: r.log,
		InPods: func(fleet string) bool {
			entry, _ := r.db.Fleet(fleet)
			return entry.Provisioned || r.cfg.EdgeOf != ""
		},
		Lister: func(cluster string) func(context.Context) (map[string]bool, error) {
			if c := r.registry.Get(cluster); c != nil && c.Infrastructure != nil {
				return c.Infrastructure.Pods
			}
			return nil
		}}
	return checker.Run(ctx)
}
