// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"fmt"
	"maps"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fleetgate/fleetgate/translate/record"
)

var missedKinds = []string{"AccessPolicy", "HTTPRoute", "Service"}

// addTeams adds ten protected routes, each to a Service of another namespace that a grant allows. It returns a
// function that deletes those of the new objects that have a kind.
func (p *replica) addTeams() (remove func(kind string)) {
	names := []string{"t0", "t1", "t2", "t3", "t4", "t5", "t6", "t7", "t8", "t9"}
	for _, name := range names {
		p.apply(kindNamespace, "metadata: {name: "+name+"}")
		meta := fmt.Sprintf("metadata: {namespace: %s, name: %[1]s}", name)
		p.apply("ReferenceGrant", "{"+meta+", spec: {to: [{group: '', kind: Service}], "+
			"from: [{group: "+gatewayGroup+", kind: HTTPRoute, namespace: shop}]}}")
		p.apply("Service", "{"+meta+", spec: {ports: [{port: 80, protocol: TCP}]}}")
		p.apply(access.name, policyFor(name, name))
		p.apply("HTTPRoute", fmt.Sprintf("{metadata: {namespace: shop, name: %s}, spec: {parentRefs: [{name: g}], "+
			"rules: [{backendRefs: [{namespace: %[1]s, name: %[1]s, port: 80}]}]}}", name))
	}
	time.Sleep(2 * time.Second)
	return func(kind string) {
		for _, name := range names {
			if kind == "HTTPRoute" || kind == access.name {
				p.remove(kind, "shop", name)
			} else {
				p.remove(kind, name, name)
			}
		}
	}
}

// cutWatches makes the open watches miss all changes. It returns a function that lets them expire.
func (s *simulated) cutWatches() (expire func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	cut := s.watches
	s.watches = map[*simulatedWatch]bool{}
	return func() {
		s.mu.Lock()
		maps.Copy(s.watches, cut)
		s.mu.Unlock()
		s.expire()
		time.Sleep(10 * time.Second)
	}
}

// startAnother starts a second replica and makes it the owner of the shard. Calling back stops the second replica and
// makes p the owner again.
func (p *replica) startAnother() (back func()) {
	source, manager, stop := p.source, p.manager, p.stop
	p.t.Cleanup(stop)
	p.stop = func() {}
	p.restart()
	time.Sleep(2 * time.Second)
	return func() {
		p.stop()
		p.source, p.manager, p.stop = source, manager, stop
		p.assign(manager.Heartbeat().Session)
		time.Sleep(10 * time.Second)
	}
}

// missDeletions cuts the reader off while another one commits the deletion of most objects of a kind.
func (p *replica) missDeletions(kind string) {
	remove := p.addTeams()
	expire := p.cutWatches()
	back := p.startAnother()
	before := p.records()
	remove(kind)
	time.Sleep(2 * time.Second)
	committed := p.records()
	expire()
	if maps.Equal(before, committed) || len(p.source.Held()) > 0 {
		p.t.Fatalf("deletions of %s that a watch has shown are not committed", kind)
	}
	back()
	if len(p.source.Held()) == 0 {
		p.t.Fatalf("the reader that has missed the deletions of %s holds nothing", kind)
	}
	p.replacePod()
	time.Sleep(2 * time.Second)
	if kind != "Service" && !p.hasPod() {
		p.t.Errorf("endpoints wait for %s", kind)
	}
	p.assign(p.manager.Heartbeat().Session) // The write of the endpoints must have left the watermark.
	time.Sleep(10 * time.Second)
	written := p.changedSince(committed)
	for k := range p.records() {
		// The Services of held routes still exist, and no stored route refers to their records.
		unused := kind == "HTTPRoute" && (k.Kind == record.KindBackend || k.Kind == record.KindEndpoints) &&
			!p.db.IsReferenced(k)
		if _, had := committed[k]; !had && !unused {
			written = append(written, k)
		}
	}
	if len(written) > 0 {
		p.t.Errorf("deleted objects of kind %s are back in %v", kind, written)
	}
	p.source.ReleaseHeld(func([]string) bool { return true })
	time.Sleep(5 * time.Second)
	p.checkHealthy("after the confirmation")
	if !maps.Equal(p.records(), committed) {
		p.t.Errorf("the confirmation has changed %v", p.changedSince(committed))
	}
}

func TestAHoldBringsNoCommittedDeletionBack(t *testing.T) {
	for _, kind := range missedKinds {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { newReplica(t).missDeletions(kind) })
		})
	}
}

func TestAHoldOfAllReadersOutlastsAHandover(t *testing.T) {
	for _, kind := range missedKinds {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newReplica(t)
				remove := p.addTeams()
				back := p.startAnother()
				before, expire := p.records(), p.cutWatches()
				remove(kind)
				expire()
				back()
				p.replacePod()
				p.apply("HTTPRoute", routeTo("new", "s"))
				time.Sleep(2 * time.Second)
				changed, problems := p.changedSince(before), p.manager.Problems()
				if len(changed)+len(problems) > 0 || len(p.records()) == len(before) || !p.hasPod() {
					t.Errorf("changed: %v; problems: %v; the pod is served: %t", changed, problems, p.hasPod())
				}
			})
		})
	}
}
