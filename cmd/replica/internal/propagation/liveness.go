package propagation

import (
	"math"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/status"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Change identifies one change in the history by its log index and its record.
type Change struct {
	Index uint64
	Key   record.Key
}

// batchProgress says how many proxies have ACKed a batch of log entries, and whether the batch is live. All changes in
// the batch share this state.
type batchProgress struct {
	api.Liveness
	// rejectingFleets holds the fleets in which some proxy rejects configuration. Each value is the index that the
	// fleet must ACK for this batch.
	rejectingFleets map[string]uint64
}

// Liveness returns, for each change, whether and when it became live on the proxies. This replica must already have
// assembled the changes.
func (t *Tracker) Liveness(changes []Change) []api.Liveness {
	out := make([]api.Liveness, len(changes))
	known := map[*entryBatch]batchProgress{}
	for i, c := range changes {
		e, final := t.findEntryOrFinalState(c)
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

// findEntryOrFinalState returns the tracked log entry that contains a change. For a change that is unknown, global or
// already rejected, the proxies' ACKs do not matter: findEntryOrFinalState then returns a nil entry and the change's
// final state.
func (t *Tracker) findEntryOrFinalState(c Change) (*trackedEntry, api.Liveness) {
	t.mu.Lock()
	defer t.mu.Unlock()
	e := findEntry(t.entries, c.Index)
	switch {
	case t.termStart.IsZero():
		return nil, UnknownLiveness("the group is changing its leader")
	case e == nil && len(t.entries) == maxTrackedEntries && c.Index < t.entries[0].index:
		return nil, UnknownLiveness("it is older than the changes that the leader remembers")
	case e == nil:
		return nil, UnknownLiveness("the leader knows only the changes since it took over, at " +
			t.termStart.UTC().Format(time.RFC3339))
	case slices.Contains(e.changedGlobalPolicies, c.Key):
		return nil, api.Liveness{State: api.ChangeGlobal}
	}
	if reason, rejected := e.rejectionReasons[c.Key]; rejected {
		return nil, api.Liveness{State: api.ChangeRejected, Reason: reason}
	}
	return e, api.Liveness{}
}

func (t *Tracker) progressOf(b *entryBatch) batchProgress {
	t.mu.Lock()
	fleets, waiting, live := slices.Clone(b.fleets), b.pendingFleetCount > 0, b.liveAt
	t.mu.Unlock()
	p := batchProgress{rejectingFleets: map[string]uint64{}}
	for _, to := range fleets {
		c := status.Convergence{Acked: to.proxyCount, Counted: to.proxyCount}
		if !to.acked {
			c = t.cfg.Fleets.Converged(to.fleet, to.index, record.Key{})
		}
		p.Proxies.Good += c.Acked
		p.Proxies.Total += c.Counted
		if _, rejects := t.cfg.Fleets.AckedIndex(to.fleet); rejects {
			p.rejectingFleets[to.fleet] = to.index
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

func (t *Tracker) livenessOf(c Change, e *trackedEntry, p batchProgress) api.Liveness {
	// Report the change as rejected if any proxy rejects it, even if too few proxies do so for its record to be pinned
	// to an earlier version.
	for fleet, index := range p.rejectingFleets {
		if why := t.cfg.Fleets.Converged(fleet, index, c.Key).Rejected; why != "" && t.cfg.ModifiedIndex(c.Key) == c.Index {
			return api.Liveness{State: api.ChangeRejected, Reason: why}
		}
	}
	out := p.Liveness
	out.Stages = e.stageDurations(out.Time)
	if out.State == api.ChangeLive {
		for _, s := range out.Stages {
			out.Seconds += s.Seconds
		}
		out.Seconds = math.Round(out.Seconds*1e6) / 1e6
	}
	return out
}

// UnknownLiveness returns the liveness of a change whose state is unknown for the given reason.
func UnknownLiveness(why string) api.Liveness {
	return api.Liveness{State: api.ChangeUnknown, Reason: why}
}
