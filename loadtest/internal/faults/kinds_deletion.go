// SPDX-License-Identifier: Apache-2.0

package faults

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/fleetgate/fleetgate/loadtest/internal/faults/judge"
	"github.com/fleetgate/fleetgate/loadtest/internal/faults/machine"
)

const confirmMassLoss = "`fleetgate cluster resume`, if `status` names held deletions"

var deletionKinds = []*kind{
	{name: "delete", description: "objects of all kinds are deleted, as drawn", target: targetObjects, weight: 10,
		prepare: func(f *fault) {
			d := f.prepareDeletions(drawDeletions(f.draws))
			f.injectPrepared = func() {
				if len(f.plan.kinds) > 1 { // The other fault may hide the deletions from a replica.
					d.allowHoldOfMassLoss()
				}
				d.deleteAll()
			}
		}},
	{name: "delete-unseen", target: targetGroup, weight: 6, manualFix: confirmMassLoss,
		description: "the same, while no replica reaches the API server or runs; their watches may expire",
		exemptions:  []exemption{{judge.LateChange, noEnvoy, "until an API server is back"}},
		prepare: func(f *fault) {
			counts, o := drawDeletions(f.draws), drawOutage(f.draws)
			d := f.prepareDeletions(counts)
			f.injectPrepared = func() { d.deleteDuringOutage(o) }
		}},
	{name: "delete-slow", target: targetGroup, weight: 5, persistent: true,
		description: "the same, while the API server's watches work, but other requests wait or get no answer",
		exemptions: []exemption{{judge.LateChange, noEnvoy,
			"new passwords, and policies whose target remains, until it ends"}},
		prepare: func(f *fault) {
			counts, slow := drawDeletions(f.draws), drawSlowness(f.draws)
			d := f.prepareDeletions(counts)
			f.injectPrepared = func() { d.deleteWhileSlow(slow) }
		}},
}

// massLoss is the least number of deleted routes that Fleetgate may keep until an operator confirms their deletion.
const massLoss = 10

// deletionCount says how many disposables of a kind a trial creates, and how many of them it deletes.
type deletionCount struct {
	kind             *disposableKind
	created, deleted int
}

// drawDeletions draws one deletion, several, or several together with a mass loss of routes.
func drawDeletions(random *rand.Rand) (counts []deletionCount) {
	size, certain := oneOf(random, "one", "several", "several", "several", "mass"), oneOf(random, disposableKinds...)
	for _, k := range disposableKinds {
		if k != certain && (size == "one" || random.IntN(3) == 0) {
			continue
		}
		c := deletionCount{kind: k, created: 1 + random.IntN(3), deleted: 1}
		if k.single {
			c.created = 1
		} else if size != "one" {
			c.deleted += random.IntN(c.created)
		}
		counts = append(counts, c)
	}
	if size == "mass" {
		n := massLoss + random.IntN(2*massLoss)
		counts = append(counts, deletionCount{plainRoute, n, n})
	}
	return counts
}

// deletions holds the disposables of a fault.
type deletions struct {
	*fault
	all, doomed []*disposable

	mayBeHeld []*judge.Witness // of the deletions that may wait for an operator
	endHolds  []func(time.Time)
}

// prepareDeletions creates disposables, waits until all Envoys serve them, and lets the judge follow them.
func (f *fault) prepareDeletions(counts []deletionCount) *deletions {
	s := &deletions{fault: f}
	var texts []string
	for _, c := range counts {
		texts = append(texts, fmt.Sprintf("%s %d of %d", c.kind.name, c.deleted, c.created))
		for n := range c.created {
			d := &disposable{tenants: f.tenants, kind: c.kind, tenant: f.draws.IntN(tenantCount),
				name: fmt.Sprintf("%s-%d-%d", c.kind.name, f.plan.number, len(s.all))}
			c.kind.build(d)
			s.all = append(s.all, d)
			if n < c.deleted {
				s.doomed = append(s.doomed, d)
			}
		}
	}
	f.noteDrawn("%s", strings.Join(texts, ", "))
	f.draws.Shuffle(len(s.doomed), func(i, j int) { s.doomed[i], s.doomed[j] = s.doomed[j], s.doomed[i] })
	f.onClose(func() { _ = s.removeFinalizers(s.all) }) // Otherwise an aborted trial would leave its routes behind.
	for _, d := range s.all {
		f.must(f.tenants.post(f.ctx, d.objects))
	}
	for _, d := range s.all {
		for _, q := range d.requests {
			f.awaitOutcome(q, q.effect.Before)
			w := f.judge.Follow(d.name, q.effect)
			d.witnesses = append(d.witnesses, w)
			f.forEachEnvoy(func(e *envoy) { e.follow(w, q) })
		}
	}
	f.beforeRecovery = append(f.beforeRecovery, s.finish)
	return s
}

