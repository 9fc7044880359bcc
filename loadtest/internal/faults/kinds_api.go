// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
)

var noAPIServer = excuse{judge.Late, (*rig).envoys, "until an API server is back"}

// unread matches a finding about the victim and the member cluster.
const unread = "VICTIM.*(cluster|API server)|(cluster|API server).*VICTIM"

var apiCut = &kind{name: "api-cut", about: "the packets between a replica and the API server vanish", weight: 4,
	lasting: true, victim: anOwner, ofCluster: true, named: unread,
	inject: func(f *fault) { f.cutFromAPIServers(f.victim) }}

var apiKinds = []*kind{
	apiCut,
	{name: "api-cut-heir", about: "the same, and the owner of other shards stops", target: onGroup, weight: 3,
		lasting: true, named: unread, inject: func(f *fault) { f.inherit(func() { f.cutFromAPIServers(f.victim) }) }},
	{name: "api-cut-all", about: "no replica reaches an API server", target: onGroup, weight: 1, lasting: true,
		named: "cluster|API server", ofCluster: true, excuses: []excuse{noAPIServer},
		inject: func(f *fault) { f.cutFromAPIServers(f.replicas...) }},
	{name: "api-server-switch", about: "a replica's connections move to another API server", weight: 2,
		victim: anOwner, ofCluster: true, inject: (*fault).useSecondAPIServer},
	{name: "api-server-lags", about: "a replica's API server answers, but its watches stand still", weight: 3,
		lasting: true, victim: anOwner, ofCluster: true, named: unread, inject: (*fault).lag},
	{name: "api-server-lags-heir", about: "the same, and the owner of other shards stops", target: onGroup, weight: 2,
		lasting: true, named: unread, inject: func(f *fault) { f.inherit(f.lag) }},
	{name: "api-server-lags-start", about: "a replica restarts, and reads from such an API server", weight: 2,
		lasting: true, victim: anOwner, named: unread, inject: func(f *fault) {
			f.lag()
			f.change(judge.Settings...)
			f.victim.Kill()
			f.must(f.victim.Start())
		}, weakens: true},
}

func (t *trial) cutFromAPIServers(replicas ...*replica) {
	for _, p := range replicas {
		t.drop(p.Host, t.cluster.host, t.apiServers.port)
	}
}

// useSecondAPIServer waits until no other trial uses the second API server, and moves the victim there.
func (f *fault) useSecondAPIServer() {
	select {
	case f.cluster.second <- struct{}{}:
	case <-f.ctx.Done():
		f.must(f.ctx.Err())
	}
	client, server := f.victim.Host.IP, f.cluster.host.At(secondAPIPort)
	f.untilEnd(func() error {
		f.apiServers.pin(client, "")
		<-f.cluster.second
		return nil
	}, nil)
	f.apiServers.pin(client, server)
	f.confirm("the switch", func() error {
		return expect(f.apiServers.connected(client, server), "%s has not connected", f.victim.name)
	})
}

func (f *fault) lag() {
	f.useSecondAPIServer()
	pause(f.ctx, time.Second) // its watches resume
	f.cluster.lagging.Store(true)
	f.untilEnd(func() error { f.cluster.lagging.Store(false); return nil }, nil)
	f.change(judge.Route)
	// A read with resourceVersion 0 is answered from the cache that also feeds the watches.
	var fresh, cached struct{ Metadata struct{ Generation int } }
	path := f.tenants.path(gatewayAPI, 0, "httproutes/site")
	f.must(f.cluster.do(f.ctx, "GET", path, "", &fresh))
	f.must(f.cluster.doAt(f.ctx, secondAPIPort, "GET", path+"?resourceVersion=0", "", &cached))
	f.must(expect(cached.Metadata.Generation < fresh.Metadata.Generation, "the second API server does not lag"))
}

// inherit makes the victim's view old, lets the owner of a tenant commit changes, and stops that owner. The third
// replica is drained until the owner's shards have moved, so they go to the victim unless the leader already knows that
// it is behind. After that, the third can take them over.
func (f *fault) inherit(blind func()) {
	v, err := f.victim.view(f.ctx)
	f.must(err)
	owner, third := f.others()[0], f.others()[1]
	if idOf(v, third) == v.Leader { // a drained leader would hand leadership on
		owner, third = third, owner
	}
	drain := func(p *replica, on bool) {
		f.await("the drain", func() error {
			return third.call(f.ctx, "/v1/replicas/drain", api.DrainRequest{Replica: idOf(v, p), Drained: on}, nil)
		})
	}
	drain(third, true)
	if len(f.tenantsOf(f.awaitVacant(third, third), owner)) == 0 {
		drain(f.victim, true)
		f.awaitVacant(f.victim, third)
		drain(f.victim, false)
	}
	blind()
	f.change(judge.Settings...)
	pause(f.ctx, time.Second)
	v, err = third.view(f.ctx)
	f.must(err)
	left := f.tenantsOf(v, owner)
	f.must(expect(len(left) > 0, "%s has no tenant to leave", owner.name))
	f.witness = third
	f.keepDown(owner, syscall.SIGTERM)
	f.log.Info("the owner has stopped", "left", left, "victim has", f.tenantsOf(f.awaitVacant(owner, third), f.victim))
	drain(third, false)
}

// awaitVacant returns the first view of the replica ask in which p has no tenant.
func (t *trial) awaitVacant(p, ask *replica) (v api.View) {
	t.await("the shards", func() (err error) {
		v, err = ask.view(t.ctx)
		return expect(err == nil && len(t.tenantsOf(v, p)) == 0, "%s still has a tenant (%v)", p.name, err)
	})
	return v
}
