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
	for _, k := range []*kind{killed, powerCut, wiped} {
		all = append(all, during("upgrade", upgrade, oneOrTwo, k))
	}
	cut := during("upgrade", upgrade, func(f *fault) func() {
		finish := f.beginUpgrade(1)
		f.giveTenant()
		return finish
	}, apiCut)
	cut.ofCluster = false // the upgrade itself moves shards
	halted := &kind{name: "upgrade-halted", about: upgrade + " halts after one replica", target: onGroup, weight: 1,
		follower: true, inject: (*fault).haltUpgrade}
	all = append(all, cut, halted, inNine("nonvoter", nonVoter, halted))
	for _, k := range all {
		k.previous = true
	}
	return all
}

// beginUpgrade upgrades some replicas to the new release, starting with the victim.
func (f *fault) beginUpgrade(first int) (finish func()) {
	f.program = f.programs.fleetgate
	others := f.others()
	slices.Reverse(others) // as a StatefulSet does, so that the voters come last
	order := slices.Concat([]*replica{f.victim}, others, []*replica{f.edge})
	f.upgrade(order[:first]...)
	if f.leads {
		f.await("a leader", func() error { return f.lead(f.ctx, f.victim) })
	}
	return func() {
		f.upgrade(order[first:]...)
		for _, e := range f.envoys() {
			f.replaceEnvoy(e)
		}
		_, err := f.fleetgate(f.ctx, f.victim, "upgrade", "finish", "--server", adminAddress, "--yes", "--timeout", "50s")
		f.fail(judge.NotHealed, "the upgrade", err)
	}
}

func (t *trial) upgrade(replicas ...*replica) {
	for _, p := range replicas {
		t.stop(p, syscall.SIGTERM)
		t.must(expect(p.Args[0] == t.programs.previous, "%s did not run the previous release", p.name))
		p.Args[0] = t.program
		t.must(p.Start())
		t.awaitReady(p)
	}
}

// haltUpgrade leaves two releases in the group for two steps of balancing. The new one must not collect all shards.
func (f *fault) haltUpgrade() {
	f.after = append(f.after, f.beginUpgrade(1))
	for end := time.Now().Add(2 * calmFor); time.Now().Before(end) && pause(f.ctx, time.Second); {
		v := f.awaitView(f.victim)
		elsewhere := slices.ContainsFunc(v.Shards, func(s api.Shard) bool { return s.Owner != idOf(v, f.victim) })
		f.fail(judge.NeedlessMove, f.victim.name, expect(elsewhere, "it has all %d shards", len(v.Shards)))
	}
}

// giveTenant makes the victim the owner of a tenant, and leaves the leader free to move that shard again.
func (f *fault) giveTenant() {
	v := f.awaitView(f.victim)
	if len(f.tenantsOf(v, f.victim)) > 0 {
		return
	}
	shard := f.tenantShards(v)[0].ID
	place := func(replica string) {
		f.await("the placement", func() error {
			return f.victim.call(f.ctx, "/v1/shards/place", api.PlaceRequest{Shard: shard, Replica: replica}, nil)
		})
	}
	place(idOf(v, f.victim))
	f.await("the shard", func() error {
		return expect(slices.Contains(f.owners(), f.victim), "%s has no tenant", f.victim.name)
	})
	place("")
}
