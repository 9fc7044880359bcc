package replica

import "github.com/fleetgate/fleetgate/cmd/replica/internal/registry"

// openRegistry opens the member clusters.
func (r *replica) openRegistry() (err error) {
	r.registry, err = registry.Open(r.cfg.registry(), registry.Parts{Store: r.db, Key: r.keys.Key, Proxies: r.proxies,
		Acks: r.statuses.Acks, Log: r.log, Installed: r.installed, Home: r.cfg.home, Hold: r.mayHold,
		Reports: r.membership.Reports, Observed: r.statuses.NoteObserved, TouchStatus: r.statuses.Touch})
	return err
}

// registry returns the settings that concern member clusters.
func (c *Config) registry() registry.Config {
	out := registry.Config{Pod: c.Pod, ControllerNames: c.ControllerNames,
		ClustersDir: c.ClustersDir, AccessPrograms: c.AccessPrograms, Reach: c.reach(),
		MaxObjects: c.Limits.Objects, MaxMegabytes: c.Limits.Megabytes,
		HomeNamespace: c.HomeNamespace, InstalledIn: c.installedIn(), VoterIn: c.VoterIn, EdgeOf: c.EdgeOf}
	for _, m := range c.Clusters {
		out.Clusters = append(out.Clusters, registry.ClusterConfig(m))
	}
	for _, from := range c.ClustersFrom {
		out.ClustersFrom = append(out.ClustersFrom,
			registry.Place{Kind: from.kind, Cluster: from.cluster, Namespace: from.namespace})
	}
	return out
}

func (c *Config) reach() registry.Reach {
	return registry.Reach{XDS: c.FleetXDS, Certificates: c.FleetCertificates, CertificatesListen: c.CertificatesListen}
}
