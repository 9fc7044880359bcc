package keyset

import (
	"fmt"
	"maps"
	"slices"
)

// Report is what a replica or an edge replica says about its keys.
type Report struct {
	Version Version // of the set that it uses
	Problem string  `json:",omitempty"` // why it does not confirm that set, or has no later one
	Served  uint64  `json:",omitempty"` // index of the log up to which it serves
	Proxies []Proxy `json:",omitempty"` // that are connected to it, if the phase concerns them
}

// Proxy is a connected proxy.
type Proxy struct {
	Fleet, ID string
	Done      bool `json:",omitempty"` // it has what the phase requires
}

// Survey is what the leader knows about those who use the keys.
type Survey struct {
	Replicas map[string]Report            // by ID, for all members of the group
	Edges    map[string]map[string]Report // by cluster and pod, for all clusters with edge replicas
	Fleets   map[string][]string          // the proxies that should be connected, for the fleets that the phase concerns
	// Resealed is an index of the log from which on everything is sealed with the key in use, 0 = there is none yet.
	Resealed uint64
}

// ConcernsProxies reports whether proxies must confirm the phase. The authority for traffic between clusters is derived
// from the seal key.
func (s State) ConcernsProxies() bool {
	return s.Is(Seal, Trust, Use, Drop, Manual) || s.Is(Proxies, Reissue)
}

// Reseals reports whether stored values are sealed again in this phase.
func (s State) Reseals() bool { return s.Is(Seal, Reissue, Manual) }

// Agreed reports whether all replicas use the set.
func (s *Set) Agreed(v Survey) bool {
	for _, r := range v.Replicas {
		if r.Version != s.Version {
			return false
		}
	}
	return len(v.Replicas) > 0
}

// WaitsFor names those who have not confirmed the set. If there are none, the rotation may advance.
func (s *Set) WaitsFor(v Survey) (out []string) {
	for _, id := range slices.Sorted(maps.Keys(v.Replicas)) {
		if why := s.objection(v.Replicas[id]); why != "" {
			out = append(out, fmt.Sprintf("replica %s: %s", id, why))
		} else if s.Reseals() && v.Replicas[id].Served < v.Resealed {
			out = append(out, fmt.Sprintf("replica %s: it does not have the resealed values yet", id))
		}
	}
	if s.Reseals() && v.Resealed == 0 {
		out = append(out, "the leader: it has not resealed all values yet")
	}
	if s.Key != Peers { // edge replicas never see that authority
		out = append(out, s.waitsForEdges(v)...)
	}
	if s.ConcernsProxies() {
		out = append(out, s.waitsForProxies(v)...)
	}
	return out
}

// objection returns why a report does not confirm the set, "" = it does.
func (s *Set) objection(r Report) string {
	if r.Problem == "" && r.Version != s.Version {
		return "it does not have these keys yet"
	}
	return r.Problem
}

func (s *Set) waitsForEdges(v Survey) (out []string) {
	for _, cluster := range slices.Sorted(maps.Keys(v.Edges)) {
		pods := v.Edges[cluster]
		if len(pods) == 0 {
			out = append(out, fmt.Sprintf("the edge replicas of cluster %s: none is connected", cluster))
		}
		for _, pod := range slices.Sorted(maps.Keys(pods)) {
			if why := s.objection(pods[pod]); why != "" {
				out = append(out, fmt.Sprintf("edge replica %s of cluster %s: %s", pod, cluster, why))
			}
		}
	}
	return out
}

func (s *Set) waitsForProxies(v Survey) (out []string) {
	done := connected(v)
	for fleet, expected := range v.Fleets {
		for _, id := range expected {
			if _, ok := done[[2]string{fleet, id}]; !ok {
				out = append(out, fmt.Sprintf("proxy %s of Gateway %s: it is not connected", id, fleet))
			}
		}
	}
	lacks := "it has not acknowledged its certificates for traffic between clusters"
	if s.Key == Proxies {
		lacks = "it has not connected with a certificate of the new authority"
	}
	for p, ok := range done {
		if _, concerned := v.Fleets[p[0]]; concerned && !ok {
			out = append(out, fmt.Sprintf("proxy %s of Gateway %s: %s", p[1], p[0], lacks))
		}
	}
	slices.Sort(out)
	return out
}

// connected returns for each connected proxy, by fleet and ID, whether all of its streams are done.
func connected(v Survey) map[[2]string]bool {
	reports := slices.Collect(maps.Values(v.Replicas))
	for _, pods := range v.Edges {
		reports = slices.AppendSeq(reports, maps.Values(pods))
	}
	done := map[[2]string]bool{}
	for _, r := range reports {
		for _, p := range r.Proxies {
			id := [2]string{p.Fleet, p.ID}
			others, seen := done[id]
			done[id] = p.Done && (others || !seen)
		}
	}
	return done
}
