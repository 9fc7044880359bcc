package registry

import (
	"k8s.io/apimachinery/pkg/types"

	"github.com/fleetgate/fleetgate/cluster/kubeclient"
	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Config holds the settings of a replica that concern its member clusters. See the flags of fleetgate serve.
type Config struct {
	Pod             string
	ControllerNames []string
	Clusters        []ClusterConfig
	ClustersDir     string
	ClustersFrom    []DeclarationLocation
	AccessPrograms  map[string]string
	GroupAddresses  GroupAddresses
	MaxObjects      int // limit per cluster
	MaxMegabytes    int

	HomeNamespace string // empty if this replica does not run in a Pod
	InstalledIn   string // the namespace in which Fleetgate is installed; set on a voter too
	VoterIn       string
	EdgeOf        string
}

// DeclarationLocation says where to find third-party Kubernetes objects that each describe a cluster, which Fleetgate
// then registers as a member cluster. It gives the kind of the objects, and the cluster and namespace that hold them.
type DeclarationLocation struct{ Kind, Cluster, Namespace string }

// ClusterConfig is the configuration of a member cluster: an API server, or directories of manifests.
type ClusterConfig struct {
	Name       string   `json:"name"`
	Kubeconfig string   `json:"kubeconfig,omitempty"`
	Context    string   `json:"context,omitempty"`   // the kubeconfig context; empty means the current context
	InCluster  bool     `json:"inCluster,omitempty"` // the cluster in which this replica runs
	Dirs       []string `json:"dirs"`
	StatusDir  string   `json:"statusDir"`
	// Addresses are reported in the status of Gateways whose Envoys Fleetgate does not run.
	Addresses []string    `json:"addresses,omitempty"`
	Scope     scope.Scope `json:"scope,omitzero"`

	// XDS and Certificates are the addresses at which the Envoys provisioned in this cluster reach the group. They
	// default to --fleet-xds and --fleet-certificates.
	XDS          string `json:"xds,omitempty"`
	Certificates string `json:"certificates,omitempty"`
}

// connection returns the connection to a configured cluster's API server. An empty UID accepts any cluster.
func (c ClusterConfig) connection(uid string) kubeclient.Cluster {
	return kubeclient.Cluster{UID: types.UID(uid), Connect: kubeclient.Configured(c.InCluster, c.Kubeconfig, c.Context)}
}

// Cluster returns the configuration of the named member cluster, or nil if the cluster is not configured or has no API
// server.
func (c Config) Cluster(name string) *ClusterConfig {
	for i := range c.Clusters {
		if m := &c.Clusters[i]; m.Name == name && len(m.Dirs) == 0 {
			return m
		}
	}
	return nil
}
