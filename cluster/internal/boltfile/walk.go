package boltfile

import (
	"bytes"
	"cmp"
	"math"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/translate/parallel"
)

// Page types, and the flag that marks an element as a bucket.
const (
	branchPage   = 0x01
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10

	bucketFlag = 0x01
)

// Visitor receives the values of a bucket in key order. Its arguments are valid only during the call.
type Visitor func(key, value []byte) error

// Walk calls the given function for each bucket. If that function returns a Visitor, Walk checks the bucket's pages and
// passes their values to the Visitor. After an error, Walk continues with the pages that it can still reach, and
// returns the first error.
//
// If Tree.Parallel is set, Walk requests another Visitor for each part of a large bucket, and runs the Visitors
// concurrently.
func (t Tree) Walk(open func(name string, sequence uint64) Visitor) error {
	if t.File == nil {
		return damageError("the file has no intact meta page")
	}
	w := &walker{Tree: t, pageIsUsed: make([]atomic.Bool, t.Pages)}
	w.walkPage(t.Root, nil, &bucketState{flags: bucketFlag, visit: func(name, value []byte) error {
		return w.walkBucket(name, value, open)
	}})
	if t.Freelist != 0 {
		w.recordError(w.checkFreelist())
	}
	return w.err
}

type walker struct {
	Tree
	pageIsUsed   []atomic.Bool // indexed by page ID
	spareBuffers [][]byte      // page buffers that can be reused
	err          error         // first error of the walk
}

// bucketState is the state of the walk through one bucket, or through the list of buckets.
type bucketState struct {
	flags          uint32 // the flags that each element must have
	visit          Visitor
	lastKey        []byte         // the previous key
	newPartVisitor func() Visitor // returns a Visitor for one part of the bucket; nil if the walk is sequential
}

func (w *walker) recordError(err error) { w.err = cmp.Or(w.err, err) }

// walkBucket walks one bucket. A small bucket stores its only page inline in value.
func (w *walker) walkBucket(name, value []byte, open func(string, uint64) Visitor) error {
	if len(value) < bucketHeaderSize {
		return Damagef("bucket %q has no header", name)
	}
	b := &bucketState{visit: open(string(name), byteOrder.Uint64(value[8:]))}
	if w.Parallel {
		b.newPartVisitor = func() Visitor { return open(string(name), byteOrder.Uint64(value[8:])) }
	}
	root, inline := byteOrder.Uint64(value), value[bucketHeaderSize:]
	switch {
	case b.visit == nil:
	case root != 0 && len(inline) == 0:
		w.walkPage(root, nil, b)
	case root == 0 && len(inline) >= pageHeaderSize && byteOrder.Uint64(inline) == 0 && pageKind(inline) == leafPage &&
		byteOrder.Uint32(inline[12:]) == 0 && usedBytes(inline) == uint64(len(inline)):
		w.walkElements(inline, nil, b)
	default:
		return Damagef("bucket %q is malformed", name)
	}
	return nil
}

// walkPage walks a page and its descendants. The page must begin with the given key, which is the key that the parent
// page stores for this child. The key is nil for a root page.
func (w *walker) walkPage(id uint64, first []byte, b *bucketState) {
	page, err := w.readPage(id)
	if err != nil {
		w.recordError(err)
		return
	}
	defer func() { w.spareBuffers = append(w.spareBuffers, page) }()
	kind, used := pageKind(page), usedBytes(page)
	switch {
	case kind != leafPage && kind != branchPage, used == 0, uint64(len(page)) > used+w.PageSize,
		elementCount(page) == 0 && (first != nil || kind == branchPage):
		w.recordError(Damagef("page %d is malformed", id))
	case kind == branchPage && b.newPartVisitor != nil:
		w.walkParallel(page, b)
	default:
		w.walkElements(page, first, b)
	}
}

// walkParallel walks the children of a bucket's root page concurrently, on all cores.
func (w *walker) walkParallel(page []byte, b *bucketState) {
	type part struct {
		walker
		bucket bucketState
		first  []byte
		child  uint64
	}
	var parts []*part
	for i := range elementCount(page) {
		e := elementOf(page, i)
		parts = append(parts, &part{walker: walker{Tree: w.Tree, pageIsUsed: w.pageIsUsed},
			bucket: bucketState{visit: b.newPartVisitor()}, first: page[e.key:e.value], child: e.child})
	}
	parallel.For(len(parts), func(i int) { parts[i].walkPage(parts[i].child, parts[i].first, &parts[i].bucket) })
	for i, p := range parts {
		if i > 0 && bytes.Compare(parts[i-1].bucket.lastKey, p.first) >= 0 {
			w.recordError(outOfOrderError(parts[i-1].bucket.lastKey))
		}
		w.recordError(p.err)
	}
}

