package xds

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestBitset compares two sets with maps, under random operations.
func TestBitset(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	var sets [2]bitset
	models := [2]map[uint32]bool{{}, {}}
	for step := range 5000 {
		n, id := random.IntN(2), random.Uint32N(8)*random.Uint32N(100)
		b, model, other := &sets[n], models[n], models[1-n]
		switch op := random.IntN(100); {
		case op < 60:
			b.add(id)
			model[id] = true
		case op < 97:
			b.remove(id)
			delete(model, id)
		case op < 99:
			b.each(func(x uint32) {
				if x >= id {
					b.remove(x)
				}
			})
			maps.DeleteFunc(model, func(x uint32, _ bool) bool { return x >= id })
		default:
			b.keep(sets[1-n])
			maps.DeleteFunc(model, func(x uint32, _ bool) bool { return !other[x] })
		}
		var all, only []uint32
		copied := slices.Clone(*b) // each drops empty blocks, with which the other methods must cope too
		copied.each(func(x uint32) { all = append(all, x) })
		b.eachExcept(sets[1-n], func(x uint32) { only = append(only, x) })
		want := slices.Sorted(maps.Keys(model))
		if !slices.Equal(all, want) || b.count() != len(want) || b.empty() != (len(want) == 0) ||
			b.has(id) != model[id] || slices.ContainsFunc(copied, block.empty) {
			t.Fatalf("step %d: got %v, want %v", step, all, want)
		}
		want = slices.DeleteFunc(want, func(x uint32) bool { return other[x] })
		if !slices.Equal(only, want) {
			t.Fatalf("step %d: only in this set are %v, want %v", step, only, want)
		}
	}
}
