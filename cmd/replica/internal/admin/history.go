package admin

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/internal/hostnames"
	"github.com/fleetgate/fleetgate/cmd/internal/problems"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/crashes"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/propagation"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/changes"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxClockSkew is how much the clocks of replicas are assumed to differ at most. History entries are in log order, but
// their timestamps come from different replicas, and can be out of order by this much.
const maxClockSkew = time.Minute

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
		c := toAPIChange(p)
		if !q.Since.IsZero() && p.Time != 0 && c.Time.Before(q.Since) {
			// Stop at the first entry that is older than q.Since by more than the clock skew. Do not stop at an
			// operator's action, which may have waited a long time for a leader: entries with newer timestamps can
			// precede the action in the log.
			return p.Action != nil || c.Time.After(q.Since.Add(-maxClockSkew))
		}
		if c.Kind == api.KindHostname {
			c.Name, p.Note = selectHostname(strings.Fields(c.Name), cmp.Or(q.Name, hostOf(q.Host)), p.Note)
		}
		if q.Continue > 0 && p.End > q.Continue || !matchesQuery(q, c) {
			return true
		}
		after := payloadOf(became)
		if c.Kind == api.KindHostname && c.Name == "" ||
			c.Kind != api.KindHostname && !forHost.selects(p.Key, payloadOf(p.Was), after) {
			return true
		}
		if len(found) == q.Limit {
			// The token of the next page is p.End, the entry's end offset in the history. That offset is the same on
			// every replica. The log index would not do, because several entries can share one index.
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
	r.addPropagationState(ctx, found, entries)
	return found, next, nil
}

// selectHostname returns the hostname of an entry that serves the wanted name, or "". If wanted is empty, it returns
// the first hostname, and adds the others to the entry's note.
func selectHostname(all []string, wanted, note string) (hostname, newNote string) {
	if wanted == "" && len(all) > 1 {
		note += ". Likewise: " + hostnames.ListSome(all[1:])
	}
	for name := range hostnames.Covering(cmp.Or(wanted, cmp.Or(all...))) {
		if slices.Contains(all, name) {
			return name, note
		}
	}
	return "", note
}

// addPropagationState records in each change's Live field whether and when the change reached the proxies.
// It skips operators' actions, and entries about a whole cluster.
func (r Inspector) addPropagationState(ctx context.Context, found []api.Change, entries []propagation.Change) {
	if r.PropagationOf == nil || len(found) == 0 {
		return
	}
	for i, live := range r.PropagationOf(ctx, entries) {
		if kind := entries[i].Key.Kind; kind != "" && kind != store.KindAction {
			found[i].Live = &live
		}
	}
}

// toAPIChange converts a history entry to an api.Change, without the details of the change.
func toAPIChange(p store.Past) api.Change {
	c := api.Change{Index: p.Index, Cluster: p.Key.Cluster, Action: api.Changed, By: p.By}
	if p.Time != 0 {
		c.Time = time.Unix(p.Time, 0).UTC()
	}
	switch {
	case p.Action != nil && (p.Action.Operation == crashes.Operation || p.Action.Kind == api.KindHostname):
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

// withDetails returns c with a description of what changed. The argument after is the record's payload after the
// change.
func withDetails(c api.Change, p store.Past, after []byte) api.Change {
	switch {
	case p.Note != "" && p.Became != nil && p.Rollback != nil:
		for _, d := range payloadDifferences(p.Key.Kind, p.Rollback.Content.Payload, after) {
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
		c.Details = payloadDifferences(p.Key.Kind, payloadOf(p.Was), after)
	}
	c.Differences = changes.Lines(c.Details)
	return c
}

// describeCredentialsChange describes a change to the record that holds an AccessPolicy's encrypted credentials. That
// record exists only while the policy is in use, so its creation is described as "in use", and its deletion as "no
// longer in use".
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
// certificate was valid at the time of the change. This works only for a Secret's latest change, because the store
// keeps no older payloads of Secrets.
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

// payloadDifferences describes the change between two payloads of a record. For a secret it returns only a general
// description, because the store keeps only a secret's newest payload.
func payloadDifferences(kind record.Kind, before, after []byte) []changes.Difference {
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
