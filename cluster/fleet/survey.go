package fleet

import (
	"cmp"
	"fmt"
	"time"
)

// Survey is how far the fleets of a member cluster are in a rollout.
type Survey struct {
	Cluster string
	Paused  bool
	Unknown bool      // the cluster's fleets cannot be read at present
	Proven  bool      // some fleet is ready with the installation's image
	Pending []Pending // the fleets that are not through the rollout
	// Crashed are the fleets that have a pod whose Envoy has crashed with the image of the installation.
	Crashed []Pending
}

// Pending is a fleet that is outdated, or awaited, or both.
type Pending struct {
	Gateway  [2]string // namespace and name
	Outdated bool      // the fleet's release differs from the installation's
	Back     bool      // the installation's release is the fleet's previous release
	Awaited  bool      // the fleet was healthy before its turn, and has not recovered yet
	Healthy  bool
	Crashed  bool    // Failure says how an Envoy has crashed
	Proven   Release // last release with which the fleet was ready
	Failure  string  // why it does not become ready, or cannot be updated; "" = no reason is known
}

// Survey reads the state of the cluster's rollout from its workloads. It leaves out the fleets that the provisioner
// does not change, such as those with invalid parameters.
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
		m, target := p.present(g, workload), p.Install.target(g)
		f := Pending{Gateway: id, Outdated: m.Release != target, Back: m.Release != target && m.Previous == target,
			Awaited: m.Awaited, Healthy: healthy(workload), Proven: m.proven()}
		if why := p.crash(id, m, have); why != "" && !f.Outdated {
			s.Crashed = append(s.Crashed, Pending{Gateway: id, Awaited: true, Crashed: true, Proven: m.Previous,
				Failure: why})
		}
		if !f.Outdated && !f.Awaited {
			s.Proven = s.Proven || f.Healthy && m.Image != ""
			continue
		}
		if !f.Outdated {
			f.Failure = failure(workload, have, now)
		} else if err, failed := p.failed.Load(id); failed {
			f.Failure = fmt.Sprint(err) // trouble with the old release does not prevent an update
		}
		s.Pending = append(s.Pending, f)
	}
	return s
}

// crash returns which pod of a fleet has crashed with the image of its mark, and how, or "" if none has. A crash counts
// for as long as the pod exists. An image that an EnvoyFleet sets is no part of a rollout.
func (p *Provisioner) crash(id [2]string, m mark, have []Object) (why string) {
	for _, o := range have {
		if p.LastCrash == nil || o.Kind() != kindPod || o.deleting() || m.Image == "" || imageOf(o) != m.Image {
			continue
		}
		if how := p.LastCrash(id[0], id[1], o.uid()); how != "" {
			why = max(why, "the Envoy of pod "+o.Name()+" "+how) // the same one each time
		}
	}
	return why
}

// Grant replaces the cluster's turn, and queues the fleets that may now be updated.
func (p *Provisioner) Grant(t Turn) {
	p.turn.Store(&t)
	for id := range t.Fleets {
		p.Add(id[0], id[1])
	}
}

// present returns the mark that a fleet has unless it gets its turn. workload is nil for a new fleet.
func (p *Provisioner) present(g Gateway, workload Object) mark {
	start := cmp.Or(p.turn.Load().Start, p.Install.target(Gateway{}))
	start.Revision = min(start.Revision, len(revisions))
	m := mark{Release: start}
	if workload != nil {
		m = markOf(workload)
		m.Awaited = m.Awaited && !rolledOut(workload)
	}
	if g.Parameters.Image != nil {
		m.Image = ""
	} else if m.Image == "" { // its EnvoyFleet has just stopped setting one
		m.Image = start.Image
	}
	return m
}

// mark returns the mark with which a fleet is rendered.
func (p *Provisioner) mark(g Gateway, have []Object) mark {
	workload, target := workloadOf(g, have), p.Install.target(g)
	if p.Rollout == nil {
		return mark{Release: target}
	}
	m := p.present(g, workload)
	if p.turn.Load().Fleets[[2]string{g.Namespace, g.Name}] {
		m = m.next(target, workload)
	}
	if m.Release != target || m.Awaited {
		p.Rollout.Wake()
	}
	return m
}
