package converge

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Accepted returns store.Command.Accepted for a command that the leader is about to append. It waits for nothing.
func (p *Progress) Accepted(c store.Command) []uint64 {
	var keys []store.Key
	switch {
	case c.Pin != nil:
		keys = append(keys, c.Pin.Key)
	case c.Put != nil:
		for _, op := range c.Put.Ops {
			keys = append(keys, op.Key)
		}
	}
	var out []uint64
	known := map[string]acceptance{} // by fleet
	for i, k := range keys {
		if !store.KeepsProven(k.Kind) {
			continue
		}
		if index := p.acceptedOf(k, known); index > 0 {
			out = append(append(out, make([]uint64, i-len(out))...), index)
		}
	}
	return out
}

// acceptedOf returns the index up to which all fleets that run a record have accepted it. Fleets without proxies do
// not count, and if there are only such fleets, it returns 0.
//
// known holds the answers of fleets that reject nothing, which are the same for all records.
func (p *Progress) acceptedOf(k store.Key, known map[string]acceptance) uint64 {
	lowest := uint64(math.MaxUint64)
	for _, fleet := range p.fleetsOf(k) {
		a, ok := known[fleet]
		if !ok {
			a = p.Acks.accepted(fleet, k)
			if !a.blamed {
				a.index = p.Pipeline.Reaches(fleet, a.index)
			}
			if !a.rejects {
				known[fleet] = a
			}
		}
		if a.counts {
			lowest = min(lowest, a.index)
		}
	}
	if lowest == math.MaxUint64 {
		return 0
	}
	return lowest
}

// fleetsOf returns the fleets that may run the stored content of a Gateway, a ListenerSet or a route. It reads the
// store, because the assembled state is locked during each step.
func (p *Progress) fleetsOf(k store.Key) (fleets []string) {
	if k.Kind == record.KindGateway {
		return []string{record.FleetName(k.Cluster, k.Namespace, k.Name)}
	}
	var v struct {
		Parent  record.Parent // of a ListenerSet
		Parents []record.Parent
		Scope   string
	}
	if r, err := p.Store.Get(k); err != nil || r == nil || record.Unmarshal(r.Cur.Payload, &v) != nil {
		return nil
	}
	switch {
	case k.Kind == record.KindListenerSet:
		return []string{record.FleetName(k.Cluster, v.Parent.Namespace, v.Parent.Name)}
	case v.Scope != "": // any Gateway may accept it by default
		return p.Acks.fleetsIn(k.Cluster)
	}
	for _, parent := range v.Parents {
		of := store.Key{Cluster: k.Cluster, Namespace: parent.Namespace, Kind: record.KindGateway, Name: parent.Name}
		if parent.Kind != "Gateway" {
			of.Kind = record.KindListenerSet
		}
		fleets = append(fleets, p.fleetsOf(of)...)
	}
	return fleets
}

// fleetsIn returns the fleets of a member cluster that have reported proxies.
func (a *Acks) fleetsIn(cluster string) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(a.proxies)),
		func(fleet string) bool { return !strings.HasPrefix(fleet, record.Join(cluster, "")) })
}

// acceptance is what the connected proxies of a fleet say about a record.
type acceptance struct {
	index   uint64 // the highest at which at least half have accepted it, so one that is stuck holds nothing back
	counts  bool   // there are such proxies
	rejects bool   // one of them rejects anything
	blamed  bool   // one of them rejects this record
}

func (a *Acks) accepted(fleet string, k store.Key) (out acceptance) {
	a.mu.Lock()
	var indexes []uint64
	for _, r := range a.proxies[fleet] {
		if !r.connected() {
			continue
		}
		index, rejected := r.Acked, r.Rejected
		if len(rejected) == 0 && r.Acked <= r.tainted { // it has ACKed nothing since its last rejection
			rejected = r.refused
		}
		if blames(rejected, k) { // its ACKs pass over what it rejects
			index, out.blamed = r.clean, true
		}
		indexes, out.rejects = append(indexes, index), out.rejects || len(rejected) > 0
	}
	a.mu.Unlock()
	out.counts = len(indexes) > 0
	if out.counts {
		slices.Sort(indexes)
		out.index = indexes[len(indexes)/2]
	}
	return out
}

func blames(rejections []xds.Rejection, k store.Key) bool {
	return slices.ContainsFunc(rejections, func(r xds.Rejection) bool {
		_, suspect := r.Parts[assemble.PartID(k)]
		return suspect
	})
}
