package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/crashes"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// clockSkew is how much the clocks of replicas may differ. Entries are in the order of the log, and each has the time
// of the replica that compiled it.
const clockSkew = time.Minute

// History returns a page of the changes that a query selects, newest first, and the token of the next page, "" = none.
func (r Inspector) History(ctx context.Context, q api.HistoryQuery) (found []api.Change, next string, err error) {
	db, found := r.Store, []api.Change{}
	var entries []propagation.Change // in the order of found
	if q.Limit == 0 || q.Limit > api.MaxChanges {
		q.Limit = api.MaxChanges
	}
	forHost, err := newHostFilter(db, hostOf(q.Host))
	if err != nil {
		return nil, "", fmt.Errorf("reading the history: %w", err)
	}
	err = db.History(func(p store.Past, became *store.Content) bool {
		if ctx.Err() != nil {
			return false
		}
		c := entryOf(p)
		if !q.Since.IsZero() && p.Time != 0 && c.Time.Before(q.Since) {
			return p.Action != nil || c.Time.After(q.Since.Add(-clockSkew)) // an action may have waited for a leader
		}
		if q.Continue > 0 && p.End > q.Continue || !selects(q, c) {
			return true
		}
		after := payloadOf(became)
		if !forHost.selects(p.Key, payloadOf(p.Was), after) {
			return true
		}
		if len(found) == q.Limit {
			next = fmt.Sprint(p.End) // it is the same on every replica, and entries share their index
			return false
		}
		found = append(found, r.withCertificate(described(c, p, after), p.Key, after))
		entries = append(entries, propagation.Change{Index: p.Index, Key: p.Key})
		return true
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, "", fmt.Errorf("reading the history: %w", err)
	}
	r.addLiveness(ctx, found, entries)
	return found, next, nil
}

// addLiveness adds when changes were live, unless they are about a cluster or the group.
func (r Inspector) addLiveness(ctx context.Context, found []api.Change, entries []propagation.Change) {
	if r.Liveness == nil || len(found) == 0 {
		return
	}
	for i, live := range r.Liveness(ctx, entries) {
		if kind := entries[i].Key.Kind; kind != "" && kind != store.KindAction {
			found[i].Live = &live
		}
	}
}

// entryOf returns an entry of the history, without what has changed.
func entryOf(p store.Past) api.Change {
	c := api.Change{Index: p.Index, Cluster: p.Key.Cluster, Action: api.Changed, By: p.By}
	if p.Time != 0 {
		c.Time = time.Unix(p.Time, 0).UTC()
	}
	switch {
	case p.Action != nil && p.Action.Operation == crashes.Operation:
		c.Kind, c.Name = p.Action.Kind, p.Action.Name
	case p.Action != nil:
		c.Kind, c.Name, c.Operation = p.Action.Kind, p.Action.Name, p.Action.Operation
	case p.Key.Kind == "":
		c.Kind, c.Name = "Cluster", p.Key.Cluster
	default:
		c.Kind, c.Namespace, c.Name = translate.ObjectOf(p.Key)
		if p.Note != "" && p.By != "" {
			c.Operation = "rollback"
		}
	}
	return c
}

// selects reports whether a query asks for the object of an entry.
func selects(q api.HistoryQuery, c api.Change) bool {
	return cmp.Or(q.Cluster, c.Cluster) == c.Cluster && cmp.Or(q.Namespace, c.Namespace) == c.Namespace &&
		strings.EqualFold(cmp.Or(q.Kind, c.Kind), c.Kind) && cmp.Or(q.Name, c.Name) == c.Name &&
		(!q.Actions || c.Operation != "")
}

// described returns an entry with what has changed. after is the payload that the change wrote.
func described(c api.Change, p store.Past, after []byte) api.Change {
	switch {
	case p.Note != "" && p.Became != nil && p.Rollback != nil:
		for _, d := range differences(p.Key.Kind, p.Rollback.Content.Payload, after) {
			c.Details = append(c.Details, changes.Difference{Text: p.Note + "; " + d.String()})
		}
	case p.Note != "":
		c.Details = []changes.Difference{{Text: p.Note}}
	case p.Key.Kind == record.KindSecret && c.Kind == record.AccessPolicy:
		c.Details = []changes.Difference{{Path: "credentials", Text: credentialsChange(p, after)}}
	case p.Was == nil:
		c.Action = api.Created
	case p.Deleted:
		c.Action = api.Deleted
	default:
		c.Details = differences(p.Key.Kind, payloadOf(p.Was), after)
	}
	c.Differences = changes.Lines(c.Details)
	return c
}

// credentialsChange describes a change of the sealed credentials of an AccessPolicy, which come and go with its use.
func credentialsChange(p store.Past, after []byte) string {
	var s record.Secret
	switch {
	case p.Deleted:
		return "no longer in use"
	case record.Unmarshal(after, &s) == nil && s.Problem != nil:
		return "cannot be used"
	case p.Was == nil:
		return "in use"
	}
	return "changed"
}

// withCertificate adds the names and the end of the certificate that a change of a Secret wrote, and whether it was
// valid then. Only the newest payload of a Secret is known.
func (r Inspector) withCertificate(c api.Change, k record.Key, after []byte) api.Change {
	var s record.Secret
	if c.Kind != "Secret" || len(c.Details) != 1 || r.Open == nil || record.Unmarshal(after, &s) != nil {
		return c
	}
	cert, ok := problems.Unseal(k, &s, r.Open)
	if !ok {
		return c
	}
	c.Details[0].Text += ": now " + cert.String()
	if f := cert.At(c.Time); f != nil && f.Severity == api.SeverityError && !c.Time.IsZero() {
		c.Details = []changes.Difference{{Type: changes.NewProblem, Text: "new problem: " + f.Message}, c.Details[0]}
	}
	c.Differences = changes.Lines(c.Details)
	return c
}

// differences describes a change. The history does not keep the payloads of secrets: only the newest one is known.
func differences(kind record.Kind, before, after []byte) []changes.Difference {
	if kind == record.KindSecret {
		var s record.Secret
		if record.Unmarshal(after, &s) == nil && s.Problem != nil {
			return []changes.Difference{{Text: "cannot be used: " + s.Problem.Message}}
		}
		return []changes.Difference{{Text: "the certificate or its key"}}
	}
	out, err := changes.Compare(kind, before, after)
	if err != nil {
		return []changes.Difference{{Text: "unreadable: " + err.Error()}}
	}
	return out
}

func payloadOf(c *store.Content) []byte {
	if c == nil {
		return nil
	}
	return c.Payload
}
