// Package fleets runs the Envoys of Gateways in member clusters. A fleet is the set of Envoys of one Gateway. Every
// replica has a Manager. On the replica that writes to a cluster (its writer), the Manager provisions that cluster's
// fleets. On the leader, it also coordinates the rollout of new images. The type Pods, also on every replica,
// authenticates Envoy pods and disconnects the proxies of deleted pods.
package fleets

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/fleetgate/fleetgate/cluster/contain"
	"github.com/fleetgate/fleetgate/cluster/fleet"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/relay"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/event"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Objects is the subset of session.Objects that a Manager uses. It provides the objects that this replica has read from
// member clusters.
type Objects interface {
	HasListed(cluster, kind, namespace string) bool
	Object(cluster, kind, namespace, name string) *event.Compact
}

// Statuses is the subset of *statuses.Keeper that a Manager uses.
type Statuses interface {
	Touch([]record.Key)
	TouchFleet(cluster, namespace, name string)
	LastCrash(fleet, pod string) string
}

// Writer is the subset of *writers.Local that a Manager uses.
type Writer interface {
	While(ctx context.Context, cluster string, task func(context.Context))
	CommitFleet(context.Context, store.Fleet) error
}

// A Manager runs the tasks that write the Kubernetes objects for Envoys and their backends to member clusters.
type Manager struct {
	Image           string // Image is the image of provisioned Envoys.
	PullSecrets     []string
	RolloutOrder    []string
	ControllerNames []string

	Store    *store.Store
	Pipeline *serving.Pipeline
	Registry *registry.Registry
	Objects  Objects
	Statuses Statuses
	Writer   Writer
	Relay    *relay.Relay
	Term     func() uint64 // Term returns the current Raft term.
	// Reports returns the reports of the live replicas, by ID.
	Reports func() map[string]shard.Report
	// HasReports reports whether all live replicas have told the leader about their proxies.
	HasReports func() bool
	Log        *slog.Logger

	rollout atomic.Pointer[envoyRollout] // rollout is nil unless this replica leads.
}

// runForEachWrittenCluster runs a task for each member cluster, for as long as this replica is the one that writes to
// that cluster. It returns when ctx is done.
func (m *Manager) runForEachWrittenCluster(ctx context.Context, task func(context.Context, *registry.Cluster)) {
	m.Registry.Each(ctx, func(ctx context.Context, c *registry.Cluster) {
		m.Writer.While(ctx, c.Name, func(ctx context.Context) { task(ctx, c) })
	})
}

// Provision reconciles the fleets of each member cluster that has an API server, while this replica is the cluster's
// writer. authority is the CA bundle with which the Envoys verify the replicas.
func (m *Manager) Provision(ctx context.Context, authority []byte) {
	wake := make(chan struct{}, 1)
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() {
		contain.Keep(ctx, m.Log, "reporting rollouts", func(ctx context.Context) { m.requestReplanOnWake(ctx, wake) })
	})
	m.runForEachWrittenCluster(ctx, func(ctx context.Context, c *registry.Cluster) {
		if c.Infrastructure == nil {
			m.deleteFleetStates(ctx, c.Name)
			return
		}
		p := m.newProvisioner(c, authority)
		p.Rollout = rolloutClient{wake: wake, replan: func() { m.requestReplan(ctx, c.Name) }}
		c.Provisioner.Store(p)
		defer c.Provisioner.Store(nil)
		if err := p.Run(ctx); err != nil && ctx.Err() == nil {
			p.Log.Error("fleets are not provisioned", "err", err)
		}
	})
}

// deleteFleetStates deletes from the store the states of a cluster's provisioned fleets. It is called for a cluster
// where Fleetgate no longer runs Envoys.
func (m *Manager) deleteFleetStates(ctx context.Context, cluster string) {
	for _, f := range m.Store.Fleets() {
		of, namespace, name := record.SplitName(f.Name)
		if of != cluster || !f.Provisioned {
			continue
		}
		if err := m.storeFleetState(ctx, cluster, namespace, name, nil); err != nil && ctx.Err() == nil {
			m.Log.Warn("cannot remove the state of a fleet that Fleetgate no longer runs", "fleet", f.Name, "err", err)
		}
	}
}

