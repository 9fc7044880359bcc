package upgradecheck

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

// maxListedObjects limits how many objects are listed for one change. Further objects are only counted.
const maxListedObjects = 1000

// cacheLifetimeFactor determines how long a Finder caches the result of a search for affected objects: this many times
// as long as the search took. Searches therefore use at most a tenth of a CPU core.
const cacheLifetimeFactor = 9

// Store is the part of *store.Store that a Finder uses.
type Store interface {
	Level() int
	Get(record.Key) (*store.Record, error)
	Fleet(name string) (store.Fleet, bool)
}

// recordSource gives a behaviourChange.affects function access to the records of all member clusters.
type recordSource struct {
	Store
	assembled *assemble.State
}

// A Finder searches a replica's records for the objects that the changes in behaviourChanges affect. Its zero value is
// ready for use.
type Finder struct {
	mu          sync.Mutex
	cached      []api.ComingChange
	cachedLevel int       // the group's format level when cached was computed
	expires     time.Time // when cached becomes stale
}

// Find returns the behaviour changes that take effect above the group's current format level and affect at least one
// object. It takes no context: the search finishes and is cached even if the client times out, so the client gets the
// result on its next try.
func (f *Finder) Find(db Store, assembled *assemble.State) ([]api.ComingChange, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	start, level := time.Now(), db.Level()
	if level == f.cachedLevel && start.Before(f.expires) {
		return f.cached, nil
	}
	found, err := findAffectedObjects(recordSource{db, assembled},
		slices.DeleteFunc(slices.Clone(behaviourChanges), func(c behaviourChange) bool {
			return c.level <= level
		}))
	if err != nil {
		return nil, fmt.Errorf("searching for the objects that the upgrade affects: %w", err)
	}
	f.cached, f.cachedLevel, f.expires = found, level, time.Now().Add(cacheLifetimeFactor*time.Since(start))
	return found, nil
}

// findAffectedObjects returns the objects that each of the given changes affects. It reads each record in a transaction
// of its own, because one long transaction could keep the store from applying the Raft log.
func findAffectedObjects(all recordSource, rows []behaviourChange) ([]api.ComingChange, error) {
	found := make([]api.ComingChange, len(rows))
	if len(rows) == 0 {
		return found, nil
	}
	keys := all.assembled.Keys(record.KindGateway, record.KindListenerSet, record.KindRoute, record.KindPolicy)
	slices.SortFunc(keys, record.Key.Compare)
	for _, k := range keys {
		versions, err := all.decodeVersions(k)
		if err != nil {
			return nil, err
		}
		for i, row := range rows {
			if slices.ContainsFunc(versions, func(value any) bool { return row.affects(all, k, value) }) {
				found[i] = all.addAffected(found[i], row, k)
			}
		}
	}
	return slices.DeleteFunc(found, func(c api.ComingChange) bool { return c.Total == 0 }), nil
}

// addAffected returns the given ComingChange with one more affected object. Beyond maxListedObjects, the object is only
// counted.
func (s recordSource) addAffected(c api.ComingChange, row behaviourChange, k record.Key) api.ComingChange {
	c.Level, c.What = row.level, row.description
	c.Total++
	if len(c.Objects) < maxListedObjects {
		kind, namespace, name := translate.ObjectOf(k)
		object := api.AffectedObject{Cluster: k.Cluster, Kind: kind, Namespace: namespace, Name: name}
		if row.description == otherSpellings {
			object.Matches = s.assembled.Foresee(k).RefusedSpellings
		}
		c.Objects = append(c.Objects, object)
	}
	return c
}

// decodeVersions decodes a record's newest content, followed by any earlier content that is being served.
func (s recordSource) decodeVersions(k record.Key) (values []any, _ error) {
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
