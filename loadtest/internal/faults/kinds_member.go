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

var apiBlip = &kind{name: "api-blip", description: "the leader loses one member cluster for 3 s", target: targetGroup,
	weight: 1, victim: roleLeader, clusterOnly: true, inject: (*fault).loseClusterBriefly}

// memberKinds are faults of a whole member cluster, whereas apiKinds affect one replica's connection to it.
var memberKinds = []*kind{
	apiBlip, apiDrawn,
	{name: "api-slow", description: "for a minute, a fifth of all new requests to the API server wait 5 to 15 s",
		target: targetGroup, weight: 1, minDuration: longFault, clusterOnly: true, harmless: true,
		exemptions: []exemption{{judge.LateChange, noEnvoy, "a policy's deletion, until the server confirms it"}},
		inject:     (*fault).slowAPIServer},
	{name: "api-kind-fails", description: "the API server refuses all lists and watches of Secrets, and an owner stops",
		target: targetGroup, weight: 1, minDuration: 20 * time.Second, findingPattern: "(?i)secret",
		exemptions: []exemption{{judge.LateChange, noEnvoy, "those that need a Secret, until it ends"}},
		inject:     (*fault).failSecrets},
	{name: "cluster-paused", description: "the member cluster is paused, and the replicas restart one by one",
		target: targetGroup, weight: 1, findingPattern: "is paused", manualFix: "`fleetgate cluster resume`",
		exemptions: []exemption{{judge.LateChange, noEnvoy, "all but endpoints, until it ends"}},
		inject:     (*fault).pauseAndRestart},
}

// loseClusterBriefly closes the victim's connections to the member cluster, and refuses new ones for a moment.
func (f *fault) loseClusterBriefly() {
	client, proxy := f.victim.Host, f.homeProxy
	filter := f.filterPackets(machine.Reset, machine.Flow{From: client.IP, To: f.cluster.host.IP, Port: proxy.port})
	end := time.Now().Add(3 * time.Second)
	proxy.pinClient(client.IP, "")
	c, err := client.Dial(f.ctx, "tcp", f.cluster.host.Addr(proxy.port))
	if err == nil {
		_ = c.Close()
	}
	f.must(expect(errors.Is(err, syscall.ECONNREFUSED), "%s is not refused (%v)", f.victim.name, err))
	f.changeSettings(judge.Route, judge.Endpoint)
	pause(f.ctx, time.Until(end))
	f.must(filter.Remove())
	pause(f.ctx, 5*time.Second) // Give any effects of the outage time to appear.
}

// slowAPIServer delays new requests, like an API server whose queues are full. Open watches still deliver at once.
// Only the deletion of a policy needs a request, and its route stays protected until that is answered.
func (f *fault) slowAPIServer() {
	f.endExemptions = append(f.endExemptions, f.judge.AllowLate(judge.PolicyRemovals))
	var mu sync.Mutex
	var delayed atomic.Bool
	random := rand.New(rand.NewPCG(f.random.Uint64(), 0))
	f.undoAtEnd(f.homeProxy.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
		mu.Lock()
		slow, wait := random.IntN(5) == 0, time.Duration(5000+random.IntN(10000))*time.Millisecond
		mu.Unlock()
		if slow {
			delayed.Store(true)
		}
		return slow && !f.homeProxy.delay(r, wait)
	}), nil)
	f.confirmEffect("a delay", func() error { return expect(delayed.Load(), "no request has waited") })
}

// cacheNotReadyBody is an API server's response for a kind whose cache it cannot fill, for example because it cannot
// decrypt one object.
const cacheNotReadyBody = `{"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": 429,
  "message": "storage is (re)initializing", "reason": "TooManyRequests", "details": {"retryAfterSeconds": 1}}`

// failSecrets makes the rig's API proxy refuse lists and watches of Secrets. A broken Secret in etcd would have the
// same effect, but on all rigs at once.
func (f *fault) failSecrets() {
	f.awaitChanges()
	f.endExemptions = append(f.endExemptions, f.judge.AllowLate(judge.Passwords, judge.Policy))
	var refused atomic.Bool
	f.undoAtEnd(f.homeProxy.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if collectionOf(r) != "secrets" {
			return false
		}
		refused.Store(true)
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("Retry-After", "1")
		w.WriteHeader(http.StatusTooManyRequests)
		_, _ = io.WriteString(w, cacheNotReadyBody)
		return true
	}), nil)
	f.homeProxy.endWatches("secrets")
	f.confirmEffect("a refusal", func() error { return expect(refused.Load(), "no replica has asked for Secrets") })
	f.changeSettings(judge.Settings...)
	f.awaitChanges()
	owners := f.tenantOwners()
	if !slices.Contains(owners, f.victim) {
		f.victim, f.victimLeads = owners[0], false
	}
	f.keepDown(f.victim, syscall.SIGTERM)
}

func (f *fault) pauseAndRestart() {
	request := api.ClusterRequest{Cluster: clusterName}
	f.awaitChanges()
	f.endExemptions = append(f.endExemptions, f.judge.AllowLate(allButEndpoints...))
	f.failOnError(judge.NotHealed, "the pause", f.victim.callAdmin(f.ctx, "/v1/clusters/pause", request, nil))
	f.undoAtEnd(func() error {
		f.await("resume", func() error { return f.victim.callAdmin(f.ctx, "/v1/clusters/resume", request, nil) })
		return nil
	}, nil)
	f.await("the pause", func() error { return f.checkSameState(f.ctx) })
	pause(f.ctx, time.Second) // Let the changes in flight arrive.
	thaw := f.judge.FreezeVersions(allButEndpoints...)
	f.undoAtEnd(func() error { thaw(); return nil }, nil)
	f.changeSettings(judge.Settings...)
	f.awaitChanges()
	f.restartInTurn(f.replicas...)
}