func (m *Manager) newProvisioner(c *registry.Cluster, authority []byte) *fleet.Provisioner {
	return fleet.NewProvisioner(fleet.Config{
		Cluster: c.Infrastructure, Log: m.Log.With("cluster", c.Name),
		Install: fleet.Install{Image: m.Image, XDS: c.XDS, Certificates: c.Certificates,
			ServerName: pki.ServerName, Authority: c.TrustedCAs(authority), PullSecrets: m.PullSecrets},
		Decide: func(namespace, gateway string) (fleet.Gateway, fleet.Decision) {
			if !c.RunsFleets(namespace) {
				return fleet.Gateway{}, fleet.Forget
			}
			return m.desiredFleet(c.Name, namespace, gateway)
		},
		All:            func() [][2]string { return m.fleetsOf(c.Name) },
		PublishedState: func(namespace, gateway string) *fleet.State { return m.fleetState(c.Name, namespace, gateway) },
		LocalByDefault: func() bool { return m.Store.Level() >= format.LocalTraffic },
		LastCrash: func(namespace, gateway, uid string) string {
			return m.Statuses.LastCrash(record.FleetName(c.Name, namespace, gateway), uid)
		},
		PublishState: func(ctx context.Context, namespace, gateway string, state *fleet.State) error {
			return m.storeFleetState(ctx, c.Name, namespace, gateway, state)
		},
	})
}

// fleetsOf returns the namespace and name of each Gateway of a cluster, and of each provisioned fleet that the store
// has for that cluster. The stored fleets are included because one may be the only trace of a Gateway that was deleted
// while there was no leader.
func (m *Manager) fleetsOf(cluster string) [][2]string {
	out := GatewaysOf(m.Pipeline, cluster)
	for _, f := range m.Store.Fleets() {
		if of, namespace, name := record.SplitName(f.Name); of == cluster && f.Provisioned {
			out = append(out, [2]string{namespace, name})
		}
	}
	return out
}

func gatewayKey(cluster, namespace, name string) record.Key {
	return record.Key{Cluster: cluster, Namespace: namespace, Kind: record.KindGateway, Name: name}
}

