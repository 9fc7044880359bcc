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

// clockSkew is how much the clocks of replicas may differ. History entries are in log order, but each entry's time
// comes from the replica that compiled it.
const clockSkew = time.Minute

// History returns one page of the changes that match a query, newest first. It also returns the token of the next page,
// or "" on the last page.
func (r Inspector) History(ctx context.Context, q api.HistoryQuery) (found []api.Change, next string, err error) {
	db, found := r.Store, []api.Change{}
	var entries []propagation.Change // parallel to found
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
			// An old action does not end the scan, because it may have waited for a leader before it entered the log.
			return p.Action != nil || c.Time.After(q.Since.Add(-clockSkew))
		}
		if q.Continue > 0 && p.End > q.Continue || !matchesQuery(q, c) {
			return true
		}
		after := payloadOf(became)
		if !forHost.selects(p.Key, payloadOf(p.Was), after) {
			return true
		}
		if len(found) == q.Limit {
			// Use End as the token: it is the same on every replica, and several entries can share an index.
			next = fmt.Sprint(p.End)
			return false
		}
		found = append(found, r.withCertificate(withDetails(c, p, after), p.Key, after))
		entries = append(entries, propagation.Change{Index: p.Index, Key: p.Key})
		return true
	})
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return nil, "", fmt.Errorf("reading the history: %w", err)
	}
	r.addLiveness(ctx, found, entries)
	return found, next, nil
}

// addLiveness adds the time at which each change went live. It skips entries about a whole cluster or the group.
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

// entryOf converts a history entry to an api.Change, without the details of the change.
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

// matchesQuery reports whether a history entry passes the query's filters for objects and actions.
func matchesQuery(q api.HistoryQuery, c api.Change) bool {
	return cmp.Or(q.Cluster, c.Cluster) == c.Cluster && cmp.Or(q.Namespace, c.Namespace) == c.Namespace &&
		strings.EqualFold(cmp.Or(q.Kind, c.Kind), c.Kind) && cmp.Or(q.Name, c.Name) == c.Name &&
		(!q.Actions || c.Operation != "")
}

// withDetails returns c with a description of what changed. after is the payload that the change wrote.
func withDetails(c api.Change, p store.Past, after []byte) api.Change {
	switch {
	case p.Note != "" && p.Became != nil && p.Rollback != nil:
		for _, d := range differences(p.Key.Kind, p.Rollback.Content.Payload, after) {
			c.Details = append(c.Details, changes.Difference{Text: p.Note + "; " + d.String()})
		}
	case p.Note != "":
		c.Details = []changes.Difference{{Text: p.Note}}
	case p.Key.Kind == record.KindSecret && c.Kind == record.AccessPolicy:
		c.Details = []changes.Difference{{Path: "credentials", Text: describeCredentialsChange(p, after)}}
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

// describeCredentialsChange describes a change to the encrypted credentials of an AccessPolicy. Their record exists
// only while the policy is in use.
func describeCredentialsChange(p store.Past, after []byte) string {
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

// withCertificate adds certificate details to the change of a Secret: the names, the expiry, and whether the
// certificate was valid at that time. Only the newest payload of a Secret is available.
func (r Inspector) withCertificate(c api.Change, k record.Key, after []byte) api.Change {
	var s record.Secret
	if c.Kind != "Secret" || len(c.Details) != 1 || r.Decrypt == nil || record.Unmarshal(after, &s) != nil {
		return c
	}
	cert, ok := problems.UnsealCertificate(k, &s, r.Decrypt)
	if !ok {
		return c
	}
	c.Details[0].Text += ": now " + cert.String()
	if f := cert.FindingAt(c.Time); f != nil && f.Severity == api.SeverityError && !c.Time.IsZero() {
		c.Details = []changes.Difference{{Type: changes.NewProblem, Text: "new problem: " + f.Message}, c.Details[0]}
	}
	c.Differences = changes.Lines(c.Details)
	return c
}

// differences describes the change between two payloads. It cannot compare secrets, because only the newest payload of
// a secret is kept.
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
