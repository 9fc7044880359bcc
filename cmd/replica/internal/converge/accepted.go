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

// Accepted returns the value of store.Command.Accepted for a command that the leader is about to append to the Raft
// log. For each record in the command, the result holds the log index up to which proxies have accepted that record, or
// 0 if that is unknown. Accepted does not block.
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
	known := map[string]recordAcceptance{} // by fleet
	for i, k := range keys {
		if !store.KeepsProven(k.Kind) {
			continue
		}
		if index := p.acceptedIndex(k, known); index > 0 {
			out = append(append(out, make([]uint64, i-len(out))...), index)
		}
	}
	return out
}

// acceptedIndex returns the log index up to which every fleet that runs a record has accepted the record. It ignores
// fleets without proxies, and returns 0 if no fleet has proxies.
//
// The argument cache holds the results, by fleet, that are valid for every record. These are the results of the fleets
// whose proxies reject nothing.
func (p *Progress) acceptedIndex(k store.Key, cache map[string]recordAcceptance) uint64 {
	lowest := uint64(math.MaxUint64)
	for _, fleet := range p.fleetsOf(k) {
		a, ok := cache[fleet]
		if !ok {
			a = p.Acks.fleetAcceptance(fleet, k)
			if !a.rejectsRecord {
				a.index = p.Pipeline.EffectiveIndex(fleet, a.index)
			}
			if !a.rejectsAny {
				cache[fleet] = a
			}
		}
		if a.hasProxies {
			lowest = min(lowest, a.index)
		}
	}
	if lowest == math.MaxUint64 {
		return 0
	}
	return lowest
}

// fleetsOf returns the fleets that may run the stored content of a Gateway, ListenerSet or route. It must not block, so
// it reads the store rather than assemble.State, which is locked while the pipeline applies changes.
func (p *Progress) fleetsOf(k store.Key) (fleets []string) {
	if k.Kind == record.KindGateway {
		return []string{record.FleetName(k.Cluster, k.Namespace, k.Name)}
	}
	var v struct {
		Parent  record.Parent // set for a ListenerSet
		Parents []record.Parent
		Scope   string
	}
	if r, err := p.Store.Get(k); err != nil || r == nil || record.Unmarshal(r.Cur.Payload, &v) != nil {
		return nil
	}
	switch {
	case k.Kind == record.KindListenerSet:
		return []string{record.FleetName(k.Cluster, v.Parent.Namespace, v.Parent.Name)}
	case v.Scope != "": // The route may attach to any default Gateway.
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

// recordAcceptance summarizes up to which log index the connected proxies of a fleet have accepted a record.
type recordAcceptance struct {
	// index is the highest log index up to which at least half of the proxies have accepted the record. Using the
	// median keeps one stuck proxy from holding the index back.
	index         uint64
	hasProxies    bool // The fleet has connected proxies.
	rejectsAny    bool // At least one proxy rejects a resource.
	rejectsRecord bool // At least one proxy rejects this record.
}

func (a *Acks) fleetAcceptance(fleet string, k store.Key) (out recordAcceptance) {
	a.mu.Lock()
	var indexes []uint64
	for _, r := range a.proxies[fleet] {
		if !r.connected() {
			continue
		}
		index, rejected := r.Acked, r.Rejected
		if len(rejected) == 0 && r.Acked <= r.ackedWhileRejecting { // The proxy has ACKed nothing since its last rejection.
			rejected = r.lastRejections
		}
		// If the proxy rejects this record, use the index that the proxy ACKed before the rejection. Later ACKs do not
		// cover the rejected resource.
		if blamesRecord(rejected, k) {
			index, out.rejectsRecord = r.ackedWithoutRejection, true
		}
		indexes, out.rejectsAny = append(indexes, index), out.rejectsAny || len(rejected) > 0
	}
	a.mu.Unlock()
	out.hasProxies = len(indexes) > 0
	if out.hasProxies {
		slices.Sort(indexes)
		out.index = indexes[len(indexes)/2]
	}
	return out
}

func blamesRecord(rejections []xds.Rejection, k store.Key) bool {
	return slices.ContainsFunc(rejections, func(r xds.Rejection) bool {
		_, suspect := r.Parts[assemble.PartID(k)]
		return suspect
	})
}
