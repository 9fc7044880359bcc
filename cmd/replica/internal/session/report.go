package session

import (
	"fmt"
	"sync"
	"time"

	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/member/kube"
	"github.com/fleetgate/fleetgate/shard"
	"github.com/fleetgate/fleetgate/translate"
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
)

// reporter keeps the last report of this replica, so that each entry can show since when it has been true.
type reporter struct {
	mu   sync.Mutex
	last shard.Report
}

func (p *reporter) next(fresh shard.Report, now time.Time) *shard.Report {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last = fresh.Bounded().Stamped(p.last, now)
	out := p.last
	return &out
}

// report returns what only this replica knows. The leader gets it with every heartbeat. `fleetgate status` shows
// nothing that is missing here.
func (s *Session) report() *shard.Report {
	out := shard.Report{Held: s.Held(), Problems: append(s.Manager.Problems(), unusableRecords(s.Pipeline.SetAside())...)}
	out.FleetImage = s.FleetImage
	out.Problems = append(out.Problems, s.damageProblems()...)
	out.Problems = append(out.Problems, s.Registry.UnconnectedProblems()...)
	if s.Problems != nil {
		out.Problems = append(out.Problems, s.Problems()...)
	}
	if expires, _ := s.Proxies.Expiry(); time.Now().After(expires) {
		out.Problems = append(out.Problems, shard.Problem{Object: "replica " + s.Pod, Message: "its certificate " +
			"for proxies has expired, so no Envoy can connect to it: check its clock, and see its log or --proxy-cert"})
	}
	for _, c := range s.Registry.List() {
		state := shard.ClusterReport{Name: c.Name, Synced: s.Manager.Synced(c.Name),
			Fixed: !c.Registered(), Home: c.InCluster}
		if source, ok := c.Source.(*kube.Source); ok && state.Synced {
			state.Holding = source.Holding(s.Translate.ControllerNames)
		}
		state.Idle = c.IsIdle() // This comes last, so that a copy that was dropped meanwhile does not count.
		state.Disconnected = !state.Idle && (!s.Registry.IsFollowing(c.Name) || s.Manager.IsUnproven(c.Name))
		if s.Feed != nil {
			state.Edges = s.Feed.Followers(c.Name)
		}
		if entry, _ := s.Store.Cluster(c.Name); state.Fixed && entry.Registered() && !c.InCluster {
			out.Problems = append(out.Problems, shard.Problem{Cluster: c.Name, Message: "it is both registered " +
				"and in the configuration of this replica, which takes precedence: remove it from --cluster, or remove " +
				"the cluster and register it again"})
		}
		for _, p := range c.Problems() {
			out.Problems = append(out.Problems, reportProblem(c.Name, p, s.Store.Level()))
			if state.Reason == "" && !p.Contained {
				state.Reason = p.Message
			}
		}
		state.Spare = !state.Idle && !state.Synced && !state.Disconnected && state.Reason == "" && s.isSpare(c.Name)
		out.Clusters = append(out.Clusters, state)
	}
	if s.Feed != nil {
		for _, e := range s.Feed.Replicas() {
			out.Edges = append(out.Edges, shard.EdgeReport(e))
		}
	}
	return s.reporter.next(out, time.Now())
}

// unusableRecords returns unusable records as problems. The status of their objects may not show them, since an
// unreadable record does not even name its object.
func unusableRecords(all []assemble.Unusable) []shard.Problem {
	out := make([]shard.Problem, len(all))
	for i, u := range all {
		kind, namespace, name := translate.ObjectOf(u.Key)
		out[i] = shard.Problem{Cluster: u.Key.Cluster, Object: kind + " " + namespace + "/" + name,
			Message: fmt.Sprintf("its last change is not served: %s; change the object, and report this as a bug",
				u.Reason)}
	}
	return out
}

func reportProblem(cluster string, p member.Problem, level int) shard.Problem {
	out := shard.Problem{Cluster: cluster, File: p.File, Document: p.Document, Line: p.Line, Object: p.Object,
		Field: p.Field, Message: p.Message}
	if level >= format.Causes {
		out.Reason, out.Subject, out.Class = p.Reason, p.Subject, p.Class
	}
	return out
}

// Reports returns the reports of live replicas, by replica id. A replica that this leader knows only from the shard
// table has none yet.
func Reports(beats map[string]shard.Heartbeat, now time.Time) map[string]shard.Report {
	out := map[string]shard.Report{}
	for id, b := range beats {
		if b.Report != nil && b.IsLive(now) {
			out[id] = *b.Report
		}
	}
	return out
}

// damageProblems returns the damage that only an operator can repair.
func (s *Session) damageProblems() []shard.Problem {
	if err := s.Group.Irreparable(); err != nil {
		return []shard.Problem{{Object: "Replica " + s.Pod, Message: err.Error()}}
	}
	return nil
}
