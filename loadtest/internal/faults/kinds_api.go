// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

var lateWithoutAPIServer = exemption{judge.LateChange, (*rig).envoys, "until an API server is back"}

// clusterUnreadPattern matches a finding about the victim and the member cluster.
const clusterUnreadPattern = "VICTIM.*(cluster|API server)|(cluster|API server).*VICTIM"

var apiCut = &kind{name: "api-cut", description: "the packets between a replica and the API server vanish", weight: 4,
	persistent: true, victim: roleOwner, clusterOnly: true, findingPattern: clusterUnreadPattern,
	inject: func(f *fault) { f.cutFromAPIServers(f.victim) }}

var apiKinds = []*kind{
	apiCut,
	{name: "api-cut-heir", description: "the same, and the owner of other shards stops", target: targetGroup, weight: 3,
		persistent: true, findingPattern: clusterUnreadPattern,
		inject: func(f *fault) { f.failOverToStaleVictim(func() { f.cutFromAPIServers(f.victim) }) }},
	{name: "api-cut-all", description: "no replica reaches an API server", target: targetGroup, weight: 1,
		persistent:     true,
		findingPattern: "cluster|API server", clusterOnly: true, exemptions: []exemption{lateWithoutAPIServer},
		inject: func(f *fault) { f.cutFromAPIServers(f.replicas...) }},
	{name: "api-server-switch", description: "a replica's connections move to another API server", weight: 2,
		victim: roleOwner, clusterOnly: true, inject: (*fault).useSecondAPIServer},
	{name: "api-server-lags", description: "a replica's API server answers, but its watches stand still", weight: 3,
		persistent: true, victim: roleOwner, clusterOnly: true, findingPattern: clusterUnreadPattern,
		inject: (*fault).lagAPIServer},
	{name: "api-server-lags-heir", description: "the same, and the owner of other shards stops", target: targetGroup,
		weight: 2, persistent: true, findingPattern: clusterUnreadPattern,
		inject: func(f *fault) { f.failOverToStaleVictim(f.lagAPIServer) }},
	{name: "api-server-lags-start", description: "a replica restarts, and reads from such an API server", weight: 2,
		persistent: true, victim: roleOwner, findingPattern: clusterUnreadPattern, inject: func(f *fault) {
			f.lagAPIServer()
			f.changeSettings(judge.Settings...)
			f.victim.Kill()
			f.must(f.victim.Start())
		}, weakensQuorum: true},
}

func (t *trial) cutFromAPIServers(replicas ...*replica) {
	for _, p := range replicas {
		t.dropPackets(p.Host, t.cluster.host, t.homeProxy.port)
	}
}

// useSecondAPIServer waits until no other trial uses the second API server, and moves the victim there.
func (f *fault) useSecondAPIServer() {
	select {
	case f.cluster.secondServerLock <- struct{}{}:
	case <-f.ctx.Done():
		f.must(f.ctx.Err())
	}
	client, server := f.victim.Host.IP, f.cluster.host.Addr(secondAPIPort)
	f.undoAtEnd(func() error {
		f.homeProxy.pinClient(client, "")
		<-f.cluster.secondServerLock
		return nil
	}, nil)
	f.homeProxy.pinClient(client, server)
	f.confirmEffect("the switch", func() error {
		return expect(f.homeProxy.isConnected(client, server), "%s has not connected", f.victim.name)
	})
}

func (f *fault) lagAPIServer() {
	f.useSecondAPIServer()
	pause(f.ctx, time.Second) // Give the victim's watches time to resume.
	f.cluster.lagging.Store(true)
	f.undoAtEnd(func() error { f.cluster.lagging.Store(false); return nil }, nil)
	f.changeSettings(judge.Route)
	// A read with resourceVersion 0 is answered from the cache that also feeds the watches.
	var fresh, cached struct{ Metadata struct{ Generation int } }
	path := f.tenants.path(gatewayAPI, 0, "httproutes/site")
	f.must(f.cluster.do(f.ctx, "GET", path, "", &fresh))
	f.must(f.cluster.doAt(f.ctx, secondAPIPort, "GET", path+"?resourceVersion=0", "", &cached))
	f.must(expect(cached.Metadata.Generation < fresh.Metadata.Generation, "the second API server does not lag"))
}

// failOverToStaleVictim makes the victim's copy of the cluster stale, lets the owner of a tenant commit changes, and
// stops that owner. The third replica stays drained until the owner's shards have moved, so the shards go to the victim
// unless the leader already knows that the victim is behind. Afterwards, the third replica can take the shards over.
func (f *fault) failOverToStaleVictim(makeStale func()) {
	v, err := f.victim.getView(f.ctx)
	f.must(err)
	owner, third := f.nonVictims()[0], f.nonVictims()[1]
	if replicaID(v, third) == v.Leader { // A drained leader would transfer its leadership.
		owner, third = third, owner
	}
	drain := func(p *replica, on bool) {
		f.await("the drain", func() error {
			return third.callAdmin(f.ctx, "/v1/replicas/drain", api.DrainRequest{Replica: replicaID(v, p), Drained: on}, nil)
		})
	}
	drain(third, true)
	if len(f.tenantsOf(f.awaitNoTenants(third, third), owner)) == 0 {
		drain(f.victim, true)
		f.awaitNoTenants(f.victim, third)
		drain(f.victim, false)
	}
	makeStale()
	f.changeSettings(judge.Settings...)
	pause(f.ctx, time.Second)
	v, err = third.getView(f.ctx)
	f.must(err)
	left := f.tenantsOf(v, owner)
	f.must(expect(len(left) > 0, "%s has no tenant to leave", owner.name))
	f.statusReplica = third
	f.keepDown(owner, syscall.SIGTERM)
	f.log.Info("the owner has stopped", "left", left, "victim has", f.tenantsOf(f.awaitNoTenants(owner, third), f.victim))
	drain(third, false)
}

// awaitNoTenants waits until p owns no tenant according to observer's view, and returns that view.
func (t *trial) awaitNoTenants(p, observer *replica) (v api.View) {
	t.await("the shards", func() (err error) {
		v, err = observer.getView(t.ctx)
		return expect(err == nil && len(t.tenantsOf(v, p)) == 0, "%s still has a tenant (%v)", p.name, err)
	})
	return v
}