func (t *trial) forEachEnvoy(do func(*envoy)) {
	for _, e := range t.envoys() {
		do(e)
	}
}

// awaitOutcome waits until all Envoys answer a request with a status.
func (t *trial) awaitOutcome(q witnessRequest, want int) {
	t.forEachEnvoy(func(e *envoy) {
		t.await(q.url, func() error {
			a := e.ask(t.ctx, q)
			return expect(a.Outcome() == want, "Envoy %s answers %d (%v), want %d", e.name, a.Status, a.Err, want)
		})
	})
}

// witnessesOf returns the witnesses of the doomed disposables of some kinds.
func (s *deletions) witnessesOf(selects func(*disposableKind) bool) (found []*judge.Witness) {
	for _, d := range s.doomed {
		if selects(d.kind) {
			found = append(found, d.witnesses...)
		}
	}
	return found
}

func revokesNothing(k *disposableKind) bool { return !k.revokes }

func opens(k *disposableKind) bool { return k.opens }

func countDisposables(all []*disposable, counts func(*disposable) bool) int {
	return len(slices.DeleteFunc(slices.Clone(all), func(d *disposable) bool { return !counts(d) }))
}

// allowHold lets some deletions wait until finish confirms them. The tenants' own policies may be kept with them.
func (s *deletions) allowHold(selects func(*disposableKind) bool) {
	witnesses := s.witnessesOf(selects)
	s.mayBeHeld = append(s.mayBeHeld, witnesses...)
	s.endHolds = append(s.endHolds, s.judge.AllowLateDeletion(witnesses...), s.judge.AllowLate(judge.PolicyRemovals))
}

func (s *deletions) allowHoldOfMassLoss() {
	if countDisposables(s.doomed, func(d *disposable) bool { return d.kind.deletesRoute }) >= massLoss {
		s.allowHold(revokesNothing)
	}
}

func (s *deletions) deleteAll() {
	gap := oneOf(s.draws, 0, 0, 100*time.Millisecond)
	for _, d := range s.doomed {
		s.judge.BeginDeletion(d.witnesses...)
		for _, object := range d.doomed {
			s.deleteObject(object)
			pause(s.ctx, gap)
		}
		d.deleted = true
		if !d.kind.finalized {
			s.judge.EndDeletion(time.Now(), d.witnesses...)
		}
	}
}

func (t *trial) deleteObject(object string) {
	t.judge.NoteDeleted(resourceOf(object), path.Base(object))
	t.must(t.cluster.do(t.ctx, "DELETE", object, "", nil))
}

func (s *deletions) removeFinalizers(of []*disposable) (err error) {
	for _, d := range of {
		if d.kind.finalized {
			err = errors.Join(err, s.cluster.do(s.ctx, "PATCH", d.doomed[0], `{"metadata": {"finalizers": null}}`, nil))
		}
	}
	return err
}

// finish waits for the remaining deletions, compares the statuses with the answers, and removes all disposables.
func (s *deletions) finish() {
	s.must(s.removeFinalizers(s.all))
	s.judge.EndDeletion(time.Now(), s.witnessesOf(func(k *disposableKind) bool { return k.finalized })...)
	s.awaitChanges()
	if len(s.endHolds) > 0 {
		s.await("held deletions", func() error {
			return errors.Join(s.confirmHeldDeletions(), expect(s.judge.HaveArrived(s.mayBeHeld...), "some are still served"))
		})
	}
	for _, end := range s.endHolds {
		end(time.Now())
	}
	s.compareStatuses(s.all...)
	s.judge.ForgetWitnesses()
	s.forEachEnvoy((*envoy).forgetWitnesses)
	s.removeAll()
}

// confirmHeldDeletions returns nil if no deletion is held. Otherwise it confirms them as an operator would, and returns
// an error, so that callers can poll it.
func (t *trial) confirmHeldDeletions() error {
	v, err := t.replicas[0].getView(t.ctx)
	if err != nil || len(v.Held) == 0 {
		return err
	}
	_, err = t.runFleetgate(t.ctx, t.replicas[0], "cluster", "resume", clusterName, "--server", adminAddress, "--yes")
	return fmt.Errorf("deletions are held: %s (%v)", v.Held[0].Reason, err)
}

// removeAll restores the cluster to its state before the trial. It waits after each route, so that the deletions do not
// count as a mass loss.
func (s *deletions) removeAll() {
	for _, d := range s.all {
		if d.deleted && d.kind.single {
			s.must(s.tenants.post(s.ctx, []object{s.tenants.caBundle(0, clientCAName)}))
			s.awaitOutcome(d.requests[0], passes)
		}
		for _, o := range slices.Backward(d.objects) {
			if object := o[0] + "/" + d.name; !d.deleted || !slices.Contains(d.doomed, object) {
				s.deleteObject(object)
			}
		}
		if d.hasRoute() {
			s.awaitOutcome(d.requests[0], notFound)
		}
	}
}

