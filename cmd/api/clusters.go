package api

import (
	"cmp"
	"time"

	"github.com/fleetgate/fleetgate/cluster/scope"
)

// Registration describes how a member cluster was registered. It contains no credentials.
type Registration struct {
	Server       string `json:"server"`
	UID          string `json:"uid"`              // of its kube-system namespace
	Origin       string `json:"origin,omitempty"` // the object that registers it, "" = a user
	XDS          string `json:"xds"`              // where its Envoys reach the group
	Certificates string `json:"certificates"`
	// Scope is the part of the cluster that is used.
	Scope    scope.Scope `json:"scope,omitzero"`
	Created  time.Time   `json:"created"`
	Issued   time.Time   `json:"credentialsIssued,omitzero"`
	Expires  time.Time   `json:"credentialsExpire,omitzero"` // zero = never, or unknown
	Paused   bool        `json:"paused,omitempty"`
	Removing bool        `json:"removing,omitempty"`
	Edge     bool        `json:"edge,omitempty"` // its Envoys use edge replicas of its own
	// NeedsHome means that the cluster has neither working edge replicas nor a voter, so its Envoys depend on other
	// clusters.
	NeedsHome bool `json:"needsHome,omitempty"`
}

// RegisterRequest is the body of POST /v1/clusters/register. It registers a member cluster, or replaces the credentials
// of a registered one.
type RegisterRequest struct {
	Cluster      string   `json:"cluster"` // its name
	Kubeconfig   string   `json:"kubeconfig,omitempty"`
	XDS          string   `json:"xds,omitempty"` // where its Envoys reach the group; "" = as before, or the default
	Certificates string   `json:"certificates,omitempty"`
	Addresses    []string `json:"addresses,omitempty"`
	// Scope is the part of the cluster that is used, for which the credentials have rights. A request without it keeps
	// the scope of a registered cluster, so it is sent even if it is empty.
	Scope scope.Scope `json:"scope"`
	// Labels are added to those that the cluster has.
	Labels map[string]string `json:"labels,omitempty"`
	// EdgeXDS and EdgeAuthority are set if a new cluster has edge replicas from an earlier group, which its Envoys keep
	// using. EdgeXDS is where the Envoys reach them, and EdgeAuthority the PEM certificate of the CA that signs theirs.
	EdgeXDS       string `json:"edgeXDS,omitempty"`
	EdgeAuthority []byte `json:"edgeAuthority,omitempty"`
	// DryRun only checks whether the cluster could be registered, and needs no kubeconfig. Instead it needs UID, that of
	// the cluster's kube-system namespace.
	DryRun bool   `json:"dryRun,omitempty"`
	UID    string `json:"uid,omitempty"`
}

// ClusterRequest is the body of POST /v1/clusters/pause, rotate and check.
type ClusterRequest struct {
	Cluster string `json:"cluster"`
}

// ClusterResumeRequest is the body of POST /v1/clusters/resume.
type ClusterResumeRequest struct {
	Cluster string `json:"cluster"`
	UID     string `json:"uid,omitempty"` // accept a recreated cluster whose namespace kube-system has this UID
}

// ClusterRemoveRequest is the body of POST /v1/clusters/remove.
type ClusterRemoveRequest struct {
	Cluster string `json:"cluster"`
	Force   bool   `json:"force,omitempty"` // remove the cluster even if DNS still sends clients to it
}

// ClusterLabelRequest is the body of POST /v1/clusters/label.
type ClusterLabelRequest struct {
	Cluster string            `json:"cluster"`
	Set     map[string]string `json:"set,omitempty"`
	Remove  []string          `json:"remove,omitempty"`
}

// LossesRequest is the body of POST /v1/clusters/losses. It asks what a change would take out of service.
type LossesRequest struct {
	Cluster string       `json:"cluster"`
	Scope   *scope.Scope `json:"scope,omitempty"` // the new one; nil = the cluster would be removed
}

