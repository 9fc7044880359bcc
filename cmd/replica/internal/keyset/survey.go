package keyset

import (
	"fmt"
	"maps"
	"slices"
)

// Report describes the keys that a replica or an edge replica uses.
type Report struct {
	Version Version // the version of the set that the replica uses
	Problem string  `json:",omitempty"` // why the replica does not confirm that set, or cannot load a later one
	Served  uint64  `json:",omitempty"` // the log index of the configuration that the replica serves
	Proxies []Proxy `json:",omitempty"` // the connected proxies, if the phase concerns them
}

// Proxy is a connected proxy.
type Proxy struct {
	Fleet, ID string
	Done      bool `json:",omitempty"` // Done means that the proxy has confirmed the phase.
}

// Survey holds the reports that the leader has gathered from the replicas, edge replicas and proxies that use the keys.
type Survey struct {
	Replicas map[string]Report            // by ID, for all members of the group
	Edges    map[string]map[string]Report // by cluster and pod, for all clusters with edge replicas
	Fleets   map[string][]string          // the expected proxy IDs of each fleet that must confirm the phase
	// Resealed is the log index at which resealing finished: as of that index, all values are sealed with the key in
	// use. Zero means that resealing has not finished.
	Resealed uint64
}

// NeedsProxyConfirmation reports whether proxies must confirm the current phase. They must also confirm most phases of
// a seal key rotation, because the CA for traffic between clusters is derived from the seal key.
func (s State) NeedsProxyConfirmation() bool {
	return s.InPhase(Seal, Trust, Use, Drop, Manual) || s.InPhase(Proxies, Reissue)
}

// Reseals reports whether stored values are sealed again in this phase.
func (s State) Reseals() bool { return s.InPhase(Seal, Reissue, Manual) }

// IsUsedByAll reports whether all replicas use the set.
func (s *Set) IsUsedByAll(v Survey) bool {
	for _, r := range v.Replicas {
		if r.Version != s.Version {
			return false
		}
	}
	return len(v.Replicas) > 0
}

// DescribeUnconfirmed describes the replicas, edge replicas and proxies that have not confirmed the set. If the result
// is empty, the rotation may advance.
func (s *Set) DescribeUnconfirmed(v Survey) (out []string) {
	for _, id := range slices.Sorted(maps.Keys(v.Replicas)) {
		if why := s.unconfirmedReason(v.Replicas[id]); why != "" {
			out = append(out, fmt.Sprintf("replica %s: %s", id, why))
		} else if s.Reseals() && v.Replicas[id].Served < v.Resealed {
			out = append(out, fmt.Sprintf("replica %s: it does not have the resealed values yet", id))
		}
	}
	if s.Reseals() && v.Resealed == 0 {
		out = append(out, "the leader: it has not resealed all values yet")
	}
	if s.Key != Peers { // Edge replicas never see the peer CA.
		out = append(out, s.describeUnconfirmedEdges(v)...)
	}
	if s.NeedsProxyConfirmation() {
		out = append(out, s.describeUnconfirmedProxies(v)...)
	}
	return out
}

// unconfirmedReason returns why a report does not confirm the set, or "" if it does.
func (s *Set) unconfirmedReason(r Report) string {
	if r.Problem == "" && r.Version != s.Version {
		return "it does not have these keys yet"
	}
	return r.Problem
}

func (s *Set) describeUnconfirmedEdges(v Survey) (out []string) {
	for _, cluster := range slices.Sorted(maps.Keys(v.Edges)) {
		pods := v.Edges[cluster]
		if len(pods) == 0 {
			out = append(out, fmt.Sprintf("the edge replicas of cluster %s: none is connected", cluster))
		}
		for _, pod := range slices.Sorted(maps.Keys(pods)) {
			if why := s.unconfirmedReason(pods[pod]); why != "" {
				out = append(out, fmt.Sprintf("edge replica %s of cluster %s: %s", pod, cluster, why))
			}
		}
	}
	return out
}

func (s *Set) describeUnconfirmedProxies(v Survey) (out []string) {
	done := confirmationsByProxy(v)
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

// confirmationsByProxy returns the connected proxies, by fleet and ID. Each value says whether all xDS streams of the
// proxy have confirmed the current rotation phase.
func confirmationsByProxy(v Survey) map[[2]string]bool {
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
