// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"slices"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

func upgradeKinds() (all []*kind) {
	const upgrade = "an upgrade from the previous release"
	oneOrTwo := func(f *fault) func() { return f.beginUpgrade(1 + f.random.IntN(2)) }
	for _, k := range []*kind{replicaKilled, powerCut, volumeWiped} {
		all = append(all, kindDuring("upgrade", upgrade, oneOrTwo, k))
	}
	cut := kindDuring("upgrade", upgrade, func(f *fault) func() {
		finish := f.beginUpgrade(1)
		f.moveTenantToVictim()
		return finish
	}, apiCut)
	cut.clusterOnly = false // the upgrade itself moves shards
	halted := &kind{name: "upgrade-halted", description: upgrade + " halts after one replica", target: targetGroup,
		weight: 1, followerOnly: true, inject: (*fault).haltUpgrade}
	all = append(all, cut, halted, largeGroupKind("nonvoter", roleNonVoter, halted))
	for _, k := range all {
		k.needsPrevious = true
	}
	return all
}

// beginUpgrade upgrades count replicas to the new release, starting with the victim. Calling finish completes the
// upgrade.
func (f *fault) beginUpgrade(count int) (finish func()) {
	f.program = f.programs.fleetgate
	others := f.nonVictims()
	slices.Reverse(others) // Upgrade in reverse order, as a StatefulSet does, so that the voters come last.
	order := slices.Concat([]*replica{f.victim}, others, f.edges)
	f.upgrade(order[:count]...)
	if f.victimLeads {
		f.await("a leader", func() error { return f.makeLeader(f.ctx, f.victim) })
	}
	return func() {
		f.upgrade(order[count:]...)
		for _, e := range f.envoys() {
			f.replaceEnvoy(e)
		}
		_, err := f.runFleetgate(f.ctx, f.victim, "upgrade", "finish", "--server", adminAddress, "--yes", "--timeout",
			"50s")
		f.failOnError(judge.NotHealed, "the upgrade", err)
	}
}

func (t *trial) upgrade(replicas ...*replica) {
	for _, p := range replicas {
		t.stopReplica(p, syscall.SIGTERM)
		t.must(expect(p.Args[0] == t.programs.previous, "%s did not run the previous release", p.name))
		p.Args[0] = t.program
		t.must(p.Start())
		t.awaitReady(p)
	}
}

// haltUpgrade leaves the group on two releases for two steps of shard balancing. The upgraded replica must not end up
// with all shards.
func (f *fault) haltUpgrade() {
	f.afterRecovery = append(f.afterRecovery, f.beginUpgrade(1))
	for end := time.Now().Add(2 * settleTime); time.Now().Before(end) && pause(f.ctx, time.Second); {
		v := f.awaitView(f.victim)
		elsewhere := slices.ContainsFunc(v.Shards, func(s api.Shard) bool { return s.Owner != replicaID(v, f.victim) })
		f.failOnError(judge.NeedlessMove, f.victim.name, expect(elsewhere, "it has all %d shards", len(v.Shards)))
	}
}

// moveTenantToVictim makes the victim the owner of a tenant's shard. It then unpins the shard, so that the leader may
// move it again.
func (f *fault) moveTenantToVictim() {
	v := f.awaitView(f.victim)
	if len(f.tenantsOf(v, f.victim)) > 0 {
		return
	}
	shard := f.tenantShards(v)[0].ID
	place := func(replica string) {
		f.await("the placement", func() error {
			return f.victim.callAdmin(f.ctx, "/v1/shards/place", api.PlaceRequest{Shard: shard, Replica: replica}, nil)
		})
	}
	place(replicaID(v, f.victim))
	f.await("the shard", func() error {
		return expect(slices.Contains(f.tenantOwners(), f.victim), "%s has no tenant", f.victim.name)
	})
	place("")
}
