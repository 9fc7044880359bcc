package admin

import (
	"iter"
	"slices"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Page selects the objects for one page of an api.View. The token for the next page names the last object of this page
// rather than an offset. Even if other objects are created or deleted between requests, each object that exists during
// all requests therefore appears on exactly one page.
type Page struct {
	remaining int          // how many more objects fit; negative means unlimited
	after     api.Position // position of the previous page's last object
	listsSeen int          // how many times Keys has been called
	last      api.Position // position of the last key that was yielded
	hasMore   bool
}

// NewPage returns the page that a valid query asks for.
func NewPage(q api.Query) *Page {
	p := &Page{remaining: q.Limit}
	if q.Limit == 0 {
		p.remaining = -1
	}
	p.after, _ = api.ParsePosition(q.Continue) // api.ParseQuery has already validated the token.
	return p
}

// Keys yields those keys of one list that belong on the page, until the page is full. A view consists of several lists,
// such as Gateways and routes. The caller calls Keys once for each, in the same order for every page of a query.
// listKeys is called only if the page may include a part of its list.
func (p *Page) Keys(listKeys func() []record.Key) iter.Seq[record.Key] {
	p.listsSeen++
	if p.hasMore || p.listsSeen < p.after.List {
		return slices.Values([]record.Key(nil))
	}
	all := listKeys()
	if p.remaining < 0 && p.after.List == 0 {
		return slices.Values(all)
	}
	if !slices.IsSortedFunc(all, record.Key.Compare) {
		all = slices.SortedFunc(slices.Values(all), record.Key.Compare)
	}
	return func(yield func(record.Key) bool) {
		for _, k := range all {
			if p.listsSeen == p.after.List && k.Compare(p.after.Key) <= 0 {
				continue
			}
			p.hasMore = p.remaining == 0
			if p.hasMore {
				return
			}
			p.last = (api.Position{List: p.listsSeen, Key: k})
			if !yield(k) {
				return
			}
		}
	}
}

// MarkAdded records that the object for the last yielded key was added to the page.
func (p *Page) MarkAdded() { p.remaining-- }

// Last returns the position of the last key that Keys has yielded.
func (p *Page) Last() api.Position { return p.last }

// ContinueToken returns the token of the next page, or "" on the last page. The next page may be empty.
func (p *Page) ContinueToken() string {
	if !p.hasMore {
		return ""
	}
	return p.last.Token()
}
