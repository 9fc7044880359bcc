// Package view builds the api.View that the lists, `fleetgate status` and `fleetgate wait` read.
package view

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/fleetgate/fleetgate/cluster/store"
	"github.com/fleetgate/fleetgate/cmd/api"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/registry"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/serving"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/session"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/statuses"
	"github.com/fleetgate/fleetgate/cmd/replica/internal/survey"
	"github.com/fleetgate/fleetgate/shard"
)

// A Builder composes the views of one replica. It only reads the other parts.
type Builder struct {
	Pod             string
	ControllerNames []string

	Store      *store.Store
	Pipeline   *serving.Pipeline
	Registry   *registry.Registry
	Membership *session.Membership
	Statuses   *statuses.Keeper
	Survey     *survey.Survey
	// Rollouts returns the unfinished rollouts of Envoys that this replica leads, by cluster.
	Rollouts func() map[string]*api.Rollout
	// Describe adds what depends on the role of this replica.
	Describe func(*api.View)
	Log      *slog.Logger

	fileSpecs fileSpecs
}

// Compose returns the objects that a query selects, and what this replica knows of the group. On the leader that is
// everything. The revision is an ETag of the content, except for its times. If it equals known, the view is nil.
func (b *Builder) Compose(q api.Query, known string) (view *api.View, revision string) {
	beats, now := b.Membership.Heartbeats(), time.Now()
	v := b.viewGroup(beats, now)
	reported, writers := session.Reports(beats, now), b.Membership.Writers()
	b.Survey.AddFailures(&v, q) // They are part of the revision, since a certificate expires without any change.
	// The revision is determined before the objects are read, so that a change in the meantime leads to a new one.
	revision = b.revision(v, reported, writers)
	if known != "" && revision == known && !q.Fresh {
		return nil, revision
	}
	v.AddReports(reported, b.Pipeline.ClustersInStore())
	b.addRegistrations(v.Clusters)
	v.Clusters = b.Registry.AddRefused(v.Clusters)
	if !q.OmitLive {
		b.viewNamespaces(v.Clusters)
	}
	rollouts := b.Rollouts()
	for i := range v.Clusters {
		v.Clusters[i].Rollout = rollouts[v.Clusters[i].Name]
		v.Clusters[i].Incomplete = !b.Pipeline.IsComplete(v.Clusters[i].Name)
	}
	v.Knowledge = b.knowledge(v.Replicas, reported, now)
	addWriters(&v, writers, reported)
	b.addObjects(&v, q, writers)
	b.Survey.Annotate(&v, q)
	if q.Name != "" { // Read this after the objects, so that a fleet that has not ACKed a deletion is listed.
		v.Unconverged, v.Unheard = b.Statuses.State.Progress.Unconverged(q.Cluster)
	}
	v.FillRows()
	return &v, revision
}

// revision returns a hash of everything that a view is made from. Objects and their statuses are represented by
// counters of their changes, so that no object has to be read.
func (b *Builder) revision(v api.View, reported map[string]shard.Report, writers map[string]string) string {
	v.Replicas = slices.Clone(v.Replicas)
	for i := range v.Replicas {
		v.Replicas[i].LastHeard = time.Time{}
	}
	content, err := json.Marshal([]any{v, reported, writers, b.Pipeline.ServedIndex(), b.Statuses.Observed(),
		b.Rollouts()})
	if err != nil {
		b.Log.Warn("cannot tell whether a view has changed", "err", err)
		return ""
	}
	return fmt.Sprintf("\"%x\"", sha256.Sum256(content))
}
