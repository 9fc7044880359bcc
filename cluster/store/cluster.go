package store

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/fleetgate/fleetgate/cluster/scope"
	"github.com/fleetgate/fleetgate/translate/record"
)

// Cluster is a member cluster that the group identifies by its UID. For a registered cluster, it also holds how
// replicas connect to it. For a cluster from the replicas' configuration, it holds only the name and the UID.
type Cluster struct {
	Name string
	// UID is the UID of the cluster's kube-system namespace, which identifies the cluster. Only
	// ClusterCommand.Recreated changes it. It is empty for a drained cluster from the configuration until that cluster
	// has been read.
	UID string
	// Access is how to reach and authenticate to its API server, sealed. It is empty for a cluster of the
	// configuration.
	Access []byte `cbor:",omitempty"`
	Server string `cbor:",omitempty"` // URL of its API server
	// where its Envoys reach the group, host:port; "" = the replicas' defaults
	XDS          string   `cbor:",omitempty"`
	Certificates string   `cbor:",omitempty"`
	Addresses    []string `cbor:",omitempty"` // of Gateways whose fleets are not provisioned
	Edge         *Edge    `cbor:",omitempty"` // nil = its Envoys use the replicas of the group
	Home         bool     `cbor:",omitempty"` // Fleetgate was installed there
	Voter        bool     `cbor:",omitempty"` // another replica of the group may run there, which gets the group's keys
	Scope        scope.Scope
	Origin       string `cbor:",omitempty"` // the object that registers it, "" = a person did
	Created      int64  // Unix seconds, by the clock of the leader that registered it
	Issued       int64  `cbor:",omitempty"` // Unix seconds at which its credentials became valid; 0 = unknown
	Expires      int64  `cbor:",omitempty"` // Unix seconds at which they expire; 0 = never, or unknown
	Paused       bool   `cbor:",omitempty"` // changes to its objects are ignored
	Removing     bool   `cbor:",omitempty"` // it is being removed, and no replica reads it any more
	Modified     uint64 // index of its last change; set by the state machine

	// the settings of the manifests of its edge replicas and of its voter, in JSON
	EdgeWorkload  []byte `cbor:",omitempty" level:"3"`
	VoterWorkload []byte `cbor:",omitempty" level:"3"`

	// Labels are those that global policies select it by. The map is shared, and must not be modified.
	Labels map[string]string `cbor:",omitempty" level:"9"`

	// Drained is the percentage of the requests to its exported Services that other clusters take.
	Drained      int    `cbor:",omitempty" level:"9"`
	DrainedSince int64  `cbor:",omitempty" level:"9"` // Unix seconds, by the clock of the leader; 0 = it is not drained
	DrainIndex   uint64 `cbor:",omitempty" level:"9"` // index of the last change of Drained; set by the state machine
	// DrainForced means that a full drain takes the cluster out of DNS even if other clusters lack its access checks.
	DrainForced bool `cbor:",omitempty" level:"12"`

	// OwnNetwork means that the cluster's pod network is isolated, unless record.LabelNetwork names the network. It is
	// false in installations of earlier releases, which connect directly to the pods of every cluster.
	OwnNetwork bool `cbor:",omitempty" level:"12"`
	// PodRanges are the pod CIDRs of the cluster's nodes. Only ClusterCommand.PodRanges sets them.
	PodRanges []string `cbor:",omitempty" level:"12"`
}

// Edge is where the Envoys of a member cluster reach the replicas that run in that cluster: edge replicas (see package
// cluster/edge), or a voter.
type Edge struct {
	XDS, Certificates string // host:port
	Authority         []byte // PEM: the authority that issues their certificates; nil = that of the group
}

// Registered reports whether the cluster was registered, as opposed to listed in the replicas' configuration.
func (c Cluster) Registered() bool { return len(c.Access) > 0 }

// ClusterCommand writes a cluster. It is rejected if the cluster has changed since index Expect (0 = it must not
// exist), if it would get another identity, or if another cluster has the same one. RemoveClusterCommand deletes it,
// together with its last record.
type ClusterCommand struct {
	Cluster Cluster
	Expect  uint64
	// Recreated allows the UID to change, because an operator has confirmed that the cluster was recreated.
	Recreated bool `cbor:",omitempty" level:"12"`
	// PodRanges means that the command writes only that field. It ignores Expect and leaves Modified unchanged, so that
	// new nodes never make an operator's command fail.
	PodRanges bool `cbor:",omitempty" level:"12"`
}

