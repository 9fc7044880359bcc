package shard

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// revision returns the compiler revision (translate.Revision) that a shard or a heartbeat states. Releases that do not
// state a revision have revision 1.
func revision(stated int) int { return max(stated, 1) }

// avoidOlderCompilers marks a session as outdated if another live session has a newer compiler. See planner.undoes.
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

// undoes reports whether assigning a shard to a session could downgrade the shard's records, because the session's
// compiler may be older than the compiler that wrote them. The session then gets the shard only if no newer session can
// take it. All other shards may go to any session. Otherwise the first upgraded replica would collect the shards of
// every replica that restarts after it.
func (p *planner) undoes(session string, r store.Shard) bool {
	newerOwner := p.live[r.Owner] && !p.view.Outdated[r.Owner]
	return p.view.Outdated[session] && (r.Compiler == 0 || r.Compiler > p.view.compilers[session] || newerOwner)
}

// recompiling reports whether a different compiler revision wrote the shard's records, and the format level allows the
// log to mark records as recompiled.
func (c *Controller) recompiling() bool {
	return c.stamped != c.revision && c.level >= format.Recompiling
}

// followLevel recompiles everything if the group's format level was raised. The next sweep marks the records that
// differ only because of the new level.
func (c *Controller) followLevel() {
	if level := c.db.Level(); level != c.level {
		c.level, c.again, c.stamped = level, true, 0
		c.addOutput(c.compiler.SetLevel(level))
	}
}

// sameObject reports whether two payloads of a record were compiled from the same version of its object, as far as the
// payloads show. Two payloads of a valid secret differ only if the secret's content has changed.
func sameObject(kind record.Kind, a, b []byte) bool {
	if kind == record.KindSecret {
		return sameSecretProblem(a, b)
	}
	return record.ObjectIn(a) == record.ObjectIn(b)
}

// sameSecretProblem reports whether two secrets are unusable for the same reason. It ignores the messages, because
// another compiler may word them differently. A problem that was written below format.Causes has no code.
func sameSecretProblem(a, b []byte) bool {
	var x, y record.Secret
	if record.Unmarshal(a, &x) != nil || record.Unmarshal(b, &y) != nil || x.Problem == nil || y.Problem == nil {
		return false
	}
	p, q := x.Problem, y.Problem
	return p.Reason == q.Reason && (p.Code == q.Code || p.Code == "" || q.Code == "")
}

// stamp marks the operations of a proposal that result only from recompilation. complete means that after this
// proposal, every stored record is up to date with this compiler. The proposal then carries the compiler's revision.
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
