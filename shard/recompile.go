package shard

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// revision returns the revision of a compiler (translate.Revision) as a shard or a heartbeat states it. Releases that
// state none have the first.
func revision(stated int) int { return max(stated, 1) }

// avoidOlderCompilers notes the sessions whose compiler is older than that of another live session; see planner.undoes.
func avoidOlderCompilers(v *View, live map[string]Heartbeat) {
	newest, compilers := 0, map[string]int{}
	for s, b := range live {
		compilers[s] = revision(max(b.Compiler, b.Revision))
		newest = max(newest, compilers[s])
	}
	for s := range live {
		if compilers[s] < newest {
			if v.Outdated == nil {
				v.Outdated, v.compilers = map[string]bool{}, compilers
			}
			v.Outdated[s] = true
		}
	}
}

// undoes reports whether a session may have an older compiler than the one that wrote the records of a shard. It then
// gets the shard only if no newer session can. Other shards go to any session, or else the first upgraded replica would
// collect the shards of all that restart after it.
func (p *planner) undoes(session string, r store.Shard) bool {
	newerOwner := p.live[r.Owner] && !p.view.Outdated[r.Owner]
	return p.view.Outdated[session] && (r.Compiler == 0 || r.Compiler > p.view.compilers[session] || newerOwner)
}

// recompiling reports whether another revision of the compiler wrote the shard's records, and the log can say so.
func (c *Controller) recompiling() bool {
	return c.stamped != c.revision && c.level >= format.Recompiling
}

// followLevel compiles everything again if the group's format level was raised. The sweep that follows marks the
// records that differ only for that reason.
func (c *Controller) followLevel() {
	if level := c.db.Level(); level != c.level {
		c.level, c.again, c.stamped = level, true, 0
		c.addOutput(c.compiler.SetLevel(level))
	}
}

// sameObject reports whether two payloads of a record come from the same version of its object, as far as they tell. A
// usable secret differs only if its content has changed.
func sameObject(kind record.Kind, a, b []byte) bool {
	if kind == record.KindSecret {
		return sameFault(a, b)
	}
	return record.ObjectIn(a) == record.ObjectIn(b)
}

// sameFault reports whether two secrets are unusable for the same reason. Their messages may differ, because another
// compiler may have other words. A problem from below format.Causes has no code.
func sameFault(a, b []byte) bool {
	var x, y record.Secret
	if record.Unmarshal(a, &x) != nil || record.Unmarshal(b, &y) != nil || x.Problem == nil || y.Problem == nil {
		return false
	}
	p, q := x.Problem, y.Problem
	return p.Reason == q.Reason && (p.Code == q.Code || p.Code == "" || q.Code == "")
}

// stamp marks the operations of a proposal that only recompile. complete means that the store has every record as this
// compiler writes it afterwards: the proposal then states the compiler's revision.
func (c *Controller) stamp(p *store.PutCommand, complete bool) {
	if !c.recompiling() {
		return
	}
	for _, op := range p.Ops {
		p.Recompiled = append(p.Recompiled, c.recompiled[op.Content])
	}
	if complete {
		p.Compiler, c.stamped, c.recompiled = c.revision, c.revision, nil
	}
}