// Loss is the effect of such a change on a Gateway, ListenerSet or route.
type Loss struct {
	Cluster   string `json:"cluster"`
	Kind      string `json:"kind"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Effect    string `json:"effect"`
	Loses     string `json:"loses,omitempty"` // the objects that it refers to, for Broken and FailsOver
}

// The effects of a Loss.
const (
	NotServed = "NotServed"
	Broken    = "Broken"    // it is served without something that it refers to
	FailsOver = "FailsOver" // an imported Service is left with the pods of other clusters
	Lifted    = "Lifted"    // a global policy ends in all clusters
	Unmanaged = "Unmanaged" // Fleetgate no longer runs the Envoys of the Gateway
)

// Workload adapts the manifests of edge replicas or a voter to their cluster. In a request, a field that is nil keeps
// its earlier value.
type Workload struct {
	PullSecrets        []string `json:"imagePullSecrets,omitzero"`
	StorageClass       *string  `json:"storageClass,omitempty"`
	NodeSelector       []string `json:"nodeSelector,omitzero"`       // KEY=VALUE
	Tolerations        []string `json:"tolerations,omitzero"`        // KEY[=VALUE][:EFFECT]
	ServiceAnnotations []string `json:"serviceAnnotations,omitzero"` // KEY=VALUE
	FixedIDs           *bool    `json:"fixedIDs,omitempty"`          // false = the cluster assigns user and group
	Address            *string  `json:"address,omitempty"`           // of a voter, as in VoterRequest
}

// With returns w with the fields that a request sets.
func (w Workload) With(q Workload) Workload {
	list := func(old, next []string) []string {
		if next == nil {
			return old
		}
		return next
	}
	return Workload{PullSecrets: list(w.PullSecrets, q.PullSecrets), StorageClass: cmp.Or(q.StorageClass, w.StorageClass),
		NodeSelector: list(w.NodeSelector, q.NodeSelector), Tolerations: list(w.Tolerations, q.Tolerations),
		ServiceAnnotations: list(w.ServiceAnnotations, q.ServiceAnnotations), FixedIDs: cmp.Or(q.FixedIDs, w.FixedIDs),
		Address: cmp.Or(q.Address, w.Address)}
}

// Addresses are those at which the Envoys and edge replicas of a member cluster reach the group, as host:port.
type Addresses struct {
	XDS          string `json:"xds"`
	Certificates string `json:"certificates"`
}

// EdgeRequest requests the manifests of a member cluster's edge replicas.
type EdgeRequest struct {
	Cluster string `json:"cluster"`
	Remove  bool   `json:"remove,omitempty"` // instead, let the Envoys use the replicas of the group again

	Workload *Workload `json:"workload,omitempty"` // nil = as before
}

// VoterRequest requests the manifests of a member cluster's voter. For the cluster where Fleetgate was installed, it
// requests those through which other clusters reach a replica there.
type VoterRequest struct {
	Cluster string `json:"cluster"`
	Address string `json:"address,omitempty"` // host:port at which other clusters reach it; "" = as before
	Remove  bool   `json:"remove,omitempty"`  // instead, no longer allow a replica there

	Workload *Workload `json:"workload,omitempty"` // nil = as before
}

// ClusterAnswer is the response to a request about a member cluster.
type ClusterAnswer struct {
	Notes  []string     `json:"notes,omitempty"`  // what could not be done, and how to fix that
	Checks []CheckPoint `json:"checks,omitempty"` // only of POST /v1/clusters/check
	// Manifests are those of edge replicas or a voter: only of POST /v1/clusters/edge and voter.
	Manifests string    `json:"manifests,omitempty"`
	Workload  *Workload `json:"workload,omitempty"` // the settings in Manifests
	Losses    []Loss    `json:"losses,omitempty"`   // only of POST /v1/clusters/losses
	// Before and After are only of a dry run of POST /v1/clusters/register. Before is zero for a new cluster.
	Before Addresses `json:"before,omitzero"`
	After  Addresses `json:"after,omitzero"`
}

// CheckPoint is the result of checking one thing that the group needs of a member cluster.
type CheckPoint struct {
	What       string `json:"what"`
	OK         bool   `json:"ok"`
	Detail     string `json:"detail,omitempty"`
	Remedy     string `json:"remedy,omitempty"`
	Permission bool   `json:"permission,omitempty"` // it is about one rule of a role
	Warning    bool   `json:"warning,omitempty"`    // the check passed, but Remedy suggests an improvement
}

// IsPaused reports whether the changes of a cluster are not applied. Replicas of earlier releases say so only in its
// registration.
func (c MemberCluster) IsPaused() bool {
	return c.Paused || c.Registration != nil && c.Registration.Paused
}
