package replica

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/converge"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/explain"
	"github.com/fleetgate/fleetgate/translate/record"
)

// answer returns a handler that parses a query and responds with what read finds. what names that in errors. Only one
// such request runs at a time, because they can read everything that is stored.
func answer[Q, T any](r *replica, what string, parse func(parameters string) (Q, error),
	read func(context.Context, Q) ([]T, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, req *http.Request) {
		q, err := parse(req.URL.RawQuery)
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		r.reading.Lock()
		found, err := read(req.Context(), q)
		r.reading.Unlock()
		if err != nil {
			http.Error(w, what+": "+err.Error(), http.StatusInternalServerError)
			return
		}
		respond(w, found)
	}
}

// clockSkew is how much the clocks of replicas may differ. Entries are in the order of the log, and each has the time
// of the replica that compiled it.
const clockSkew = time.Minute

// history returns the changes that a query selects, newest first. liveness tells when they were live; nil = nobody.
func history(ctx context.Context, db *store.Store, q api.HistoryQuery,
	liveness func(context.Context, []propagation.Change) []api.Liveness) ([]api.Change, error) {
	found := []api.Change{}
	var entries []propagation.Change // in the order of found
	if q.Limit == 0 || q.Limit > api.MaxChanges {
		q.Limit = api.MaxChanges
	}
	host := hostOf(q.Host)
	used, err := usedFor(db, host)
	if err != nil {
		return nil, err
	}
	err = db.History(func(p store.Past, became *store.Content) bool {
		if ctx.Err() != nil {
			return false
		}
		at := unixTime(p.Time)
		if !q.Since.IsZero() && p.Time != 0 && at.Before(q.Since) {
			return at.After(q.Since.Add(-clockSkew))
		}
		kind, namespace, name := translate.ObjectOf(p.Key)
		if p.Key.Kind == "" {
			kind, name = "Cluster", p.Key.Cluster
		}
		if q.Cluster != "" && q.Cluster != p.Key.Cluster || q.Namespace != "" && q.Namespace != namespace ||
			q.Kind != "" && !strings.EqualFold(q.Kind, kind) || q.Name != "" && q.Name != name {
			return true
		}
		before, after := payloadOf(p.Was), payloadOf(became)
		if host != "" && !used[p.Key] && !mayServe(p.Key.Kind, before, host) && !mayServe(p.Key.Kind, after, host) {
			return true
		}
		c := api.Change{Index: p.Index, Time: at, Cluster: p.Key.Cluster, Namespace: namespace, Kind: kind, Name: name,
			Action: api.Changed, By: p.By}
		switch {
		case p.Note != "" && p.Became != nil && p.Rollback != nil:
			for _, d := range differences(p.Key.Kind, p.Rollback.Content.Payload, after) {
				c.Differences = append(c.Differences, p.Note+"; "+d)
			}
		case p.Note != "":
			c.Differences = []string{p.Note}
		case p.Key.Kind == record.KindSecret && kind == record.AccessPolicy:
			c.Differences = []string{credentialsChange(p, after)}
		case p.Was == nil:
			c.Action = api.Created
		case p.Deleted:
			c.Action = api.Deleted
		default:
			c.Differences = differences(p.Key.Kind, before, after)
		}
		found, entries = append(found, c), append(entries, propagation.Change{Index: p.Index, Key: p.Key})
		return len(found) < q.Limit
	})
	if err == nil && liveness != nil && len(found) > 0 {
		for i, live := range liveness(ctx, entries) {
			if entries[i].Key.Kind != "" { // else it is about a cluster or the group
				found[i].Live = &live
			}
		}
	}
	return found, err
}

// credentialsChange describes a change of the sealed credentials of an AccessPolicy, which come and go with its use.
func credentialsChange(p store.Past, after []byte) string {
	var s record.Secret
	switch {
	case p.Deleted:
		return "credentials: no longer in use"
	case record.Unmarshal(after, &s) == nil && s.Problem != nil:
		return "credentials: cannot be used"
	case p.Was == nil:
		return "credentials: in use"
	}
	return "credentials: changed"
}

// usedFor returns the records, such as certificates, backends and policies, that those which may serve a host refer to
// now.
func usedFor(db *store.Store, host string) (used map[store.Key]bool, err error) {
	if host == "" {
		return nil, nil
	}
	used = map[store.Key]bool{}
	err = db.Scan(func(r *store.Record) error {
		payload := payloadOf(converge.Served(r))
		if !mayServe(r.Key.Kind, payload, host) {
			return nil
		}
		for ref := range r.Refs() {
			used[ref] = true
		}
		value, _ := record.Decode(r.Key.Kind, payload) // mayServe has decoded it
		for _, a := range record.PoliciesIn(value) {
			used[a.Key(r.Key.Cluster)] = true
		}
		return nil
	})
	return used, err
}

// differences describes a change. The history does not keep the payloads of secrets: only the newest one is known.
func differences(kind record.Kind, before, after []byte) []string {
	if kind == record.KindSecret {
		var s record.Secret
		if record.Unmarshal(after, &s) == nil && s.Problem != nil {
			return []string{"cannot be used: " + s.Problem.Message}
		}
		return []string{"the certificate or its key"}
	}
	out, err := changes.Between(kind, before, after)
	if err != nil {
		return []string{"unreadable: " + err.Error()}
	}
	return out
}

func payloadOf(c *store.Content) []byte {
	if c == nil {
		return nil
	}
	return c.Payload
}

// mayServe reports whether a payload of a route, Gateway or ListenerSet has a hostname that matches a host, or one that
// matches all.
func mayServe(kind record.Kind, payload []byte, host string) bool {
	var names []string
	var listeners []record.Listener
	switch kind {
	case record.KindRoute:
		var route record.Route
		if record.Unmarshal(payload, &route) != nil {
			return false
		}
		names = route.Hostnames
	case record.KindGateway, record.KindListenerSet:
		var g struct{ Listeners []record.Listener }
		if record.Unmarshal(payload, &g) != nil {
			return false
		}
		listeners = g.Listeners
	default:
		return false
	}
	for _, l := range listeners {
		names = append(names, l.Hostname)
	}
	return len(names) == 0 && kind == record.KindRoute || slices.ContainsFunc(names, func(name string) bool {
		return name == "" || explain.MatchesDomain(name, host)
	})
}
