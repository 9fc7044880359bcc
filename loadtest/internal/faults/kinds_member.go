// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"errors"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

var apiBlip = &kind{name: "api-blip", about: "the leader loses one member cluster for 3 s", target: onGroup, weight: 1,
	victim: theLeader, ofCluster: true, inject: (*fault).loseClusterBriefly}

// memberKinds concern a whole member cluster, where apiKinds concern one replica's way to it.
var memberKinds = []*kind{
	apiBlip,
	{name: "api-slow", about: "for a minute, a fifth of all new requests to the API server wait 5 to 15 s",
		target: onGroup, weight: 1, lasts: longFault, ofCluster: true, harmless: true, inject: (*fault).slowDown},
	{name: "api-kind-fails", about: "the API server refuses all lists and watches of Secrets, and an owner stops",
		target: onGroup, weight: 1, lasts: 20 * time.Second, named: "(?i)secret",
		excuses: []excuse{{judge.Late, noEnvoy, "those that need a Secret, until it ends"}}, inject: (*fault).failSecrets},
	{name: "cluster-paused", about: "the member cluster is paused, and the replicas restart one by one", target: onGroup,
		weight: 1, named: "is paused", operator: "`fleetgate cluster resume`",
		excuses: []excuse{{judge.Late, noEnvoy, "all but endpoints, until it ends"}}, inject: (*fault).pauseAndRestart},
}

// loseClusterBriefly closes the victim's connections to the member cluster, and refuses new ones for a moment.
func (f *fault) loseClusterBriefly() {
	client, proxy := f.victim.Host, f.apiServers
	filter := f.filter(machine.Reset, machine.Flow{From: client.IP, To: f.cluster.host.IP, Port: proxy.port})
	end := time.Now().Add(3 * time.Second)
	proxy.pin(client.IP, "")
	c, err := client.Dial(f.ctx, "tcp", f.cluster.host.At(proxy.port))
	if err == nil {
		_ = c.Close()
	}
	f.must(expect(errors.Is(err, syscall.ECONNREFUSED), "%s is not refused (%v)", f.victim.name, err))
	f.change(judge.Route, judge.Endpoint)
	pause(f.ctx, time.Until(end))
	f.must(filter.Remove())
	pause(f.ctx, 5*time.Second) // for what the loss sets off
}

// slowDown delays new requests, as an API server does whose queues are full. Open watches still deliver at once.
func (f *fault) slowDown() {
	var mu sync.Mutex
	var delayed atomic.Bool
	random := rand.New(rand.NewPCG(f.random.Uint64(), 0))
	f.untilEnd(f.apiServers.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		slow, wait := random.IntN(5) == 0, time.Duration(5000+random.IntN(10000))*time.Millisecond
		mu.Unlock()
		if slow {
			delayed.Store(true)
		}
		return slow && !pause(r.Context(), wait)
	}), nil)
	f.confirm("a delay", func() error { return expect(delayed.Load(), "no request has waited") })
}

// notCached is how an API server refuses a kind whose cache it cannot fill, as when it cannot decrypt one object.
const notCached = `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 429,
  "message": "storage is (re)initializing", "reason": "TooManyRequests", "details": {"retryAfterSeconds": 1}}`

// failSecrets lets the proxy refuse Secrets. A broken Secret in etcd would do the same to all rigs at once.
func (f *fault) failSecrets() {
	f.awaitChanges()
	f.ends = append(f.ends, f.judge.Hold(judge.Passwords, judge.Policy))
	var refused atomic.Bool
	f.untilEnd(f.apiServers.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if collectionOf(r) != "secrets" {
			return false
		}
		refused.Store(true)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		_, _ = io.WriteString(w, notCached)
		return true
	}), nil)
	f.apiServers.endWatches("secrets")
	f.confirm("a refusal", func() error { return expect(refused.Load(), "no replica has asked for Secrets") })
	f.change(judge.Settings...)
	f.awaitChanges()
	owners := f.owners()
	if !slices.Contains(owners, f.victim) {
		f.victim, f.leads = owners[0], false
	}
	f.keepDown(f.victim, syscall.SIGTERM)
}

func (f *fault) pauseAndRestart() {
	request := api.ClusterRequest{Cluster: clusterName}
	f.awaitChanges()
	settings := []judge.Setting{judge.Route, judge.Passwords, judge.Policy}
	f.ends = append(f.ends, f.judge.Hold(settings...))
	f.fail(judge.NotHealed, "the pause", f.victim.call(f.ctx, "/v1/clusters/pause", request, nil))
	f.untilEnd(func() error {
		f.await("resume", func() error { return f.victim.call(f.ctx, "/v1/clusters/resume", request, nil) })
		return nil
	}, nil)
	f.await("the pause", func() error { return f.sameState(f.ctx) })
	pause(f.ctx, time.Second) // for the changes that were under way
	thaw := f.judge.Freeze(settings...)
	f.untilEnd(func() error { thaw(); return nil }, nil)
	f.change(judge.Settings...)
	f.awaitChanges()
	for _, p := range f.replicas {
		f.stop(p, syscall.SIGTERM)
		f.must(p.Start())
		f.awaitReady(p)
	}
}
