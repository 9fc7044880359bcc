// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// victimRole is the role that a replica must have to be the victim of a fault.
type victimRole int

const (
	roleVoter  victimRole = iota
	roleLeader            // the leader, regardless of trialPlan.leaderFault
	roleOwner             // the owner of a tenant's shard, in a group so large that only some replicas read the cluster
	roleNonVoter
)

// chooseVictims assigns a different replica to each fault, preferring replicas that an Envoy is connected to. It then
// transfers leadership as the plan requires.
func (t *trial) chooseVictims() {
	others := slices.Clone(t.replicas)
	t.random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	order := slices.Concat(t.a.serversWithCounter(t.ctx, "rq_active"), t.b.serversWithCounter(t.ctx, "rq_active"), others)
	for _, f := range t.faults {
		if f.kind.victim == roleOwner && len(t.replicas) > 3 {
			f.victim = t.tenantOwners()[0]
		}
	}
	free := func(votes bool) []*replica {
		return slices.DeleteFunc(slices.Clone(order), func(p *replica) bool {
			return p.isVoter != votes || !slices.Contains(t.nonVictims(), p)
		})
	}
	var leader *replica
	for i, f := range t.faults {
		if f.kind.target != targetReplica && f.kind.target != targetGroup {
			continue
		}
		if f.victim == nil {
			f.victim = free(f.kind.victim != roleNonVoter)[0]
		}
		f.victimLeads = f.kind.victim == roleLeader || i == t.plan.leaderFault && !f.kind.followerOnly && f.victim.isVoter
		if f.victimLeads {
			leader = f.victim
		}
	}
	t.awaitLeader(leader, free(true))
}

// awaitLeader makes the given replica the leader, and waits until it leads. If leader is nil, any replica in spared may
// lead.
func (t *trial) awaitLeader(leader *replica, spared []*replica) {
	t.await("a leader", func() error {
		now, err := t.findLeader(t.ctx, spared[0])
		if leader == nil && slices.Contains(spared, now) {
			return nil
		} else if leader == nil && err == nil {
			leader = spared[0]
		}
		if leader == nil {
			return err
		}
		return t.makeLeader(t.ctx, leader)
	})
}

// nonVictims returns the replicas that are not the victim of any fault.
func (t *trial) nonVictims() []*replica {
	return slices.DeleteFunc(slices.Clone(t.replicas), func(p *replica) bool {
		return slices.ContainsFunc(t.faults, func(f *fault) bool { return f.victim == p })
	})
}

func (t *trial) awaitView(observer *replica) (v api.View) {
	t.await("a view", func() (err error) {
		v, err = observer.getView(t.ctx)
		return err
	})
	return v
}

// tenantOwners waits until at least one replica owns a tenant's shard, and returns all replicas that own one.
func (t *trial) tenantOwners() (found []*replica) {
	t.await("an owner", func() error {
		v, err := t.replicas[0].getView(t.ctx)
		found = slices.DeleteFunc(slices.Clone(t.replicas), func(p *replica) bool { return len(t.tenantsOf(v, p)) == 0 })
		return expect(len(found) > 0, "no tenant has one (%v)", err)
	})
	return found
}

// tenantShards returns the shards that contain a tenant of the rig.
func (r *rig) tenantShards(v api.View) []api.Shard {
	// The view was requested with omitlive, so it lists no namespaces.
	v.Clusters = []api.MemberCluster{{Name: clusterName, Namespaces: r.tenants.namespaces}}
	return slices.DeleteFunc(v.ListShards(), func(s api.Shard) bool { return len(s.Namespaces) == 0 })
}

// tenantsOf returns the namespaces of the rig's tenants that a replica compiles.
func (r *rig) tenantsOf(v api.View, p *replica) (names []string) {
	for _, s := range r.tenantShards(v) {
		if s.Owner == replicaID(v, p) {
			names = append(names, s.Namespaces...)
		}
	}
	return names
}