func (st *step) cluster(c *ClusterCommand) (Result, error) {
	old, known := st.m.clusters[c.Cluster.Name]
	if c.PodRanges && known {
		next := old
		next.PodRanges = c.Cluster.PodRanges
		return Result{}, st.writeCluster(old, next)
	} else if c.PodRanges {
		return Result{Code: CodeConflict, Message: "there is no member cluster " + c.Cluster.Name}, nil
	}
	if why := st.m.refuseCluster(c); why != "" {
		return Result{Code: CodeConflict, Message: why}, nil
	}
	next := c.Cluster
	next.Modified, next.DrainIndex, next.PodRanges = st.index, old.DrainIndex, old.PodRanges
	if next.Drained != old.Drained {
		next.DrainIndex = st.index
		defer st.announceDrains()
	}
	st.event.ClustersMoved = true
	return Result{}, st.writeCluster(old, next)
}

func (st *step) writeCluster(old, next Cluster) error {
	if err := st.relabel(old, next); err != nil {
		return err
	}
	st.m.clusters[next.Name] = next
	return st.write(bucketMembers, []byte(next.Name), next)
}

// refuseCluster returns why a cluster must not be written, or "" if it may be.
func (m *memory) refuseCluster(c *ClusterCommand) string {
	old, known := m.clusters[c.Cluster.Name]
	switch {
	case !known && c.Expect != 0:
		return fmt.Sprintf("member cluster %s was removed in the meantime", c.Cluster.Name)
	case known && c.Expect != old.Modified:
		return fmt.Sprintf("member cluster %s was changed in the meantime", c.Cluster.Name)
	case known && old.UID != "" && old.UID != c.Cluster.UID && !c.Recreated:
		return fmt.Sprintf("member cluster %s is another cluster: its namespace kube-system has UID %s, not %s; if it "+
			"was recreated, remove the old one first: fleetgate cluster remove %[1]s. If it is the home cluster or from "+
			"--cluster, run fleetgate cluster resume %[1]s --uid %[3]s instead", c.Cluster.Name, old.UID, c.Cluster.UID)
	}
	for _, name := range slices.Sorted(maps.Keys(m.clusters)) {
		if name != c.Cluster.Name && c.Cluster.UID != "" && m.clusters[name].UID == c.Cluster.UID {
			return fmt.Sprintf("it is member cluster %s: its namespace kube-system has the same UID, %s", name,
				c.Cluster.UID)
		}
	}
	return ""
}

// forgetCluster deletes everything about a cluster that is not a record.
func (st *step) forgetCluster(cluster string) error {
	if err := st.forgetIdentities(cluster); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(st.m.fleets)) {
		if of, _, _ := record.SplitName(name); of == cluster {
			if err := st.fleet(Fleet{Name: name}); err != nil {
				return err
			}
		}
	}
	if err := st.append(Past{Index: st.index, Key: Key{Cluster: cluster}, Note: "the cluster was removed"}); err != nil {
		return err
	}
	if err := st.setUnsharded(Key{Kind: record.KindCluster, Name: cluster}, nil); err != nil {
		return err
	}
	old, known := st.m.clusters[cluster]
	if !known {
		return nil
	}
	delete(st.m.clusters, cluster)
	if old.DrainIndex != 0 {
		st.announceDrains()
	}
	st.event.ClustersMoved = true
	return st.write(bucketMembers, []byte(cluster), nil)
}

// Clusters returns the member clusters that the group identifies by their UID, sorted by name.
func (s *Store) Clusters() []Cluster {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.SortedFunc(maps.Values(s.mem.clusters), func(a, b Cluster) int { return cmp.Compare(a.Name, b.Name) })
}

// Cluster returns the member cluster with the given name.
func (s *Store) Cluster(name string) (Cluster, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	c, ok := s.mem.clusters[name]
	return c, ok
}

// CheckCluster returns why a command would be rejected now, or "" if it would not.
func (s *Store) CheckCluster(c ClusterCommand) string {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.mem.refuseCluster(&c)
}
