package replica

import "github.com/fleetgate/fleetgate/cmd/replica/internal/registry"

// openRegistry opens the registry of member clusters.
func (r *replica) openRegistry() (err error) {
	r.registry, err = registry.Open(r.cfg.registry(), registry.Parts{Store: r.db, Key: r.keys.Key, ProxyCerts: r.proxies,
		Acks: r.statuses.Acks, Log: r.log, Lifecycle: r.installed, OpenHome: r.cfg.home, MayAddFinalizer: r.mayAddFinalizer,
		Reports: r.membership.Reports, OnEvents: r.statuses.CountChange, TouchStatus: r.statuses.Touch})
	return err
}

// registry returns the configuration for the registry of member clusters.
func (c *Config) registry() registry.Config {
	out := registry.Config{Pod: c.Pod, ControllerNames: c.ControllerNames,
		ClustersDir: c.ClustersDir, AccessPrograms: c.AccessPrograms, GroupAddresses: c.reach(),
		MaxObjects: c.Limits.Objects, MaxMegabytes: c.Limits.Megabytes,
		HomeNamespace: c.HomeNamespace, InstalledIn: c.installedIn(), VoterIn: c.VoterIn, EdgeOf: c.EdgeOf}
	for _, m := range c.Clusters {
		out.Clusters = append(out.Clusters, registry.ClusterConfig(m))
	}
	for _, from := range c.ClustersFrom {
		out.ClustersFrom = append(out.ClustersFrom,
			registry.DeclarationLocation{Kind: from.kind, Cluster: from.cluster, Namespace: from.namespace})
	}
	return out
}

func (c *Config) reach() registry.GroupAddresses {
	return registry.GroupAddresses{XDS: c.FleetXDS, Certificates: c.FleetCertificates,
		CertificatesListen: c.CertificatesListen}
}
