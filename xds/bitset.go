package xds

import (
	"cmp"
	"math/bits"
	"slices"
)

// bitset is a set of interned ids. The zero value is an empty set. It stores only the blocks that have ids, in
// ascending order, so a set of one id is as small and as quick to visit in a fleet of 10,000 names as in one of ten.
type bitset []block

// block holds the ids from key*blockSize on. remove may leave it without any, until each drops it.
type block struct{ key, bits uint32 }

const blockSize = 32

// find returns the position that the block with a key has, or would have.
func (b bitset) find(key uint32) (at int, found bool) {
	if int(key) < len(b) && b[key].key == key { // most large sets have no gaps
		return int(key), true
	}
	return slices.BinarySearchFunc(b, key, func(x block, key uint32) int { return cmp.Compare(x.key, key) })
}

func (b bitset) has(id uint32) bool {
	at, found := b.find(id / blockSize)
	return found && b[at].bits&(1<<(id%blockSize)) != 0
}

func (b *bitset) add(id uint32) {
	at, found := b.find(id / blockSize)
	if !found {
		*b = slices.Insert(*b, at, block{key: id / blockSize})
	}
	(*b)[at].bits |= 1 << (id % blockSize)
}

func (b bitset) remove(id uint32) {
	if at, found := b.find(id / blockSize); found {
		b[at].bits &^= 1 << (id % blockSize)
	}
}

func (x block) empty() bool { return x.bits == 0 }

func (x block) each(f func(id uint32)) {
	for w := x.bits; w != 0; w &= w - 1 {
		f(x.key*blockSize + uint32(bits.TrailingZeros32(w)))
	}
}

func (b bitset) empty() bool {
	for _, x := range b {
		if !x.empty() {
			return false
		}
	}
	return true
}

// each calls f for every id, in ascending order. f may remove or add the id that it is called with, but no other. each
// writes only to a set from which ids were removed, so goroutines may share one that only grew.
func (b *bitset) each(f func(id uint32)) {
	for _, x := range *b {
		x.each(f)
	}
	if slices.ContainsFunc(*b, block.empty) {
		*b = slices.DeleteFunc(*b, block.empty)
	}
}

// eachExcept calls f for every id that is not in o, in ascending order.
func (b bitset) eachExcept(o bitset, f func(id uint32)) {
	for _, x := range b {
		if at, found := o.find(x.key); found {
			x.bits &^= o[at].bits
		}
		x.each(f)
	}
}

// keep drops all ids that are not in o.
func (b bitset) keep(o bitset) {
	for i := range b {
		if at, found := o.find(b[i].key); found {
			b[i].bits &= o[at].bits
		} else {
			b[i].bits = 0
		}
	}
}

func (b bitset) count() (n int) {
	for _, x := range b {
		n += bits.OnesCount32(x.bits)
	}
	return n
}
