package converge

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// routeVersions holds a route's newest content and its rollback, if any, as of one log index.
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

// rolledBack reports whether a rollback is in effect. A rollback applies only while the route's newest version is the
// one that the rollback replaced.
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

// beforeEntry returns the route's state just before the given history entry was applied.
func (v routeVersions) beforeEntry(p store.Past) routeVersions {
	if p.Note != "" || p.Deleted {
		v.rollback = p.Rollback
	}
	if p.Note == "" {
		v.newest = p.Was
	}
	return v
}

// objectVersion returns the version of the Kubernetes object from which a route's content was compiled. Nil, and the
// placeholder that is stored for a deleted route, both yield the version of the zero record.Object.
func objectVersion(c *store.Content) string { return record.ObjectIn(payloadOf(c)).Version() }

// walkHistory calls f for each history entry, newest first, until f returns false. The second argument of f tells
// whether the entry is about the route with the given key. The walk stops at an entry that records the removal of the
// route's member cluster, because older entries belong to an earlier cluster of the same name.
func walkHistory(db *store.Store, key record.Key, f func(p store.Past, own bool, became *store.Content) bool) error {
	err := db.History(func(p store.Past, became *store.Content) bool {
		return p.Key != (record.Key{Cluster: key.Cluster}) && f(p, p.Key == key, became)
	})
	if err != nil {
		return fmt.Errorf("reading the history: %w", err)
	}
	return nil
}

// earlierVersion returns the content of a route that was served at a log index, and a description of that version for
// messages. If index is 0, it returns the content that was served before the route was last edited or deleted.
func earlierVersion(db *store.Store, key record.Key, now routeVersions, index uint64) (*store.Content, string, error) {
	which, reached := fmt.Sprintf("the version as of index %d", index), index == 0
	if index == 0 {
		change, err := lastEditIndex(db, key, now)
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
	best, err := contentWithFewestProblems(db, key, then.served())
	return best, which, err
}

// lastEditIndex returns the log index at which a route was last edited or deleted. It ignores recompilations that other
// objects have caused. Deleting a route and creating it again with another spec counts as one edit.
func lastEditIndex(db *store.Store, key record.Key, now routeVersions) (index uint64, err error) {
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

// contentWithFewestProblems considers the given content and all contents in the history that were compiled from the
// same version of the route. It returns the content with the fewest problems. In a tie it prefers the given content,
// and then newer ones. The choice matters if the route cannot be recompiled, because its spec was not kept or its
// member cluster is not being read.
func contentWithFewestProblems(db *store.Store, key record.Key, content *store.Content) (*store.Content, error) {
	problems := func(c *store.Content) int {
		var route struct{ Problems []record.Problem }
		_ = record.Unmarshal(c.Payload, &route)
		return len(record.WithoutNotices(route.Problems))
	}
	version, fewest := objectVersion(content), problems(content)
	err := walkHistory(db, key, func(p store.Past, own bool, _ *store.Content) bool {
		if own && p.Was != nil && objectVersion(p.Was) == version && problems(p.Was) < fewest {
			content, fewest = p.Was, problems(p.Was)
		}
		return fewest > 0
	})
	return content, err
}
