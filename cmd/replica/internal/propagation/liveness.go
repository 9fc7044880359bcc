package propagation

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Change names an entry of the history.
type Change struct {
	Index uint64
	Key   record.Key
}

// progress is the state of a batch, which all its changes share.
type progress struct {
	api.Liveness
	rejecting map[string]uint64 // fleets with a proxy that rejects something, and the index of the batch there
}

// Liveness returns whether and when the proxies ran each of some changes, which this replica has assembled.
func (t *Tracker) Liveness(changes []Change) []api.Liveness {
	out := make([]api.Liveness, len(changes))
	known := map[*batch]progress{}
	for i, c := range changes {
		e, final := t.lookUp(c)
		if e == nil {
			out[i] = final
			continue
		}
		p, ok := known[e.batch]
		if !ok {
			p = t.progressOf(e.batch)
			known[e.batch] = p
		}
		out[i] = t.livenessOf(c, e, p)
	}
	return out
}

// lookUp returns the entry of a change or, if the state of the proxies does not matter, its liveness.
func (t *Tracker) lookUp(c Change) (*entry, api.Liveness) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := find(t.entries, c.Index)
	switch {
	case t.began.IsZero():
		return nil, Unknown("the group is changing its leader")
	case e == nil && len(t.entries) == maxEntries && c.Index < t.entries[0].index:
		return nil, Unknown("it is older than the changes that the leader remembers")
	case e == nil:
		return nil, Unknown("the leader knows only the changes since it took over, at " +
			t.began.UTC().Format(time.RFC3339))
	case slices.Contains(e.globals, c.Key):
		return nil, api.Liveness{State: api.ChangeGlobal}
	}
	if reason, rejected := e.rejected[c.Key]; rejected {
		return nil, api.Liveness{State: api.ChangeRejected, Reason: reason}
	}
	return e, api.Liveness{}
}

func (t *Tracker) progressOf(b *batch) progress {
	t.mu.Lock()
	fleets, waiting, live := maps.Clone(b.fleets), b.waiting > 0, b.live
	t.mu.Unlock()
	p := progress{rejecting: map[string]uint64{}}
	for fleet, to := range fleets {
		c := status.Convergence{Acked: to.proxies, Counted: to.proxies}
		if !to.acked {
			c = t.cfg.Fleets.Converged(fleet, to.index, record.Key{})
		}
		p.Proxies.Good += c.Acked
		p.Proxies.Total += c.Counted
		if _, rejects := t.cfg.Fleets.AckedIndex(fleet); rejects {
			p.rejecting[fleet] = to.index
		}
	}
	switch {
	case len(fleets) == 0:
		p.State = api.ChangeNotSent
	case waiting:
		p.State = api.ChangeWaiting
	case live.IsZero():
		p.State = api.ChangeNoProxies
	default:
		p.State, p.Time = api.ChangeLive, live.UTC()
	}
	return p
}

func (t *Tracker) livenessOf(c Change, e *entry, p progress) api.Liveness {
	for fleet, index := range p.rejecting { // too few proxies for a pin may reject it
		if why := t.cfg.Fleets.Converged(fleet, index, c.Key).Rejected; why != "" && t.cfg.Modified(c.Key) == c.Index {
			return api.Liveness{State: api.ChangeRejected, Reason: why}
		}
	}
	out := p.Liveness
	out.Stages = e.stages(out.Time)
	if out.State == api.ChangeLive {
		for _, s := range out.Stages {
			out.Seconds += s.Seconds
		}
		out.Seconds = math.Round(out.Seconds*1e6) / 1e6
	}
	return out
}

// Unknown returns the liveness of a change of which nothing is known.
func Unknown(why string) api.Liveness { return api.Liveness{State: api.ChangeUnknown, Reason: why} }
