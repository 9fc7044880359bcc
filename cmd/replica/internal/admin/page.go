package admin

import (
	"iter"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Page selects the objects of one page of a view. A token names the last object of its page, and not a number, so an
// object that exists all the time is on exactly one page, whatever is created or deleted between two requests.
type Page struct {
	left  int          // how many more objects fit; negative = any number
	after api.Position // of the previous page's last object
	list  int          // how many lists Keys has seen
	last  api.Position // of the key that was yielded last
	more  bool
}

// NewPage returns the page that a valid query asks for.
func NewPage(q api.Query) *Page {
	p := &Page{left: q.Limit}
	if q.Limit == 0 {
		p.left = -1
	}
	p.after, _ = api.ParsePosition(q.Continue) // api.ParseQuery has checked it
	return p
}

// Keys yields the keys of the view's next list that belong on the page, until it is full. Every page of a query must
// pass the same lists in the same order. keys is called only if it is needed.
func (p *Page) Keys(keys func() []record.Key) iter.Seq[record.Key] {
	p.list++
	if p.more || p.list < p.after.List {
		return slices.Values([]record.Key(nil))
	}
	all := keys()
	if p.left < 0 && p.after.List == 0 {
		return slices.Values(all)
	}
	if !slices.IsSortedFunc(all, record.Key.Compare) {
		all = slices.SortedFunc(slices.Values(all), record.Key.Compare)
	}
	return func(yield func(record.Key) bool) {
		for _, k := range all {
			if p.list == p.after.List && k.Compare(p.after.Key) <= 0 {
				continue
			}
			p.more = p.left == 0
			if p.more {
				return
			}
			p.last = (api.Position{List: p.list, Key: k})
			if !yield(k) {
				return
			}
		}
	}
}

// Count notes that the object of the last key was put on the page.
func (p *Page) Count() { p.left-- }

// Last returns the position of the last key.
func (p *Page) Last() api.Position { return p.last }

// Continue returns the token of the next page, or "" on the last. The next page may have no items.
func (p *Page) Continue() string {
	if !p.more {
		return ""
	}
	return p.last.Token()
}
