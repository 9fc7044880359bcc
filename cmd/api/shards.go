package api

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/store"
)

// PlaceRequest is the body of POST /v1/shards/place. It chooses the replica that compiles a shard.
type PlaceRequest struct {
	Shard   uint64 `json:"shard"`
	Replica string `json:"replica"` // ID; "" = the leader chooses
}

// DrainRequest is the body of POST /v1/replicas/drain. It says whether a replica should give up its shards.
type DrainRequest struct {
	Replica string `json:"replica"` // ID
	Drained bool   `json:"drained"`
}

// FillRows gives the shards both of their names, "shards" and "rows". Replicas of earlier releases send only one.
func (v *View) FillRows() {
	if v.Shards == nil {
		v.Shards = v.Rows
	}
	v.Rows = v.Shards
	for i := range v.Replicas {
		r := &v.Replicas[i]
		r.Shards = cmp.Or(r.Shards, r.Rows)
		r.Rows = r.Shards
	}
}

// ListShards returns all shards, sorted by ID, with their namespaces and movements.
func (v View) ListShards() []Shard {
	out, of := slices.Clone(v.Shards), map[string][]*Shard{}
	for i := range out {
		s := &out[i]
		s.Namespaces, s.Movement = []string{}, v.movement(*s)
		of[s.Cluster] = append(of[s.Cluster], s)
	}
	for _, c := range v.Clusters {
		shards := of[c.Name]
		slices.SortFunc(shards, func(a, b *Shard) int { return cmp.Compare(a.From, b.From) })
		for _, namespace := range c.Namespaces {
			hash := fmt.Sprintf("%016x", store.Hash(namespace))
			at, exact := slices.BinarySearchFunc(shards, hash, func(s *Shard, hash string) int {
				return cmp.Compare(s.From, hash)
			})
			if !exact {
				at--
			}
			if at >= 0 {
				shards[at].Namespaces = append(shards[at].Namespaces, namespace)
			}
		}
	}
	slices.SortFunc(out, func(a, b Shard) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// movement describes whether and where a shard moves, and what it waits for. It is empty for a shard that stays where
// the leader put it.
func (v View) movement(s Shard) string {
	switch {
	case s.Next != "":
		return "moving to " + s.Next
	case s.Placed == s.Owner && s.Placed != "":
		return "placed here"
	case s.Placed != "" && v.drained(s.Placed):
		return fmt.Sprintf("placed on %s, which is drained", s.Placed)
	case s.Placed != "":
		return "will move to " + s.Placed + v.obstacle()
	case v.drained(s.Owner):
		return "will move away" + v.obstacle()
	}
	return ""
}

func (v View) drained(replica string) bool {
	return slices.ContainsFunc(v.Replicas, func(r Replica) bool { return r.ID == replica && r.Drained })
}

// obstacle returns what a shard has to wait for before it moves, or "" if it can move now.
func (v View) obstacle() string {
	for _, r := range v.Replicas {
		if !r.Live {
			return fmt.Sprintf(" when %s is back", r.ID)
		}
	}
	return ""
}