func outOfOrderError(after []byte) error { return Damagef("the keys are out of order after %q", after) }

// walkElements walks the elements of a page that usedBytes has validated.
func (w *walker) walkElements(page, first []byte, b *bucketState) {
	for i := range elementCount(page) {
		e := elementOf(page, i)
		key := page[e.key:e.value]
		if i == 0 && first != nil && !bytes.Equal(key, first) {
			w.recordError(Damagef("the page that begins with %q is listed as %q", key, first))
		}
		switch {
		case pageKind(page) == branchPage:
			w.walkPage(e.child, key, b)
		case e.flags != b.flags || bytes.Compare(b.lastKey, key) >= 0:
			w.recordError(outOfOrderError(b.lastKey))
		default:
			b.lastKey = append(b.lastKey[:0], key...)
			w.recordError(b.visit(key, page[e.value:e.end]))
		}
	}
}

// readPage returns a page together with its overflow pages. It refuses to read a page twice, so every walk terminates.
func (w *walker) readPage(id uint64) (page []byte, err error) {
	if id < 2 || id >= w.Pages {
		return nil, Damagef("there is no page %d", id)
	}
	if n := len(w.spareBuffers); n > 0 {
		page, w.spareBuffers = w.spareBuffers[n-1], w.spareBuffers[:n-1]
	} else {
		page = make([]byte, w.PageSize)
	}
	page = page[:w.PageSize]
	if err := readAt(w.File, page, id*w.PageSize); err != nil {
		return nil, err
	}
	overflow := uint64(byteOrder.Uint32(page[12:]))
	if byteOrder.Uint64(page) != id || id+overflow >= w.Pages || !w.markUsed(id, overflow+1) {
		return nil, Damagef("page %d has a wrong header, or is used twice", id)
	}
	if overflow == 0 {
		return page, nil
	}
	page = append(page, make([]byte, overflow*w.PageSize)...)
	return page, readAt(w.File, page[w.PageSize:], (id+1)*w.PageSize)
}

// markUsed marks n pages, starting at id, as used. If one of them is already used, it marks none and returns false. A
// damaged overflow count could otherwise mark intact pages as used, and the walk would skip them.
func (w *walker) markUsed(id, n uint64) bool {
	for i := range n {
		if w.pageIsUsed[id+i].Swap(true) {
			for j := range i {
				w.pageIsUsed[id+j].Store(false)
			}
			return false
		}
	}
	return true
}

// checkFreelist checks that no page in use is listed as free, because bbolt would overwrite that page.
func (w *walker) checkFreelist() error {
	page, err := w.readPage(w.Freelist)
	if err != nil {
		return err
	}
	count, ids := elementCount(page), page[pageHeaderSize:]
	if count == math.MaxUint16 { // The real count does not fit in the header, and is in the first entry.
		count, ids = byteOrder.Uint64(ids), ids[8:]
	}
	if pageKind(page) != freelistPage || count > uint64(len(ids))/8 {
		return damageError("the list of free pages is malformed")
	}
	for i := range count {
		id := byteOrder.Uint64(ids[8*i:])
		if id < 2 || id >= w.Pages || !w.markUsed(id, 1) {
			return Damagef("page %d is wrongly listed as free", id)
		}
	}
	return nil
}

func pageKind(page []byte) uint16     { return byteOrder.Uint16(page[8:]) }
func elementCount(page []byte) uint64 { return uint64(byteOrder.Uint16(page[10:])) }

// element is an entry of a page.
type element struct {
	key, value, end uint64 // offsets in the page
	flags           uint32 // set only in a leaf page
	child           uint64 // set only in a branch page
}

func elementOf(page []byte, i uint64) element {
	at := pageHeaderSize + i*elementSize
	field := func(n uint64) uint64 { return uint64(byteOrder.Uint32(page[at+4*n:])) }
	if pageKind(page) == branchPage {
		key := at + field(0)
		return element{key: key, value: key + field(1), end: key + field(1), child: byteOrder.Uint64(page[at+8:])}
	}
	key := at + field(1)
	return element{key: key, value: key + field(2), end: key + field(2) + field(3), flags: byteOrder.Uint32(page[at:])}
}

// usedBytes returns the number of bytes that a page uses, or 0 if the page is malformed. bbolt writes keys and values
// back to back after the element headers, so any gap or overlap reveals a wrong count or size.
func usedBytes(page []byte) uint64 {
	size, end := uint64(len(page)), pageHeaderSize+elementCount(page)*elementSize
	for i := uint64(0); i < elementCount(page) && end <= size; i++ {
		e := elementOf(page, i)
		if e.key != end || e.value == e.key {
			return 0
		}
		end = e.end
	}
	if end > size {
		return 0
	}
	return end
}