// desiredFleet derives a Gateway's desired fleet from its committed record. A missing record does not prove that the
// Gateway was deleted or belongs to another controller; decideWithoutRecord then checks the cluster's objects.
func (m *Manager) desiredFleet(cluster, namespace, name string) (fleet.Gateway, fleet.Decision) {
	i, ok := m.Pipeline.Infrastructure(gatewayKey(cluster, namespace, name))
	switch {
	case !ok:
		return m.decideWithoutRecord(cluster, namespace, name)
	case !m.Pipeline.IsComplete(cluster): // ListenerSets, and therefore ports, may still be missing.
		return fleet.Gateway{}, fleet.Unknown
	}
	g := fleet.Gateway{Cluster: cluster, Namespace: namespace, Name: name, UID: i.Object.UID, Class: i.Class,
		Labels: i.Asked.Labels, Annotations: i.Asked.Annotations, Ports: fleetPorts(i.Ports),
		Closed: fleetPorts(i.Closed), Conflicted: fleetPorts(i.Conflicted)}
	for _, a := range i.Asked.Addresses {
		g.Addresses = append(g.Addresses, fleet.Address(a))
	}
	if i.Asked.Parameters != "" {
		if err := json.Unmarshal([]byte(i.Asked.Parameters), &g.Parameters); err != nil {
			m.Log.Error("cannot read the parameters of a Gateway", "gateway", namespace+"/"+name, "err", err)
			return g, fleet.Keep
		}
	}
	switch {
	case !i.Asked.Invalid:
		return g, fleet.Run
	case i.Asked.Parameters != "":
		return g, fleet.Restrict
	}
	return g, fleet.Keep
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

func (m *Manager) decideWithoutRecord(cluster, namespace, name string) (fleet.Gateway, fleet.Decision) {
	if !m.Objects.HasListed(cluster, "Gateway", namespace) {
		return fleet.Gateway{}, fleet.Unknown
	}
	gateway := m.Objects.Object(cluster, "Gateway", namespace, name)
	if gateway == nil {
		return fleet.Gateway{}, fleet.Forget
	}
	g, ok := unpack[*gatewayv1.Gateway](gateway)
	if !ok {
		return fleet.Gateway{}, fleet.Unknown
	}
	class, ok := unpack[*gatewayv1.GatewayClass](m.Objects.Object(cluster, "GatewayClass", "",
		string(g.Spec.GatewayClassName)))
	if ok && !slices.Contains(m.ControllerNames, string(class.Spec.ControllerName)) {
		return fleet.Gateway{Class: class.Name}, fleet.Remove
	}
	return fleet.Gateway{}, fleet.Unknown
}

// unpack decodes a compact copy of an object. It returns false if the copy does not hold an object of type T.
func unpack[T event.Object](kept *event.Compact) (out T, ok bool) {
	if kept == nil {
		return out, false
	}
	o, err := kept.Object()
	out, ok = o.(T)
	return out, ok && err == nil
}

// fleetState returns the stored state of a provisioned fleet, or nil if there is none.
func (m *Manager) fleetState(cluster, namespace, name string) *fleet.State {
	state, ok := m.Store.Fleet(record.FleetName(cluster, namespace, name))
	if !ok || !state.Provisioned {
		return nil
	}
	return &fleet.State{Proxies: state.Proxies, Addresses: state.Addresses, ClusterIPs: state.ClusterIPs,
		Refused: state.Refused, Problem: state.Problem, UDPAddresses: state.UDPAddresses,
		LocalTraffic: state.LocalTraffic}
}

// storeFleetState commits the state of a fleet, and queues the statuses that depend on it.
func (m *Manager) storeFleetState(ctx context.Context, cluster, namespace, name string, state *fleet.State) error {
	f := store.Fleet{Name: record.FleetName(cluster, namespace, name)}
	if state != nil {
		f.Proxies, f.Provisioned, f.Addresses, f.ClusterIPs, f.Refused, f.Problem = state.Proxies, true, state.Addresses,
			state.ClusterIPs, state.Refused, state.Problem
		if m.Store.Level() >= format.UDPAddresses {
			f.UDPAddresses = state.UDPAddresses
		}
		f.LocalTraffic = state.LocalTraffic && m.Store.Level() >= format.LocalTraffic
	}
	// Below the newest format level, a state may differ from the stored one only in fields that are not stored.
	if stored, _ := m.Store.Fleet(f.Name); state != nil && reflect.DeepEqual(stored, f) {
		return nil
	}
	before := m.fleetState(cluster, namespace, name)
	if err := m.Writer.CommitFleet(ctx, f); err != nil {
		return fmt.Errorf("fleet %s: %w", f.Name, err)
	}
	if before != nil && state != nil && slices.Equal(before.Proxies, state.Proxies) &&
		before.LocalTraffic == f.LocalTraffic {
		// Only the Gateway's status is affected: the statuses of routes and policies do not depend on its addresses.
		m.Statuses.Touch([]record.Key{gatewayKey(cluster, namespace, name)})
		return nil
	}
	m.Statuses.TouchFleet(cluster, namespace, name)
	return nil
}

// GatewaysOf returns the namespace and the name of each Gateway of a cluster.
func GatewaysOf(pipe *serving.Pipeline, cluster string) [][2]string {
	var out [][2]string
	for _, k := range pipe.Assembled().GatewaysIn(cluster) {
		out = append(out, [2]string{k.Namespace, k.Name})
	}
	return out
}
