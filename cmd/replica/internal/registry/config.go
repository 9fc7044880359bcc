package registry

import "github.com/fleetgate/fleetgate/cluster/scope"

// Config holds the settings of a replica that concern its member clusters. See the flags of fleetgate serve.
type Config struct {
	Pod             string
	ControllerNames []string
	Clusters        []ClusterConfig
	ClustersDir     string
	ClustersFrom    []Place
	AccessPrograms  map[string]string
	Reach           Reach
	MaxObjects      int // of one cluster
	MaxMegabytes    int

	HomeNamespace string // "" = this replica does not run in a Pod
	InstalledIn   string // the namespace of the installation, also for a voter
	VoterIn       string
	EdgeOf        string
}

// Place is where objects of another project register member clusters.
type Place struct{ Kind, Cluster, Namespace string }

// ClusterConfig is the configuration of a member cluster: an API server, or directories of manifests.
type ClusterConfig struct {
	Name       string      `json:"name"`
	Kubeconfig string      `json:"kubeconfig,omitempty"`
	Context    string      `json:"context,omitempty"`   // in the kubeconfig, "" = its current one
	InCluster  bool        `json:"inCluster,omitempty"` // the cluster in which this replica runs
	Dirs       []string    `json:"dirs"`
	StatusDir  string      `json:"statusDir"`
	Addresses  []string    `json:"addresses,omitempty"` // addresses of Gateways whose fleets are not provisioned
	Scope      scope.Scope `json:"scope,omitzero"`

	// Where Envoys provisioned in this cluster reach the group, "" = --fleet-xds and --fleet-certificates.
	XDS          string `json:"xds,omitempty"`
	Certificates string `json:"certificates,omitempty"`
}

// Cluster returns the configuration of a member cluster that has an API server, or nil.
func (c Config) Cluster(name string) *ClusterConfig {
	for i := range c.Clusters {
		if m := &c.Clusters[i]; m.Name == name && len(m.Dirs) == 0 {
			return m
		}
	}
	return nil
}
