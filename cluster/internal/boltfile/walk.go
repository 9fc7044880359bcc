package boltfile

import (
	"bytes"
	"cmp"
	"math"
	"sync/atomic"

	"github.com/fleetgate/fleetgate/translate/parallel"
)

// Kinds of pages, and the flag of an element that is a bucket.
const (
	branchPage   = 0x01
	leafPage     = 0x02
	metaPage     = 0x04
	freelistPage = 0x10

	bucketElement = 0x01
)

// Visitor receives the values of a bucket in key order. Its arguments are valid only during the call.
type Visitor func(key, value []byte) error

// Walk calls open for each bucket, and checks the pages of those for which it returns a Visitor. It continues after an
// error with whatever else it can reach, and returns the first error.
//
// With Tree.Parallel, it calls open again for each part of a large bucket, and runs their Visitors at the same time.
func (t Tree) Walk(open func(name string, sequence uint64) Visitor) error {
	if t.File == nil {
		return damage("the file has no intact meta page")
	}
	w := &walker{Tree: t, used: make([]atomic.Bool, t.Pages)}
	w.descend(t.Root, nil, &bucket{flags: bucketElement, visit: func(name, value []byte) error {
		return w.bucket(name, value, open)
	}})
	if t.Freelist != 0 {
		w.note(w.freelist())
	}
	return w.err
}

type walker struct {
	Tree
	used  []atomic.Bool // by page
	spare [][]byte      // buffers for pages
	err   error         // first error of the walk
}

// bucket is the state of the walk through one bucket, or through the list of buckets.
type bucket struct {
	flags uint32 // flags of the bucket's elements
	visit Visitor
	last  []byte         // the previous key
	part  func() Visitor // returns the Visitor for one part of the bucket; nil = it is walked as a whole
}

func (w *walker) note(err error) { w.err = cmp.Or(w.err, err) }

// bucket walks a bucket. A small one has its only page in its value.
func (w *walker) bucket(name, value []byte, open func(string, uint64) Visitor) error {
	if len(value) < bucketHeader {
		return Damagef("bucket %q has no header", name)
	}
	b := &bucket{visit: open(string(name), order.Uint64(value[8:]))}
	if w.Parallel {
		b.part = func() Visitor { return open(string(name), order.Uint64(value[8:])) }
	}
	root, inline := order.Uint64(value), value[bucketHeader:]
	switch {
	case b.visit == nil:
	case root != 0 && len(inline) == 0:
		w.descend(root, nil, b)
	case root == 0 && len(inline) >= pageHeader && order.Uint64(inline) == 0 && kindOf(inline) == leafPage &&
		order.Uint32(inline[12:]) == 0 && extent(inline) == uint64(len(inline)):
		w.elements(inline, nil, b)
	default:
		return Damagef("bucket %q is malformed", name)
	}
	return nil
}

// descend walks a page and those below it. first is the key under which its parent lists it, nil for a root.
func (w *walker) descend(id uint64, first []byte, b *bucket) {
	page, err := w.read(id)
	if err != nil {
		w.note(err)
		return
	}
	defer func() { w.spare = append(w.spare, page) }()
	kind, used := kindOf(page), extent(page)
	switch {
	case kind != leafPage && kind != branchPage, used == 0, uint64(len(page)) > used+w.PageSize,
		countOf(page) == 0 && (first != nil || kind == branchPage):
		w.note(Damagef("page %d is malformed", id))
	case kind == branchPage && b.part != nil:
		w.parts(page, b)
	default:
		w.elements(page, first, b)
	}
}

// parts walks the children of a bucket's root page on all cores.
func (w *walker) parts(page []byte, b *bucket) {
	type part struct {
		walker
		bucket bucket
		first  []byte
		child  uint64
	}
	var parts []*part
	for i := range countOf(page) {
		e := elementOf(page, i)
		parts = append(parts, &part{walker: walker{Tree: w.Tree, used: w.used}, bucket: bucket{visit: b.part()},
			first: page[e.key:e.value], child: e.child})
	}
	parallel.For(len(parts), func(i int) { parts[i].descend(parts[i].child, parts[i].first, &parts[i].bucket) })
	for i, p := range parts {
		if i > 0 && bytes.Compare(parts[i-1].bucket.last, p.first) >= 0 {
			w.note(outOfOrder(parts[i-1].bucket.last))
		}
		w.note(p.err)
	}
}

