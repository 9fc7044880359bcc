package coming

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxObjects is the number of objects that are named for one change. The others are only counted.
const maxObjects = 1000

// rest is how many times as long as a search took its result is reused, so that searches take at most a tenth of a
// core.
const rest = 9

// Store is what a Finder needs of a *store.Store.
type Store interface {
	Level() int
	Get(record.Key) (*store.Record, error)
	Fleet(name string) (store.Fleet, bool)
}

// stored gives a row of the table the records of all member clusters.
type stored struct {
	Store
	assembled *assemble.State
}

// A Finder searches the records of a replica for the objects that the changes of the table affect. Its zero value is
// ready for use.
type Finder struct {
	mu    sync.Mutex
	last  []api.ComingChange
	level int       // of the group, when last was found
	until time.Time // when last is too old
}

// Find returns the changes above the group's level that affect any object. A search is not cancelled with its request,
// so that a client that gave up gets the result the next time.
func (f *Finder) Find(db Store, assembled *assemble.State) ([]api.ComingChange, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start, level := time.Now(), db.Level()
	if level == f.level && start.Before(f.until) {
		return f.last, nil
	}
	found, err := search(stored{db, assembled}, slices.DeleteFunc(slices.Clone(table), func(c change) bool {
		return c.level <= level
	}))
	if err != nil {
		return nil, fmt.Errorf("searching for the objects that the upgrade affects: %w", err)
	}
	f.last, f.level, f.until = found, level, time.Now().Add(rest*time.Since(start))
	return found, nil
}

// search reads each record once, in a transaction of its own, so that it never delays the log.
func search(all stored, rows []change) ([]api.ComingChange, error) {
	found := make([]api.ComingChange, len(rows))
	if len(rows) == 0 {
		return found, nil
	}
	keys := all.assembled.Keys(record.KindGateway, record.KindListenerSet, record.KindRoute, record.KindPolicy)
	slices.SortFunc(keys, record.Key.Compare)
	for _, k := range keys {
		versions, err := all.versions(k)
		if err != nil {
			return nil, err
		}
		for i, row := range rows {
			if slices.ContainsFunc(versions, func(value any) bool { return row.affects(all, k, value) }) {
				found[i] = with(found[i], row, k)
			}
		}
	}
	return slices.DeleteFunc(found, func(c api.ComingChange) bool { return c.Total == 0 }), nil
}

// with returns a change with one more object.
func with(c api.ComingChange, row change, k record.Key) api.ComingChange {
	c.Level, c.What = row.level, row.what
	c.Total++
	if len(c.Objects) < maxObjects {
		kind, namespace, name := translate.ObjectOf(k)
		c.Objects = append(c.Objects, api.AffectedObject{Cluster: k.Cluster, Kind: kind, Namespace: namespace,
			Name: name})
	}
	return c
}

// versions returns the decoded contents of a record that may be served, the newest one first.
func (s stored) versions(k record.Key) (values []any, _ error) {
	r, err := s.Get(k)
	if r == nil {
		return nil, err
	}
	contents := []*record.Content{&r.Cur, r.Prev}
	if r.Rollback != nil {
		contents = append(contents, &r.Rollback.Content)
	}
	served, _ := s.assembled.InEffect("", k)
	for i, c := range contents {
		if c == nil || i > 0 && c.Hash != served.Hash {
			continue
		}
		value, err := record.Decode(k.Kind, c.Payload)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", k, err)
		}
		values = append(values, value)
	}
	return values, nil
}
