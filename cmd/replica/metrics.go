package replica

import (
	"context"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/group"
	"github.com/fleetgate/fleetgate/cluster/member"
	"github.com/fleetgate/fleetgate/cluster/pki"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/admin"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/metrics"
)

// measureReplica returns this replica's own metrics for a scrape.
func (r *replica) measureReplica() metrics.Replica {
	m := metrics.Replica{Applied: r.db.Applied(), FreeBytes: group.FreeBytes(r.cfg.DataDir),
		XDS: r.xds.Stats(), RedirectsProxies: r.standing.Health().Referral.Reason != ""}
	for _, c := range r.registry.List() {
		faults := slices.DeleteFunc(c.Problems(), func(p member.Problem) bool { return p.Contained })
		m.Members = append(m.Members, metrics.Member{Name: c.Name, Problems: len(faults)})
		m.Events += c.EventCount()
	}
	for name, source := range map[string]*pki.Source{"peers": r.peers, "proxies": r.proxies} {
		key := metrics.Key{Name: name}
		key.Expires, key.AuthorityExpires = source.Expiry()
		m.Keys = append(m.Keys, key)
	}
	r.role.measure(&m)
	return m
}

// measureGroup returns the metrics of the whole Raft group for a Prometheus scrape. It returns false unless this
// replica is the leader, because only the leader has that data.
func (r *replica) measureGroup() (metrics.Group, bool) {
	if !r.statuses.Leading() {
		return metrics.Group{}, false
	}
	v := r.view.Group()
	g := metrics.Group{Replicas: v.Replicas, Proxies: v.Proxies, Format: *v.Format, Rollbacks: r.db.Rollbacks(),
		Problems: r.survey.Count, DNS: (*metrics.DNS)(r.dns.Summary())}
	lag, rollouts := r.statuses.Tracker.Lag(), r.queues.Rollouts()
	for _, c := range r.registry.List() {
		entry, _ := r.db.Cluster(c.Name)
		g.Clusters = append(g.Clusters, metrics.Cluster{Name: c.Name, Paused: entry.Paused, Drained: entry.Drained,
			Issued: admin.UnixTime(entry.Issued), Expires: admin.UnixTime(entry.Expires), Lag: lag[c.Name],
			Rollout: rollouts[c.Name]})
	}
	return g, true
}

// trackCertificateExpiry keeps the expiry metrics of listener certificates up to date until ctx is done.
func (r *replica) trackCertificateExpiry(ctx context.Context) {
	if err := r.metrics.Certificates.Follow(ctx, metrics.Secrets{Store: r.db, Decrypt: r.keys.Key.Open}); err != nil {
		r.log.Error("the metrics lack the expiry of certificates until the next change of leader", "err", err)
	}
}
