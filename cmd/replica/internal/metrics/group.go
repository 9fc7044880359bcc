package metrics

import (
	"strings"
	"time"

	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/translate/record"
	"github.com/fleetgate/fleetgate/xds"
)

// Group holds the group-wide state that only the leader reports.
type Group struct {
	Replicas  []api.Replica
	Proxies   []xds.Report
	Format    api.Format
	Clusters  []Cluster
	Rollbacks []record.Key
	DNS       *DNS // DNS is nil unless hostnames are published.
	// Problems calls add for each finding about an object. Nil means that there are no findings.
	Problems func(add func(cluster, severity, reason string))
}

// Cluster is a member cluster as the leader sees it.
type Cluster struct {
	Name            string
	Paused          bool
	Drained         int           // percent
	Issued, Expires time.Time     // the validity of the cluster's credentials, or zero if unknown
	Lag             time.Duration // the lag of the cluster's slowest proxy
	Rollout         *api.Rollout
}

var groupFamilies = []family[Group]{
	gauge("fleetgate_replicas", "Only on the leader: replicas that are live, drained, behind or unreachable.",
		countReplicas, "state"),
	gauge("fleetgate_proxies", "Only on the leader: proxies that are current, behind, rejected or gone, as in "+
		"fleetgate proxy list.", countProxies, "cluster", "state"),
	gauge("fleetgate_proxy_recent_crashes", "Only on the leader: how often the Envoys of a Gateway have crashed or hung "+
		"in the last ten minutes, at most ten for each pod. Gateways without any have no series.", countCrashes,
		"cluster", "gateway_namespace", "gateway"),
	perClusterGauge("fleetgate_proxy_lag_seconds", "Only on the leader: age of the oldest change that a proxy has not "+
		"acknowledged; 0 = none.", func(c Cluster, emit emit) { emit(c.Lag.Seconds(), c.Name) }),
	perClusterGauge("fleetgate_member_cluster_paused", "Only on the leader: 1 if a member cluster is paused, else 0.",
		func(c Cluster, emit emit) { emit(oneIf(c.Paused), c.Name) }),
	perClusterGauge("fleetgate_member_cluster_drained_ratio",
		"Only on the leader: the share by which a member cluster is "+
			"drained, from 0 to 1.", func(c Cluster, emit emit) { emit(float64(c.Drained)/100, c.Name) }),
	perClusterGauge("fleetgate_member_cluster_credentials_expiry_timestamp_seconds", "Only on the leader: when the "+
		"credentials of a registered cluster expire, if they do.",
		func(c Cluster, emit emit) { emit.timestamp(c.Expires, c.Name) }),
	perClusterGauge("fleetgate_member_cluster_credentials_issued_timestamp_seconds", "Only on the leader: when the "+
		"credentials of a registered cluster became valid, if that is known.",
		func(c Cluster, emit emit) { emit.timestamp(c.Issued, c.Name) }),
	gauge("fleetgate_problems", "Only on the leader: problems of listeners, certificates, routes, backends and policies, "+
		"by the reason that fleetgate status prints. The severity is Error or Warning. Reasons without any have no "+
		"series.", countProblems, "cluster", "severity", "reason"),
	gauge("fleetgate_rollbacks", "Only on the leader: routes that are rolled back.", countRollbacks, "cluster"),
	gauge("fleetgate_format_level", "Only on the leader: the format level of the group.",
		func(g Group, emit emit) { emit(float64(g.Format.Level)) }),
	gauge("fleetgate_format_level_target", "Only on the leader: the highest format level that a replica supports.",
		func(g Group, emit emit) { emit(float64(g.Format.Target)) }),
	gauge("fleetgate_outdated", "Only on the leader: how many are not known to support that level. The kind is "+
		"replica, edge_replica, or proxies, which counts Gateways.", countOutdated, "kind"),
	perClusterGauge("fleetgate_rollout_fleets",
		"Only on the leader: fleets that do not run the image of the installation "+
			"yet.", func(c Cluster, emit emit) {
			fleets := 0
			if c.Rollout != nil {
				fleets = c.Rollout.Fleets
			}
			emit(float64(fleets), c.Name)
		}),
}

func perClusterGauge(name, help string, series func(Cluster, emit)) family[Group] {
	return gauge(name, help, func(g Group, emit emit) {
		for _, c := range g.Clusters {
			series(c, emit)
		}
	}, "cluster")
}

func countReplicas(g Group, emit emit) {
	count := map[string]float64{"live": 0, "drained": 0, "behind": 0, "unreachable": 0}
	for _, r := range g.Replicas {
		switch {
		case !r.Live:
			count["unreachable"]++
		case r.Trouble != "":
			count["behind"]++
		case r.Drained:
			count["drained"]++
		default:
			count["live"]++
		}
	}
	for state, n := range count {
		emit(n, state)
	}
}

func countProxies(g Group, emit emit) {
	count := map[[2]string]float64{}
	for _, c := range g.Clusters {
		for _, state := range []string{"current", "behind", "rejected", "gone"} {
			count[[2]string{c.Name, state}] = 0
		}
	}
	for _, p := range g.Proxies {
		cluster, _, _ := record.SplitName(p.Fleet)
		state, _ := api.ProxyState(p)
		count[[2]string{cluster, strings.ToLower(state)}]++
	}
	for labels, n := range count {
		emit(n, labels[:]...)
	}
}

func countCrashes(g Group, emit emit) {
	count, since := map[string]int{}, time.Now().Add(-api.RecentCrash)
	for _, p := range g.Proxies {
		if n := p.Crashes.Since(since); n > 0 {
			count[p.Fleet] += n
		}
	}
	for fleet, n := range count {
		cluster, namespace, name := record.SplitName(fleet)
		emit(float64(n), cluster, namespace, name)
	}
}

func countRollbacks(g Group, emit emit) {
	count := map[string]float64{}
	for _, c := range g.Clusters {
		count[c.Name] = 0
	}
	for _, k := range g.Rollbacks {
		count[k.Cluster]++
	}
	for cluster, n := range count {
		emit(n, cluster)
	}
}

func countOutdated(g Group, emit emit) {
	count := map[string]float64{api.LaggingReplica: 0, api.LaggingEdge: 0, api.LaggingProxies: 0}
	for _, l := range g.Format.Behind {
		count[l.Kind]++
	}
	for kind, n := range count {
		emit(n, strings.ReplaceAll(kind, " ", "_"))
	}
}

func countProblems(g Group, emit emit) {
	if g.Problems == nil {
		return
	}
	counts := map[[3]string]int{}
	g.Problems(func(cluster, severity, reason string) { counts[[3]string{cluster, severity, reason}]++ })
	for labels, n := range counts {
		emit(float64(n), labels[:]...)
	}
}
