// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
)

// role is what the victim of a fault must be.
type role int

const (
	anyVoter  role = iota
	theLeader      // whatever the plan says
	anOwner        // of a tenant, in a group that is too large for all replicas to read the member cluster
	nonVoter
)

// chooseVictims gives each fault another replica, those with an Envoy first, and makes the planned one the leader.
func (t *trial) chooseVictims() {
	others := slices.Clone(t.replicas)
	t.random.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	order := slices.Concat(t.a.serversWith(t.ctx, "rq_active"), t.b.serversWith(t.ctx, "rq_active"), others)
	for _, k := range t.plan.kinds {
		f := &fault{trial: t, kind: k}
		if k.victim == anOwner && len(t.replicas) > 3 {
			f.victim = t.owners()[0]
		}
		t.faults = append(t.faults, f)
	}
	free := func(votes bool) []*replica {
		return slices.DeleteFunc(slices.Clone(order), func(p *replica) bool {
			return p.votes != votes || !slices.Contains(t.others(), p)
		})
	}
	var leader *replica
	for i, f := range t.faults {
		if f.kind.target != onReplica && f.kind.target != onGroup {
			continue
		}
		if f.victim == nil {
			f.victim = free(f.kind.victim != nonVoter)[0]
		}
		f.leads = f.kind.victim == theLeader || i == t.plan.leader && !f.kind.follower && f.victim.votes
		if f.leads {
			leader = f.victim
		}
	}
	t.awaitLeader(leader, free(true))
}

// awaitLeader waits until a replica leads. If that is nil, any of the spared ones will do.
func (t *trial) awaitLeader(leader *replica, spared []*replica) {
	t.await("a leader", func() error {
		now, err := t.leader(t.ctx, spared[0])
		if leader == nil && slices.Contains(spared, now) {
			return nil
		} else if leader == nil && err == nil {
			leader = spared[0]
		}
		if leader == nil {
			return err
		}
		return t.lead(t.ctx, leader)
	})
}

// others returns the replicas that are not the victim of any fault.
func (t *trial) others() []*replica {
	return slices.DeleteFunc(slices.Clone(t.replicas), func(p *replica) bool {
		return slices.ContainsFunc(t.faults, func(f *fault) bool { return f.victim == p })
	})
}

func (t *trial) awaitView(ask *replica) (v api.View) {
	t.await("a view", func() (err error) {
		v, err = ask.view(t.ctx)
		return err
	})
	return v
}

// owners returns the replicas that compile a tenant, of which there is at least one.
func (t *trial) owners() (found []*replica) {
	t.await("an owner", func() error {
		v, err := t.replicas[0].view(t.ctx)
		found = slices.DeleteFunc(slices.Clone(t.replicas), func(p *replica) bool { return len(t.tenantsOf(v, p)) == 0 })
		return expect(len(found) > 0, "no tenant has one (%v)", err)
	})
	return found
}

// tenantShards returns the shards that have a tenant of the rig.
func (r *rig) tenantShards(v api.View) []api.Shard {
	// The view lists no namespaces, as it omits what is live.
	v.Clusters = []api.MemberCluster{{Name: clusterName, Namespaces: r.tenants.namespaces}}
	return slices.DeleteFunc(v.ListShards(), func(s api.Shard) bool { return len(s.Namespaces) == 0 })
}

// tenantsOf returns the namespaces of the rig's tenants that a replica compiles.
func (r *rig) tenantsOf(v api.View, p *replica) (names []string) {
	for _, s := range r.tenantShards(v) {
		if s.Owner == idOf(v, p) {
			names = append(names, s.Namespaces...)
		}
	}
	return names
}
