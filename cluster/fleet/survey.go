package fleet

import (
	"cmp"
	"fmt"
	"time"
)

// Survey describes the progress of a rollout in one member cluster.
type Survey struct {
	Cluster string
	Paused  bool
	Unknown bool      // the cluster's fleets cannot be read at present
	Proven  bool      // some fleet is ready with the installation's image
	Pending []Pending // the fleets that have not finished the rollout
	// Crashed lists the fleets in which an Envoy has crashed while running the installation's image.
	Crashed []Pending
}

// Pending describes a fleet that has not finished the rollout: it is Outdated, Awaited, or both.
type Pending struct {
	Gateway  [2]string // namespace and name
	Outdated bool      // the fleet's release differs from the installation's
	Back     bool      // the update is a rollback to the fleet's previous release
	Awaited  bool      // the rollout waits for the fleet, which was healthy before its update and is not yet again
	Healthy  bool
	Crashed  bool    // an Envoy has crashed, and Failure describes the crash
	Proven   Release // last release with which the fleet was ready
	Failure  string  // why the fleet does not become ready or cannot be updated; empty if no reason is known
}

// Survey reads the progress of the cluster's rollout from its workloads. It omits the fleets that the provisioner does
// not change, such as fleets with invalid parameters.
func (p *Provisioner) Survey(now time.Time) (s Survey) {
	view := p.view.Load()
	if view == nil {
		return Survey{Unknown: true}
	}
	for _, id := range (*view).Gateways() {
		g, decision := p.Decide(id[0], id[1])
		have := (*view).Of(id[0], id[1])
		workload := workloadOf(g, have)
		if decision != Run || workload == nil {
			continue
		}
		m, target := p.currentRolloutState(g, workload), p.Install.target(g)
		f := Pending{Gateway: id, Outdated: m.Release != target, Back: m.Release != target && m.Previous == target,
			Awaited: m.Awaited, Healthy: isHealthy(workload), Proven: m.lastReadyRelease()}
		if why := p.crashReason(id, m, have); why != "" && !f.Outdated {
			s.Crashed = append(s.Crashed, Pending{Gateway: id, Awaited: true, Crashed: true, Proven: m.Previous,
				Failure: why})
		}
		if !f.Outdated && !f.Awaited {
			s.Proven = s.Proven || f.Healthy && m.Image != ""
			continue
		}
		if !f.Outdated {
			f.Failure = workloadFailureReason(workload, have, now)
		} else if err, failed := p.failed.Load(id); failed {
			f.Failure = fmt.Sprint(err) // Pod failures under the old release do not block an update.
		}
		s.Pending = append(s.Pending, f)
	}
	return s
}

// crashReason describes a pod of the fleet whose Envoy has crashed while running the image of the fleet's release, or
// returns "" if there is none. A crash counts for as long as the pod exists. An image that an EnvoyFleet sets is not
// part of a rollout, and is ignored.
func (p *Provisioner) crashReason(id [2]string, m mark, have []Object) (why string) {
	for _, o := range have {
		if p.LastCrash == nil || o.Kind() != kindPod || o.deleting() || m.Image == "" || imageOf(o) != m.Image {
			continue
		}
		if how := p.LastCrash(id[0], id[1], o.uid()); how != "" {
			why = max(why, "the Envoy of pod "+o.Name()+" "+how) // If several pods crashed, max gives a stable result.
		}
	}
	return why
}

// Grant sets the updates that the rollout allows in this cluster, and queues the fleets that may now be updated.
func (p *Provisioner) Grant(t Turn) {
	p.turn.Store(&t)
	for id := range t.Fleets {
		p.Add(id[0], id[1])
	}
}

// currentRolloutState returns the rollout state that a fleet keeps until the rollout updates it. workload is nil for a
// new fleet.
func (p *Provisioner) currentRolloutState(g Gateway, workload Object) mark {
	start := cmp.Or(p.turn.Load().Start, p.Install.target(Gateway{}))
	start.Revision = min(start.Revision, len(revisions))
	m := mark{Release: start}
	if workload != nil {
		m = rolloutStateOf(workload)
		m.Awaited = m.Awaited && !isRolledOut(workload)
	}
	if g.Parameters.Image != nil {
		m.Image = ""
	} else if m.Image == "" { // The fleet's EnvoyFleet no longer sets an image.
		m.Image = start.Image
	}
	return m
}

// mark returns the rollout state with which to render a fleet. The state has the installation's release if the rollout
// now allows this fleet to be updated.
func (p *Provisioner) mark(g Gateway, have []Object) mark {
	workload, target := workloadOf(g, have), p.Install.target(g)
	if p.Rollout == nil {
		return mark{Release: target}
	}
	m := p.currentRolloutState(g, workload)
	if p.turn.Load().Fleets[[2]string{g.Namespace, g.Name}] {
		m = m.afterUpdate(target, workload)
	}
	if m.Release != target || m.Awaited {
		p.Rollout.Wake()
	}
	return m
}
