package converge

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeVersions is the state of a route at one index.
type routeVersions struct {
	newest   *store.Content // nil if the route does not exist
	rollback *store.Rollback
}

func routeVersionsOf(rec *store.Record) (v routeVersions) {
	if rec == nil {
		return v
	}
	v.rollback = rec.Rollback
	if !rec.Absent {
		v.newest = &rec.Cur
	}
	return v
}

// rolledBack reports whether a rollback is in effect. A rollback that replaces another version of the route has no
// effect.
func (v routeVersions) rolledBack() bool {
	return v.rollback != nil && v.rollback.Replaces == objectVersion(v.newest)
}

// served returns the content that proxies should run, or nil if there is none.
func (v routeVersions) served() *store.Content {
	if v.rolledBack() {
		return &v.rollback.Content
	}
	return v.newest
}

// ServedContent returns the content of a record that proxies should run, or nil if there is none. rec may be nil.
func ServedContent(rec *store.Record) *store.Content { return routeVersionsOf(rec).served() }

// beforeEntry returns the route's state just before the history entry p.
func (v routeVersions) beforeEntry(p store.Past) routeVersions {
	if p.Note != "" || p.Deleted {
		v.rollback = p.Rollback
	}
	if p.Note == "" {
		v.newest = p.Was
	}
	return v
}

// objectVersion returns the version of the object that a route was compiled from. A deleted route and its placeholder
// content both have the version of the zero object.
func objectVersion(c *store.Content) string { return record.ObjectIn(payloadOf(c)).Version() }

// walkHistory calls f for each history entry, newest first, until f returns false. own is true for the entries of the
// given route. The walk stops at the removal of the route's cluster, because older entries belong to another cluster of
// the same name.
func walkHistory(db *store.Store, key record.Key, f func(p store.Past, own bool, became *store.Content) bool) error {
	err := db.History(func(p store.Past, became *store.Content) bool {
		return p.Key != (record.Key{Cluster: key.Cluster}) && f(p, p.Key == key, became)
	})
	if err != nil {
		return fmt.Errorf("reading the history: %w", err)
	}
	return nil
}

// earlierVersion returns the content of a route that was served as of an index, and a description of it. If index is 0,
// it returns the content that was served before the newest change to the route itself.
func earlierVersion(db *store.Store, key record.Key, now routeVersions, index uint64) (*store.Content, string, error) {
	which, reached := fmt.Sprintf("the version as of index %d", index), index == 0
	if index == 0 {
		change, err := newestChange(db, key, now)
		if err != nil {
			return nil, "", err
		}
		which, index = fmt.Sprintf("the version before index %d", change), change-1
	}
	then, changed := now, false
	err := walkHistory(db, key, func(p store.Past, own bool, _ *store.Content) bool {
		if p.Index <= index {
			reached = true
			return false
		}
		if own {
			then, changed = then.beforeEntry(p), true
		}
		return true
	})
	switch {
	case err != nil:
		return nil, "", err
	case then.served() == nil && (changed || reached):
		return nil, "", fmt.Errorf("there was no such route as of index %d", index)
	case !reached:
		return nil, "", fmt.Errorf("the history does not reach back to index %d: see fleetgate history", index)
	}
	best, err := healthiestContent(db, key, then.served())
	return best, which, err
}

// newestChange returns the index of the newest change of a route itself: an edit, or its deletion. Deleting a route and
// creating it again counts as one edit.
func newestChange(db *store.Store, key record.Key, now routeVersions) (index uint64, err error) {
	var created *store.Content
	err = walkHistory(db, key, func(p store.Past, own bool, became *store.Content) bool {
		switch {
		case !own || p.Note != "":
		case p.Was == nil:
			created = became
		case p.Deleted && created == nil, p.Deleted && isEdit(p.Was, created), !p.Deleted && isEdit(p.Was, became):
			index = p.Index
		}
		return index == 0
	})
	switch {
	case err != nil || index != 0:
		return index, err
	case created != nil:
		return 0, errors.New("it has not been changed since it was created")
	case now.newest == nil:
		return 0, errors.New("there is no such route, and the history has none")
	}
	return 0, errors.New("the history has no earlier version of it")
}

// isEdit reports whether two contents differ because the route itself was edited, rather than another object such as a
// Service.
func isEdit(before, after *store.Content) bool {
	if spec := specOf(before); len(spec) > 0 && bytes.Equal(spec, specOf(after)) {
		return false
	}
	if objectVersion(before) == objectVersion(after) {
		return false
	}
	differences, err := changes.Between(record.KindRoute, payloadOf(before), payloadOf(after))
	return err != nil || len(differences) > 0
}

func payloadOf(c *store.Content) []byte {
	if c == nil {
		return nil
	}
	return c.Payload
}

// specOf returns the spec that a route was compiled from, or nil if the spec was not kept.
func specOf(c *store.Content) []byte {
	var route struct{ Spec []byte }
	_ = record.Unmarshal(payloadOf(c), &route)
	return route.Spec
}

// healthiestContent searches all contents that were compiled from the same route version as form, and returns the
// newest content with the fewest problems. This matters if the version cannot be recompiled, because its spec was not
// kept or its cluster is not being read.
func healthiestContent(db *store.Store, key record.Key, form *store.Content) (*store.Content, error) {
	problems := func(c *store.Content) int {
		var route struct{ Problems []record.Problem }
		_ = record.Unmarshal(c.Payload, &route)
		return len(record.WithoutNotices(route.Problems))
	}
	version, fewest := objectVersion(form), problems(form)
	err := walkHistory(db, key, func(p store.Past, own bool, _ *store.Content) bool {
		if own && p.Was != nil && objectVersion(p.Was) == version && problems(p.Was) < fewest {
			form, fewest = p.Was, problems(p.Was)
		}
		return fewest > 0
	})
	return form, err
}
