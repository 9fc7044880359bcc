// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fleetgate/fleetgate/cluster/registration"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
	"github.com/fleetgate/fleetgate/loadtest/result"
)

// timeLimits are the deadlines that Fleetgate must meet in a trial.
type timeLimits struct {
	change  time.Duration // from a write until all Envoys serve the change; 0 means no limit
	finding time.Duration // from a fault until fleetgate status reports it
	repair  time.Duration // from the start of a replica until it follows the log, in the kinds that measure it
	request time.Duration // for one response
	heal    time.Duration // for anything else
	// overtime is how long a trial keeps waiting after the limit finding, repair or heal has passed. A trial waits up
	// to heal for a change.
	overtime time.Duration
}

var defaultLimits = timeLimits{change: 15 * time.Second, finding: 30 * time.Second, request: 10 * time.Second,
	repair: 30 * time.Second, heal: time.Minute, overtime: time.Minute}

// testbed holds the resources that all rigs of a run share, such as the API servers.
type testbed struct {
	dir        string
	programs   programPaths
	limits     timeLimits
	seed       uint64
	machine    *machine.Machine
	cluster    *cluster
	concurrent bool // several rigs run side by side

	rigCount atomic.Int64 // the number of rigs started so far
	keepLogs atomic.Bool  // dir has the logs of a failure, and must not be removed

	// exclusive is write-locked by a trial that allows only a few seconds for each change, so that no other rig starts
	// or injects faults during that trial. All other trials hold a read lock.
	exclusive sync.RWMutex

	mu      sync.Mutex
	pending []trialPlan
}

func newTestbed(ctx context.Context, p programPaths, l timeLimits, seed uint64,
	plans []trialPlan) (s *testbed, err error) {
	s = &testbed{programs: p, limits: l, seed: seed}
	if s.dir, err = os.MkdirTemp("", "faults-"); err != nil {
		return nil, err
	}
	if s.machine, err = machine.New(s.dir); err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.dir))
	}
	s.cluster = &cluster{dir: filepath.Join(s.dir, "cluster")}
	second := slices.ContainsFunc(plans, func(p trialPlan) bool { return p.hasKind((*kind).usesSecondAPIServer) })
	if err = s.cluster.start(ctx, s.machine, p, second); err == nil {
		err = (&tenants{cluster: s.cluster}).post(ctx, []object{
			{coreAPI + "/namespaces", "{apiVersion: v1, kind: Namespace, metadata: {name: " + registration.Namespace + "}}"},
			{coreAPI + "/namespaces/" + registration.Namespace + "/serviceaccounts",
				"{apiVersion: v1, kind: ServiceAccount, metadata: {name: " + edgeAccount + "}}"},
			// The study has no kubelet. Its edge replicas count as ready, because its Envoys cannot be moved to the group.
			{"/apis/discovery.k8s.io/v1/namespaces/" + registration.Namespace + "/endpointslices",
				`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4, endpoints: [{addresses: [192.0.2.1]}],
  metadata: {name: fleetgate-edge, labels: {kubernetes.io/service-name: fleetgate-edge}}}`}})
	}
	if err == nil {
		err = createQuietTenant(ctx, s.cluster.quiet)
	}
	if err != nil {
		s.keepLogs.Store(ctx.Err() == nil)
		s.close()
		return nil, fmt.Errorf("starting the API servers: %w; their logs are in %s", err, s.cluster.dir)
	}
	return s, nil
}

func (s *testbed) close() {
	s.cluster.close()
	s.machine.Close()
	_ = os.RemoveAll(filepath.Join(s.cluster.dir, "etcd"))
	if !s.keepLogs.Load() {
		_ = os.RemoveAll(s.dir)
	}
}

// run runs the trials on the given number of concurrent rigs. It calls report with the result and the log directory of
// each trial. Calls to report never overlap.
func (s *testbed) run(ctx context.Context, plans []trialPlan, rigs int, report func(t result.Trial, logs string)) {
	s.pending, s.concurrent = slices.Clone(plans), rigs > 1
	var reporting sync.Mutex
	var running sync.WaitGroup
	for range min(rigs, len(plans)) {
		running.Go(func() {
			s.runWorker(ctx, func(t result.Trial, logs string) {
				reporting.Lock()
				defer reporting.Unlock()
				report(t, logs)
			})
		})
		pause(ctx, time.Second) // rigs that start together slow each other down
	}
	running.Wait()
}

// runWorker runs trials until none is left. It reuses its rig as long as the trials pass and can run on that rig.
func (s *testbed) runWorker(ctx context.Context, report func(result.Trial, string)) {
	var r *rig
	discard := func() {
		if r != nil {
			r.close()
			r = nil
		}
	}
	defer discard()
	for p, ok := s.takeNextPlan(r); ok && ctx.Err() == nil; p, ok = s.takeNextPlan(r) {
		lock := s.exclusive.RLocker()
		if p.kinds[0].harmless {
			lock = &s.exclusive
		}
		lock.Lock()
		var err error
		if !p.canRunOn(r) {
			discard()
			r, err = s.newRig(ctx, p)
		}
		t := p.initialResult()
		if err == nil {
			t = r.run(ctx, p)
		} else {
			t.Failures = []string{fmt.Sprint("no rig: ", err)}
		}
		lock.Unlock()
		if ctx.Err() != nil { // The trial was interrupted, so its result is meaningless.
			return
		}
		report(t, r.dir)
		if len(t.Failures) > 0 {
			s.keepLogs.Store(true)
			discard()
		} else if r.hasRaisedTimeout() { // A raised timeout would act as an extra fault in the next trial.
			discard()
		}
	}
}

func (p trialPlan) canRunOn(r *rig) bool {
	return r != nil && len(r.replicas) == p.replicas && len(r.edges) == p.edges() && !p.kinds[0].needsPrevious
}

// takeNextPlan removes and returns the first pending trial that can run on r. It returns the oldest pending trial
// instead if no trial can run on r, or if the oldest trial has waited too long.
func (s *testbed) takeNextPlan(r *rig) (p trialPlan, ok bool) {
	const maxOvertaking = 60 // how many later trials may overtake the oldest pending trial
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) == 0 {
		return p, false
	}
	i := slices.IndexFunc(s.pending, func(p trialPlan) bool { return p.canRunOn(r) })
	if i < 0 || s.pending[i].number > s.pending[0].number+maxOvertaking {
		i = 0
	}
	p = s.pending[i]
	s.pending = slices.Delete(s.pending, i, i+1)
	return p, true
}
