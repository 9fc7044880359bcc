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

// limits are the times that the judge allows.
type limits struct {
	change  time.Duration // from a write until all Envoys have it; 0 = no limit
	finding time.Duration // from a fault until status names it
	request time.Duration // for one response
	heal    time.Duration // for anything else
}

var timed = limits{change: 15 * time.Second, finding: 30 * time.Second, request: 10 * time.Second, heal: time.Minute}

// site is what the rigs of a run share.
type site struct {
	dir      string
	programs programs
	limits   limits
	seed     uint64
	machine  *machine.Machine
	cluster  *cluster
	shared   bool // several rigs run side by side

	rigs atomic.Int64 // how many were started
	keep atomic.Bool  // dir has the logs of a failure

	// alone keeps the starts and faults of other rigs away from a trial that allows a change only a few seconds.
	alone sync.RWMutex

	mu      sync.Mutex
	pending []plan
}

func newSite(ctx context.Context, p programs, l limits, seed uint64, plans []plan) (s *site, err error) {
	s = &site{programs: p, limits: l, seed: seed}
	if s.dir, err = os.MkdirTemp("", "faults-"); err != nil {
		return nil, err
	}
	if s.machine, err = machine.New(s.dir); err != nil {
		return nil, errors.Join(err, os.RemoveAll(s.dir))
	}
	s.cluster = &cluster{dir: filepath.Join(s.dir, "cluster")}
	second := slices.ContainsFunc(plans, func(p plan) bool { return p.any((*kind).usesSecondAPIServer) })
	if err = s.cluster.start(ctx, s.machine, p, second); err == nil {
		err = (&tenants{cluster: s.cluster}).post(ctx, []object{
			{coreAPI + "/namespaces", "{apiVersion: v1, kind: Namespace, metadata: {name: " + registration.Namespace + "}}"},
			{coreAPI + "/namespaces/" + registration.Namespace + "/serviceaccounts",
				"{apiVersion: v1, kind: ServiceAccount, metadata: {name: " + edgeAccount + "}}"}})
	}
	if err == nil {
		err = createQuietTenant(ctx, s.cluster.quiet)
	}
	if err != nil {
		s.keep.Store(ctx.Err() == nil)
		s.close()
		return nil, fmt.Errorf("starting the API servers: %w; their logs are in %s", err, s.cluster.dir)
	}
	return s, nil
}

func (s *site) close() {
	s.cluster.close()
	s.machine.Close()
	_ = os.RemoveAll(filepath.Join(s.cluster.dir, "etcd"))
	if !s.keep.Load() {
		_ = os.RemoveAll(s.dir)
	}
}

// run runs trials on some rigs side by side. It calls report for one trial at a time, with the directory of its logs.
func (s *site) run(ctx context.Context, plans []plan, rigs int, report func(t result.Trial, logs string)) {
	s.pending, s.shared = slices.Clone(plans), rigs > 1
	var reporting sync.Mutex
	var running sync.WaitGroup
	for range min(rigs, len(plans)) {
		running.Go(func() {
			s.work(ctx, func(t result.Trial, logs string) {
				reporting.Lock()
				defer reporting.Unlock()
				report(t, logs)
			})
		})
		pause(ctx, time.Second) // rigs that start together slow each other down
	}
	running.Wait()
}

// work runs trials until none is left. It keeps its rig for as long as the trials pass and the rig suits them.
func (s *site) work(ctx context.Context, report func(result.Trial, string)) {
	var r *rig
	discard := func() {
		if r != nil {
			r.close()
			r = nil
		}
	}
	defer discard()
	for p, ok := s.next(r); ok && ctx.Err() == nil; p, ok = s.next(r) {
		turn := s.alone.RLocker()
		if p.kinds[0].harmless {
			turn = &s.alone
		}
		turn.Lock()
		var err error
		if !p.suits(r) {
			discard()
			r, err = s.newRig(ctx, p.replicas, s.programs.first(p))
		}
		t := p.result()
		if err == nil {
			t = r.run(ctx, p)
		} else {
			t.Failures = []string{fmt.Sprint("no rig: ", err)}
		}
		turn.Unlock()
		if ctx.Err() != nil { // the trial was cut short, so it says nothing
			return
		}
		report(t, r.dir)
		if len(t.Failures) > 0 {
			s.keep.Store(true)
			discard()
		} else if r.waitsLong() { // That would be a further fault of the next trial.
			discard()
		}
	}
}

func (p plan) suits(r *rig) bool {
	return r != nil && len(r.replicas) == p.replicas && !p.kinds[0].previous
}

// next takes the first trial that suits a rig. It takes one that needs another rig if that has waited for long.
func (s *site) next(r *rig) (p plan, ok bool) {
	const patience = 60 // trials
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.pending) == 0 {
		return p, false
	}
	i := slices.IndexFunc(s.pending, func(p plan) bool { return p.suits(r) })
	if i < 0 || s.pending[i].number > s.pending[0].number+patience {
		i = 0
	}
	p = s.pending[i]
	s.pending = slices.Delete(s.pending, i, i+1)
	return p, true
}
