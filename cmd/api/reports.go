package api

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate/record"
)

// AddReports adds the reports of replicas, by replica id, to a view. inStore lists the member clusters that have
// records in the store.
func (v *View) AddReports(reports map[string]shard.Report, inStore []string) {
	v.Clusters, v.Held, v.Problems = viewClusters(reports, inStore), viewHeld(reports), viewProblems(reports)
	for _, h := range v.Held {
		for i := range v.Clusters {
			if v.Clusters[i].Name == h.Cluster {
				v.Clusters[i].Held += h.Count
			}
		}
	}
}

// viewClusters merges the replicas' reports of member clusters. inStore lists the clusters that have records in the
// store: one that is in no replica's configuration any more is served until a user removes it. Without any report, it
// returns none, since their state is unknown.
func viewClusters(reports map[string]shard.Report, inStore []string) []MemberCluster {
	found := map[string]*MemberCluster{}
	for _, name := range inStore {
		if len(reports) > 0 {
			found[name] = &MemberCluster{Name: name}
		}
	}
	reporting, read := slices.Sorted(maps.Keys(reports)), map[string]bool{}
	for _, r := range reports {
		for _, c := range r.Clusters {
			read[c.Name] = read[c.Name] || c.Synced
		}
	}
	for _, id := range reporting {
		for _, c := range reports[id].Clusters {
			m := found[c.Name]
			if m == nil {
				m = &MemberCluster{Name: c.Name}
				found[c.Name] = m
			}
			m.Configured = true
			m.Edges += c.Edges
			m.Replicas = append(m.Replicas, ClusterReplica{Replica: id, Synced: c.Synced, Reason: c.Reason,
				Since: c.Since, Disconnected: c.Disconnected, Idle: c.Idle || c.Spare && read[c.Name]})
		}
	}
	out := []MemberCluster{}
	for _, name := range slices.Sorted(maps.Keys(found)) {
		m := *found[name]
		m.setSynced()
		for _, id := range reporting {
			if m.Configured &&
				!slices.ContainsFunc(m.Replicas, func(r ClusterReplica) bool { return r.Replica == id }) {
				m.MissingOn = append(m.MissingOn, id)
			}
		}
		out = append(out, m)
	}
	return out
}

// Readers returns the replicas that are not idle.
func (c MemberCluster) Readers() []ClusterReplica {
	return slices.DeleteFunc(slices.Clone(c.Replicas), func(r ClusterReplica) bool { return r.Idle })
}

// setSynced sets Synced of the cluster and of its idle replicas. Clients of earlier releases wait for all replicas.
func (c *MemberCluster) setSynced() {
	readers := c.Readers()
	c.Synced = len(readers) > 0 && !slices.ContainsFunc(readers, func(r ClusterReplica) bool { return !r.Synced })
	for i, r := range c.Replicas {
		if r.Idle {
			c.Replicas[i].Synced = c.Synced
		}
	}
}

// viewHeld merges the deletions that replicas hold back. Several replicas may hold the same ones.
func viewHeld(reports map[string]shard.Report) []HeldDeletions {
	found := map[string]HeldDeletions{}
	for _, r := range reports {
		for _, h := range r.Held {
			id := h.Cluster + "/" + h.ID
			if old, known := found[id]; !known || h.Since.Before(old.Since) {
				found[id] = HeldDeletions(h)
			}
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b HeldDeletions) int {
		return cmp.Or(cmp.Compare(a.Cluster, b.Cluster), cmp.Compare(a.ID, b.ID))
	})
}

// viewProblems merges the problems that replicas report. Most are reported by all replicas, and are listed once.
func viewProblems(reports map[string]shard.Report) []Problem {
	var out []Problem
	at := map[shard.Problem]int{}
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		for _, p := range reports[id].Problems {
			since := p.Since
			p.Since = time.Time{}
			i, known := at[p]
			if !known {
				i = len(out)
				at[p] = i
				out = append(out, Problem{Cluster: p.Cluster, File: p.File, Document: p.Document, Line: p.Line,
					Object: p.Object, Field: p.Field, Message: p.Message, Since: since, Finding: findingOf(p)})
			}
			if since.Before(out[i].Since) {
				out[i].Since = since
			}
			out[i].Replicas = append(out[i].Replicas, id)
		}
	}
	return out
}

// namingReplicas adds the names of the reporting replicas to a cluster-wide problem, unless all replicas report it. The
// messages themselves say "this replica", so that messages from several replicas can be merged.
func (v *View) namingReplicas(p Problem) Problem {
	if n := len(p.Replicas); p.ofWholeCluster() && n > 0 && n < len(v.Replicas) {
		p.Message = "at replica " + strings.Join(p.Replicas, ", ") + ": " + p.Message
	}
	return p
}

// findingOf returns the value of Problem.Finding.
func findingOf(p shard.Problem) *Finding {
	if p.Reason == "" {
		return nil
	}
	f := &Finding{Severity: SeverityError, Reason: p.Reason,
		Subject: Ref{Cluster: p.Cluster, Kind: p.Subject.Kind, Namespace: p.Subject.Namespace, Name: p.Subject.Name}}
	if p.Class != "" {
		f.Code, f.Cause = record.CodeClassNotFound, record.Cause{Kind: "GatewayClass", Name: p.Class}
	}
	return f
}
