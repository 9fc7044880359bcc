package shard

import (
	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// revision returns the effective compiler revision (translate.Revision), given the number stated in a shard or a
// heartbeat. Releases that predate the number state 0, which counts as revision 1.
func revision(stated int) int { return max(stated, 1) }

// avoidOlderCompilers adds to View.Outdated each live session whose compiler is older than the newest compiler of any
// live session. See planner.undoes.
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
// compiler may be older than the compiler that wrote them. If so, the session gets the shard only if no session with a
// newer compiler can take it.
//
// An outdated session may still get any shard that it cannot downgrade. If it got no shards at all, the first upgraded
// replica would collect the shards of every replica that restarts after it.
func (p *planner) undoes(session string, r store.Shard) bool {
	newerOwner := p.live[r.Owner] && !p.view.Outdated[r.Owner]
	return p.view.Outdated[session] && (r.Compiler == 0 || r.Compiler > p.view.compilers[session] || newerOwner)
}

// recompiling reports whether a different compiler revision wrote the shard's records, and the format level allows the
// log to mark records as recompiled.
func (c *Controller) recompiling() bool {
	return c.stamped != c.revision && c.level >= format.Recompiling
}

// followLevel recompiles everything if the group's format level has changed. When the controller next compares all its
// records with the store, it marks as recompiled those that differ only because of the new level.
func (c *Controller) followLevel() {
	if level := c.db.Level(); level != c.level {
		c.level, c.again, c.stamped = level, true, 0
		c.addOutput(c.compiler.SetLevel(level))
	}
}

// sameObject reports whether two payloads of one record were compiled from the same version of the record's source
// object, as far as the payloads show.
func sameObject(kind record.Kind, a, b []byte) bool {
	if kind == record.KindSecret {
		return sameSecret(a, b)
	}
	return record.ObjectIn(a) == record.ObjectIn(b)
}

// sameSecret reports whether two secret payloads have the same sealed content, or are unusable for the same reason. It
// ignores the problems' messages, because another compiler may word them differently. An empty code matches any code,
// because a problem that was written at a format level below format.Causes has no code.
func sameSecret(a, b []byte) bool {
	var x, y record.Secret
	if record.Unmarshal(a, &x) != nil || record.Unmarshal(b, &y) != nil {
		return false
	}
	if x.Problem == nil || y.Problem == nil {
		return x.Problem == y.Problem && x.Version == y.Version
	}
	p, q := x.Problem, y.Problem
	return p.Reason == q.Reason && (p.Code == q.Code || p.Code == "" || q.Code == "")
}

// stamp marks the operations of a proposal that result from a compiler change rather than from an object change. The
// argument complete says that every stored record will be up to date with this compiler once the proposal is applied.
// In that case, stamp also adds the compiler's revision to the proposal.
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