func outOfOrder(after []byte) error { return Damagef("the keys are out of order after %q", after) }

// elements walks the elements of a page that has passed extent.
func (w *walker) elements(page, first []byte, b *bucket) {
	for i := range countOf(page) {
		e := elementOf(page, i)
		key := page[e.key:e.value]
		if i == 0 && first != nil && !bytes.Equal(key, first) {
			w.note(Damagef("the page that begins with %q is listed as %q", key, first))
		}
		switch {
		case kindOf(page) == branchPage:
			w.descend(e.child, key, b)
		case e.flags != b.flags || bytes.Compare(b.last, key) >= 0:
			w.note(outOfOrder(b.last))
		default:
			b.last = append(b.last[:0], key...)
			w.note(b.visit(key, page[e.value:e.end]))
		}
	}
}

// read returns a page with its overflow. No page may be read twice, so every walk ends.
func (w *walker) read(id uint64) (page []byte, err error) {
	if id < 2 || id >= w.Pages {
		return nil, Damagef("there is no page %d", id)
	}
	if n := len(w.spare); n > 0 {
		page, w.spare = w.spare[n-1], w.spare[:n-1]
	} else {
		page = make([]byte, w.PageSize)
	}
	page = page[:w.PageSize]
	if err := readAt(w.File, page, id*w.PageSize); err != nil {
		return nil, err
	}
	overflow := uint64(order.Uint32(page[12:]))
	if order.Uint64(page) != id || id+overflow >= w.Pages || !w.claim(id, overflow+1) {
		return nil, Damagef("page %d has a wrong header, or is used twice", id)
	}
	if overflow == 0 {
		return page, nil
	}
	page = append(page, make([]byte, overflow*w.PageSize)...)
	return page, readAt(w.File, page[w.PageSize:], (id+1)*w.PageSize)
}

// claim marks n pages as used, unless one of them is. A damaged header then hides no page that follows it.
func (w *walker) claim(id, n uint64) bool {
	for i := range n {
		if w.used[id+i].Swap(true) {
			for j := range i {
				w.used[id+j].Store(false)
			}
			return false
		}
	}
	return true
}

// freelist checks that no page is listed as free that is in use, because bbolt would overwrite it.
func (w *walker) freelist() error {
	page, err := w.read(w.Freelist)
	if err != nil {
		return err
	}
	count, ids := countOf(page), page[pageHeader:]
	if count == math.MaxUint16 { // a larger count is the first entry
		count, ids = order.Uint64(ids), ids[8:]
	}
	if kindOf(page) != freelistPage || count > uint64(len(ids))/8 {
		return damage("the list of free pages is malformed")
	}
	for i := range count {
		id := order.Uint64(ids[8*i:])
		if id < 2 || id >= w.Pages || !w.claim(id, 1) {
			return Damagef("page %d is wrongly listed as free", id)
		}
	}
	return nil
}

func kindOf(page []byte) uint16  { return order.Uint16(page[8:]) }
func countOf(page []byte) uint64 { return uint64(order.Uint16(page[10:])) }

// element is an entry of a page.
type element struct {
	key, value, end uint64 // offsets in the page
	flags           uint32 // set only in a leaf page
	child           uint64 // set only in a branch page
}

func elementOf(page []byte, i uint64) element {
	at := pageHeader + i*elementSize
	field := func(n uint64) uint64 { return uint64(order.Uint32(page[at+4*n:])) }
	if kindOf(page) == branchPage {
		key := at + field(0)
		return element{key: key, value: key + field(1), end: key + field(1), child: order.Uint64(page[at+8:])}
	}
	key := at + field(1)
	return element{key: key, value: key + field(2), end: key + field(2) + field(3), flags: order.Uint32(page[at:])}
}

// extent returns the number of bytes that a page uses, or 0 if it is malformed. bbolt writes keys and values without
// gaps after the last element, so a wrong count or size shows here.
func extent(page []byte) uint64 {
	size, end := uint64(len(page)), pageHeader+countOf(page)*elementSize
	for i := uint64(0); i < countOf(page) && end <= size; i++ {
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