// outage describes a time in which no replica sees what is deleted.
type outage struct {
	how      string // "refused", "silent" or "stopped"
	lasts    time.Duration
	expiry   bool // the watches cannot be resumed afterwards
	restarts bool // the replicas restart one by one, once the deletions have arrived
}

func drawOutage(random *rand.Rand) outage {
	return outage{how: oneOf(random, "refused", "refused", "silent", "stopped"), lasts: upTo(random, 6*time.Second),
		expiry: random.IntN(4) > 0, restarts: random.IntN(3) == 0}
}

func (s *deletions) deleteDuringOutage(o outage) {
	o.expiry = o.expiry && o.how != "stopped"
	s.noteDrawn("%s for %v; expiry: %t; restarts: %t", o.how, o.lasts, o.expiry, o.restarts)
	var endExemptions []func(time.Time)
	s.forEachEnvoy(func(e *envoy) { endExemptions = append(endExemptions, s.judge.SuspendRule(e.name, judge.LateChange)) })
	end := s.hideCluster(o.how)
	var expiry watchExpiry
	if o.expiry {
		s.undoAtEnd(s.homeProxy.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			return expiry.hits(r) && s.answerWith(w, r, "410", 0)
		}), nil)
	}
	// Fleetgate may keep two AccessPolicies that a list lacks. The second may be a tenant's, which is deleted next.
	if slices.ContainsFunc(s.doomed, (*disposable).deletesPolicy) {
		s.allowHold(opens)
	}
	s.allowHoldOfMassLoss()
	s.deleteAll()
	pause(s.ctx, o.lasts)
	end()
	for _, end := range endExemptions {
		end(time.Now())
	}
	s.confirmEffect("the expiry", func() error { return expect(!o.expiry || expiry.hit.Load(), "no watch was resumed") })
	if o.restarts {
		s.awaitChanges()
		s.restartInTurn(s.replicas...)
	}
}

// hideCluster keeps all replicas from seeing the member cluster until end is called.
func (t *trial) hideCluster(how string) (end func()) {
	if how == "stopped" {
		for _, p := range t.replicas {
			t.keepDown(p, syscall.SIGKILL)
		}
		return func() {
			t.forEachReplica(t.replicas, (*replica).Start)
			t.awaitReady(t.replicas...)
		}
	}
	var flows []machine.Flow
	for _, p := range t.replicas {
		flows = append(flows, machine.Flow{From: p.Host.IP, To: t.cluster.host.IP, Port: t.homeProxy.port})
	}
	filter := t.filterPackets(map[string]machine.Action{"refused": machine.Reset, "silent": machine.Drop}[how], flows...)
	for _, p := range t.replicas {
		t.homeProxy.pinClient(p.Host.IP, "") // An open connection would deliver the events later.
	}
	t.confirmEffect("the outage", func() error { return checkFilterMatched(filter) })
	return func() { t.must(filter.Remove()) }
}

// slowness describes an API server that is slow to answer requests, although its watches work.
type slowness struct {
	answer string // what other requests get: "delay" or "silence"
	wait   time.Duration
	after  time.Duration // how long it lasts before the deletions
}

func drawSlowness(random *rand.Rand) slowness {
	return slowness{answer: oneOf(random, "delay", "silence"), wait: 3*time.Second + upTo(random, 27*time.Second),
		after: upTo(random, 15*time.Second)}
}

// deleteWhileSlow lets new watches pass too, because an API server ends each watch after some minutes.
func (s *deletions) deleteWhileSlow(slow slowness) {
	if slow.answer == "delay" {
		s.noteDrawn("requests wait for %v; deletions after %v", slow.wait, slow.after)
	} else {
		s.noteDrawn("requests get no answer; deletions after %v", slow.after)
	}
	s.awaitChanges()
	s.endExemptions = append(s.endExemptions, s.judge.AllowLate(judge.Passwords, judge.Policy),
		s.judge.AllowLateDeletion(s.witnessesOf(opens)...))
	var hit atomic.Bool
	s.undoAtEnd(s.homeProxy.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Get("watch") == "true" {
			return false
		}
		hit.Store(true)
		return s.answerWith(w, r, slow.answer, slow.wait)
	}), nil)
	pause(s.ctx, slow.after)
	s.confirmEffect("a slow request", func() error { return expect(hit.Load(), "no replica has made a request") })
	s.deleteAll()
}
